"""Reads the connectors of a group of workers."""

import math
import shlex
from collections.abc import Callable, Collection, Generator, Mapping
from typing import Any, NamedTuple

from pabal._base import real_time
from pabal._console.source import TIMEOUT, Source
from pabal._console.watch import Reading, Subject
from pabal._health.connectors import STANDALONE, find_groups, open_connectors
lazy from pabal.connect import Connectors, ConnectorStatus

__all__ = ["WorkerGroup", "connectors_of", "sink_reading_as", "worker_group"]

_OF_SINKS = "connect-"  # The group of a sink has this prefix, as in Kafka Connect.


class WorkerGroup(NamedTuple):
    """The connectors of a group, and the settings of the one that was asked for."""

    statuses: "dict[str, ConnectorStatus]"
    settings: dict[str, Any]


def connectors_of(source: Source, group: str | None) -> Connectors:
    """Return a client, which creates no topic and joins no group."""
    return open_connectors(source.connection, group or STANDALONE, TIMEOUT)


def sink_reading_as(
    group: str, topics: Collection[str], statuses_of: Callable[[str], Mapping[str, ConnectorStatus]]
) -> str | None:
    """If a consumer group is a sink's, return a text that says how to change its offsets.

    A sink overwrites the offsets of its group, and may keep its own in its target.
    """
    if not group.startswith(_OF_SINKS):
        return None
    name = group.removeprefix(_OF_SINKS)
    for workers in find_groups(topics)[0]:
        if (status := statuses_of(workers).get(name)) and status.type == "sink":
            words = shlex.join([name, *([] if workers == STANDALONE else ["-g", workers])])
            return (
                f"the connector {name} manages the offsets of this group. To move them, run pabal "
                f"connect stop {words}, then pabal connect offsets {words} with --reset or --set"
            )
    return None


def _follow(reading: Reading, group: str, name: str | None) -> Generator[WorkerGroup]:
    """The client lasts while a page shows the group, so that it reads only new records."""

    with connectors_of(reading.source, group) as connectors:
        for _ in real_time.attempts(math.inf, 0.05, 1.0):
            statuses = connectors.statuses()
            # Workers store no secrets, but other programs may write to their topic.
            settings = connectors.config(name) if name in statuses else {}
            yield WorkerGroup(statuses, settings)


worker_group: Subject[[str, str | None], WorkerGroup] = Subject(_follow, every=2.0)
