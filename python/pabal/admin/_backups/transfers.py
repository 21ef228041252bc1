"""Keeps several requests to a store in flight, within a budget of memory."""

from collections import deque
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager
from functools import partial
from threading import Condition, Event
from typing import NamedTuple

from pabal._base.real_time import monotonic

_FIRST_WINDOW_BYTES = 256 << 10


class Budget(NamedTuple):
    """How much may be in flight. A larger request runs alone."""

    request_count: int
    size_bytes: int


class Window:
    """Admits as many bytes at once as the network has been seen to carry in ``seconds``.

    A time-out covers a whole transfer, so too many of them on a slow line would all fail.
    """

    def __init__(self, seconds: float) -> None:
        self._seconds = seconds
        self._size_bytes: float = _FIRST_WINDOW_BYTES
        self._admitted: list[int] = []
        self._changed = Condition()

    @contextmanager
    def admit(self, size_bytes: int) -> Iterator[None]:
        """Wait until a transfer fits or is alone, and learn from the time that it takes."""
        with self._changed:
            while self._admitted and sum(self._admitted) + size_bytes > self._size_bytes:
                self._changed.wait()
            self._admitted.append(size_bytes)
        began = monotonic()
        try:
            yield
        finally:
            with self._changed:
                used_share = max(monotonic() - began, 1e-6) / self._seconds
                carried = size_bytes * len(self._admitted) / used_share
                # A small, quick transfer shows the latency rather than the bandwidth.
                self._size_bytes = carried if used_share > 1 else max(carried, self._size_bytes)
                self._admitted.remove(size_bytes)
                self._changed.notify_all()


class Transfers[T]:
    """Runs work in threads, and hands over its results and errors in order.

    An error in the ``with`` block sets ``abandoned``, by which the work ends its retries.
    """

    def __init__(self, budget: Budget, abandoned: Event) -> None:
        self._budget = budget
        self._abandoned = abandoned
        self._threads = ThreadPoolExecutor(budget.request_count, "pabal-store")
        self._started: deque[tuple[Future[T], int]] = deque()

    def __enter__(self) -> Transfers[T]:
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        if kind is not None:
            self._abandoned.set()
        self._threads.shutdown(cancel_futures=True)
        self._abandoned.clear()

    def start(self, work: Callable[[], T], size_bytes: int) -> None:
        """Start work whose result is not needed, as soon as the budget allows."""
        while self._lacks_room(size_bytes):
            self._take()
        self._started.append((self._threads.submit(work), size_bytes))

    def wait(self) -> None:
        """Wait for all that was started."""
        while self._started:
            self._take()

    def map[K](
        self, work: Callable[[K], T], subjects: Iterable[K], size_of: Callable[[K], int]
    ) -> Iterator[T]:
        """Yield the result for each subject, while the next ones are in flight."""
        for subject in subjects:
            while self._lacks_room(size_of(subject)):
                yield self._take()
            if size_of(subject) > self._budget.size_bytes:
                yield work(subject)  # Another thread would only add a heap of its own.
            else:
                self.start(partial(work, subject), size_of(subject))
        while self._started:
            yield self._take()

    def _lacks_room(self, size_bytes: int) -> bool:
        sizes = [size for _, size in self._started]
        is_full = len(sizes) == self._budget.request_count
        return is_full or (bool(sizes) and sum(sizes) + size_bytes > self._budget.size_bytes)

    def _take(self) -> T:
        return self._started.popleft()[0].result()
