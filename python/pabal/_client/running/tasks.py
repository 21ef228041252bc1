"""The workers of a run whose function is a coroutine function."""

import asyncio
import threading
from collections.abc import Awaitable, Callable
from concurrent.futures import Future
from contextlib import suppress
from contextvars import Context, copy_context
from functools import partial
from typing import Any, Literal

from pabal._base.real_time import monotonic
from pabal._client.running.dispatcher import Dispatcher
from pabal._client.running.results import await_result
from pabal._client.running.work import TURN_SECONDS, ends_run
from pabal._client.turns import RunWorker
from pabal._core import Sends, current_sends
from pabal._host.blocking import WouldBlock, may_block
from pabal._host.daemon_threads import DaemonThreads

_ONE_LOOP = "under gevent, only one event loop can run at a time: give run() a plain function"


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
        self._without_blocking = copy_context()
        self._without_blocking.run(may_block.set, False)
        self._threads = DaemonThreads()
        self._workers: set[asyncio.Task[None]] = set()
        self._calls: dict[object, asyncio.Task[Any] | None] = {}  # Those that can be cancelled.
        self._closed = asyncio.Event()
        if loop is None:
            hosted: Future[asyncio.AbstractEventLoop] = Future()
            threading.Thread(
                target=self._host, args=[hosted], name="pabal-jobs", daemon=True
            ).start()
            loop = hosted.result()
        self._loop = loop

    def start(self) -> None:
        """Start a task."""
        self._loop.call_soon_threadsafe(self._add_worker, context=self._context)

    def cancel(self, item: object) -> None:
        """Cancel the item's task."""
        self._loop.call_soon_threadsafe(self._cancel, item)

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

    def _cancel(self, item: object) -> None:
        if (task := self._calls.pop(item, None)) is not None:
            task.cancel()

    def _close(self) -> None:
        self.cancel_all()
        self._threads.close()
        self._closed.set()

    def _host(self, hosted: Future[asyncio.AbstractEventLoop]) -> None:
        async def serve() -> None:
            hosted.set_result(asyncio.get_running_loop())
            await self._closed.wait()

        with suppress(RuntimeError):
            asyncio.get_running_loop()  # Only a greenlet can find one on its new "thread".
            hosted.set_exception(RuntimeError(_ONE_LOOP))
            return
        asyncio.run(serve())

    def _add_worker(self, ended: object = None) -> None:
        worker = self._loop.create_task(self._serve(ended))
        self._workers.add(worker)
        worker.add_done_callback(self._remove_worker)

    def _remove_worker(self, worker: asyncio.Task[None]) -> None:
        self._workers.discard(worker)
        if worker.cancelled():  # As `asyncio.run` does with all tasks at its end.
            self._run.abandon()

    async def _serve(self, ended: object) -> None:
        with self._run.working() as worker:
            worker.item = ended
            await self._work(worker)

    async def _work(self, worker: RunWorker) -> None:
        """Tasks are costly, so one goes on until a call is cancelled or changes its context."""
        run, task = self._run, asyncio.current_task()
        turn_ends = monotonic() + TURN_SECONDS
        current_sends.set(sends := Sends())
        context = copy_context()
        while (item := run.next(worker)) is not None:
            self._calls[item] = task
            ending = await self._call(item, sends, context, turn_ends)
            if ending == "cancelled" or _has_changed(context):
                self._context.copy().run(self._add_worker, item)
                return
            if ending == "sent":
                current_sends.set(sends := Sends())
                context = copy_context()
            if monotonic() > turn_ends:
                await asyncio.sleep(0)
                turn_ends = monotonic() + TURN_SECONDS

    async def _call(
        self, item: object, sends: Sends, context: Context, turn_ends: float
    ) -> Literal["cancelled", "sent", None]:
        run, calls = self._run, self._run.work.calls
        failure: BaseException | None = None
        arguments, without_blocking = calls.arguments(item), self._without_blocking.copy()
        try:
            while True:
                try:
                    argument = without_blocking.run(next, arguments, None)
                except WouldBlock:
                    arguments = calls.arguments(item)
                    argument = await self._in_thread(partial(next, arguments, None))
                if argument is None:
                    break
                if (result := await self._function(argument)) is not None:
                    await await_result(result)
                if sends or monotonic() > turn_ends or _has_changed(context):
                    break
        except BaseException as error:
            failure = error
            if ends_run(error) and not isinstance(error, asyncio.CancelledError):
                run.fail(error)
        finally:
            was_cancelled = self._calls.pop(item, None) is None
        sent = sends or None
        try:
            if calls.conclude_blocks(failure, sent):
                await self._in_thread(partial(calls.conclude, item, failure, sent))
            else:
                calls.conclude(item, failure, sent)
        except Exception as error:
            run.fail(error)
        if was_cancelled:
            return "cancelled"
        return None if sent is None else "sent"

    def _in_thread[T](self, call: Callable[[], T]) -> asyncio.Future[T]:
        return asyncio.wrap_future(self._threads.submit(call))


def _has_changed(context: Context) -> bool:
    try:
        return copy_context() != context
    except Exception:  # A new value, such as an array, cannot be compared with the old one.
        return True
