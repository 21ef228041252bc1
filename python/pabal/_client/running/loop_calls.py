"""The blocking calls that the tasks of an event loop make on one client.

Python cannot interrupt a thread, so the call of a cancelled task goes on until it ends or its
client is closed. Neither closing nor the exit of the program waits for such an abandoned call.
"""

import asyncio
import math
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from contextlib import contextmanager
from typing import Any

from pabal._base.real_time import is_true_by, monotonic
from pabal._client.loop_driver import outlast
from pabal._host import ending
from pabal._host.daemon_threads import DaemonThreads, in_daemon_thread

__all__ = ["LoopCalls", "patience_after"]


# Counted from the start of an abandoned call. Healthy brokers answer within this time.
_GRACE_SECONDS = 1.0
_LEAST_SECONDS = 0.25  # For a call that notices the cancellation, such as a queue's poll.


def patience_after(error: BaseException | None) -> float:
    """Return how many seconds the end of a block waits for earlier calls, after this exception."""
    is_timeout = isinstance(error, TimeoutError)
    is_urgent = is_timeout or not isinstance(error, Exception | None)
    return ending.limit_after(error) if is_urgent else math.inf


class LoopCalls:
    """Makes up to ``most`` calls at a time, and begins them in their order."""

    def __init__(self, most: int = 1) -> None:
        self._threads = DaemonThreads("pabal-aio", most)
        self._deadlines: dict[Future[Any], float] = {}  # Until when `close` waits for each call.

    async def call[T](
        self, function: Callable[[], T], undo: Callable[[T], object] | None = None
    ) -> T:
        """Await a call. If it succeeds after the task was cancelled, ``undo`` gets its result."""
        future = self._threads.submit(function, is_cancellable=True)

        def undo_success(_: object) -> None:
            if undo is not None and not future.cancelled() and future.exception() is None:
                undo(future.result())

        with self._awaiting(future):
            try:
                return await asyncio.wrap_future(future)
            except asyncio.CancelledError:
                future.add_done_callback(undo_success)
                raise

    async def finish[T](
        self, function: Callable[[], T], action: str, patience: float = math.inf
    ) -> T:
        """Await a call that a cancellation does not prevent; see `outlast`.

        If earlier calls hold it up for ``patience`` seconds, this raises `TimeoutError`, and the
        call is made after them.
        """
        earlier = list(self._deadlines)
        future = self._threads.submit(function)

        def wait() -> T:
            if not is_true_by(monotonic() + patience, lambda: all(map(Future.done, earlier))):
                raise TimeoutError(f"an earlier call has held it up for {patience:g} s")
            return future.result()

        with self._awaiting(future):
            awaited = in_daemon_thread(wait) if earlier else future
            return await outlast(asyncio.wrap_future(awaited), action)

    async def close[T](self, function: Callable[[], T], action: str, patience: float) -> T:
        """Like `finish`, but the call passes the earlier ones that are abandoned or too slow."""
        earlier = list(self._deadlines)

        def is_over(future: Future[Any]) -> bool:
            deadline = self._deadlines.get(future, 0.0)
            return future.done() if deadline == math.inf else deadline <= monotonic()

        def end() -> T:
            is_true_by(monotonic() + patience, lambda: all(map(is_over, earlier)))
            return function()

        try:
            return await outlast(asyncio.wrap_future(in_daemon_thread(end)), action)
        finally:
            self._threads.close()

    @contextmanager
    def _awaiting(self, future: Future[Any]) -> Iterator[None]:
        self._deadlines[future], began = math.inf, monotonic()
        try:
            yield
        finally:
            self._deadlines[future] = max(began + _GRACE_SECONDS, monotonic() + _LEAST_SECONDS)
            future.add_done_callback(self._deadlines.pop)
