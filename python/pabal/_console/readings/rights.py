"""What the brokers let the console's user do, so that pages show no other buttons."""

from typing import Literal, NamedTuple

from pabal._client.requests import rights
from pabal._console.source import TIMEOUT
from pabal._console.watch import Reading, subject
from pabal._health.layout import monitor

__all__ = ["Right", "operations"]

type Kind = Literal["topics", "any topic", "group", "cluster"]


class Right(NamedTuple):
    """An operation on a group, on the cluster, on each of some topics, or on at least one topic."""

    operation: str
    kind: Kind
    names: tuple[str, ...] = ()


@subject(every=5.0)
def operations(reading: Reading, kind: Kind, names: tuple[str, ...]) -> frozenset[str]:
    """The operations that the user may do on the resources of a `Right`."""
    client = monitor(reading.admin, TIMEOUT)
    if kind == "group":
        return rights.on_group(client, *names)
    if kind == "topics":
        return frozenset.intersection(*rights.on_topics(client, names).values())
    allowed = rights.on_cluster(client)
    if kind == "any topic" and "create" not in allowed:  # That right covers all topics.
        return frozenset[str]().union(*rights.on_topics(client, None).values())
    return allowed
