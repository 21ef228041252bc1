"""`pabal.Queue.run`: the calling thread takes jobs, and other threads work on them."""

from __future__ import annotations

import inspect
import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager
from functools import partial

from pabal._base.arguments import INT32, flag, whole
from pabal._base.real_time import monotonic, time_until
from pabal._base.signals import handled_by
from pabal.queues.backlog import Backlog
from pabal.queues.client import QueueClient
from pabal.queues.daemon_threads import DaemonThreads
from pabal.queues.job import Job
from pabal.queues.schedule import Schedule

POLL_SECONDS = 1.0

_SLICE_SECONDS = 0.05
_DEFAULT_HANDLERS = {signal.SIGINT: signal.default_int_handler, signal.SIGTERM: signal.SIG_DFL}


def check_run(function: object, concurrency: int, until_empty: bool) -> None:
    """Check the arguments of ``run``."""
    if not callable(function):
        raise TypeError(f"function must be a callable, not {type(function).__name__}")
    if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
        raise TypeError("function must not be a generator, whose body a call does not run")
    whole(concurrency, "concurrency", 1, INT32)
    flag(until_empty, "until_empty")


def check_result(job: Job, result: object) -> list[TypeError]:
    """Release a job whose function only returned its work, and return the error that ends a run."""
    if inspect.iscoroutine(result):
        result.close()
        problem = "a coroutine, which did not run: await it in a function for pabal.aio.Queue"
    elif inspect.isgenerator(result) or inspect.isasyncgen(result):
        problem = "a generator, which did not run: iterate over it in the function"
    else:
        return []
    job.fail(f"its function returned {problem}")
    return [TypeError(f"function returned {problem}")]


def run_in_threads(
    queue: QueueClient, function: Callable[[Job], object], concurrency: int, until_empty: bool
) -> None:
    """See `pabal.Queue.run`."""
    check_run(function, concurrency, until_empty)
    if inspect.iscoroutinefunction(function):
        raise TypeError("function is a coroutine function: use pabal.aio.Queue")
    queue.check_open()
    with (
        _noted_signals() as signals,
        closing(_Threads(queue, function, concurrency, signals)) as threads,
        closing(Backlog(queue)) as backlog,
    ):
        goes_on = threads.goes_on
        try:
            while goes_on():
                if not (count := threads.await_room()):
                    continue
                timeout = backlog.wait() if until_empty else POLL_SECONDS
                jobs = queue.take(timeout, count, goes_on, is_run=True)
                threads.add(jobs)
                is_idle = not jobs and threads.is_idle()
                if until_empty and is_idle and goes_on() and backlog.is_empty():
                    break
        except Exception:
            threads.finish()
            raise
        threads.finish()
    if threads.endings:
        raise threads.endings[0]
    if signal.SIGINT in signals:
        raise KeyboardInterrupt


@contextmanager
def _noted_signals() -> Iterator[list[int]]:
    """The first Ctrl-C or SIGTERM is only noted. The handlers of the program stay as they are."""
    noted: list[int] = []
    with ExitStack() as restore:

        def note(number: int, _frame: object) -> None:
            noted.append(number)
            restore.close()

        for number, default in _DEFAULT_HANDLERS.items():
            if signal.getsignal(number) == default:
                restore.enter_context(handled_by(note, number))
        yield noted


class _Threads:
    """Threads for jobs. Python cannot end one that hangs, so another one takes its place."""

    def __init__(
        self,
        queue: QueueClient,
        function: Callable[[Job], object],
        concurrency: int,
        signals: list[int],
    ) -> None:
        self.endings: list[BaseException] = []  # Such as SystemExit, for the calling thread.
        self._queue = queue
        self._function = function
        self._signals = signals
        self._changed = threading.Condition()
        self._schedule = Schedule(queue.jobs, concurrency)
        self._threads = DaemonThreads()
        self._next_check = 0.0  # For jobs that have exceeded their time.

    def goes_on(self) -> bool:
        return not (self._queue.is_stopped or self._signals or self.endings)

    def add(self, jobs: list[Job]) -> None:
        with self._changed:
            self._start(self._schedule.add(jobs))

    def is_idle(self) -> bool:
        with self._changed:
            return not self._schedule.running

    def await_room(self) -> int:
        """Waits briefly for that, and returns how many jobs to take."""
        with self._changed:
            self._await(self._schedule.wanted_count)
            return self._schedule.wanted_count()

    def finish(self) -> None:
        with self._changed:
            while not self.is_idle():
                self._await(self.is_idle)

    def close(self) -> None:
        with self._changed:
            self._queue.hand_back(self._schedule.abandon())
            self._threads.close()

    def _await(self, condition: Callable[[], object]) -> None:
        self._changed.wait_for(condition, _SLICE_SECONDS)
        if not time_until(self._next_check):
            self._next_check = monotonic() + _SLICE_SECONDS
            for job in list(self._schedule.running):
                if not self._queue.jobs.check_time(job):
                    self._end(job)

    def _start(self, jobs: list[Job]) -> None:
        for job in jobs:
            self._threads.submit(partial(self._work, job))

    def _work(self, job: Job) -> None:
        try:
            if self._queue.prepare(job, self.goes_on):
                with job:
                    self.endings += check_result(job, self._function(job))
        except BaseException as ending:
            self.endings.append(ending)
        self._end(job)

    def _end(self, job: Job) -> None:
        with self._changed:
            if self.endings:
                self._queue.hand_back(self._schedule.abandon())
            self._start(self._schedule.end(job))
            self._changed.notify()
