"""Brokers with several shards, as librdkafka sees them."""

from __future__ import annotations

import re
from collections.abc import Iterator

import pytest
from confluent_kafka import Consumer, Producer
from confluent_kafka.admin import AdminClient

import pabal
from support.clients_world import PATIENCE, eventually, fresh

PARTITIONS = 12
# Partitions move all the time, and most batches are too large for one turn.
RESTLESS = {
    "pabal.shards": 3,
    "pabal.shards.balance.interval.ms": 10,
    "pabal.shards.balance.busy.percent": 0,
    "pabal.shards.turn.bytes": 1000,
}


@pytest.fixture(scope="module")
def sharded() -> Iterator[pabal.Cluster]:
    with pabal.Cluster(brokers=3, config=RESTLESS) as cluster:
        yield cluster


def rows(broker: pabal.Broker, metric: str) -> list[int]:
    return [
        int(value) for value in re.findall(rf"^{metric}\S* (\d+)", broker.metrics(), re.MULTILINE)
    ]


def test_an_embedded_broker_has_one_shard_by_default() -> None:
    with pabal.Cluster() as cluster:
        assert rows(cluster.brokers[0], "pabal_shard_partitions") == [0]


def test_a_small_topic_begins_on_one_shard() -> None:
    with pabal.Cluster(config={"pabal.shards": 2}) as cluster:
        for count in (6, 1, 1):
            cluster.create_topic(fresh(), partitions=count)
        assert rows(cluster.brokers[0], "pabal_shard_partitions") == [6, 2]


def test_a_small_topic_spreads_when_its_shard_is_busy() -> None:
    config = {
        "pabal.shards": 2,
        "pabal.shards.balance.interval.ms": 50,
        "pabal.shards.balance.busy.percent": 1,
    }
    with pabal.Cluster(config=config) as cluster, cluster.producer(linger_ms=0) as producer:
        topic, (broker,) = cluster.create_topic(fresh(), partitions=4), cluster.brokers

        def has_spread() -> bool:
            for partition in list(range(4)) * 100:
                producer.send(topic.name, b"x", partition=partition).result()
            return 0 not in rows(broker, "pabal_shard_partitions")

        eventually(has_spread)


def test_partitions_that_cannot_move_are_spread_over_the_shards() -> None:
    config = {"pabal.shards": 4, "pabal.shards.balance.interval.ms": 0}
    with pabal.Cluster(config=config) as cluster:
        for count in (6, 1, 1):
            cluster.create_topic(fresh(), partitions=count)
        assert rows(cluster.brokers[0], "pabal_shard_partitions") == [2, 2, 2, 2]
        assert rows(cluster.brokers[0], "pabal_partitions") == [8]


def test_a_light_load_gathers_on_one_shard() -> None:
    config = {
        "pabal.shards": 2,
        "pabal.shards.balance.interval.ms": 50,
        "pabal.shards.balance.busy.percent": 100,
    }
    with pabal.Cluster(config=config) as cluster, cluster.producer(linger_ms=1) as producer:
        topic, (broker,) = cluster.create_topic(fresh(), partitions=18), cluster.brokers
        assert rows(broker, "pabal_shard_partitions") == [9, 9]

        def has_gathered() -> bool:
            for partition in list(range(2, 6)) * 10:
                producer.send(topic.name, b"x", partition=partition).result()
            return sorted(rows(broker, "pabal_shard_partitions")) == [7, 11]

        eventually(has_gathered)


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_transactions_stay_whole_while_partitions_move(
    sharded: pabal.Cluster, protocol: str
) -> None:
    topic = sharded.create_topic(fresh(), partitions=PARTITIONS).name
    servers = {"bootstrap.servers": sharded.bootstrap_servers}
    producer = Producer({**servers, "transactional.id": fresh(), "compression.type": "zstd"})
    producer.init_transactions(PATIENCE)
    committed: dict[int, list[bytes]] = {index: [] for index in range(PARTITIONS)}
    for number in range(30):
        aborts = number % 4 == 0
        producer.begin_transaction()
        for index in range(number % 3, PARTITIONS, 1 + number % 5):
            value = f"{number:02}".encode() * 1000
            producer.produce(topic, value, partition=index)
            committed[index] += [] if aborts else [value]
        producer.flush(PATIENCE)
        (producer.abort_transaction if aborts else producer.commit_transaction)(PATIENCE)
        if number == 10:
            sharded.brokers[1].kill()
            sharded.brokers[1].start()

    consumer = Consumer(
        {
            **servers,
            "group.id": fresh(),
            "group.protocol": protocol,
            "auto.offset.reset": "earliest",
        }
    )
    consumer.subscribe([topic])
    read: dict[int, list[bytes]] = {index: [] for index in committed}

    def has_read_all() -> bool:
        for message in consumer.consume(1000, 0.1):
            read[message.partition()].append(message.value())
        return read == committed

    eventually(has_read_all)
    consumer.close()
    assert sum(rows(broker, "pabal_partition_moves_total")[0] for broker in sharded.brokers) > 0


def test_groups_of_all_shards_are_listed_described_and_deleted(sharded: pabal.Cluster) -> None:
    topic = sharded.create_topic(fresh()).name
    groups = [f"listed-{number}" for number in range(20)]
    for group in groups:
        sharded.group(group).reset(topic, to="earliest")
    admin = AdminClient({"bootstrap.servers": sharded.bootstrap_servers})

    def listed() -> list[str]:
        found = admin.list_consumer_groups().result(PATIENCE).valid
        return sorted(each.group_id for each in found if each.group_id in groups)

    assert listed() == sorted(groups)
    described = admin.describe_consumer_groups(groups).values()
    assert {each.result(PATIENCE).state.name for each in described} == {"EMPTY"}
    for deletion in admin.delete_consumer_groups(groups).values():
        deletion.result(PATIENCE)
    assert listed() == []
