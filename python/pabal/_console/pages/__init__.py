"""The pages: each is a function from a `Visit` to a `Page`, and never waits for a broker."""

from pabal._console.pages import (
    brokers,
    connectors,
    groups,
    keys,
    links,
    overview,
    records,
    schemas,
    security,
    settings,
    streams,
    topic,
    topics,
    transactions,
)

__all__ = ["ROUTES"]

_MODULES = [
    brokers,
    connectors,
    groups,
    keys,
    links,
    overview,
    records,
    schemas,
    security,
    settings,
    streams,
    topic,
    topics,
    transactions,
]

ROUTES = {path: page for module in _MODULES for path, page in module.ROUTES.items()}
