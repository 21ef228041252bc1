"""`pabal.aio.Queue.run`: one task takes jobs, and starts a task for each."""

from __future__ import annotations

import asyncio
import inspect
from collections.abc import Awaitable, Callable
from contextlib import closing
from functools import partial

from pabal.queues.backlog import Backlog
from pabal.queues.client import QueueClient
from pabal.queues.daemon_threads import DaemonThreads
from pabal.queues.job import Job
from pabal.queues.schedule import Schedule
from pabal.queues.threads import POLL_SECONDS, check_result

# A blocking call for jobs. It ends early when its argument returns False.
Poll = Callable[[Callable[[], bool]], list[Job]]

_CANCELLED = "its task was cancelled"


def check_awaited(function: object) -> None:
    """Refuse a plain function, which would hold up the event loop and so every other job."""
    if not any(map(inspect.iscoroutinefunction, (function, type(function).__call__))):
        raise TypeError(
            "function must be a coroutine function: define it with async def, and bind further "
            "arguments with functools.partial, or use pabal.Queue"
        )


async def run_in_tasks(
    queue: QueueClient,
    polled: Callable[[Poll], Awaitable[list[Job]]],
    function: Callable[[Job], Awaitable[object]],
    concurrency: int,
    until_empty: bool,
) -> None:
    """See `pabal.aio.Queue.run`."""
    with closing(_Tasks(queue, function, concurrency)) as tasks, closing(Backlog(queue)) as backlog:

        def take(count: int, is_awaited: Callable[[], bool]) -> list[Job]:
            timeout = backlog.wait() if until_empty else POLL_SECONDS
            return queue.take(timeout, count, lambda: is_awaited() and tasks.goes_on(), is_run=True)

        try:
            try:
                while (count := await tasks.room()) and tasks.goes_on():
                    tasks.add(jobs := await polled(partial(take, count)))
                    is_idle = not jobs and tasks.is_idle() and tasks.goes_on()
                    if until_empty and is_idle and await asyncio.to_thread(backlog.is_empty):
                        break
            except Exception:
                await tasks.finish()
                raise
            await tasks.finish()
        except asyncio.CancelledError:
            tasks.cancel()
            await tasks.finish()
            raise
    if tasks.endings:
        raise tasks.endings[0]


class _Tasks:
    """The tasks of the jobs that run within their time."""

    def __init__(
        self, queue: QueueClient, function: Callable[[Job], Awaitable[object]], concurrency: int
    ) -> None:
        self.endings: list[BaseException] = []
        self._queue = queue
        self._function = function
        self._schedule = Schedule(queue.jobs, concurrency)
        self._threads = DaemonThreads()  # For deserializers.
        self._tasks: dict[Job, asyncio.Task[None]] = {}
        self._timers: dict[Job, asyncio.TimerHandle] = {}
        self._ended = asyncio.Event()

    def goes_on(self) -> bool:
        return not (self._queue.is_stopped or self.endings)

    def add(self, jobs: list[Job]) -> None:
        for job in self._schedule.add(jobs):
            self._start(job)

    def is_idle(self) -> bool:
        return not self._tasks

    async def room(self) -> int:
        await self._until(self._schedule.wanted_count)
        return self._schedule.wanted_count()

    async def finish(self) -> None:
        await self._until(self.is_idle)

    def cancel(self) -> None:
        self._queue.hand_back(self._schedule.abandon())
        for task in self._tasks.values():
            task.cancel()

    def close(self) -> None:
        self._threads.close()

    async def _until(self, condition: Callable[[], object]) -> None:
        while not condition():
            self._ended.clear()
            await self._ended.wait()

    def _start(self, job: Job) -> None:
        task = self._tasks[job] = asyncio.create_task(self._work(job))
        task.add_done_callback(partial(self._done, job))
        self._set_timer(job)

    async def _work(self, job: Job) -> None:
        prepare = partial(self._queue.prepare, job, lambda: self.goes_on() and job in self._tasks)
        in_thread = self._queue.deserializes
        if await asyncio.wrap_future(self._threads.submit(prepare)) if in_thread else prepare():
            with job:
                try:
                    self.endings += check_result(job, await self._function(job))
                except asyncio.CancelledError:
                    job.fail(_CANCELLED)
                    raise

    def _set_timer(self, job: Job) -> None:
        """The job's time may pause and begin anew meanwhile, which only moves its end back."""
        wait = min(job.time_left(), self._queue.jobs.job_timeout)
        self._timers[job] = asyncio.get_running_loop().call_later(wait, self._check_time, job)

    def _check_time(self, job: Job) -> None:
        if self._queue.jobs.check_time(job):
            self._set_timer(job)
        else:
            self._tasks[job].cancel()
            self._end(job)

    def _done(self, job: Job, task: asyncio.Task[None]) -> None:
        if task.cancelled():
            self._queue.jobs.take_back(job, _CANCELLED)
        elif (error := task.exception()) is not None:
            self.endings.append(error)
        if job in self._tasks:
            self._end(job)

    def _end(self, job: Job) -> None:
        del self._tasks[job]
        self._timers.pop(job).cancel()
        if self.endings:
            self._queue.hand_back(self._schedule.abandon())
        for following in self._schedule.end(job):
            self._start(following)
        self._ended.set()
