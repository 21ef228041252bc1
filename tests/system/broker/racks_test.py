"""Fetching from the closest replica (KIP-392): a follower in the consumer's rack serves it."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

import pabal
from support.clients_world import eventually, fresh, read

SELECTOR = "org.apache.kafka.common.replica.RackAwareReplicaSelector"
COUNT = 3000
PAYLOAD = b"x" * 1000


@pytest.fixture(scope="module")
def cluster() -> Iterator[pabal.Cluster]:
    # Long timeouts, so that a paused leader remains the leader.
    patient = {"broker.session.timeout.ms": 120_000, "replica.lag.time.max.ms": 120_000}
    with pabal.Cluster(
        brokers=3, isolation="process", config={"replica.selector.class": SELECTOR, **patient}
    ) as running:
        for broker in running.brokers:
            broker._config["broker.rack"] = f"rack-{broker.id}"
            broker.restart()
        running.wait_until_in_sync()
        yield running


def filled(cluster: pabal.Cluster) -> pabal.Topic:
    """A topic with one partition, and all its records on all replicas."""
    name = fresh("near")
    topic = cluster.create_topic(name, partitions=1, replication_factor=3)
    with cluster.producer(acks="all") as producer:
        producer.send_many(name, [PAYLOAD] * COUNT).result(60)
    cluster.wait_until_in_sync()
    return topic


def reader(cluster: pabal.Cluster, topic: pabal.Topic, **config: object) -> pabal.Consumer:
    # Small fetches, so that the consumer prefetches only a small part of the topic.
    return cluster.consumer(
        topic.name,
        auto_offset_reset="earliest",
        max_partition_fetch_bytes=8192,
        fetch_max_bytes=8192,
        **config,
    )


def test_the_cluster_description_has_racks(cluster: pabal.Cluster) -> None:
    with cluster.admin() as admin:
        racks = {broker.id: broker.rack for broker in admin.describe_cluster().brokers}
    assert racks == {0: "rack-0", 1: "rack-1", 2: "rack-2"}


def test_the_follower_in_the_consumers_rack_serves_it(cluster: pabal.Cluster) -> None:
    topic = filled(cluster)
    leader = topic.leader(0)
    follower = next(broker for broker in cluster.brokers if broker is not leader)
    with reader(cluster, topic, client_rack=f"rack-{follower.id}") as consumer:
        assert len(read(consumer, 5)) == 5
        leader.pause()
        try:
            # The paused leader cannot respond, so all of these records come from the follower.
            rest = read(consumer, COUNT - 5, 60)
        finally:
            leader.resume()
        assert [record.offset for record in rest] == list(range(5, COUNT))
        assert topic.leader(0) is leader
        # New records arrive through the follower, too.
        with cluster.producer(acks="all") as producer:
            producer.send(topic.name, b"last").result(60)
        assert [record.value for record in read(consumer, 1)] == [b"last"]


def test_the_leader_serves_a_consumer_without_a_matching_rack(cluster: pabal.Cluster) -> None:
    topic = filled(cluster)
    leader = topic.leader(0)
    for rack in ({}, {"client_rack": f"rack-{leader.id}"}, {"client_rack": "nowhere"}):
        with reader(cluster, topic, **rack) as consumer:
            assert len(read(consumer, 5)) == 5
            leader.pause()
            try:
                # Only prefetched records arrive while the leader is paused.
                assert len(read(consumer, COUNT, 1.0)) < COUNT - 5
            finally:
                leader.resume()
            eventually(
                lambda one=consumer: bool(one.poll(timeout=1.0)),
                "no records after the leader resumed",
            )


def test_a_consumer_leaves_a_follower_that_fell_behind() -> None:
    config = {"replica.selector.class": SELECTOR, "replica.lag.time.max.ms": 1000}
    with pabal.Cluster(brokers=5, config=config) as cluster, cluster.admin() as admin:
        cluster.broker(4)._config["broker.rack"] = "near"
        cluster.broker(4).restart()
        admin.create_topic("orders", replicas=[[3, 4]], config={"min.insync.replicas": 1})
        with cluster.producer() as producer:
            producer.send("orders", b"first").result(60)
            orders = cluster.topic("orders")
            with reader(cluster, orders, client_rack="near", metadata_max_age_ms=1000) as consumer:
                assert len(read(consumer, 1)) == 1
                cluster.partition([3], [4])
                producer.send("orders", b"second").result(60)
                assert [record.value for record in read(consumer, 1)] == [b"second"]


def test_the_leader_takes_over_when_the_follower_is_killed(cluster: pabal.Cluster) -> None:
    topic = filled(cluster)
    leader = topic.leader(0)
    follower = next(broker for broker in cluster.brokers if broker is not leader)
    with reader(cluster, topic, client_rack=f"rack-{follower.id}") as consumer:
        assert len(read(consumer, 5)) == 5
        follower.kill()
        try:
            rest = read(consumer, COUNT - 5, 60)
            assert [record.offset for record in rest] == list(range(5, COUNT))
        finally:
            follower.start()
            cluster.wait_until_in_sync()
