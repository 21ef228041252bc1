"""Reads the connectors of a group of workers."""

from __future__ import annotations

import math
from collections.abc import Generator
from typing import TYPE_CHECKING, Any, NamedTuple

from pabal._base import real_time
from pabal._console.source import TIMEOUT, Source
from pabal._console.watch import Reading, Subject
from pabal._health.connectors import STANDALONE, open_connectors

if TYPE_CHECKING:
    from pabal.connect import Connectors, ConnectorStatus

__all__ = ["WorkerGroup", "connectors_of", "worker_group"]


class WorkerGroup(NamedTuple):
    """The connectors of a group, and the settings of the one that was asked for."""

    statuses: dict[str, ConnectorStatus]
    settings: dict[str, Any]


def connectors_of(source: Source, group: str | None) -> Connectors:
    """Return a client, which creates no topic and joins no group."""
    return open_connectors(source.connection, group or STANDALONE, TIMEOUT)


def _follow(reading: Reading, group: str, name: str | None) -> Generator[WorkerGroup]:
    """The client lasts while a page shows the group, so that it reads only new records."""

    with connectors_of(reading.source, group) as connectors:
        for _ in real_time.attempts(math.inf, 0.05, 1.0):
            statuses = connectors.statuses()
            # Workers store no secrets, but other programs may write to their topic.
            settings = connectors.config(name) if name in statuses else {}
            yield WorkerGroup(statuses, settings)


worker_group: Subject[[str, str | None], WorkerGroup] = Subject(_follow, every=2.0)
