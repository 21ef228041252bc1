"""The one admin client. `pabal.Admin`, the commands and all features ask a cluster through it.

A request is a function in the module of its subject, and takes a `Client`::

    requests.topics.describe(client.within(5), "orders")

These functions declare an `Api` and leave the rest to `sending`, which finds the right broker,
chooses the version, names errors and retries. A function for many subjects returns `Results`.
"""

from pabal._base.exports import guide_to_exports
lazy from pabal._client.requests import (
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
    topic_notices,
    topics,
    transactions,
)
lazy from pabal._client.requests.client import Client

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
    "topic_notices",
    "topics",
    "transactions",
]

guide_to_exports(globals())
