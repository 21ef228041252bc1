"""Clients that are running while their topics are recreated, grow, or lose leaders or records."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import pytest

import pabal
from pabal import errors
from support.clients_world import PATIENCE, eventually, fresh, read


@pytest.fixture(scope="module")
def cluster() -> Iterator[pabal.Cluster]:
    with pabal.Cluster(config={"auto.create.topics.enable": False}) as running:
        yield running


def recreate(cluster: pabal.Cluster, topic: str) -> None:
    with cluster.admin() as admin:
        admin.delete_topic(topic)
        admin.create_topic(topic, partitions=1)


def test_a_producer_finds_a_new_partition(cluster: pabal.Cluster) -> None:
    topic = cluster.create_topic(fresh()).name
    with cluster.producer() as producer, cluster.admin() as admin:
        producer.send(topic, b"tea").result(PATIENCE)
        admin.create_partitions(topic, 2)
        assert producer.send(topic, b"tea", partition=1).result(PATIENCE).partition == 1


def test_a_producer_follows_a_topic_that_is_recreated_smaller(cluster: pabal.Cluster) -> None:
    topic = cluster.create_topic(fresh(), partitions=6).name
    with cluster.producer(delivery_timeout_ms=10_000) as producer:
        producer.send(topic, b"tea", partition=0).result(PATIENCE)
        recreate(cluster, topic)
        producer.send(topic, b"tea", partition=5)
        with pytest.raises(errors.UnknownTopicOrPartitionError, match="fewer partitions"):
            producer.flush()
        assert producer.partitions_for(topic) == 1
        assert producer.send_many(topic, list("abcdef"), keys=list("abcdef")).result(PATIENCE) == 6


@pytest.mark.parametrize("partitioner", ["sticky", "round_robin"])
def test_records_without_a_key_avoid_partitions_without_a_leader(partitioner: Any) -> None:
    with pabal.Cluster(brokers=3) as cluster:
        orders = cluster.create_topic("orders", partitions=3, replication_factor=1)
        broker = orders.leader(1)
        broker.stop()
        for other in (orders.leader(0), orders.leader(2)):
            with pabal.Admin(other.address) as admin:
                eventually(lambda: admin.describe_topic("orders").partitions[1].leader < 0)
        with cluster.producer(
            partitioner=partitioner, batch_size=1, delivery_timeout_ms=10_000
        ) as producer:

            def used() -> set[int]:
                sent = [producer.send("orders", b"tea") for _ in range(60)]
                return {one.result(PATIENCE).partition for one in sent}

            assert used() == {0, 2}
            broker.start()
            eventually(lambda: 1 in used())


@pytest.mark.parametrize("protocol", ["consumer", "classic", None])
@pytest.mark.parametrize(("old", "new"), [(3, 50), (1, 1)])
def test_a_consumer_reads_all_of_a_recreated_topic(
    cluster: pabal.Cluster, protocol: Any, old: int, new: int
) -> None:
    topic = cluster.create_topic(fresh()).name
    group = {"group": topic, "group_protocol": protocol} if protocol else {}
    with (
        cluster.producer() as producer,
        cluster.consumer(topic, auto_offset_reset="earliest", **group) as consumer,
    ):
        producer.send_many(topic, [b"old"] * old)
        assert len(read(consumer, old)) == old
        if group:
            consumer.commit()
        recreate(cluster, topic)
        producer.send_many(topic, [b"new"] * new).result(PATIENCE)
        if group:
            consumer.commit({(topic, 0): old})
            assert consumer.committed((topic, 0)) is None
        assert [record.offset for record in read(consumer, new)] == list(range(new))
    if group:
        with cluster.consumer(group=topic) as consumer:
            assert consumer.committed((topic, 0)).offset == new


def test_a_seek_refers_to_the_recreated_topic(cluster: pabal.Cluster) -> None:
    topic = cluster.create_topic(fresh()).name
    with cluster.producer() as producer, cluster.consumer(topic) as consumer:
        assert consumer.position((topic, 0)) == 0
        recreate(cluster, topic)
        producer.send_many(topic, list("abc")).result(PATIENCE)
        consumer.seek((topic, 0), 2)
        assert [record.value for record in consumer.poll(PATIENCE)] == [b"c"]


def test_a_classic_group_finds_a_topic_that_is_created_later(cluster: pabal.Cluster) -> None:
    first, second = cluster.create_topic(fresh()).name, fresh()
    with cluster.consumer(first, second, group=first, heartbeat_interval_ms=100) as consumer:
        eventually(lambda: consumer.poll() == [] and consumer.assignment())
        cluster.create_topic(second)
        eventually(lambda: consumer.poll() == [] and (second, 0) in consumer.assignment())


def test_consumers_notice_that_an_unclean_election_truncated_the_log() -> None:
    place = ("orders", 0)
    with pabal.Cluster(brokers=5) as cluster, cluster.admin() as admin:
        config = {"unclean.leader.election.enable": True, "min.insync.replicas": 1}
        admin.create_topic("orders", replicas=[[3, 4]], config=config)
        with (
            cluster.producer() as producer,
            cluster.consumer("orders") as resetting,
            cluster.consumer("orders", auto_offset_reset="none") as strict,
        ):
            producer.send_many("orders", [b"kept"] * 2).result(PATIENCE)
            cluster.broker(4).stop()
            producer.send_many("orders", [b"lost"] * 3).result(PATIENCE)
            for consumer in (resetting, strict):
                consumer.seek(place, 0)
                assert len(read(consumer, 5)) == 5
                consumer.pause(place)
            cluster.broker(3).kill()
            cluster.broker(4).start()
            producer.send_many("orders", [b"new"] * 6).result(PATIENCE)
            resetting.resume(place)
            assert [record.offset for record in read(resetting, 6)] == [2, 3, 4, 5, 6, 7]
            strict.resume(place)
            with pytest.raises(errors.OffsetOutOfRangeError, match="truncated to offset 2"):
                strict.poll(PATIENCE)


@pytest.mark.parametrize(("like_kafka", "count"), [(False, 4), (True, 1)])
def test_like_kafka_leaves_new_partitions_to_the_metadata(like_kafka: bool, count: int) -> None:
    with pabal.Cluster(like_kafka=like_kafka) as own, own.admin() as admin:
        admin.create_topic("orders", partitions=1)
        with own.producer() as producer:
            producer.send("orders", b"tea").result(PATIENCE)
            admin.create_partitions("orders", 4)
            sent = [producer.send("orders", b"tea", key=str(key)) for key in range(50)]
            assert len({future.result(PATIENCE).partition for future in sent}) == count
