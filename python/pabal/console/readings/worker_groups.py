"""Finds the groups of connect workers by their topics, and reads their connectors."""

from __future__ import annotations

import math
import re
from collections.abc import Collection, Generator
from typing import TYPE_CHECKING, Any, NamedTuple

from pabal._base import real_time
from pabal.console.source import TIMEOUT, Source
from pabal.console.watch import Reading, Subject

if TYPE_CHECKING:
    from pabal.connect import Connectors, ConnectorStatus

__all__ = ["STANDALONE", "WorkerGroup", "connectors_of", "find_groups", "worker_group"]

STANDALONE = "standalone"  # As in the names of topics.


class WorkerGroup(NamedTuple):
    """The connectors of a group, and the settings of the one that was asked for."""

    statuses: dict[str, ConnectorStatus]
    settings: dict[str, Any]


def find_groups(topics: Collection[str]) -> tuple[list[str], list[str]]:
    """Return the groups of pabal's workers, and the topics that look like Kafka Connect's.

    Examples
    --------
    >>> find_groups(["connect-shop-configs", "connect-shop-tasks", "connect-configs", "orders"])
    (['shop'], ['connect-configs'])
    """
    groups, foreign = [], []
    for topic in topics:
        found = re.fullmatch(r"connect-(.+)-configs", topic)
        if found and (found[1] == STANDALONE or f"connect-{found[1]}-tasks" in topics):
            groups.append(found[1])
        elif re.search(r"connect.*[-_.]configs?$", topic):
            foreign.append(topic)
    return sorted(groups, key=lambda group: (group != STANDALONE, group)), foreign


def connectors_of(source: Source, group: str) -> Connectors:
    """Return a client, which creates no topic and joins no group."""
    from pabal.connect.control import Connectors  # Slow to import.

    named = None if group == STANDALONE else group
    return Connectors(group=named, timeout=TIMEOUT, **source.connection)


def _follow(reading: Reading, group: str, name: str | None) -> Generator[WorkerGroup, None, None]:
    """The client lasts while a page shows the group, so that it reads only new records."""

    with connectors_of(reading.source, group) as connectors:
        for _ in real_time.attempts(math.inf, 0.05, 1.0):
            statuses = connectors.statuses()
            # Workers store no secrets, but other programs may write to their topic.
            settings = connectors.config(name) if name in statuses else {}
            yield WorkerGroup(statuses, settings)


worker_group: Subject[[str, str | None], WorkerGroup] = Subject(_follow, every=2.0)
