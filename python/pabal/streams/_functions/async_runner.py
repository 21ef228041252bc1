"""Awaits a function for the rows of a batch, many at once, on an event loop of its own."""

from __future__ import annotations

import asyncio
import threading
import weakref
from collections.abc import Awaitable, Callable
from concurrent.futures import Future, ThreadPoolExecutor
from functools import partial
from types import FrameType
from typing import Any, TypeVar

from pabal import _core
from pabal._host import greenlets
from pabal._host.daemon_threads import in_daemon_thread
from pabal.streams._functions.calls import Outcome, failure
from pabal.streams._functions.row_runners import Collect, Rows
from pabal.streams._functions.slow import Watch

__all__ = ["AsyncRunner"]

T = TypeVar("T")

# The result of a call, or its exception.
_Answer = tuple[object, BaseException | None]


class AsyncRunner:
    """The runner of ``map_async``. Its loop starts with the first batch and serves all threads."""

    def __init__(
        self,
        label: str,
        function: Callable[..., Awaitable[object]],
        rows: Rows,
        collect: Collect,
        at_once: int,
        timeout: float | None,
    ) -> None:
        self._label = label
        self._rows = rows
        self._collect = collect
        self._calls = _Calls(function, at_once, timeout)
        self._lock = threading.Lock()
        self._loop: asyncio.AbstractEventLoop | None = None

    def __call__(self, frame: _core.Frame) -> Outcome:
        with Watch(self._label, self._calls.oldest_frame):
            batch = self._rows.batch(frame)
            arguments = batch.values if self._rows.with_context else [(x,) for x in batch.values]
            future = asyncio.run_coroutine_threadsafe(self._calls.run(arguments), self._started())
            try:
                answers = future.result()
            finally:
                future.cancel()
            batch.values = [result for result, _ in answers]
            failures = []
            for row, (_, error) in zip(batch.rows, answers, strict=True):
                if isinstance(error, Exception | asyncio.CancelledError):
                    failures.append(failure(row, error))
                elif error is not None:
                    raise error
            return self._collect(batch.without(failures))

    def _started(self) -> asyncio.AbstractEventLoop:
        with self._lock:
            if self._loop is None:
                created: Future[asyncio.AbstractEventLoop] = Future()
                greenlets.start_daemon(f"pabal-{self._label}", partial(_serve, created))
                loop = self._loop = created.result()
                # At exit, the application may still need the loop to finish its batch.
                weakref.finalize(self, loop.call_soon_threadsafe, loop.stop).atexit = False
            return self._loop


class _UnjoinedExecutor(ThreadPoolExecutor):
    """Python's own pool would hang the exit, which cannot join another thread's greenlets."""

    def submit(self, function: Callable[..., T], /, *arguments: Any, **options: Any) -> Future[T]:
        return in_daemon_thread(partial(function, *arguments, **options))


def _serve(created: Future[asyncio.AbstractEventLoop]) -> None:
    try:
        loop = asyncio.new_event_loop()  # Under gevent, it works only in the thread that made it.
    except Exception as error:
        created.set_exception(error)
        return
    if greenlets.are_threads():
        loop.set_default_executor(_UnjoinedExecutor())
    created.set_result(loop)
    try:
        loop.run_forever()
        if tasks := asyncio.all_tasks(loop):
            for task in tasks:
                task.cancel()
            loop.run_until_complete(asyncio.wait(tasks))
        loop.run_until_complete(loop.shutdown_asyncgens())
    finally:
        loop.close()


class _Calls:
    """The part that runs on the loop. It does not keep its runner alive."""

    def __init__(
        self, function: Callable[..., Awaitable[object]], at_once: int, timeout: float | None
    ) -> None:
        self._function = function
        self._slots = asyncio.Semaphore(at_once)
        self._timeout = timeout
        self._awaited: dict[int, Awaitable[object]] = {}  # The oldest first.

    def oldest_frame(self) -> FrameType | None:
        """Return the frame of the call that has been running for the longest time."""
        oldest = next(iter(self._awaited.copy().values()), None)
        return getattr(oldest, "cr_frame", None)

    async def run(self, arguments: list[tuple[Any, ...]]) -> list[_Answer]:
        """Return an answer for each tuple of arguments, in their order."""
        tasks = []
        try:
            for each in arguments:
                await self._slots.acquire()
                tasks.append(asyncio.ensure_future(self._answer_in_time(each)))
                tasks[-1].add_done_callback(lambda _: self._slots.release())
            answers = await asyncio.gather(*tasks, return_exceptions=True)
        finally:
            for task in tasks:
                task.cancel()
        return [(None, each) if isinstance(each, BaseException) else each for each in answers]

    async def _answer_in_time(self, arguments: tuple[Any, ...]) -> _Answer:
        try:
            return await asyncio.wait_for(self._answer(arguments), self._timeout)
        except TimeoutError:
            return None, TimeoutError(
                f"the call took longer than its timeout of {self._timeout:g} s"
            )

    async def _answer(self, arguments: tuple[Any, ...]) -> _Answer:
        try:
            awaited = self._awaited[id(arguments)] = self._function(*arguments)
            return await awaited, None
        except asyncio.CancelledError:
            raise
        except BaseException as error:  # noqa: BLE001 - SystemExit would end the loop
            return None, error
        finally:
            self._awaited.pop(id(arguments), None)
