"""Consumer.read ends at the right place, skips nothing, and raises when it makes no progress."""

import asyncio
import random
from collections.abc import Iterable
from datetime import timedelta
from itertools import islice
from typing import Any

import pytest

import pabal
from pabal import aio, errors
from pabal._base.real_time import monotonic
from pabal._client.consuming import ranges
from pabal.serializers import SerializationError
from support.clients_world import eventually, fresh

ALL = range(10**9)
# The consumer fetches only one batch ahead.
UNBUFFERED: dict[str, Any] = {"max_partition_fetch_bytes": 1}


def append(cluster: pabal.Cluster, topic: str, values: Iterable[object], index: int = 0) -> None:
    """Writes each value in a batch of its own."""
    with cluster.producer() as producer:
        for value in values:
            producer.send(topic, str(value), partition=index).result()


def filled(cluster: pabal.Cluster, count: int) -> str:
    """A topic with records in the first of its two partitions."""
    topic = cluster.create_topic(fresh(), partitions=2).name
    append(cluster, topic, range(count))
    return topic


def offsets(records: Iterable[pabal.Record]) -> list[int]:
    return [record.offset for record in records]


def places(records: Iterable[pabal.Record]) -> list[tuple[int, int]]:
    """Partitions and offsets, in the order in which each partition was read."""
    return sorted(((one.partition, one.offset) for one in records), key=lambda place: place[0])


@pytest.mark.parametrize("seed", range(8))
def test_reads_match_a_model(seed: int) -> None:
    draw = random.Random(seed)
    is_compacted, reads_committed = seed % 4 == 3, seed % 2 == 1
    config = {"cleanup.policy": "compact,delete", "segment.ms": 600_000}
    log: dict[tuple[int, int], int] = {}  # The keys of the visible records.
    with pabal.Cluster() as cluster, cluster.admin() as admin:
        cluster.create_topic("t", partitions=4, config=config | {"min.cleanable.dirty.ratio": 0})
        with cluster.producer(transactional_id="writer") as producer:
            for _ in range(15):
                producer.begin_transaction()
                keys = draw.choices(range(20), k=draw.randint(1, 8))
                sent = [producer.send("t", b"v", key=str(key), partition=key % 3) for key in keys]
                written = [(one.result().partition, one.result().offset) for one in sent]
                commits = draw.random() < 0.6
                (producer.commit_transaction if commits else producer.abort_transaction)()
                if commits or not reads_committed:
                    log.update(zip(written, keys, strict=True))
        eventually(lambda: "Complete" in admin.list_transactions()[0].state)
        start = draw.randint(0, cluster.topic("t").offsets()[0][1])
        admin.delete_records({("t", 0): start})
        log = {place: key for place, key in log.items() if place >= (0, start)}
        if is_compacted:
            cluster.clock.advance(timedelta(hours=1))
            with cluster.producer() as producer:  # Closes the segments.
                for index in range(3):
                    last = producer.send("t", b"v", key=b"last", partition=index).result()
                    log[index, last.offset] = -1 - index
            cluster.clock.advance(timedelta(minutes=1))
            log = {place: key for key, place in {key: place for place, key in log.items()}.items()}

        with cluster.consumer(
            "t",
            isolation_level="read_committed" if reads_committed else "read_uncommitted",
            max_poll_records=draw.choice([1, 3, 500]),
            max_partition_fetch_bytes=draw.choice([1, 1 << 20]),
        ) as consumer:
            seen: list[pabal.Record] = []
            while part := list(islice(consumer.read(), draw.randint(1, 12))):
                seen += part
            assert places(seen) == sorted(log)
            ends = consumer.end_offsets()
            assert {one: consumer.position(one) for one in ends} == ends
            for _ in range(20):
                wanted = {
                    ("t", index): range(draw.randrange(30), draw.randrange(50))
                    for index in draw.sample(range(4), draw.randint(0, 4))
                }
                expected = [(index, at) for index, at in log if at in wanted.get(("t", index), ())]
                assert places(consumer.read(wanted)) == sorted(expected), wanted


def test_open_and_aborted_transactions(servers: str) -> None:
    topic = fresh()
    with (
        pabal.Producer(servers, transactional_id=topic) as producer,
        pabal.Consumer(bootstrap_servers=servers, isolation_level="read_committed") as consumer,
    ):
        with producer.transaction():
            producer.send_many(topic, [b"a", b"b"], partition=0)
        producer.begin_transaction()
        producer.send(topic, b"c", partition=0).result()
        consumer.subscribe(topic)
        assert offsets(consumer.read()) == [0, 1]
        with pabal.Consumer(servers, topic, isolation_level="read_uncommitted") as uncommitted:
            assert offsets(uncommitted.read()) == [0, 1, 3]
        with pytest.raises(TimeoutError, match=f"{topic}-0 is at offset 3 of 4, and a transaction"):
            list(consumer.read({(topic, 0): ALL}, timeout=2))
        waiting = consumer.read({(topic, 0): ALL})
        producer.abort_transaction()
        assert offsets(waiting) == [0, 1]


