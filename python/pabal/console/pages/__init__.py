"""The pages: each is a function from a `Visit` to a `Page`, and never waits for a broker."""

from pabal.console.pages import overview, records

__all__ = ["ROUTES"]

_MODULES = [
    overview,
    records,
]

ROUTES = {path: page for module in _MODULES for path, page in module.ROUTES.items()}
