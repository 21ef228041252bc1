"""Carries out the calls of clients in an event loop, whenever their tasks are cancelled."""

import asyncio
import contextvars
import inspect
import os
import weakref
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Any

from pabal import _core
from pabal._client.steps import Listen, Steps, Uninterrupted
from pabal._host import ending
from pabal._host.daemon_threads import in_daemon_thread

__all__ = ["LoopDriver", "TaskWorker", "Waiters", "call_listener", "in_thread", "outlast"]


# How long a poll waits for a rebalance beyond its time-out. The listener may be waiting for a
# lock that the caller of the poll holds.
_LISTENER_SECONDS = 1.0


def in_thread[T](call: Callable[[], T]) -> asyncio.Future[T]:
    """Start a blocking call in a thread of its own, so that it waits behind no other call."""
    context = contextvars.copy_context()
    return asyncio.wrap_future(in_daemon_thread(lambda: context.run(call)))


async def outlast[T](future: asyncio.Future[T], action: str) -> T:
    """Await a future. A cancellation is raised when it has ended, or after `ending.limit_after`."""
    try:
        await asyncio.wait([future])
    except asyncio.CancelledError as cancellation:
        timer = future.get_loop().call_later(ending.limit_after(cancellation), future.cancel)
        while not future.done():
            with suppress(asyncio.CancelledError):  # anyio repeats it at every await.
                await asyncio.wait([future])
        timer.cancel()
        with ending.noted_in(cancellation, action):
            if future.cancelled():
                raise TimeoutError("the cancelled task has stopped waiting for it") from None
            future.result()
        raise
    return future.result()


async def call_listener(listener: Callable[[], object]) -> None:
    """Call a listener of the user. A plain function may block, so it runs in a thread."""
    result = listener() if inspect.iscoroutinefunction(listener) else await in_thread(listener)
    if inspect.isawaitable(result):
        await result


class Waiters:
    """The tasks that wait for the next event of a client."""

    def __init__(self) -> None:
        self._futures: list[asyncio.Future[None]] = []

    def __len__(self) -> int:
        return len(self._futures)

    async def wait(self, limit: float) -> None:
        """Return at the next `wake`, or after some seconds."""
        loop = asyncio.get_running_loop()
        future = loop.create_future()
        self._futures.append(future)
        timer = loop.call_later(limit, _resolve, future)
        try:
            await future
        finally:
            timer.cancel()
            self._futures.remove(future)

    def wake(self) -> None:
        """End all waits."""
        for future in self._futures:
            _resolve(future)


def _resolve(future: asyncio.Future[None]) -> None:
    if not future.done():
        future.set_result(None)


class _Alarm:
    """Wakes waiters when a core's descriptor is readable.

    It stays registered between waits, because registering costs more than a poll. It reads a copy
    of the descriptor, so that the loop does not keep a dropped consumer alive.
    """

    def __init__(self, loop: asyncio.AbstractEventLoop, descriptor: int) -> None:
        self._loop = loop
        self.waiters = Waiters()
        self._descriptor = os.dup(descriptor)
        self._close_descriptor = weakref.finalize(self, os.close, self._descriptor)
        self._close_descriptor.atexit = False
        # The task's context may refer to the consumer.
        contextvars.Context().run(loop.add_reader, self._descriptor, self._ring)

    def close(self) -> None:
        if self._close_descriptor.alive:
            self._loop.remove_reader(self._descriptor)
            self._close_descriptor()

    def close_from_any_thread(self) -> None:
        with suppress(RuntimeError):  # The loop is closed.
            self._loop.call_soon_threadsafe(self.close)

    def _ring(self) -> None:
        with suppress(BlockingIOError):
            os.read(self._descriptor, 8)
        self.waiters.wake()


