"""``pabal.aio.Queue``."""

import asyncio
import contextlib
import contextvars

import pytest

from pabal import aio, errors
from python.queues.queue_setup import drain, tried
from support.clients_world import PATIENCE


def queue_of(office, **arguments):
    return aio.Queue(office.servers, office.topic, group=office.group, retry_delay=0, **arguments)


async def test_run_awaits_jobs_together_and_cancels_one_that_hangs(office):
    office.send(*map(str, range(50)), "raises", "hangs")
    waiting, everyone, cancelled = set(), asyncio.Event(), []

    async def work(job):
        if job.value == b"raises":
            raise OSError("no route")
        if job.value == b"hangs":
            try:
                await asyncio.Event().wait()
            finally:
                cancelled.append(job.delivery_count)
        waiting.add(job.value)
        if len(waiting) == 50:
            everyone.set()
        await everyone.wait()

    async with queue_of(office, tries=2, dead_letters=True, job_timeout=1) as queue:
        await queue.run(work, concurrency=50, until_empty=True)
        assert office.reasons(2) == {
            "raises": "OSError: no route",
            "hangs": "it ran longer than job_timeout, 1 s",
        }
        assert (len(waiting), cancelled) == (50, [1, 2])
        assert await queue.redrive() == 2


async def test_a_loop_releases_what_it_leaves_undecided(own_office):
    own_office.send("tea")
    seen = []
    async with queue_of(own_office) as queue:
        async for job in queue:
            seen.append(job)
            if job.delivery_count == 2:
                job.accept()
                queue.stop()
        assert await queue.flush()
    assert tried(seen) == [("tea", 1), ("tea", 2)]
    assert repr(queue).endswith("closed>")


@pytest.mark.parametrize("is_cancelled", [False, True])
async def test_stopping_finishes_the_jobs_and_cancelling_releases_them(own_office, is_cancelled):
    own_office.send("first", "second")
    begun, may_end = asyncio.Event(), asyncio.Event()

    async def work(job):
        begun.set()
        await may_end.wait()

    async with queue_of(own_office) as queue:
        running = asyncio.create_task(queue.run(work))
        await begun.wait()
        if is_cancelled:
            running.cancel()
        else:
            queue.stop()
            may_end.set()
        await asyncio.wait([running])
        assert running.cancelled() == is_cancelled
    assert drain(own_office.queue()) == [("first", 2)] * is_cancelled + [("second", 1)]


async def test_cancelled_polls_lose_no_job_and_no_try(own_office):
    own_office.send(*map(str, range(100)))
    jobs, attempt = [], 0
    async with queue_of(own_office) as queue:
        while len(jobs) < 100:
            attempt += 1
            polling = asyncio.create_task(queue.poll(PATIENCE, 1))
            await asyncio.wait([polling], timeout=attempt % 20 / 10_000)
            polling.cancel()
            with contextlib.suppress(asyncio.CancelledError):
                jobs += await polling
    assert sorted(tried(jobs)) == sorted((str(number), 1) for number in range(100))


async def test_closing_ends_the_loop_of_another_task(own_office):
    async def loop():
        return [job async for job in queue]

    async with queue_of(own_office) as queue:
        looping = asyncio.create_task(loop())
        await asyncio.sleep(0)
    assert await looping == []


async def test_a_conflict_is_raised_on_entry(own_office):
    own_office.queue(tries=3)
    with pytest.raises(errors.InvalidConfigError, match="tries=4 conflicts"):
        async with queue_of(own_office, tries=4):
            pass


async def test_a_plain_function_is_refused_as_it_would_block_the_loop(own_office):
    async with queue_of(own_office) as queue:
        with pytest.raises(TypeError, match="function must be a coroutine function"):
            await queue.run(print, until_empty=True)


async def test_a_cancelled_job_has_a_readable_reason(own_office, caplog):
    async def work(job):
        running.cancel()
        await asyncio.Event().wait()

    own_office.send("tea")
    async with queue_of(own_office) as queue:
        running = asyncio.create_task(queue.run(work))
        await asyncio.wait([running])
    assert "failed on try 1 of 5: its task was cancelled" in caplog.text


async def test_a_job_does_not_see_the_context_of_the_one_before(own_office):
    name, seen = contextvars.ContextVar("name", default=None), []

    async def work(job):
        seen.append(name.get())
        name.set(job.value)

    own_office.send(*map(str, range(20)))
    async with queue_of(own_office, value_deserializer="json") as queue:
        await queue.run(work, until_empty=True)
    assert seen == [None] * 20
