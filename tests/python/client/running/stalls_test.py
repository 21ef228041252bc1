"""A call that hangs or keeps failing holds up little else, and the metrics show it."""

import threading

import pytest

from python.client.running.members import (
    PROTOCOLS,
    committed,
    hang,
    left_for_a_run,
    member,
    running,
)
from support.clients_world import PATIENCE, eventually, fresh


@pytest.fixture
def pair(cluster):
    return cluster.create_topic(fresh(), 2).name


def send_to_both(producer, topic, key):
    for partition in range(2):
        producer.send(topic, b"v", key=key, partition=partition).result()


@pytest.mark.parametrize("protocol", ["consumer", "cooperative"])
def test_a_kept_partition_goes_on_while_a_moving_one_waits(cluster, producer, pair, protocol):
    seen, may_return, settings = [], threading.Event(), PROTOCOLS[protocol]

    def handle(record):
        seen.append((record.partition, record.offset))
        assert record.key != b"slow" or may_return.wait(PATIENCE)

    def has_one_stopped():
        send_to_both(producer, pair, "quick")
        return abs(sum(1 if partition else -1 for partition, _ in seen)) > 30

    send_to_both(producer, pair, "slow")
    with running(member(cluster, pair, **settings), handle, concurrency=4):
        eventually(lambda: len(seen) == 2)
        with running(member(cluster, pair, **settings), handle) as second:
            eventually(has_one_stopped)
            assert not second.assignment()
            may_return.set()
            eventually(second.assignment)
    assert len(set(seen)) == len(seen)
    assert len(seen) + len(left_for_a_run(cluster, pair, **settings)) == committed(cluster, pair)


@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_a_rebalance_gives_up_a_call_that_hangs(cluster, producer, pair, protocol, caplog):
    seen, moved, settings = [], [], PROTOCOLS[protocol] | {"max_poll_interval_ms": 3000}

    async def handle(record):
        await hang() if record.key == b"stuck" else seen.append(record)

    send_to_both(producer, pair, "stuck")
    send_to_both(producer, pair, "quick")
    with running(member(cluster, pair, **settings), handle, concurrency=4) as first:
        eventually(lambda: len(seen) == 2 and "holds up commits" in caplog.text)
        with running(member(cluster, pair, **settings), moved.append):
            eventually(lambda: moved)
            send_to_both(producer, pair, "later")
            eventually(lambda: len(seen) == 3 and len(moved) == 2)
        first.close(0.5)
    assert [record.key for record in moved] == [b"stuck", b"later"]
    assert "because the group takes its partition away" in caplog.text


def test_a_task_that_exceeds_its_time_is_cancelled_and_loses_a_try(cluster, topic):
    events = []

    async def handle(record):
        try:
            if record.offset == 2:
                await hang()
        finally:
            events.append(record.offset)

    with member(cluster, topic) as reader:
        reader.run(
            handle, job_timeout=0.5, tries=2, retry_delay=0, dead_letters=True, until_empty=True
        )
    assert [offset for offset in events if offset % 2 == 0] == [0, 2, 2, 4, 6, 8]
    with cluster.consumer(f"dlq.{topic}") as letters:
        (letter,) = letters.read()
    assert b"longer than job_timeout, 0.5 s" in dict(letter.headers)["__dlq.errors.message"]


def test_a_thread_that_returns_too_late_does_not_finish_its_record(cluster, topic):
    both = threading.Barrier(2, timeout=PATIENCE)
    is_over = threading.Event()

    def handle(record):
        if record.offset == 2 and both.wait() == 1:  # The second try lets the first one return.
            is_over.wait(PATIENCE)

    with member(cluster, topic) as reader, pytest.raises(TimeoutError, match="job_timeout"):
        reader.run(handle, job_timeout=0.5, tries=2, retry_delay=0, until_empty=True)
    is_over.set()
    assert committed(cluster, topic) == 2


def test_hanging_threads_are_bounded(cluster, topic, monkeypatch):
    monkeypatch.setattr("pabal._client.running.calls._MOST_HANGING_THREADS", 2)
    is_over = threading.Event()
    with member(cluster, topic) as reader, pytest.raises(TimeoutError, match="4 calls"):
        reader.run(lambda _: is_over.wait(PATIENCE), job_timeout=0.01, tries=99, retry_delay=0)
    is_over.set()


def test_a_failed_run_leaves_its_partitions_and_can_join_again(
    cluster, topic, producer, monkeypatch
):
    monkeypatch.setattr("pabal._host.ending.LONGEST", 1.0)
    seen = []
    with member(cluster, topic) as failed:
        with pytest.raises(ZeroDivisionError):
            failed.run(lambda _: 1 / 0)
        monkeypatch.undo()
        assert left_for_a_run(cluster, topic) == list(range(10))
        producer.send(topic, b"v").result()
        failed.run(seen.append, until_empty=True)
    assert [record.offset for record in seen] == [10]


def test_a_program_can_seek_past_the_failed_record(cluster, topic):
    with member(cluster, topic) as reader:
        with pytest.raises(ZeroDivisionError):
            reader.run(lambda record: 1 / record.offset)
        reader.seek((topic, 0), 1)
        reader.run(lambda record: 1 / record.offset, until_empty=True)
    assert committed(cluster, topic) == 10


@pytest.mark.parametrize("key", ["bad", "other"])
def test_large_records_behind_a_retry_leave_room_for_others(
    cluster, producer, pair, key, monkeypatch
):
    monkeypatch.setattr("pabal._client.running.records._SHARED_BYTES", 100_000)
    monkeypatch.setattr("pabal._client.running.records._MOST_BYTES", 400_000)
    seen = []

    def handle(record):
        assert record.key != b"bad"
        seen.append(record.partition)

    producer.send_many(pair, [bytes(20_000)] * 60, keys=["bad"] + [key] * 59, partition=0).result()
    reader = member(cluster, pair, max_poll_records=5)
    with running(reader, handle, tries=2, retry_delay="1h"):
        eventually(lambda: reader.metrics()["records_total"] == (5 if key == "bad" else 60))
        producer.send_many(pair, [bytes(20_000)] * 60, partition=1).result()
        eventually(lambda: seen.count(1) == 60)
        assert reader.metrics()["records_total"] == (65 if key == "bad" else 120)


def test_the_metrics_show_a_run_whose_calls_all_fail(cluster, topic, producer):
    producer.send_many(topic, [b"v"] * 2990, keys=["a"] * 2990).result()
    with running(member(cluster, topic), lambda _: 1 / 0, tries=2, retry_delay="1h") as reader:
        eventually(lambda: reader.metrics()["oldest_unfinished_seconds"] > 1)
        for lag in (3001, 3002):  # The run has stopped fetching.
            producer.send(topic, b"v").result()
            eventually(lambda lag=lag: reader.metrics()["lag"] == lag)
        assert (reader.metrics()["failed_calls_total"], reader.metrics()["errors_total"]) == (2, 2)
    assert reader.metrics()["oldest_unfinished_seconds"] == 0