class LoopDriver:
    """Drives the steps of one consumer for any number of tasks, by the core's descriptor."""

    def __init__(self, core: _core.Consumer) -> None:
        self._core = core
        # By loop, because a consumer can be closed in a later one.
        self._alarms: dict[asyncio.AbstractEventLoop, _Alarm] = {}
        self._background: set[asyncio.Task[None]] = set()
        self._is_closed = False

    def __del__(self) -> None:
        for alarm in self._alarms.values():
            alarm.close_from_any_thread()

    async def run[T](self, steps: Steps[T]) -> T:
        """Carry out a call. A cancellation ends it."""
        return await self._drive(steps, None)

    async def complete(self, steps: Steps[None], action: str) -> None:
        """Carry out a call that ends by itself. A cancellation is raised after its end."""
        cancellations: list[asyncio.CancelledError] = []
        try:
            await self._drive(steps, cancellations)
        except Exception:
            if not cancellations:
                raise
            with ending.noted_in(cancellations[0], action):
                raise
        if cancellations:
            raise cancellations[0]

    def wait_for_records(self, limit: float) -> Awaitable[None]:
        """Wait for the next change. With a backlog, only let the other tasks run."""
        seen = self._core.changes()
        return asyncio.sleep(0) if self._core.needs_poll(0) else self._wait(seen, limit)

    def close(self) -> None:
        """Cancel a listener that has outlived the consumer, and close the descriptor."""
        self._is_closed = True
        for task in self._background - {asyncio.current_task()}:
            if not task.get_loop().is_closed():
                task.cancel()
        self._close_idle_alarms()

    async def _drive[T](self, steps: Steps[T], deferred: list[asyncio.CancelledError] | None) -> T:
        try:
            seen = self._core.changes()
            need = next(steps)
            while True:
                try:
                    await self._meet(need, seen, deferred)
                except GeneratorExit:
                    raise
                except BaseException as error:
                    need = steps.throw(error)
                else:
                    seen = self._core.changes()
                    need = next(steps)
        except StopIteration as end:
            result: T = end.value
            return result

    async def _meet(
        self,
        need: float | Listen | Uninterrupted,
        seen: int,
        deferred: list[asyncio.CancelledError] | None,
    ) -> None:
        try:
            if isinstance(need, Uninterrupted):
                task = asyncio.create_task(self.run(need.steps))
                self._background.add(task)
                task.add_done_callback(self._background.discard)
                await asyncio.wait([task], timeout=_LISTENER_SECONDS)
            elif not isinstance(need, Listen):
                await self._wait(seen, need)
            elif deferred is None:
                await call_listener(need.call)
            else:
                await outlast(asyncio.create_task(call_listener(need.call)), "calling on_revoked")
        except asyncio.CancelledError as cancellation:
            if deferred is None:
                raise
            if not deferred:
                deferred.append(cancellation)

    async def _wait(self, seen: int, limit: float) -> None:
        loop = asyncio.get_running_loop()
        if (alarm := self._alarms.get(loop)) is None:
            alarm = self._alarms[loop] = _Alarm(loop, self._core.descriptor())
        self._core.set_alarm(seen)
        try:
            await alarm.waiters.wait(limit)
        finally:
            if self._is_closed:
                self._close_idle_alarms()
        self._core.outages.warn()

    def _close_idle_alarms(self) -> None:
        for loop, alarm in tuple(self._alarms.items()):
            if not alarm.waiters:
                self._alarms.pop(loop).close()
        if not self._alarms:
            self._core.close_descriptor()


class TaskWorker:
    """A task as a `holders.Worker`. It keeps neither the task nor its exception."""

    def __init__(self, task: asyncio.Task[Any]) -> None:
        self._task = weakref.ref(task)
        self._has_failed = True  # Unless it ends before it is collected.
        task.add_done_callback(self._note_end)

    @staticmethod
    def current() -> TaskWorker:
        """Return the worker of the running task."""
        task = asyncio.current_task()
        assert task is not None
        if (worker := _workers.get(task)) is None:
            worker = _workers[task] = TaskWorker(task)
        return worker

    def is_alive(self) -> bool:
        """Whether the task is still running."""
        task = self._task()
        return task is not None and not task.done()

    def has_failed(self) -> bool:
        """Whether the task was cancelled, even if it has caught that, or has raised an error."""
        if (task := self._task()) is None:
            return self._has_failed
        # A task that is done has a stack only after an error. Asking for the error itself would
        # keep asyncio from logging it.
        is_cancelling = task.cancelling() > 0
        return is_cancelling or task.cancelled() or (task.done() and bool(task.get_stack(limit=1)))

    def has_succeeded(self) -> bool:
        """Whether the task has returned."""
        return not (self.is_alive() or self.has_failed())

    def _note_end(self, _: object) -> None:
        self._has_failed = self.has_failed()


_workers: weakref.WeakKeyDictionary[asyncio.Task[Any], TaskWorker] = weakref.WeakKeyDictionary()
