"""A cluster as notebooks show it."""

from __future__ import annotations

from collections.abc import Sequence

from pabal import _core
from pabal.cluster.broker import Broker
from pabal.display import html_table


def overview_html(
    brokers: Sequence[Broker], controller: int, topics: Sequence[_core.TopicDescription]
) -> str:
    """Return a table of the brokers, and one of the partitions."""
    has_racks = any(broker.rack for broker in brokers)
    shown = html_table(
        "pabal cluster",
        ("broker", "address", *("rack",) * has_racks, "state", "controller"),
        [
            (
                one.id,
                one.address,
                *(one.rack or "",) * has_racks,
                one._state(),
                "active" if one.id == controller else "",
            )
            for one in brokers
        ],
    )
    partitions = [
        (topic.name, index, leader, ", ".join(map(str, replicas)), ", ".join(map(str, isr)))
        for topic in topics
        for index, leader, _, replicas, isr in topic.partitions
    ]
    if partitions:
        columns = ("topic", "partition", "leader", "replicas", "in sync")
        shown += html_table("", columns, partitions)
    return shown
