"""Transactions of pabal.Producer and pabal.aio.Producer, with pabal and with Apache Kafka."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator

import pytest

import pabal
from pabal import aio, errors
from support.clients_world import fresh, read


@pytest.fixture(scope="module")
def not_finalized() -> Iterator[pabal.Cluster]:
    """A cluster that serves the requests of KIP-890, but has not enabled that feature."""
    with pabal.Cluster() as cluster, cluster.admin() as admin:
        admin.update_features({"transaction.version": 0}, downgrade="safe")
        yield cluster


@pytest.fixture(
    params=[
        "cluster",
        "not_finalized",
        pytest.param("kafka_broker", marks=pytest.mark.reference),
        pytest.param("old_kafka", marks=pytest.mark.reference),
    ]
)
def servers(request: pytest.FixtureRequest) -> str:
    return str(request.getfixturevalue(request.param).bootstrap_servers)


def committed(servers: str, topic: str, count: int) -> list[bytes]:
    """The committed records of a topic; there must be exactly `count`."""
    with pabal.Consumer(
        topic,
        bootstrap_servers=servers,
        auto_offset_reset="earliest",
        isolation_level="read_committed",
    ) as consumer:
        values = [record.value for record in read(consumer, count)] if count else []
        assert consumer.poll(0.2) == []
        return sorted(values)


def test_transactions_are_atomic(servers: str) -> None:
    topic = fresh()
    with pabal.Producer(servers, transactional_id=fresh()) as producer:
        for number in range(5):
            try:
                with producer.transaction():
                    for partition in range(1):
                        producer.send(topic, f"{number}-{partition}", partition=partition)
                    producer.send_many(topic, [f"{number}-many"] * 2, partition=0)
                    if number % 2:
                        raise LookupError("changed my mind")
            except LookupError:
                pass
    expected = [f"{n}-{what}".encode() for n in (0, 2, 4) for what in ("0", "many", "many")]
    assert committed(servers, topic, 9) == expected


def test_the_producer_goes_on_after_a_rejected_record(servers: str) -> None:
    topic = fresh()
    with pabal.Producer(servers, transactional_id=fresh(), max_request_size=3 << 20) as producer:
        with pytest.raises(errors.MessageTooLargeError), producer.transaction():
            producer.send(topic, b"aborted", partition=0).result(20)
            producer.send(topic, bytes(2 << 20), partition=0)
        for value in (b"one", b"two"):
            with producer.transaction():
                producer.send(topic, value, partition=0)
    assert committed(servers, topic, 2) == [b"one", b"two"]


def test_a_fenced_producer_gets_an_error(servers: str) -> None:
    topic, name = fresh(), fresh()
    zombie = pabal.Producer(servers, transactional_id=name)
    zombie.begin_transaction()
    zombie.send(topic, b"zombie", partition=0).result(20)
    with pabal.Producer(servers, transactional_id=name) as other:
        with other.transaction():
            other.send(topic, b"other", partition=0)
        with pytest.raises(errors.ProducerFencedError, match=name):
            zombie.commit_transaction()
        with pytest.raises(RuntimeError, match="abort"):
            zombie.commit_transaction()
        zombie.close()
    assert committed(servers, topic, 1) == [b"other"]


def test_offsets_are_committed_with_the_transaction(servers: str) -> None:
    source, target, group = fresh(), fresh(), fresh()
    with pabal.Producer(servers) as feeder:
        feeder.send_many(source, [str(number) for number in range(100)], partition=0).result(20)
    place = pabal.TopicPartition(source, 0)
    done = 0
    with pabal.Producer(servers, transactional_id=fresh()) as producer:
        for attempt in range(100):
            with pabal.Consumer(
                source,
                bootstrap_servers=servers,
                group=group,
                enable_auto_commit=False,
                auto_offset_reset="earliest",
                isolation_level="read_committed",
            ) as consumer:
                records = consumer.poll(timeout=20, max_records=40)
                assert records[0].offset == done
                try:
                    with producer.transaction():
                        for record in records:
                            producer.send(target, record.value, partition=0)
                        producer.send_offsets(consumer)
                        if attempt % 2 == 0:
                            raise LookupError("again")
                    done += len(records)
                    found = consumer.committed(place)
                    assert found is not None
                    assert found.offset == done
                except LookupError:
                    pass
            if done == 100:
                break
    values = committed(servers, target, 100)
    assert sorted(values, key=int) == [str(number).encode() for number in range(100)]


@pytest.mark.parametrize("explicit", [False, True])
def test_a_removed_member_cannot_commit_offsets(servers: str, explicit: bool) -> None:
    source, target, group = fresh(), fresh(), fresh()
    with pabal.Producer(servers) as feeder:
        feeder.send(source, b"once", partition=0).result(20)
    settings = {
        "bootstrap_servers": servers,
        "group": group,
        "enable_auto_commit": False,
        "auto_offset_reset": "earliest",
    }
    with (
        pabal.Producer(servers, transactional_id=fresh()) as slow,
        pabal.Consumer(source, max_poll_interval_ms=2000, **settings) as sleeper,
        pabal.Consumer(**settings) as heir,
    ):
        (record,) = sleeper.poll(timeout=20)
        with pytest.raises(pabal.errors.UnknownMemberIdError), slow.transaction():
            slow.send(target, record.value, partition=0)
            heir.subscribe(source)
            assert [other.offset for other in heir.poll(timeout=60)] == [record.offset]
            place = (record.topic, record.partition)
            slow.send_offsets(sleeper, {place: record.offset + 1} if explicit else None)
    assert committed(servers, target, 0) == []


def test_misuse_is_refused(servers: str) -> None:
    with pytest.raises(ValueError, match="enable_idempotence"):
        pabal.Producer(servers, transactional_id="t", acks=1)
    with pytest.raises(ValueError, match="empty"):
        pabal.Producer(servers, transactional_id="")
    topic = fresh()
    with pabal.Producer(servers) as plain, pytest.raises(ValueError, match="transactional_id"):
        plain.begin_transaction()
    with pabal.Producer(servers, transactional_id=fresh()) as producer:
        for call in (
            lambda: producer.send(topic, b"x"),
            lambda: producer.send_many(topic, [b"x"]),
            producer.commit_transaction,
            producer.abort_transaction,
        ):
            with pytest.raises(RuntimeError, match="transaction"):
                call()
        with producer.transaction():
            with pytest.raises(RuntimeError, match="already open"):
                producer.begin_transaction()
            with (
                pabal.Consumer(topic, bootstrap_servers=servers, group=fresh()) as consumer,
                pytest.raises(ValueError, match="enable_auto_commit"),
            ):
                producer.send_offsets(consumer)
        with producer.transaction():
            pass  # An empty transaction sends no request.
        producer.begin_transaction()
        producer.send(topic, b"left open", partition=0)
    assert committed(servers, topic, 0) == []


def test_the_asyncio_producer(servers: str) -> None:
    topic = fresh()

    async def main() -> None:
        async with aio.Producer(servers, transactional_id=fresh()) as producer:
            async with producer.transaction():
                await producer.send(topic, b"one", partition=0)
            with pytest.raises(LookupError):
                async with producer.transaction():
                    await producer.send(topic, b"two", partition=0)
                    raise LookupError
            with pytest.raises(RuntimeError, match="in a transaction"):
                await producer.send(topic, b"three")
            async with aio.Consumer(
                topic,
                bootstrap_servers=servers,
                group=fresh(),
                enable_auto_commit=False,
                auto_offset_reset="earliest",
                isolation_level="read_committed",
            ) as consumer:
                records = await consumer.poll(timeout=20)
                assert [record.value for record in records] == [b"one"]
                async with producer.transaction():
                    await producer.send_offsets(consumer)

    asyncio.run(main())
    assert committed(servers, topic, 1) == [b"one"]
