"""A running program for asyncio, as `pabal.aio.start` returns it."""

from __future__ import annotations

import asyncio
import contextvars
from collections.abc import Callable, Generator
from concurrent.futures import Future
from functools import partial
from types import TracebackType
from typing import Any, Self, TypeVar

from pabal import _core
from pabal._base.arguments import Connected
from pabal._base.duration import Duration
from pabal._client.loop_driver import in_thread
from pabal._host.daemon_threads import DaemonThreads, in_daemon_thread
from pabal._protocol.partitions import TopicPartition
from pabal.streams._drops import Drops
from pabal.streams._live.running import ENDED, STOP_SECONDS, Running
from pabal.streams._queries import Row, TableView
from pabal.streams._times import Times

__all__ = ["AsyncRunning", "AsyncTableView"]

T = TypeVar("T")

_POLL_SECONDS = 0.05
_MOST_QUERIES = 32  # At the same time.


class AsyncTableView:
    """A `TableView` whose queries are awaited."""

    def __init__(self, view: TableView, threads: DaemonThreads | None = None) -> None:
        self._view = view
        self._threads = threads or _query_threads()

    def _query(self, call: Callable[[], T]) -> asyncio.Future[T]:
        in_context = partial(contextvars.copy_context().run, call)
        return asyncio.wrap_future(self._threads.submit(in_context, is_cancellable=True))

    async def __getitem__(self, key: object) -> Row:
        return await self._query(lambda: self._view[key])

    async def get(self, key: object, default: T | None = None) -> Row | T | None:
        """Return the row of a key, or ``default`` if there is none."""
        return await self._query(lambda: self._view.get(key, default))

    async def scan(self, limit: int | None = None) -> _core.Frame:
        """Return all rows, or at most ``limit``; see `TableView.scan`."""
        return await self._query(lambda: self._view.scan(limit))

    # Python would otherwise carry out `in` and `for` by asking for the keys 0, 1, 2...
    __iter__ = None


class AsyncRunning(Connected):
    """A `Running` whose calls are awaited if they wait. Await it, or use it in ``async with``."""

    def __init__(self, start: Callable[[], Running]) -> None:
        self._starting = in_daemon_thread(start)
        self._queries = _query_threads()

    @property
    def blocking(self) -> Running:
        """The instance, with its ``url``, ``state``, ``changes`` and so on."""
        if not self._starting.done():
            raise RuntimeError("the program has not started yet: await pabal.aio.start(...) first")
        return self._starting.result()

    def table(self, name: str) -> AsyncTableView:
        """See `Running.table`."""
        return AsyncTableView(self.blocking.table(name), self._queries)

    def metrics(self) -> str:
        """See `Running.metrics`."""
        return self.blocking.metrics()

    def pause(self, step: str | None = None) -> None:
        """See `Running.pause`."""
        self.blocking.pause(step)

    def resume(self, step: str | None = None) -> None:
        """See `Running.resume`."""
        self.blocking.resume(step)

    async def lag(self) -> dict[TopicPartition, int]:
        """See `Running.lag`."""
        return await in_thread(self.blocking.lag)

    async def time(self) -> Times:
        """See `Running.time`."""
        return await in_thread(self.blocking.time)

    async def dropped(self) -> Drops:
        """See `Running.dropped`."""
        return await in_thread(self.blocking.dropped)

    async def wait_until_caught_up(self, timeout: Duration | None = 60.0) -> None:
        """See `Running.wait_until_caught_up`."""
        await in_thread(partial(self.blocking.wait_until_caught_up, timeout))

    async def wait(self) -> None:
        """Wait until this is cancelled or the instance has ended, and raise its error."""
        while self.blocking.state not in ENDED:
            await asyncio.sleep(_POLL_SECONDS)
        self.blocking.wait()

    async def stop(self, timeout: Duration = STOP_SECONDS) -> None:
        """See `Running.stop`."""
        self._queries.close()
        await in_thread(partial(self.blocking.stop, timeout))

    def __await__(self) -> Generator[Any, None, Self]:
        return self.__aenter__().__await__()

    async def __aenter__(self) -> Self:
        try:
            await asyncio.wrap_future(self._starting)
        except asyncio.CancelledError:
            in_daemon_thread(partial(_stop_once_started, self._starting))
            raise
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self._queries.close()
        await in_thread(partial(self.blocking.__exit__, kind, error, traceback))


def _query_threads() -> DaemonThreads:
    return DaemonThreads("pabal-aio", _MOST_QUERIES)


def _stop_once_started(starting: Future[Running]) -> None:
    if starting.exception() is None:
        starting.result().stop()
