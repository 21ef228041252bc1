"""`pabal.aio.Queue.run`: one task takes jobs, and starts a task for each."""

from __future__ import annotations

import asyncio
import inspect
import math
from collections.abc import Awaitable, Callable
from contextlib import closing

from pabal.queues.backlog import Backlog
from pabal.queues.client import QueueClient
from pabal.queues.job import Job
from pabal.queues.threads import POLL_SECONDS


async def run_in_tasks(
    queue: QueueClient,
    poll: Callable[[float, int], Awaitable[list[Job]]],
    function: Callable[[Job], object],
    concurrency: int,
    until_empty: bool,
) -> None:
    """See `pabal.aio.Queue.run`."""
    tasks = _Tasks(queue, function)
    try:
        with closing(Backlog(queue)) as backlog:
            try:
                while not queue.is_stopped:
                    free = concurrency - await tasks.fewer_than(concurrency)
                    if queue.is_stopped:
                        break
                    jobs = await poll(backlog.wait() if until_empty else POLL_SECONDS, free)
                    for job in jobs:
                        tasks.start(job)
                    is_idle = not jobs and tasks.is_idle()
                    if until_empty and is_idle and await asyncio.to_thread(backlog.is_empty):
                        break
            except Exception:
                await tasks.fewer_than(1)
                raise
            await tasks.fewer_than(1)
    except asyncio.CancelledError:
        tasks.cancel()
        await tasks.fewer_than(1)
        raise


class _Tasks:
    """The tasks of the jobs that run within their time."""

    def __init__(self, queue: QueueClient, function: Callable[[Job], object]) -> None:
        self._jobs = queue.jobs
        self._function = function
        self._running: dict[Job, asyncio.Task[None]] = {}
        self._ended = asyncio.Event()

    def start(self, job: Job) -> None:
        task = self._running[job] = asyncio.create_task(self._work(job))
        task.add_done_callback(lambda _: self._end(job))
        if (left := job._time_left()) != math.inf:
            timer = asyncio.get_running_loop().call_later(left, self._time_out, job)
            task.add_done_callback(lambda _: timer.cancel())

    def is_idle(self) -> bool:
        return not self._running

    async def fewer_than(self, limit: int) -> int:
        while len(self._running) >= limit:
            self._ended.clear()
            await self._ended.wait()
        return len(self._running)

    def cancel(self) -> None:
        for task in self._running.values():
            task.cancel()

    async def _work(self, job: Job) -> None:
        with job:
            if inspect.isawaitable(result := self._function(job)):
                await result

    def _time_out(self, job: Job) -> None:
        self._jobs.time_out(job)
        if (task := self._running.get(job)) is not None:
            task.cancel()
        self._end(job)

    def _end(self, job: Job) -> None:
        self._jobs.take_back(job, "its task was cancelled before it began")
        self._running.pop(job, None)
        self._ended.set()
