"""``Consumer.run``: what it commits after failures, sends and each way of stopping."""

import asyncio
import contextlib
import os
import signal
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from pabal import aio, errors
from pabal._host.signals import handled_by
from python.client.running.members import committed, member
from support.clients_world import PATIENCE, eventually, fresh


def test_a_failure_stops_the_run_before_its_record(cluster, topic, form, caplog):
    with member(cluster, topic, value_deserializer=int) as reader:
        with pytest.raises(ZeroDivisionError):
            reader.run(form(lambda record: 1 / (record.value - 4)), concurrency=4)
        assert committed(cluster, topic) == 4
        assert "at offset 4, which has failed: ZeroDivisionError" in caplog.text
        seen = []
        reader.run(form(seen.append), until_empty=True)
        assert [record.value for record in seen] == [4, 5, 6, 7, 8, 9]
        assert committed(cluster, topic) == 10


def test_a_slow_record_holds_up_only_its_key_and_the_commit(cluster, topic, caplog):
    seen = []

    def handle(record):
        if record.offset == 2:
            eventually(lambda: 9 in seen and "holds up commits" in caplog.text)
            eventually(lambda: committed(cluster, topic) == 2)
            reader.commit()
            assert committed(cluster, topic) == 2
            reader.stop()
        seen.append(record.offset)

    with member(cluster, topic, auto_commit_interval_ms=10, max_poll_interval_ms=1000) as reader:
        reader.run(handle, concurrency=8)
    assert seen[6:] == [2, 4, 6, 8]
    assert committed(cluster, topic) == 10


def test_a_stuck_partition_neither_starves_the_others_nor_fills_the_memory(cluster, producer):
    topic, counts = cluster.create_topic(fresh(), 2).name, [0, 0]
    for partition in range(2):
        producer.send_many(topic, [b"v"] * 8000, partition=partition).result()

    def handle(record):
        if (record.partition, record.offset) == (0, 0):
            eventually(lambda: counts[1] == 8000)
            assert counts[0] < 3000
        counts[record.partition] += 1

    with member(cluster, topic) as reader:
        reader.run(handle, concurrency=2, until_empty=True)
    assert committed(cluster, topic) == 16_000


def test_a_retry_keeps_the_order_of_its_key_and_ends_in_a_dead_letter(cluster, topic, form):
    calls = []

    def handle(record):
        calls.append(record.offset)
        if record.offset == 2:
            raise OSError("no route")

    with member(cluster, topic, value_deserializer=lambda data: 1 / (int(data) - 7)) as reader:
        reader.run(form(handle), tries=3, retry_delay=0.01, dead_letters=True, until_empty=True)
    assert [offset for offset in calls if offset % 2 == 0] == [0, 2, 2, 2, 4, 6, 8]
    with cluster.consumer(f"dlq.{topic}") as letters:
        facts = {(letter.key, letter.value): dict(letter.headers) for letter in letters.read()}
    tries = {letter: headers["__dlq.errors.delivery.count"] for letter, headers in facts.items()}
    assert tries == {(b"a", b"2"): b"3", (b"b", b"7"): b"1"}
    assert facts[b"a", b"2"]["__dlq.errors.message"] == b"OSError: no route"
    assert committed(cluster, topic) == 10


def test_a_record_whose_dead_letter_is_refused_stays(cluster, topic):
    with (
        cluster.fail("Produce", error="TopicAuthorizationFailed"),
        member(cluster, topic) as reader,
        pytest.raises(errors.TopicAuthorizationFailedError),
    ):
        reader.run(lambda record: 1 / (record.offset - 3), dead_letters=True)
    assert committed(cluster, topic) == 3


