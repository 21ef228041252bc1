"""Finds the groups of connect workers by their topics, and the connectors that do not copy."""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Any

from pabal._health.finding import Finding, Severity, named, summed, unchecked
from pabal.errors import PabalError
lazy from pabal.connect import Connectors, ConnectorStatus

__all__ = [
    "STANDALONE",
    "check_connectors",
    "find_groups",
    "has_worker",
    "of_connectors",
    "open_connectors",
]

STANDALONE = "standalone"  # As in the names of topics.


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


def open_connectors(connection: Mapping[str, Any], group: str, timeout: float) -> Connectors:
    """Return a client, which creates no topic and joins no group."""
    return Connectors(group=None if group == STANDALONE else group, timeout=timeout, **connection)


def check_connectors(
    connection: Mapping[str, Any], topics: Collection[str], timeout: float
) -> Iterator[Finding]:
    """Read the connectors of each group of workers once, and yield the findings."""
    for group in find_groups(topics)[0]:
        try:
            with open_connectors(connection, group, timeout) as connectors:
                yield from of_connectors(group, connectors.statuses().values())
        except (PabalError, OSError, ValueError) as error:
            yield from unchecked("connectors", "connectors", "connector", [str(error)])


def of_connectors(group: str, statuses: Iterable[ConnectorStatus]) -> list[Finding]:
    """Return the findings about the connectors of one group of workers."""
    found = [finding for one in statuses if (finding := _of_connector(group, one))]
    return summed(found, "connectors need attention")


def has_worker(status: ConnectorStatus) -> bool:
    """Return whether a worker has one of a connector's tasks."""
    return any(task.worker_id for task in status.tasks)


def _of_connector(group: str, status: ConnectorStatus) -> Finding | None:
    severity: Severity = "warning"
    reason = f": {status.error.splitlines()[0].rstrip('.')}" if status.error else ""
    if status.state == "FAILED":
        way = "restart it" if has_worker(status) else "start its worker again"
        severity, text, advice = "problem", f"has failed{reason}", f"Remove the cause; {way}."
    elif status.state == "RETRYING":
        text, advice = f"is retrying{reason}", "Check the system that it copies from or to."
    elif status.state == "UNASSIGNED":
        text = "waits for a worker" + (reason and f", after this error{reason}")
        advice = "If this lasts, start one, or delete the connector."
    elif status.problems:
        text, advice = f"does not copy {named(status.problems)}", "Its status has the reasons."
    else:
        return None
    text, name = f"Connector {status.name} {text}.", f"{group}/{status.name}"
    return Finding(severity, "connector", text, advice, "connector", name)