def test_later_records_are_left_for_the_next_call(cluster: pabal.Cluster) -> None:
    topic = filled(cluster, 3)
    with cluster.consumer(topic) as consumer:
        records = consumer.read()
        append(cluster, topic, "ab")
        append(cluster, topic, "c", 1)
        assert offsets(records) == [0, 1, 2]
        assert consumer.paused() == []
        assert places(islice(consumer, 3)) == [(0, 3), (0, 4), (1, 0)]


def test_where_a_read_begins(cluster: pabal.Cluster) -> None:
    topic = filled(cluster, 3)
    assert offsets(cluster.consumer(topic).read()) == [0, 1, 2]
    assert offsets(cluster.consumer(topic, auto_offset_reset="latest").read()) == []
    with cluster.consumer(topic) as consumer:
        consumer.seek((topic, 0), 2)
        assert offsets(consumer.read()) == [2]


@pytest.mark.parametrize("protocol", ["consumer", "classic"])
def test_a_group_commits_only_what_was_yielded(cluster: pabal.Cluster, protocol: Any) -> None:
    topic = filled(cluster, 5)
    for expected in ([0, 1], [2, 3], [4], []):
        with cluster.consumer(
            topic, group=topic, group_protocol=protocol, auto_commit_interval_ms=1
        ) as consumer:
            assert offsets(islice(consumer.read(), 2)) == expected


def test_a_member_that_was_removed_joins_again_and_finishes(cluster: pabal.Cluster) -> None:
    topic = filled(cluster, 4)
    with cluster.consumer(
        topic, group=topic, max_poll_records=1, max_poll_interval_ms=1000
    ) as consumer:
        records = consumer.read()
        assert next(records).offset == 0
        append(cluster, topic, ["later"])
        eventually(lambda: not consumer.assignment())
        assert set(offsets(records)) == {0, 1, 2, 3}


def test_a_member_without_partitions_says_so(cluster: pabal.Cluster) -> None:
    with cluster.consumer(group="idle") as consumer:
        consumer.subscribe(pattern="nothing")
        with pytest.raises(TimeoutError, match="group idle has assigned no partition"):
            consumer.read(timeout=0.1)


def test_seeking_and_pausing_within_the_loop(cluster: pabal.Cluster) -> None:
    topic = filled(cluster, 4)
    with cluster.consumer(topic) as consumer:
        records = consumer.read()
        assert offsets(islice(records, 4)) == [0, 1, 2, 3]
        consumer.seek((topic, 0), 1)
        assert next(records).offset == 1
        consumer.pause((topic, 1))
        assert offsets(records) == [2, 3]
        consumer.poll()
        assert consumer.paused() == [(topic, 1)]


@pytest.mark.parametrize("reset", ["earliest", "latest"])
def test_records_that_are_deleted_meanwhile(
    cluster: pabal.Cluster, reset: Any, caplog: pytest.LogCaptureFixture
) -> None:
    topic = filled(cluster, 10)
    with (
        cluster.consumer(auto_offset_reset=reset, **UNBUFFERED) as consumer,
        cluster.admin() as admin,
    ):
        records = consumer.read({(topic, 0): range(9)})
        admin.delete_records({(topic, 0): 7})
        assert offsets(records) in ([7, 8], [0, 7, 8])
    assert f"to 6 of {topic}-0 were deleted" in caplog.text


def test_a_reset_right_after_a_poll_skips_no_remaining_record(
    cluster: pabal.Cluster, caplog: pytest.LogCaptureFixture
) -> None:
    place = (filled(cluster, 10), 0)
    with cluster.consumer(**UNBUFFERED) as consumer, cluster.admin() as admin:
        records = consumer.read({place: range(9)})
        eventually(lambda: consumer.lag(place))  # The first record is fetched.
        admin.delete_records({place: 7})
        assert next(records).offset == 0
        eventually(lambda: consumer.position(place) > 1)
        assert offsets(records) == [7, 8]
    assert "offsets 1 to 6 of" in caplog.text


def test_a_topic_that_is_deleted_or_replaced(cluster: pabal.Cluster) -> None:
    topic = filled(cluster, 10)
    settings = UNBUFFERED | {"allow_auto_create_topics": False}
    with cluster.consumer(topic, **settings) as one, cluster.consumer(topic, **settings) as other:
        deleted, replaced = one.read(timeout=2), other.read()
        next(replaced)
        cluster.topic(topic).delete()
        with pytest.raises(TimeoutError, match=rf"{topic}-0 is at offset \d of 10"):
            list(deleted)
        with pytest.raises(errors.UnknownTopicOrPartitionError, match=topic):
            one.read(timeout=1)
        append(cluster, topic, range(20))
        with pytest.raises(errors.UnknownTopicIdError, match="deleted and created again"):
            list(replaced)