@pytest.mark.parametrize(("way", "count"), [("ignored", 5), ("caught", 10), ("letter", 10)])
def test_a_failed_send_fails_its_record(cluster, topic, producer, form, way, count):
    small = cluster.create_topic(fresh(), config={"max.message.bytes": 1000})
    refusal = pytest.raises(errors.MessageTooLargeError)

    def handle(record):
        sent = producer.send(small, bytes(2000 if record.offset == 5 else 1))
        if way == "caught":
            with contextlib.suppress(errors.KafkaError):
                sent.result()

    with (
        member(cluster, topic) as reader,
        refusal if way == "ignored" else contextlib.nullcontext(),
    ):
        reader.run(form(handle), dead_letters=way == "letter", until_empty=True)
    assert committed(cluster, topic) == count
    with pytest.raises(errors.MessageTooLargeError):
        producer.flush()


def test_an_unacknowledged_send_is_not_committed(cluster, topic, monkeypatch, caplog):
    monkeypatch.setattr("pabal._host.ending.LONGEST", 0.5)

    def handle(record):
        producer.send(f"{topic}-copy", record.value)
        reader.stop()

    with (
        cluster.producer() as producer,
        cluster.fail("Produce", error="NotEnoughReplicas"),
        member(cluster, topic) as reader,
    ):
        reader.run(handle)
    assert committed(cluster, topic) == 0
    assert "1 record will be handled again" in caplog.text


def test_stopping_does_not_wait_for_a_retry(cluster, topic):
    def handle(record):
        if record.offset == 9:
            reader.stop()
        assert record.offset != 4

    with member(cluster, topic) as reader:
        reader.run(handle, tries=2, retry_delay="1h")
    assert committed(cluster, topic) == 4


def test_closing_from_another_thread_waits_for_the_running_record(cluster, topic):
    has_begun = threading.Event()

    def handle(_):
        has_begun.set()
        eventually(lambda: reader.is_stopped)

    with ThreadPoolExecutor(1) as pool, member(cluster, topic) as reader:
        running = pool.submit(reader.run, handle)
        assert has_begun.wait(PATIENCE)
        with pytest.raises(RuntimeError, match="run"):
            reader.run(handle)
    assert (running.result(), committed(cluster, topic)) == (None, 1)


def test_the_function_cannot_close_its_consumer(cluster, topic):
    with member(cluster, topic) as reader, pytest.raises(RuntimeError, match=r"call stop\(\)"):
        reader.run(lambda _: reader.close())


@pytest.mark.parametrize(("way", "count"), [("cancel", 3), ("close", 4)])
async def test_a_task_that_is_ended_commits_what_it_has_finished(cluster, topic, way, count):
    has_begun, loops = asyncio.Event(), []

    async def note(_):
        loops.append(asyncio.get_running_loop())

    async def handle(record):
        while record.offset == 3 and not reader.is_stopped:
            has_begun.set()
            await asyncio.sleep(0.001)

    async with member(cluster, topic, aio.Consumer, on_assigned=note) as reader:
        running = asyncio.create_task(reader.run(handle))
        await has_begun.wait()
        while way == "cancel" and running.cancel():  # Again and again, as anyio does.
            await asyncio.sleep(0)
    await asyncio.wait([running])
    assert running.cancelled() if way == "cancel" else running.result() is None
    assert (committed(cluster, topic), loops) == (count, [asyncio.get_running_loop()])


def test_a_coroutine_that_is_only_returned_is_no_dead_letter(cluster, topic):
    with member(cluster, topic) as reader, pytest.raises(TypeError, match="did not run"):
        reader.run(lambda _: asyncio.sleep(0), dead_letters=True)
    assert committed(cluster, topic) == 0


@pytest.mark.parametrize(
    "wrong", [{"order": "keys"}, {"tries": 0}, {"retry_delay": 1}, {"concurrency": 0}]
)
def test_a_wrong_argument_is_named(cluster, topic, wrong):
    with member(cluster, topic) as reader, pytest.raises(ValueError, match=next(iter(wrong))):
        reader.run(print, **wrong)


