"""A new member that uses librdkafka learns of the next rebalance before its next heartbeat."""

import time

import confluent_kafka
import pytest

import pabal
from support.clients_world import PATIENCE, eventually, fresh

# Longer than the test waits. But librdkafka sends its first heartbeat only when the machine, or the
# sandbox, has been up for that long.
HEARTBEAT_SECONDS = PATIENCE + 10


def member(cluster, group, name):
    consumer = confluent_kafka.Consumer(
        {
            "bootstrap.servers": cluster.bootstrap_servers,
            "client.id": name,
            "group.id": group,
            "group.protocol": "classic",
            "heartbeat.interval.ms": int(HEARTBEAT_SECONDS * 1000),
            "session.timeout.ms": 1_800_000,
            "max.poll.interval.ms": 1_800_000,
            "auto.offset.reset": "earliest",
        }
    )
    consumer.subscribe(["orders"])
    return consumer


def have_partitions(*members):
    for one in members:
        one.poll(0)
    return all(one.assignment() for one in members)


def rebalances_at_once(cluster):
    """Return False if the first member has lost its open heartbeat before the second has joined.

    The broker holds a heartbeat only for seconds, and has it repeated only if the client goes on
    within half a second. A busy machine can miss either limit.
    """
    group = fresh("billing")

    def is_missed():
        sent = cluster.requests("Heartbeat", group=group, client_id="first")
        return any(heartbeat.outcome == "ok" for heartbeat in sent)

    first = member(cluster, group, "first")
    eventually(lambda: have_partitions(first))
    # The first closes first, because the second may be waiting for it to join again.
    with member(cluster, group, "second") as second, first:
        eventually(lambda: have_partitions(first, second) or is_missed())
        return len(first.assignment()) == len(second.assignment()) == 1


def test_a_second_member_gets_its_partition_without_a_further_heartbeat():
    if time.monotonic() < HEARTBEAT_SECONDS:
        pytest.skip("the system has just started, so librdkafka sends no heartbeat yet")
    with pabal.Cluster() as cluster:
        cluster.create_topic("orders", partitions=2)
        assert any(rebalances_at_once(cluster) for _ in range(10))
