"""Broker properties whose defaults depend on the size and the kind of the cluster."""

from __future__ import annotations

from collections.abc import Mapping

from pabal._base.local_clusters import OWN_CLIENT_ID, OWNER_CLIENT_ID
from pabal._protocol.like_kafka import RELEASE_SETTING
lazy from pabal._protocol.properties import property_texts
lazy from pabal.config import BROKER

__all__ = ["default_properties", "keeping_properties", "operating_client_id"]

REPLICATION_FACTORS = ("default.replication.factor", "offsets.topic.replication.factor")
_TWO_CENTURIES_MINUTES = 200 * 365 * 24 * 60  # Kafka has no value for offsets that never expire.


def default_properties(
    brokers: int, *, embedded: bool = True, like_kafka: bool | str = False
) -> dict[str, str]:
    """The defaults for a cluster of this many brokers, where they differ from a server's.

    Only an ``embedded`` cluster, a `pabal.Cluster`, removes killed group members early. A cluster
    that is ``like_kafka`` has Kafka's defaults instead of pabal's; the brokers know those in which
    a release differs.

    Examples
    --------
    >>> default_properties(2)["default.replication.factor"]
    '2'
    >>> default_properties(2, like_kafka=True)["group.initial.rebalance.delay.ms"]
    '3000'
    """
    properties = {"pabal.new.cluster.replicated": "false"}  # The number of brokers decides below.
    if embedded or brokers >= 2:
        properties["pabal.shards"] = "1"  # The brokers share the cores of one machine.
    if isinstance(like_kafka, str):
        properties[RELEASE_SETTING] = like_kafka
    if like_kafka:
        return properties | _kafkas_defaults()
    if embedded:
        properties["pabal.group.reconnect.timeout.ms"] = "500"
    if brokers >= 2:
        properties |= dict.fromkeys(REPLICATION_FACTORS, str(min(brokers, 3)))
    if brokers >= 3:
        properties["min.insync.replicas"] = "2"
    return properties


def keeping_properties(*, is_temporary: bool, like_kafka: bool | str) -> dict[str, str]:
    """The defaults for what a cluster keeps, where they differ from a server's.

    Examples
    --------
    >>> keeping_properties(is_temporary=False, like_kafka=False)["log.retention.hours"]
    '-1'
    """
    properties = {"pabal.deleted.topics.retention.ms": "0"} if is_temporary else {}
    properties["pabal.sync.replicas"] = "none" if is_temporary else "all"  # They share a machine.
    if not like_kafka:
        properties["log.retention.hours"] = "-1"  # A limit in any other unit takes precedence.
        if not is_temporary:
            properties["offsets.retention.minutes"] = str(_TWO_CENTURIES_MINUTES)
    return properties


def operating_client_id(properties: Mapping[str, str]) -> str:
    """The client id with which a cluster with these properties is operated and restored.

    Examples
    --------
    >>> operating_client_id(default_properties(1))
    'pabal-cluster'
    """
    return OWNER_CLIENT_ID if RELEASE_SETTING in properties else OWN_CLIENT_ID


def _kafkas_defaults() -> dict[str, str]:
    differing = {
        name: row.kafka_default for name, row in BROKER.items() if row.default != row.kafka_default
    }
    return property_texts({**differing, "pabal.shortcuts.enable": False}, "config")
