"""Open clients follow what this process does to a topic of its cluster, without a wait."""

import asyncio
import random
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

import pabal
from pabal.explore import partition_for
from support.clients_world import PATIENCE, eventually, fresh, read

KEYS = [f"user-{number}" for number in range(40)]
PROTOCOLS = [None, "consumer", "classic"]


@pytest.fixture(scope="module")
def cluster() -> Iterator[pabal.Cluster]:
    with pabal.Cluster(brokers=3) as running:
        yield running


def group_of(protocol: str | None) -> dict[str, Any]:
    return {"group": fresh(), "group_protocol": protocol} if protocol else {}


@pytest.mark.parametrize("protocol", PROTOCOLS)
@pytest.mark.parametrize("seed", range(2))
def test_clients_agree_with_a_model(cluster: pabal.Cluster, protocol: Any, seed: int) -> None:
    steps = ["grow", "recreate", "clear"] * 2
    choice = random.Random(seed)
    choice.shuffle(steps)
    name, count = fresh(), 2
    cluster.create_topic(name, partitions=count)
    with (
        cluster.admin() as admin,
        cluster.producer() as producer,
        cluster.consumer(name, **group_of(protocol)) as consumer,
    ):
        assert list(consumer.read()) == []

        def send(value: bytes) -> list[tuple[int | None, bytes]]:
            producer.send_many(name, [value] * len(KEYS), keys=KEYS).result(PATIENCE)
            return [(partition_for(key, count), value) for key in KEYS]

        for step in steps:
            unread = send(b"before")
            # The others of its batch stay in the consumer's buffer.
            (first,) = read(consumer, 1)
            unread.remove((first.partition, first.value))
            if step == "grow":
                count += 2
                admin.create_partitions(name, count)
            elif step == "recreate":
                count, unread = choice.randint(1, 4), []
                cluster.delete_topic(name)
                admin.create_topic(name, count)
            else:
                unread = []
                cluster.topic(name).clear()
            unread += send(b"after")
            records = consumer.read() if seed and not protocol else read(consumer, len(unread))
            assert sorted((one.partition, one.value) for one in records) == sorted(unread), step
            assert len(consumer.assignment()) == count


@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_a_pattern_takes_a_new_topic_from_its_start(cluster: pabal.Cluster, protocol: Any) -> None:
    name = cluster.create_topic(fresh()).name
    with cluster.consumer(**group_of(protocol)) as consumer:
        consumer.subscribe(pattern=f"{name}.*")
        assert list(consumer.read()) == []
        cluster.create_topic(f"{name}-new").write(["tea"])
        assert [one.value for one in read(consumer, 1)] == [b"tea"]


def test_assigned_partitions_stay_as_they_are(cluster: pabal.Cluster) -> None:
    topic = cluster.create_topic(fresh(), partitions=2)
    with cluster.consumer(topic) as consumer:
        consumer.assign([(topic.name, 1)])
        topic.add_partitions(3)
        assert consumer.assignment() == [(topic.name, 1)]


def test_a_waiting_poll_gets_a_new_partition(cluster: pabal.Cluster) -> None:
    topic = cluster.create_topic(fresh())
    with cluster.consumer(topic) as consumer, ThreadPoolExecutor() as pool:
        polled = pool.submit(consumer.poll, PATIENCE)
        topic.add_partitions(2)
        topic.write(["tea"], partition=1)
        assert [one.partition for one in polled.result()] == [1]


def test_asyncio_clients_follow(cluster: pabal.Cluster) -> None:
    topic = cluster.create_topic(fresh())

    async def partitions() -> list[int]:
        async with cluster.aio.producer() as producer, cluster.aio.consumer(topic) as consumer:
            await producer.send_and_wait(topic, b"first")
            topic.add_partitions(5)
            await asyncio.gather(*[await producer.send(topic, b"", key=key) for key in KEYS])
            return sorted([one.partition async for one in consumer.read()])

    assert asyncio.run(partitions()) == sorted([0, *(partition_for(key, 5) for key in KEYS)])


