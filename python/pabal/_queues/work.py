"""A queue within a run: it takes jobs, watches their time, and settles them."""

from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

from pabal._base.loaded import loaded
from pabal._base.real_time import monotonic
from pabal._client.running.work import (
    SLICE_SECONDS,
    Control,
    NotRunError,
    check_run,
    ends_run,
    is_async,
)
from pabal._core import Sends
from pabal._host import greenlets
from pabal._host.blocking import WouldBlock, may_block
from pabal._queues.backlog import Backlog
from pabal._queues.client import BRIEF_END, QueueClient
from pabal._queues.job import ACCEPTED, Job
from pabal._queues.schedule import Schedule, Turn

POLL_SECONDS = 1.0

# A blocking call for jobs. It ends early when its argument returns False.
Poll = Callable[[Callable[[], bool]], list[Job]]


def run_in_threads(
    queue: QueueClient, function: Callable[[Job], Any], concurrency: int, until_empty: bool
) -> None:
    """See `pabal.Queue.run`."""
    check_run(function, concurrency, until_empty)
    if is_async(function):
        raise TypeError("function is a coroutine function: use pabal.aio.Queue")
    queue.check_open()
    call = function if queue.spans is None else queue.spans.traced(function)
    queue.runs.run(partial(JobWork, queue, concurrency, until_empty), call, concurrency)


def check_awaited(function: object) -> None:
    """Refuse a plain function, which could not be cancelled after ``job_timeout``."""
    if not is_async(function):
        raise TypeError(
            "function must be a coroutine function: define it with async def, and bind further "
            "arguments with functools.partial, or use pabal.Queue"
        )


async def run_in_tasks(
    queue: QueueClient, function: Callable[[Job], Any], concurrency: int, until_empty: bool
) -> None:
    """See `pabal.aio.Queue.run`."""
    call = function if queue.spans is None else queue.spans.traced(function)
    work = partial(JobWork, queue, concurrency, until_empty)
    await queue.runs.run_in_loop(work, call, concurrency)


class JobWork:
    """The `Work` of a queue."""

    def __init__(
        self, queue: QueueClient, concurrency: int, until_empty: bool, run: Control
    ) -> None:
        self.schedule = Schedule(queue.jobs, concurrency)
        self.calls = self
        self.client = self._queue = queue
        self._backlog = Backlog(queue) if until_empty else None
        self._run = run
        self._checked_at = monotonic()

    def step(self) -> bool:
        """Take jobs if there is room, and return False if the group has finished all."""
        run, backlog = self._run, self._backlog
        goes_on = self._watch()
        with run.lock:
            count = self.schedule.begin_fetch(monotonic()) if goes_on else 0
            is_idle = not (self.schedule.running or self.schedule.ready)
        if not count:
            run.wait(SLICE_SECONDS)
            return True
        if backlog is not None and is_idle and backlog.may_be_empty and backlog.is_empty():
            return False
        timeout = POLL_SECONDS if backlog is None else backlog.wait()
        jobs = self._queue.take(timeout, count, self._watch, is_run=True)
        with run.lock:
            kept = self.schedule.safe_count(jobs)
        # If a suspect kills the worker, the brokers must know what has become of the other jobs.
        if kept < len(jobs) or (jobs and jobs[0]._is_suspect):
            self._queue.jobs.give_back(jobs[kept:])
            self._queue.settle(BRIEF_END)
        with run.lock:
            self.schedule.add(jobs[:kept], monotonic())
        if backlog is not None:
            backlog.note_poll(len(jobs), count)
        return True

    def wake(self) -> None:
        """Do nothing: a step that waits for jobs has nothing else to do."""

    def close(self) -> None:
        """Give back the jobs that have not begun."""
        with self._run.lock:
            waiting = self.schedule.abandon()
        self._queue.hand_back(waiting)
        if self._backlog is not None:
            self._backlog.close()

    def arguments(self, turn: Turn, /) -> Iterator[Job]:
        """Yield the turn's job, accept it, and go on with the next while any is ready."""
        run, queue, take = self._run, self._queue, self.schedule.ready.popleft
        while (job := turn.job) is not None:
            if queue.may_wait and not may_block.get():
                raise WouldBlock(partial(queue.prepare, job, run.goes_on))
            try:
                if is_due := not run.errors:
                    is_due = queue.prepare(job, run.goes_on)
                else:  # Such as SystemExit, after which the function is not called again.
                    queue.hand_back([job])
            except BaseException as error:  # No fault of the job, which the queue has kept.
                run.fail(error)
                is_due = False
            if is_due:
                yield job
                if job._outcome is None:
                    queue.jobs.decide(job, ACCEPTED)
            turn.job = None
            if not turn.is_over and run.goes_on():
                try:
                    turn.job = take()
                except IndexError:
                    return

    def conclude_blocks(self, error: BaseException | None, sends: Sends | None) -> bool:
        """Return whether there are sends to wait for."""
        return error is None and sends is not None and not sends.wait(0)

    def conclude(self, turn: Turn, /, error: BaseException | None, sends: Sends | None) -> None:
        """Accept the turn's last job once its sends are acknowledged, or release it."""
        if (job := turn.job) is None:
            return
        if error is None and sends is not None:
            while not greenlets.wait_for(sends.wait, SLICE_SECONDS):
                if not self._queue.jobs.is_open(job):
                    return
            error = sends.take_error()
        if error is None:
            if job._outcome is None:
                self._queue.jobs.decide(job, ACCEPTED)
        elif isinstance(error, NotRunError):
            job.fail(f"its {error}")
        elif isinstance(error, Exception) and ends_run(error):
            self._queue.jobs.give_back([job])
        elif isinstance(error, loaded("asyncio", "CancelledError", ())):
            job.fail("its task was cancelled")
        else:
            job.__exit__(type(error), error, None)

    def _watch(self) -> bool:
        """Give up the jobs that have exceeded their time, and return whether the run goes on."""
        if (now := monotonic()) - self._checked_at >= SLICE_SECONDS:
            self._checked_at = now
            jobs = self._queue.jobs
            with self._run.lock:
                running = {turn: job for turn in self.schedule.running if (job := turn.job)}
                stalled = self.schedule.stalled(now)
            jobs.give_back(stalled)
            for worker in self._run.busy_workers.copy():
                # The wait for a transaction is no fault of the job.
                if (job := running.get(worker.item)) and worker.is_in_line:
                    jobs.restart(job)
            late = [turn for turn, job in running.items() if not jobs.check_time(job)]
            self._run.give_up([turn for turn in late if turn.end_at(running[turn])])
        return self._run.goes_on()
