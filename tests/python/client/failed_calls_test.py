"""A call of a client that fails has not moved on, and ends within its time limit."""

from __future__ import annotations

from typing import Any

import pytest

import pabal
from pabal import aio, errors
from pabal.serializers import SerializationError, json_deserializer
from support.clients_world import PATIENCE, eventually, fresh, read

ONE_INVALID = [b"1", b"2", b"oops", b"4", b"5"]


@pytest.fixture
def topic(cluster: pabal.Cluster) -> str:
    """A topic whose partition 0 has five records, of which the third is not JSON."""
    name = cluster.create_topic(fresh(), partitions=2).name
    with cluster.producer() as producer:
        producer.send_many(name, ONE_INVALID, keys=ONE_INVALID, partition=0)
    return name


def reader(cluster: pabal.Cluster, topic: str, **config: Any) -> pabal.Consumer:
    """A consumer in the group that is named after the topic."""
    return cluster.consumer(topic, group=topic, auto_offset_reset="earliest", **config)


def committed(cluster: pabal.Cluster, topic: str) -> int | None:
    with cluster.consumer(group=topic) as consumer:
        found = consumer.committed((topic, 0))
    return None if found is None else found.offset


@pytest.mark.parametrize("field", ["key", "value"])
def test_an_invalid_record_takes_no_others_with_it(
    cluster: pabal.Cluster, topic: str, field: str
) -> None:
    with reader(cluster, topic, **{f"{field}_deserializer": json_deserializer}) as consumer:
        assert [getattr(record, field) for record in consumer.poll(PATIENCE)] == [1, 2]
        for _ in range(3):
            with pytest.raises(SerializationError, match="at offset 2"):
                consumer.poll()
        consumer.commit()
        assert committed(cluster, topic) == 2
        consumer.seek((topic, 0), 3)
        assert [getattr(record, field) for record in consumer.poll(PATIENCE)] == [4, 5]


def test_skipping_invalid_records_reads_all_others_once(cluster: pabal.Cluster, topic: str) -> None:
    with cluster.producer(batch_size=1) as producer:
        producer.send_many(topic, [b"6", b"?", b"?", b"7"], partition=1)
    values: list[int] = []
    with reader(cluster, topic, value_deserializer=json_deserializer) as consumer:
        while len(values) < 6:
            try:
                records = consumer.poll(PATIENCE)
                assert records
                values += [record.value for record in records]
            except SerializationError as error:
                consumer.seek((error.topic, error.partition), error.offset + 1)
    assert sorted(values) == [1, 2, 4, 5, 6, 7]


def test_iteration_commits_up_to_an_invalid_record(cluster: pabal.Cluster, topic: str) -> None:
    with reader(cluster, topic, value_deserializer=json_deserializer) as consumer:
        records = iter(consumer)
        assert [next(records).value, next(records).value] == [1, 2]
        with pytest.raises(SerializationError):
            next(records)
    assert committed(cluster, topic) == 2


async def test_asyncio_stops_before_an_invalid_record(cluster: pabal.Cluster, topic: str) -> None:
    async with aio.Consumer(
        topic,
        bootstrap_servers=cluster.bootstrap_servers,
        auto_offset_reset="earliest",
        value_deserializer=json_deserializer,
    ) as consumer:
        assert [record.value for record in await consumer.poll(PATIENCE)] == [1, 2]
        with pytest.raises(SerializationError):
            await consumer.poll()
        assert await consumer.position((topic, 0)) == 2


def test_ctrl_c_in_a_deserializer_loses_nothing(cluster: pabal.Cluster, topic: str) -> None:
    interruptions = [KeyboardInterrupt()]

    def interrupted_once(data: bytes) -> bytes:
        if data == b"4" and interruptions:
            raise interruptions.pop()
        return data

    with reader(cluster, topic, value_deserializer=interrupted_once) as consumer:
        with pytest.raises(KeyboardInterrupt):
            consumer.poll(PATIENCE)
        assert [record.value for record in consumer.poll()] == ONE_INVALID


@pytest.mark.parametrize("partitioner", ["sticky", lambda topic, key, value, count: len(value) % 2])
def test_send_many_names_the_record_that_is_too_large(
    cluster: pabal.Cluster, partitioner: Any
) -> None:
    orders = cluster.create_topic(fresh(), partitions=2)
    with (
        cluster.producer(partitioner=partitioner) as producer,
        pytest.raises(errors.MessageTooLargeError, match="from index 2 on were not sent"),
    ):
        producer.send_many(orders.name, [b"milk", b"tea", bytes(2 << 20), b"cake"])
    assert sum(end for _, end in orders.offsets()) == 2


def test_send_many_names_the_record_of_a_wrong_type(cluster: pabal.Cluster) -> None:
    with cluster.producer() as producer, pytest.raises(TypeError, match="not float.*at index 1;"):
        producer.send_many(fresh(), [b"tea", float("nan")])


def test_a_failed_assign_assigns_nothing() -> None:
    with pabal.Cluster() as cluster:
        cluster.create_topic("orders")
        with cluster.consumer(group="kitchen", default_api_timeout_ms=100) as consumer:
            cluster.broker(0).stop()
            with pytest.raises(errors.KafkaError):
                consumer.assign([("orders", 0)])
            assert consumer.assignment() == []


def test_a_failed_pause_pauses_nothing(cluster: pabal.Cluster, topic: str) -> None:
    with cluster.consumer(topic) as consumer:
        with pytest.raises(ValueError, match="not assigned"):
            consumer.pause((topic, 0), (topic, 7))
        assert consumer.paused() == []


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_a_removed_member_commits_nothing(
    cluster: pabal.Cluster, topic: str, protocol: str
) -> None:
    common = {"group_protocol": protocol, "enable_auto_commit": False}
    with reader(cluster, topic, max_poll_interval_ms=1500, **common) as slow:
        assert read(slow, 1)
        eventually(lambda: not slow.assignment())
        with reader(cluster, topic, **common) as other:
            assert len(read(other, 5)) == 5
            other.commit()
        for offsets in ({(topic, 0): 1}, None):
            with pytest.raises(errors.UnknownMemberIdError, match="was removed from group"):
                slow.commit(offsets)
        assert committed(cluster, topic) == 5
        eventually(lambda: slow.poll() == [] and slow.assignment())
        slow.commit({(topic, 0): 4})
    assert committed(cluster, topic) == 4


# A call that waited for one of these would exceed the time limit of the test.
PATIENT = {"request_timeout_ms": 3_600_000, "socket_connection_setup_timeout_ms": 3_600_000}


def test_a_with_block_does_not_wait_again_after_a_time_out() -> None:
    with pabal.Cluster() as cluster:
        producer = cluster.producer(delivery_timeout_ms=3_600_000, **PATIENT)
        producer.send("orders", b"tea").result(PATIENCE)
        cluster.broker(0).pause()
        with pytest.raises(TimeoutError, match="1 record to orders"), producer:
            producer.send("orders", b"milk")
            producer.flush(0.1)


def test_a_time_limit_covers_connecting() -> None:
    with pabal.Cluster() as cluster:
        cluster.broker(0).pause()
        with (
            cluster.consumer(group="kitchen", **PATIENT) as consumer,
            cluster.producer(transactional_id="till", **PATIENT) as producer,
        ):
            with pytest.raises(errors.KafkaError, match="in time"):
                consumer.commit({("orders", 0): 1}, timeout=0.1)
            with pytest.raises(errors.KafkaError, match="in time"):
                producer.begin_transaction(timeout=0.1)
