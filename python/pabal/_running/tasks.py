"""The workers of a run whose function is a coroutine function."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Awaitable, Callable
from contextlib import suppress
from contextvars import copy_context
from functools import partial
from typing import Any, TypeVar

from pabal._base.real_time import monotonic
from pabal._core import Sends, current_sends
from pabal._running.daemon_threads import DaemonThreads
from pabal._running.dispatcher import Dispatcher
from pabal._running.work import check_result, ends_run

T = TypeVar("T")

# After this time, a worker whose function never suspends lets the loop's other tasks run.
_TURN_SECONDS = 0.002


class Tasks:
    """Tasks of the caller's event loop; without one, of a loop on a thread of their own."""

    def __init__(
        self,
        function: Callable[[Any], Awaitable[object]],
        loop: asyncio.AbstractEventLoop | None,
        run: Dispatcher[Any],
    ) -> None:
        self._function = function
        self._run = run
        self._context = copy_context()
        self._threads = DaemonThreads()
        self._workers: set[asyncio.Task[None]] = set()
        self._calls: dict[object, asyncio.Task[None]] = {}
        self._closed = asyncio.Event()
        if loop is None:
            is_ready = threading.Event()
            threading.Thread(
                target=asyncio.run, args=(self._host(is_ready),), name="pabal-jobs", daemon=True
            ).start()
            is_ready.wait()
        else:
            self._loop = loop

    def start(self) -> None:
        """Start a task."""
        self._loop.call_soon_threadsafe(self._add_worker, context=self._context)

    def cancel(self, item: object) -> None:
        """Cancel the item's task."""
        if (task := self._calls.get(item)) is not None:
            self._loop.call_soon_threadsafe(task.cancel)

    def cancel_all(self) -> list[asyncio.Task[None]]:
        """Cancel the running calls, and return their tasks. The caller is in the event loop."""
        workers, self._workers = list(self._workers), set()
        for worker in workers:
            worker.cancel()
        return workers

    def close(self) -> None:
        """Cancel the calls that the run has abandoned."""
        with suppress(RuntimeError):  # The loop is closed.
            self._loop.call_soon_threadsafe(self._close)

    def _close(self) -> None:
        self.cancel_all()
        self._threads.close()
        self._closed.set()

    async def _host(self, is_ready: threading.Event) -> None:
        self._loop = asyncio.get_running_loop()
        is_ready.set()
        await self._closed.wait()

    def _add_worker(self) -> None:
        worker = self._loop.create_task(self._work())
        self._workers.add(worker)
        worker.add_done_callback(self._remove_worker)

    def _remove_worker(self, worker: asyncio.Task[None]) -> None:
        self._workers.discard(worker)
        if worker.cancelled():  # As `asyncio.run` does with all tasks at its end.
            self._run.abandon()

    async def _work(self) -> None:
        run, item = self._run, None
        turn_ends = monotonic() + _TURN_SECONDS
        current_sends.set(Sends())
        while (item := run.next(item)) is not None:
            if run.work.has_time_limit:
                current_sends.set(Sends())
                self._calls[item] = self._loop.create_task(self._call(item))
                try:
                    await self._calls[item]
                except asyncio.CancelledError as error:  # Before the call has begun.
                    run.work.conclude(item, error, None)
                del self._calls[item]
            else:
                await self._call(item)
                if monotonic() > turn_ends:
                    await asyncio.sleep(0)
                    turn_ends = monotonic() + _TURN_SECONDS

    async def _call(self, item: object) -> None:
        run, work = self._run, self._run.work
        failure: BaseException | None = None
        sends = current_sends.get()
        try:
            if work.prepare_blocks:
                argument = await self._in_thread(partial(work.prepare, item))
            else:
                argument = work.prepare(item)
            if argument is None:
                return
            if (result := await self._function(argument)) is not None:
                check_result(result)
        except BaseException as error:
            failure = error
            if ends_run(error) and not isinstance(error, asyncio.CancelledError):
                run.fail(error)
        if (sent := sends or None) is not None:
            current_sends.set(Sends())
        try:
            if work.conclude_blocks(failure, sent):
                await self._in_thread(partial(work.conclude, item, failure, sent))
            else:
                work.conclude(item, failure, sent)
        except Exception as error:
            run.fail(error)

    def _in_thread(self, call: Callable[[], T]) -> asyncio.Future[T]:
        return asyncio.wrap_future(self._threads.submit(call))
