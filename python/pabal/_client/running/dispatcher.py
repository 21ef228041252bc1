"""The middle of a run: one thread takes work, and workers ask for it item by item.

That thread is never the main one, so no signal can interrupt it between taking a record and noting
it. Workers go from one item to the next by themselves, and each wakes at most one other. A quick
function therefore runs on few threads, without a switch for each item.
"""

import threading
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from contextvars import copy_context
from typing import Protocol

from pabal._base.real_time import monotonic
from pabal._client.running.work import SLICE_SECONDS, Control, Work
from pabal._client.turns import RunWorker, run_worker
from pabal._host import ending, greenlets

_LOCK_PAUSE = 1e-4


class Workers(Protocol):
    """The threads or tasks that call the function. Any thread may call them."""

    def start(self) -> None:
        """Have one more worker ask for items."""

    def cancel(self, item: object) -> None:
        """Cancel the call for an item, if that is possible."""

    def close(self) -> None:
        """Let the workers end after their calls."""


class _YieldingLock:
    """A lock that is only taken by a thread that holds the interpreter lock.

    A thread that blocks on a plain lock gets it first and the interpreter later. Meanwhile the
    others line up behind it, and from then on every item costs a switch of threads.
    """

    def __init__(self) -> None:
        lock = threading.Lock()
        self.acquire, self.release = lock.acquire, lock.release

    def __enter__(self) -> None:
        while not self.acquire(False):
            time.sleep(_LOCK_PAUSE)

    def __exit__(self, *_: object) -> None:
        self.release()


class Dispatcher[T]:
    """One run. It is the `Control` of its work.

    Attributes
    ----------
    errors : list of BaseException
        Why the run has ended; the caller raises the first.
    has_ended : threading.Event
        Set when the work is closed.
    """

    def __init__(
        self, work: Callable[[Control], Work[T]], workers: Callable[[Dispatcher[T]], Workers]
    ) -> None:
        self.lock = _YieldingLock()
        self.errors: list[BaseException] = []
        self.busy_workers: set[RunWorker] = set()
        self.has_ended = threading.Event()
        self.is_abandoned = False
        self._is_stopped = False
        self._is_wound_down = False
        self._is_worker_starting = False
        self._has_idle_worker = threading.Event()
        self.work = work(self)
        self._schedule = self.work.schedule
        self._client = self.work.client
        try:
            self.workers = workers(self)
        except RuntimeError:
            self.work.close()
            raise

    def start(self, on_end: Callable[[], object] = lambda: None) -> None:
        """Start the thread, which calls ``on_end`` last."""
        ending.register(self, ending.Stage.SERVICES, lambda run, _: run.end(ending.time_left()))
        try:
            threading.Thread(
                target=copy_context().run, args=(self._run, on_end), name="pabal-run", daemon=True
            ).start()
        except RuntimeError as error:
            self.fail(error)
            self._run(on_end)  # Only closes the work.

    def stop(self) -> None:
        """Take no more work. A signal handler may call it."""
        self._is_stopped = True

    def abandon(self) -> None:
        """Stop, and leave the running items unfinished."""
        self._is_stopped = self.is_abandoned = True

    def ending(self, limit: float) -> Iterator[float]:
        """Stop, give the functions ``limit`` seconds, and yield pauses until the run has ended."""
        self.stop()
        try:
            yield from self._pauses(limit)
        finally:
            self.abandon()
        yield from self._pauses(3 * ending.LONGEST)  # To flush and commit, unless a listener hangs.

    def end(self, limit: float) -> None:
        """Do the same, and wait."""
        for pause in self.ending(limit):
            self.has_ended.wait(pause)

    def _pauses(self, limit: float) -> Iterator[float]:
        deadline = monotonic() + limit
        while not self.has_ended.is_set() and monotonic() < deadline:
            yield SLICE_SECONDS

    def goes_on(self) -> bool:
        """Return whether the run still takes work."""
        return not (self._is_stopped or self._client.is_stopped)

    def fail(self, error: BaseException) -> None:
        """End the run, which raises the first such error."""
        self.errors.append(error)
        self.stop()

    def start_worker(self) -> None:
        """Have a worker look at the schedule, which has changed."""
        with self.lock:
            if self._is_worker_starting or not self._can_begin():
                return
            self._is_worker_starting = True
        try:
            self.workers.start()
        except RuntimeError as error:  # The system refuses a thread, or the event loop is closed.
            self.fail(error)
            self.abandon()

    @contextmanager
    def working(self) -> Iterator[RunWorker]:
        """Surround the calls of a worker."""
        run_worker.set(worker := RunWorker())
        self.busy_workers.add(worker)
        try:
            yield worker
        finally:
            self.busy_workers.remove(worker)

    def next(self, worker: RunWorker) -> T | None:
        """End the worker's item, if it has one, and return its next. After None it is idle."""
        lock, schedule = self.lock, self._schedule
        while not lock.acquire(False):  # `with` costs too much for each item.
            time.sleep(_LOCK_PAUSE)
        try:
            if worker.item is None:
                self._is_worker_starting = False
            else:
                schedule.end(worker.item)
            item = worker.item = schedule.begin() if self._can_begin() else None
            has_more = not self._is_worker_starting and schedule.can_begin()
        finally:
            lock.release()
        if item is None:
            self._has_idle_worker.set()
            self.work.wake()
        elif has_more:
            self.start_worker()
        return item

    def wait(self, timeout: float) -> None:
        """Wait until a worker finds nothing to begin."""
        self._has_idle_worker.wait(timeout)
        self._has_idle_worker.clear()

    def give_up(self, items: Iterable[T]) -> None:
        """Cancel the tasks of these items. A thread cannot be ended, but no longer counts."""
        for item in items:
            self.workers.cancel(item)
            with self.lock:
                self._schedule.end(item)
            self.start_worker()

    def _can_begin(self) -> bool:
        if (self._is_stopped or self._client.is_stopped) and not self._is_wound_down:
            self._is_wound_down = True
            self._schedule.wind_down()
        return not self.is_abandoned and self._schedule.can_begin()

    def _is_busy(self) -> bool:
        with self.lock:
            return not self.is_abandoned and (self._can_begin() or bool(self._schedule.running))

    def _run(self, on_end: Callable[[], object]) -> None:
        while self.goes_on() or self._is_busy():
            try:
                if not self.work.step():
                    self.stop()
            except BaseException as error:
                if repr(error) not in map(repr, self.errors):  # It may recur until the end.
                    self.fail(error)
                self.wait(SLICE_SECONDS)
            self.start_worker()
            greenlets.give_way()
        for close in (self.workers.close, self.work.close):
            try:
                close()
            except BaseException as error:
                self.fail(error)
        ending.unregister(self)
        self.has_ended.set()
        on_end()