def test_only_records_within_the_range_have_to_be_valid(cluster: pabal.Cluster) -> None:
    topic = filled(cluster, 0)
    with cluster.producer(transactional_id=topic) as producer:
        for value in ("1", "tea", "3"):
            with producer.transaction():
                producer.send(topic, value, partition=0)
    with cluster.consumer(value_deserializer=int, max_poll_records=1) as consumer:
        assert offsets(consumer.read({(topic, 0): range(2)})) == [0]
        with pytest.raises(SerializationError, match="at offset 2"):
            list(consumer.read())
        consumer.seek((topic, 0), 3)
        assert [record.value for record in consumer.read()] == [3]


def test_an_interrupt_skips_nothing(cluster: pabal.Cluster) -> None:
    interrupts = [KeyboardInterrupt()]

    def deserialize(data: bytes) -> bytes:
        if data == b"2" and interrupts:
            raise interrupts.pop()
        return data

    seen: list[pabal.Record] = []
    with cluster.consumer(filled(cluster, 4), value_deserializer=deserialize) as consumer:
        with pytest.raises(KeyboardInterrupt):
            seen.extend(consumer.read())
        assert offsets([*seen, *consumer.read()]) == [0, 1, 2, 3]


def test_the_time_of_the_caller_does_not_count(
    cluster: pabal.Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    seen: list[pabal.Record] = []
    monkeypatch.setattr(ranges, "monotonic", lambda: monotonic() + 3600 * len(seen))
    with cluster.consumer(filled(cluster, 4), **UNBUFFERED) as consumer:
        seen.extend(consumer.read())
    assert offsets(seen) == [0, 1, 2, 3]


def test_mistakes_are_refused_at_the_call(cluster: pabal.Cluster) -> None:
    topic = filled(cluster, 2)
    mistakes: list[tuple[Any, type[Exception], str]] = [
        (None, ValueError, "has no partitions"),
        (topic, TypeError, "a mapping of ranges"),
        ({topic: ALL}, TypeError, "must be a pair"),
        ({(topic, 0): (0, 2)}, TypeError, "must be a range"),
        ({(topic, 0): range(-1, 2)}, ValueError, "0 or more"),
        ({(topic, 0): range(0, 4, 2)}, ValueError, "step 1"),
        ({(topic, 2): ALL}, errors.UnknownTopicOrPartitionError, "has 2 partitions"),
    ]
    with cluster.consumer(group=topic) as consumer:
        for given, error, message in mistakes:
            with pytest.raises(error, match=message):
                consumer.read(given)
        consumer.subscribe(topic)
        with pytest.raises(ValueError, match="timeout must be more than 0"):
            consumer.read(timeout=0)
        with pytest.raises(ValueError, match="chooses the partitions"):
            consumer.read({(topic, 0): ALL})
        first, second = consumer.read(), consumer.read()
        with pytest.raises(RuntimeError, match="another read"):
            next(first)
    with pytest.raises(RuntimeError, match="closed"):
        next(second)


def test_asyncio_loses_nothing_when_it_is_cancelled(cluster: pabal.Cluster) -> None:
    topic = filled(cluster, 6)
    seen: list[pabal.Record] = []

    async def read_until_cancelled(consumer: aio.Consumer) -> None:
        task = asyncio.current_task()
        assert task is not None
        async for record in consumer.read():
            seen.append(record)
            task.cancel()

    async def main() -> None:
        async with aio.Consumer(
            topic, bootstrap_servers=cluster.bootstrap_servers, group=topic, max_poll_records=2
        ) as consumer:
            with pytest.raises(asyncio.CancelledError):
                await asyncio.create_task(read_until_cancelled(consumer))
            seen.extend([record async for record in consumer.read()])

    asyncio.run(main())
    assert offsets(seen) == list(range(6))


def test_a_misspelled_topic_is_pointed_out(
    cluster: pabal.Cluster, caplog: pytest.LogCaptureFixture
) -> None:
    cluster.create_topic("invoices").write(["tea"])
    for topic in ("invoices", "unlike.any.other", "invoces"):
        with cluster.consumer(topic) as consumer:
            assert len([*consumer.read(), *consumer.read()]) == (topic == "invoices")
    assert caplog.messages == [
        "read() found nothing in topic invoces, which this consumer may have created; "
        "did you mean invoices?"
    ]


def test_a_member_of_a_group_learns_of_a_misspelled_topic(
    cluster: pabal.Cluster, caplog: pytest.LogCaptureFixture
) -> None:
    cluster.create_topic("receipts")
    cluster.create_topic("tips").write(["tea"])
    hint = "there is no topic reciepts; did you mean receipts?"
    with cluster.consumer(
        "tips", "reciepts", group=fresh(), allow_auto_create_topics=False
    ) as consumer:
        assert len(list(consumer.read())) == 1
        assert caplog.messages == [f"read() has left out a topic: {hint}"]

        consumer.subscribe("reciepts")
        eventually(lambda: not (consumer.poll(0.01) or consumer.assignment()), "nothing revoked")
        with pytest.raises(TimeoutError, match=hint):
            consumer.read(timeout=1)