def test_only_a_new_use_creates_a_deleted_topic_again(cluster: pabal.Cluster) -> None:
    topic = cluster.create_topic(fresh(), partitions=4)
    name = topic.name
    with cluster.producer() as producer, cluster.consumer(name, client_id=name) as consumer:
        producer.send(name, b"old").result(PATIENCE)
        assert len(list(consumer.read())) == 1
        assert not consumer.poll(timeout=0)  # After a read, the consumer fetches only once polled.
        topic.delete()
        cluster.clear_requests()
        producer.send(fresh(), b"elsewhere").result(PATIENCE)
        eventually(lambda: len(cluster.requests("Metadata", client_id=name)) >= 3)
        assert name not in cluster.topics()
        assert producer.send_many(name, KEYS, keys=KEYS).result(PATIENCE) == len(KEYS)
        assert len(list(consumer.read())) == len(KEYS)
        cluster.delete_topic(name)
        consumer.subscribe(name)
        assert consumer.assignment() == [(name, 0)]


def test_a_topic_of_the_same_name_elsewhere_changes_nothing(cluster: pabal.Cluster) -> None:
    topic = cluster.create_topic(fresh())
    with pabal.Cluster() as other, cluster.consumer(topic) as consumer:
        other.create_topic(topic.name, partitions=3)
        assert len(consumer.assignment()) == 1


def test_too_few_replicas_name_the_setting(cluster: pabal.Cluster) -> None:
    topic = cluster.create_topic(fresh())
    with (
        cluster.fail("Produce", error="NotEnoughReplicas", topic=topic.name),
        pytest.raises(pabal.errors.NotEnoughReplicasError, match=r"min\.insync\.replicas"),
        cluster.producer(retries=0) as producer,
    ):
        producer.send(topic, b"tea")


def test_a_seek_holds_after_a_read_that_was_left(cluster: pabal.Cluster) -> None:
    name = fresh()
    cluster.create_topic(name).write(["old"] * 3)
    with cluster.consumer(name) as consumer:
        next(consumer.read())
        cluster.create_topic(name, partitions=2, replace=True).write(["new"] * 5, partition=0)
        consumer.seek((name, 0), 4)
        assert len(consumer.assignment()) == 2
        assert [one.offset for one in consumer.read()] == [4]


def test_a_loop_yields_no_records_of_a_replaced_topic(cluster: pabal.Cluster) -> None:
    name = fresh()
    cluster.create_topic(name).write(["old"] * 3)

    async def values() -> list[object]:
        async with cluster.aio.consumer(name, since="earliest") as awaited:
            with cluster.consumer(name, since="earliest") as blocking:
                loop, async_loop = iter(blocking), aiter(awaited)
                records = [next(loop), await anext(async_loop)]
                cluster.create_topic(name, replace=True).write(["new"])
                records += [next(loop), await anext(async_loop)]
        return [one.value for one in records]

    assert asyncio.run(values()) == [b"old", b"old", b"new", b"new"]


def test_lag_pause_and_resume_follow(cluster: pabal.Cluster) -> None:
    topic = cluster.create_topic(fresh())
    topic.write(["tea"] * 3)
    with cluster.consumer(topic, since="earliest") as consumer:
        read(consumer, 1)
        topic.clear()
        assert not consumer.lag((topic.name, 0))
        topic.add_partitions(2)
        consumer.pause((topic.name, 1))
        topic.add_partitions(3)
        consumer.resume((topic.name, 2))
        assert consumer.paused() == [(topic.name, 1)]


def test_an_expired_record_names_its_partition_once(cluster: pabal.Cluster) -> None:
    name = cluster.create_topic(fresh()).name
    with (
        cluster.fail("Produce", error="NotEnoughReplicas", topic=name, times=None),
        pytest.raises(pabal.errors.KafkaError) as raised,
        cluster.producer(delivery_timeout_ms=3000, request_timeout_ms=2000) as producer,
    ):
        producer.send(name, b"tea")
    assert f"1 record was not delivered: {name}-0: delivery" in str(raised.value)
