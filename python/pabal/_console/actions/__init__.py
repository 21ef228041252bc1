"""The table of everything that a page can make the console do."""

from pabal._console.actions import connectors, faults, groups, records, settings, topics
from pabal._console.actions.action import Action

__all__ = ["ACTIONS"]

_MODULES = [
    connectors,
    faults,
    groups,
    records,
    settings,
    topics,
]

ACTIONS = {
    value.name: value
    for module in _MODULES
    for value in vars(module).values()
    if isinstance(value, Action)
}
