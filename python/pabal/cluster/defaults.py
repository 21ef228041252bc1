"""Broker properties whose defaults depend on the size and the kind of the cluster."""

from __future__ import annotations

__all__ = ["default_properties"]

REPLICATION_FACTORS = ("default.replication.factor", "offsets.topic.replication.factor")


def default_properties(brokers: int, *, embedded: bool = True) -> dict[str, str]:
    """The defaults for a cluster of this many brokers, where they differ from Kafka's.

    Only an ``embedded`` cluster, a `pabal.Cluster`, removes killed group members early.

    Examples
    --------
    >>> default_properties(2)["default.replication.factor"]
    '2'
    """
    properties = {"pabal.group.reconnect.timeout.ms": "500"} if embedded else {}
    if embedded or brokers >= 2:
        properties["pabal.shards"] = "1"  # The brokers share the cores of one machine.
    if brokers >= 2:
        properties |= dict.fromkeys(REPLICATION_FACTORS, str(min(brokers, 3)))
    if brokers >= 3:
        properties["min.insync.replicas"] = "2"
    return properties
