"""The pages: each is a function from a `Visit` to a `Page`, and never waits for a broker."""

from pabal.console.pages import (
    connectors,
    groups,
    links,
    overview,
    records,
    schemas,
    security,
    streams,
    transactions,
)

__all__ = ["ROUTES"]

_MODULES = [
    connectors,
    groups,
    links,
    overview,
    records,
    schemas,
    security,
    streams,
    transactions,
]

ROUTES = {path: page for module in _MODULES for path, page in module.ROUTES.items()}
