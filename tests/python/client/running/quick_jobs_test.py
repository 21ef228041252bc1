"""A queue's run keeps its promises for a job that follows many quick ones."""

import asyncio
import contextvars
import random
import sys
import threading
from collections import Counter

import pytest

from pabal import aio
from support.clients_world import PATIENCE, fresh
from support.seed import SEED

COUNT = 3000


@pytest.fixture
def topic(cluster, producer):
    name = cluster.create_topic(fresh()).name
    producer.send_many(name, map(str, range(COUNT))).result()
    return name


@pytest.fixture
def switching():
    """Lets threads interrupt each other often."""
    interval = sys.getswitchinterval()
    sys.setswitchinterval(1e-5)
    yield
    sys.setswitchinterval(interval)


@pytest.fixture(params=["plain", "async"])
def run(request, cluster, topic):
    """Runs ``function(job, queue)`` until the queue is empty, and returns its metrics."""

    def in_threads(function, concurrency, **settings):
        with cluster.queue(topic, group=topic, **settings) as queue:
            queue.run(lambda job: function(job, queue), concurrency=concurrency, until_empty=True)
            return queue.metrics()

    async def in_tasks(function, concurrency, **settings):
        async def call(job):
            function(job, queue)

        async with aio.Queue(cluster, topic, group=topic, **settings) as queue:
            await queue.run(call, concurrency=concurrency, until_empty=True)
            return queue.metrics()

    if request.param == "plain":
        return in_threads
    return lambda *arguments, **settings: asyncio.run(in_tasks(*arguments, **settings))


@pytest.mark.usefixtures("switching")
@pytest.mark.parametrize("concurrency", [1, 8])
def test_each_job_has_its_own_outcome(cluster, topic, producer, run, concurrency):
    chosen = random.Random(SEED).sample(range(COUNT), 50)
    failing, rejected, accepted, sending, unreadable = (chosen[at::5] for at in range(5))
    copy, tries, last = cluster.create_topic(fresh()), [], contextvars.ContextVar("last")

    def read(data):
        return int("x" if int(data) in unreadable else data)

    def handle(job, _):
        tries.append((job.value, job.delivery_count, last.get(None)))
        if job.value in failing and job.delivery_count == 1:
            raise OSError("once")
        if job.value in rejected:
            job.reject()
        elif job.value in accepted:
            last.set(job.value)
            job.accept()
        elif job.value in sending:
            producer.send(copy, b"v")

    metrics = run(handle, concurrency, retry_delay=0, value_deserializer=read)
    expected = [(number, 1, None) for number in range(COUNT) if number not in unreadable]
    assert Counter(tries) == Counter(expected + [(number, 2, None) for number in failing])
    totals = [metrics[f"{name}_total"] for name in ("accepted", "released", "rejected")]
    assert (totals, metrics["held_jobs"], len(copy)) == ([COUNT - 20, 10, 20], 0, 10)
    letters = cluster.topic(f"dlq.{topic}").read()
    assert sorted(int(letter.value) for letter in letters) == sorted(rejected + unreadable)


def test_a_stop_lets_no_further_job_begin_and_costs_no_try(run):
    tries = []

    def handle(job, queue):
        tries.append((job.offset, job.delivery_count))
        if job.offset == 1234:
            queue.stop()

    for count in (1235, COUNT):
        assert run(handle, 1)["held_jobs"] == 0
        assert sorted(tries) == [(offset, 1) for offset in range(count)]


def test_only_the_job_that_hangs_loses_a_try(cluster, topic):
    is_replaced, tries = threading.Event(), []

    def handle(job):
        tries.append((job.offset, job.delivery_count))
        if (job.offset, job.delivery_count) == (1234, 1):
            assert is_replaced.wait(PATIENCE)
        elif job.offset > 1234:
            is_replaced.set()

    with cluster.queue(topic, group=topic, job_timeout=0.5, retry_delay=0) as queue:
        queue.run(handle, until_empty=True)
    assert sorted(tries) == sorted([(1234, 2), *((offset, 1) for offset in range(COUNT))])


async def test_only_the_job_that_exceeds_its_time_is_cancelled(cluster, topic):
    tries = []

    async def handle(job):
        if (job.offset, job.delivery_count) == (1234, 1):
            await asyncio.Event().wait()
        tries.append((job.offset, job.delivery_count))

    async with aio.Queue(cluster, topic, group=topic, job_timeout=0.5, retry_delay=0) as queue:
        await queue.run(handle, until_empty=True)
    assert sorted(tries) == [(offset, 1 + (offset == 1234)) for offset in range(COUNT)]
