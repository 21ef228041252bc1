"""Threads and tasks that share a producer take turns with their transactions."""

import asyncio
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from pabal import aio
from python.client.running.members import committed, member
from support.clients_world import PATIENCE, eventually

OPTIONS = {"concurrency": 10, "order": None, "dead_letters": True, "until_empty": True}


def stored(cluster, topic):
    with cluster.consumer(topic, isolation_level="read_committed") as reader:
        return sorted(int(record.value) for record in reader.read())


@pytest.mark.parametrize("is_awaited", [False, True])
async def test_an_aborted_transaction_takes_no_other_record_along(cluster, topic, is_awaited):
    def bill(record):
        with till.transaction():
            till.send(f"{topic}-copy", record.value)
            assert record.offset % 3

    async def bill_in_task(record):
        async with async_till.transaction():
            await async_till.send(f"{topic}-copy", record.value)
            assert record.offset % 3

    with cluster.producer(transactional_id=topic) as till:
        async with (
            aio.Producer(cluster, transactional_id=topic) as async_till,
            member(cluster, topic, aio.Consumer) as reader,
        ):
            await reader.run(bill_in_task if is_awaited else bill, **OPTIONS)
    assert stored(cluster, f"dlq.{topic}") == [0, 3, 6, 9]
    eventually(lambda: stored(cluster, f"{topic}-copy") == [1, 2, 4, 5, 7, 8])


def test_a_call_cannot_send_into_the_transaction_of_another(cluster, topic):
    is_open, has_tried = threading.Event(), threading.Event()

    def handle(record):
        if record.offset == 0:
            with till.transaction():
                is_open.set()
                has_tried.wait(PATIENCE)
            return
        is_open.wait(PATIENCE)
        try:
            till.send(f"{topic}-copy", record.value)
        finally:
            reader.stop()
            has_tried.set()

    with (
        cluster.producer(transactional_id=topic) as till,
        member(cluster, topic) as reader,
        pytest.raises(RuntimeError, match="another call"),
    ):
        reader.run(handle, **OPTIONS | {"concurrency": 2})
    assert committed(cluster, topic) == 1


def test_tasks_that_share_a_blocking_producer_make_no_dead_letters(cluster, topic):
    async def handle(_):
        with till.transaction():
            await asyncio.sleep(0.05)

    with (
        cluster.producer(transactional_id=topic) as till,
        member(cluster, topic) as reader,
        pytest.raises(RuntimeError, match=r"aio\.Producer"),
    ):
        reader.run(handle, **OPTIONS)
    assert stored(cluster, f"dlq.{topic}") == []


def test_other_threads_may_help_with_a_transaction_but_not_begin_one(cluster, topic):
    with cluster.producer(transactional_id=topic) as till, ThreadPoolExecutor(1) as pool:
        till.begin_transaction()
        with pytest.raises(RuntimeError, match=r"already open.* within 0\.01 s"):
            pool.submit(till.begin_transaction, 0.01).result()
        pool.submit(till.send, f"{topic}-copy", "1").result()
        pool.submit(till.commit_transaction).result()
        with till.transaction():
            pool.submit(till.send, f"{topic}-copy", "2").result()
    eventually(lambda: stored(cluster, f"{topic}-copy") == [1, 2])


async def test_a_task_that_is_cancelled_in_the_line_leaves_it(cluster, topic):
    async with aio.Producer(cluster, transactional_id=topic) as till:
        async with till.transaction():
            first, second = (asyncio.create_task(till.begin_transaction()) for _ in range(2))
            await asyncio.sleep(0)
            first.cancel()
        await second
        await till.send(f"{topic}-copy", "1")
        await till.commit_transaction()
    eventually(lambda: stored(cluster, f"{topic}-copy") == [1])


def test_a_slow_transaction_is_aborted_and_costs_the_waiting_calls_no_try(cluster, topic):
    is_open = threading.Event()

    def handle(record):
        assert record.offset == 0 or is_open.wait(PATIENCE)
        with till.transaction():
            till.send(f"{topic}-copy", record.value)
            is_open.set()
            eventually(lambda: committed(cluster, topic))

    with (
        cluster.producer(transactional_id=topic) as till,
        member(cluster, topic, auto_commit_interval_ms=10) as reader,
    ):
        with till.transaction():  # The first one is slow.
            till.send(f"{topic}-copy", "10")
        reader.run(handle, job_timeout=2, **OPTIONS)
    assert stored(cluster, f"dlq.{topic}") == [0]
    eventually(lambda: stored(cluster, f"{topic}-copy") == list(range(1, 11)))
