"""Tells the clients of this process when it changes a topic of a `pabal.Cluster`.

Kafka's clients learn of a change by an error, or after ``metadata_max_age_ms``. That is too late
for an experiment, which changes a topic in one line and uses it in the next. ``like_kafka``
turns this off.
"""

import os
import weakref
from collections.abc import Mapping
from typing import NamedTuple, Protocol

from pabal._base.local_clusters import LocalCluster, open_clusters

__all__ = ["Audience", "Deleted", "Follower", "Grown", "TopicChange", "Truncated", "followers"]


class Grown(NamedTuple):
    """A topic has new partitions. They start at 0 if the topic itself is new."""

    topic: str
    topic_id: str
    partitions: range


class Deleted(NamedTuple):
    """A topic was deleted."""

    topic: str
    topic_id: str


class Truncated(NamedTuple):
    """Partitions have new log start offsets."""

    topic: str
    starts: Mapping[int, int]


TopicChange = Grown | Deleted | Truncated


class Follower(Protocol):
    """A client. Both methods run in the thread that changes the topic, and must not wait."""

    def uses(self, topic: str) -> bool: ...
    def note(self, change: TopicChange) -> None: ...


# The open clients, with their bootstrap servers.
followers: weakref.WeakKeyDictionary[Follower, str] = weakref.WeakKeyDictionary()
os.register_at_fork(after_in_child=followers.clear)


class Audience(NamedTuple):
    """The clients that use one topic of a cluster in this process."""

    cluster: LocalCluster
    clients: list[Follower]

    @classmethod
    def of(cls, servers: str, topic: str) -> Audience | None:
        """Return the audience of a topic; None if it has none, or the cluster runs elsewhere."""
        # keyrefs() is a copy, so other threads may open clients meanwhile.
        users = [one for ref in followers.keyrefs() if (one := ref()) and one.uses(topic)]
        for cluster in list(open_clusters) if users else ():
            if cluster.has_shortcuts and cluster.is_among(servers):
                clients = [one for one in users if cluster.is_among(followers.get(one, ""))]
                return cls(cluster, clients) if clients else None
        return None

    def tell(self, change: TopicChange) -> None:
        """Pass a change on, once every broker that a client might ask has applied it."""
        if not isinstance(change, Truncated):
            count = change.partitions.stop if isinstance(change, Grown) else 0
            self.cluster.await_topic(change.topic, change.topic_id, count)
        for client in self.clients:
            client.note(change)
