"""The table of everything that a page can make the console do."""

from pabal.console.actions import faults, records
from pabal.console.actions.action import Action

__all__ = ["ACTIONS"]

_MODULES = [
    faults,
    records,
]

ACTIONS = {
    value.name: value
    for module in _MODULES
    for value in vars(module).values()
    if isinstance(value, Action)
}
