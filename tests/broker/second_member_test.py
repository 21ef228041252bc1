"""A new member that uses librdkafka learns of the next rebalance before its next heartbeat."""

import confluent_kafka

import pabal
from support.clients_world import eventually


def member(cluster):
    consumer = confluent_kafka.Consumer(
        {
            "bootstrap.servers": cluster.bootstrap_servers,
            "group.id": "billing",
            "group.protocol": "classic",
            "heartbeat.interval.ms": 600_000,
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


def test_a_second_member_gets_its_partition_without_a_further_heartbeat():
    with pabal.Cluster() as cluster:
        cluster.create_topic("orders", partitions=2)
        with member(cluster) as first:
            eventually(lambda: have_partitions(first))
            with member(cluster) as second:
                eventually(lambda: have_partitions(first, second))
                assert len(first.assignment()) == len(second.assignment()) == 1
