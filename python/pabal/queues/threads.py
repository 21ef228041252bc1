"""`pabal.Queue.run`: the calling thread takes jobs, and other threads work on them."""

from __future__ import annotations

import inspect
import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager
from itertools import takewhile
from queue import SimpleQueue

from pabal.arguments import INT32, flag, whole
from pabal.queues.backlog import Backlog
from pabal.queues.client import QueueClient
from pabal.queues.job import Job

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
        closing(_Threads(function)) as threads,
        closing(Backlog(queue)) as backlog,
    ):

        def goes_on() -> bool:
            return not (queue.is_stopped or signals or threads.endings)

        try:
            while goes_on():
                if not (free := concurrency - threads.await_fewer_than(concurrency)):
                    continue
                jobs = queue.poll(backlog.wait() if until_empty else POLL_SECONDS, free, goes_on)
                for job in jobs:
                    threads.start(job)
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

        if threading.current_thread() is threading.main_thread():
            for number, default in _DEFAULT_HANDLERS.items():
                if signal.getsignal(number) == default:
                    restore.callback(signal.signal, number, signal.signal(number, note))
        yield noted


class _Threads:
    """Threads for jobs. Python cannot end one that hangs, so another one takes its place.

    They are daemons, unlike those of `concurrent.futures`, which would keep the program alive.
    """

    def __init__(self, function: Callable[[Job], object]) -> None:
        self.endings: list[BaseException] = []  # Such as SystemExit, for the calling thread.
        self._function = function
        self._changed = threading.Condition()
        self._running: dict[Job, None] = {}  # In the order of their deadlines.
        self._inbox: SimpleQueue[Job | None] = SimpleQueue()
        self._count = 0
        self._idle_count = 0

    def start(self, job: Job) -> None:
        with self._changed:
            if self._idle_count:
                self._idle_count -= 1
            else:
                threading.Thread(target=self._work, name="pabal-job", daemon=True).start()
                self._count += 1
            self._running[job] = None
        self._inbox.put(job)

    def is_idle(self) -> bool:
        return not self._running

    def await_fewer_than(self, limit: int) -> int:
        """Waits briefly for that, and returns the number of jobs that run within their time."""
        with self._changed:
            self._changed.wait_for(lambda: len(self._running) < limit, _SLICE_SECONDS)
            for job in list(takewhile(lambda job: not job._time_left(), self._running)):
                job._holder.time_out(job)
                del self._running[job]
            return len(self._running)

    def finish(self) -> None:
        while self.await_fewer_than(1):
            pass

    def close(self) -> None:
        for _ in range(self._count):
            self._inbox.put(None)

    def _work(self) -> None:
        while (job := self._inbox.get()) is not None:
            try:
                with job:
                    if inspect.iscoroutine(result := self._function(job)):
                        result.close()
                        self.endings.append(
                            TypeError("function returned a coroutine: use pabal.aio.Queue")
                        )
                        job.release("its function was not awaited")
            except BaseException as ending:
                self.endings.append(ending)
            with self._changed:
                self._running.pop(job, None)
                self._idle_count += 1
                self._changed.notify()
