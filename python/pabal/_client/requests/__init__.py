"""The one admin client. `pabal.Admin`, the commands and all features ask a cluster through it.

A request is a function in the module of its subject, and takes a `Client`::

    _requests.topics.describe(client.within(5), "orders")

These functions declare an `Api` and leave the rest to `sending`, which finds the right broker,
chooses the version, names errors and retries. A function for many subjects returns `Results`.
"""

from importlib import import_module
from typing import TYPE_CHECKING

from pabal._client.requests.client import Client

__all__ = [
    "Client",
    "batches",
    "cluster",
    "configs",
    "damage",
    "deleted_topics",
    "epochs",
    "existing_topics",
    "group_offsets",
    "groups",
    "lag",
    "offsets",
    "own_topics",
    "quorum",
    "replicas",
    "routes",
    "security",
    "shares",
    "topics",
    "transactions",
]

if TYPE_CHECKING:
    from pabal._client.requests import (
        batches,
        cluster,
        configs,
        damage,
        deleted_topics,
        epochs,
        existing_topics,
        group_offsets,
        groups,
        lag,
        offsets,
        own_topics,
        quorum,
        replicas,
        routes,
        security,
        shares,
        topics,
        transactions,
    )
else:

    def __getattr__(name: str) -> object:
        """Import a subject on first use, so that commands and clusters start quickly."""
        if name in __all__:
            return import_module(f"{__name__}.{name}")
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
