"""While nothing is due, the core serves a reader alone, by the same rules as Python's steps."""

import asyncio
import copy
import gc
import math
import random
import signal
import threading
import weakref
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from datetime import timedelta
from itertools import islice
from unittest.mock import Mock

import pytest

import pabal
import pabal.aio
from pabal._client.consuming import poller
from pabal._client.consuming.consumer import _next_record, poller_of
from pabal._client.consuming.holders import Holder
from pabal._client.consuming.read_positions import finished
from support.clients_world import PATIENCE, eventually
from support.seed import SEED

FIRST = ("orders", 0)
SETTINGS = {"group": "tills", "since": "earliest", "auto_commit_interval_ms": 3_600_000}


@pytest.fixture
def cluster(monkeypatch):
    monkeypatch.setattr(poller, "_LONGEST_PERMIT", math.inf)
    with pabal.Cluster() as running:
        running.create_topic("orders", 1).write(["tea"])
        yield running


def write(cluster, count=1):
    cluster.topic("orders").write(["tea"] * count)


def first_unfinished(consumer):
    return finished(consumer._poller.core)[0].offset


def watch_full_steps(consumer):
    attempt = consumer._poller.attempt = Mock(wraps=consumer._poller.attempt)
    return attempt


@pytest.mark.parametrize("timeout", [60, math.inf, timedelta(minutes=1), None])
def test_a_waiting_thread_makes_no_full_step(cluster, timeout):
    with ThreadPoolExecutor(1) as pool, cluster.consumer("orders", **SETTINGS) as consumer:
        records = iter(consumer) if timeout is None else iter(lambda: consumer.poll(timeout)[0], 0)
        pool.submit(next, records).result(PATIENCE)
        full_steps = watch_full_steps(consumer)
        second = pool.submit(next, records)
        eventually(lambda: first_unfinished(consumer) == 1)
        write(cluster)
        assert second.result(PATIENCE).offset == first_unfinished(consumer) == 1
        assert not full_steps.called


def test_an_empty_poll_keeps_the_native_step(cluster):
    with cluster.consumer("orders", **SETTINGS) as consumer:
        assert consumer.poll(PATIENCE)
        assert not consumer.poll(0)
        full_steps = watch_full_steps(consumer)
        write(cluster)
        assert consumer.poll(PATIENCE)
        assert not full_steps.called


def test_a_loop_over_a_poll_can_be_copied(cluster):
    with cluster.consumer("orders", **SETTINGS) as consumer:
        loop = iter(records := consumer.poll(PATIENCE))
        assert list(copy.copy(loop)) == list(loop) == records
        assert not list(copy.copy(loop))


def test_a_waiting_poll_excludes_other_threads_and_ends_with_close(cluster):
    with ThreadPoolExecutor(1) as pool, cluster.consumer("orders", **SETTINGS) as consumer:
        assert pool.submit(consumer.poll, PATIENCE).result()
        waiting = pool.submit(consumer.poll, math.inf)
        eventually(lambda: first_unfinished(consumer) == 1)
        with pytest.raises(RuntimeError, match="another thread is polling"):
            consumer.poll()
    assert waiting.result() == []


def test_a_waiting_task_makes_no_full_step(cluster):
    async def main():
        async with pabal.aio.Consumer(cluster, "orders", **SETTINGS) as consumer:
            await anext(records := aiter(consumer))
            full_steps = watch_full_steps(consumer)
            second, _ = await asyncio.gather(anext(records), asyncio.to_thread(write, cluster))
            assert second.offset == first_unfinished(consumer) == 1
            assert not full_steps.called

    asyncio.run(main())


def test_work_that_comes_up_ends_the_native_steps(cluster):
    write(cluster, 20)
    with cluster.consumer(**SETTINGS) as consumer:
        consumer.assign([FIRST])
        assert consumer.poll(PATIENCE, 1)
        full_steps = watch_full_steps(consumer)
        for cause in (
            lambda: cluster.clock.advance(seconds=1),
            lambda: consumer.assign([FIRST]),
            lambda: consumer.commit(wait=False),
        ):
            assert consumer.poll(PATIENCE, 1)
            assert not full_steps.called
            cause()
            assert consumer.poll(PATIENCE, 1)
            assert full_steps.called
            full_steps.reset_mock()


def test_a_thread_that_owns_its_consumer_and_records_is_collected(cluster):
    class Worker(threading.Thread):
        def run(self):
            with cluster.consumer("orders", **SETTINGS) as self.consumer:
                self.records = iter(self.consumer.poll(PATIENCE))
                next(self.records)

    worker = Worker()
    worker.start()
    worker.join()
    core = weakref.ref(poller_of(worker.consumer).core)
    del worker
    gc.collect()
    assert core() is None


def history(cluster, group, seed):
    """Returns the first unfinished offset after each random action, and the last commit."""
    choices, offsets = random.Random(seed), []
    with ThreadPoolExecutor(1) as pool, cluster.consumer(**SETTINGS | {"group": group}) as consumer:
        consumer.assign([FIRST])
        # A loop without its quick steps, which depend on the time.
        inner, holder = poller_of(consumer), Holder()
        reader = inner.core.reader(holder.number, inner.holders)
        actions = [
            lambda: list(consumer.poll(PATIENCE, 3)),
            lambda: list(islice(consumer.poll(PATIENCE, 3), choices.randrange(4))),
            lambda: consumer.poll(PATIENCE, 3)[-1],
            lambda: pool.submit(consumer.poll, PATIENCE, 2).result(),
            lambda: consumer.poll_arrow(PATIENCE, 2),
            lambda: consumer.poll(PATIENCE, 0),  # Refused, so it finishes nothing.
            lambda: (consumer.pause(FIRST), consumer.poll(0), consumer.resume(FIRST)),
            lambda: _next_record(inner, reader, holder),
            lambda: next(consumer.read()),
            lambda: signal.raise_signal(signal.SIGINT),
        ]
        consumer.poll(PATIENCE, 1)
        for action in choices.choices(actions, [3, 4, 1, 2, 1, 1, 3, 3, 1, 3], k=12):
            with suppress(KeyboardInterrupt, ValueError):
                action()
            offsets.append(first_unfinished(consumer))
    with cluster.admin() as admin:
        return offsets, admin.list_group_offsets(group)


def test_native_steps_finish_what_full_steps_do(cluster, monkeypatch, request):
    handler = signal.signal(signal.SIGINT, signal.default_int_handler)
    request.addfinalizer(lambda: signal.signal(signal.SIGINT, handler))
    write(cluster, 50)
    seeds = range(SEED, SEED + 60)
    native = {seed: history(cluster, f"native-{seed}", seed) for seed in seeds}
    monkeypatch.setattr(poller, "_LONGEST_PERMIT", 0.0)
    assert native == {seed: history(cluster, f"full-{seed}", seed) for seed in seeds}