def test_topics_with_the_same_keys_no_keys_and_aborted_records_are_all_committed(cluster):
    topics, seen = [cluster.create_topic(fresh()).name for _ in range(3)], []
    with cluster.producer(transactional_id=fresh()) as till:
        for end in (till.commit_transaction, till.abort_transaction):
            till.begin_transaction()
            for topic in topics:
                till.send_many(topic, [b"v", None] * 5, keys=[None, b"a"] * 5).result()
            end()
    with member(cluster, topics[0], isolation_level="read_committed") as reader:
        reader.subscribe(topics)
        partitions = [(topic, 0) for topic in topics]
        eventually(lambda: set(reader.end_offsets(*partitions).values()) == {22})
        reader.run(seen.append, concurrency=4, until_empty=True)
    assert (len(seen), committed(cluster, topics[0])) == (30, 66)


def test_until_empty_includes_the_records_since_the_last_fetch(cluster, topic, producer):
    seen = []
    with member(cluster, topic, fetch_min_bytes=100_000, fetch_max_wait_ms=200) as reader:
        for count in (11, 12):
            producer.send(topic, b"v").result()
            reader.run(seen.append, until_empty=True)
            assert len(seen) == count


def test_a_removed_member_joins_again_without_running_a_key_twice_at_once(cluster, topic):
    events = []

    def handle(record):
        events.append(record.offset)
        if events == [0]:
            with cluster.fail("Heartbeat", error="UnknownMemberId", times=1):
                eventually(lambda: not reader.assignment())
            events.append("returned")

    settings = {"heartbeat_interval_ms": 50, "session_timeout_ms": 6000, "group_instance_id": "a"}
    with member(cluster, topic, **settings) as reader:
        reader.run(handle, concurrency=4, order="partition", until_empty=True)
    assert (events[:2], events[-10:]) == ([0, "returned"], list(range(10)))
    assert committed(cluster, topic) == 10


@pytest.mark.parametrize(("end", "count"), [("commit_transaction", 10), ("abort_transaction", 0)])
def test_without_automatic_commits_a_transaction_decides(cluster, topic, end, count):
    with (
        member(cluster, topic, enable_auto_commit=False) as reader,
        cluster.producer(transactional_id=topic) as till,
    ):
        till.begin_transaction()
        reader.run(lambda record: till.send(f"{topic}-copy", record.value), until_empty=True)
        till.send_offsets(reader)
        getattr(till, end)()
    eventually(lambda: committed(cluster, topic) == count)


def test_a_transaction_in_the_function_has_to_name_its_offset(cluster, topic):
    def handle(record):
        with till.transaction():
            offsets = {(topic, 0): record.offset + 1} if record.offset < 3 else None
            till.send_offsets(reader, offsets)

    with (
        member(cluster, topic, enable_auto_commit=False) as reader,
        cluster.producer(transactional_id=topic) as till,
        pytest.raises(ValueError, match="needs offsets"),
    ):
        reader.run(handle, order="partition", until_empty=True)
    eventually(lambda: committed(cluster, topic) == 3)


@pytest.mark.parametrize("is_awaited", [False, True])
def test_sigterm_stops_the_consumer_so_that_the_caller_can_tell(cluster, topic, is_awaited):
    def handle(record):
        if record.offset == 0:
            os.kill(os.getpid(), signal.SIGTERM)

    def blocking():
        with member(cluster, topic) as reader:
            reader.run(handle)
            return reader.is_stopped

    async def awaited():
        async with member(cluster, topic, aio.Consumer) as reader:
            await reader.run(handle)
            return reader.is_stopped

    with handled_by(signal.SIG_DFL, signal.SIGTERM):
        assert asyncio.run(awaited()) if is_awaited else blocking()


def test_until_empty_says_that_it_waits_for_partitions(cluster, caplog):
    with ThreadPoolExecutor() as pool, cluster.consumer(default_api_timeout_ms=100) as reader:
        running = pool.submit(reader.run, print, until_empty=True)
        eventually(lambda: "has no partitions" in caplog.text)
    running.result()
