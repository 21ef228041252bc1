"""Sends a producer's records from an event loop, and turns their deliveries into its futures."""

import asyncio
import threading
import weakref
from collections.abc import AsyncIterator, Callable, Generator
from contextlib import asynccontextmanager, suppress
from contextvars import Context, copy_context
from functools import partial
from typing import Any

from pabal import _core, errors
from pabal._base.real_time import monotonic, time_until
from pabal._client.loop_driver import Waiters, in_thread, outlast
from pabal._client.steps import LONGEST_WAIT
from pabal._core import DeliveryFuture, RecordMetadata

__all__ = ["AwaitedDelivery", "LoopSender"]


class AwaitedDelivery(asyncio.Future[RecordMetadata]):
    """The delivery of a record. It tells the core's future when the program gets its error."""

    __slots__ = ("sender", "sent")
    sent: DeliveryFuture
    sender: asyncio.Task[Any] | None  # Until the delivery has ended.

    def __await__(self) -> Generator[Any, None, RecordMetadata]:
        try:
            return (yield from super().__await__())
        except errors.KafkaError:
            self.sent.exception()
            raise

    def result(self) -> RecordMetadata:
        """Return the record's position, or raise its error."""
        self.exception()
        return super().result()

    def exception(self) -> BaseException | None:
        """Return the record's error, if it has one."""
        if (error := super().exception()) is not None:
            self.sent.exception()
        return error

    def add_done_callback(
        self, callback: Callable[[Any], object], /, *, context: Context | None = None
    ) -> None:
        """Call ``callback(future)`` when the delivery has ended."""
        super().add_done_callback(callback, context=copy_context() if context is None else context)
        # Tasks pass a context. Their waits, and those of asyncio's functions, may be cancelled.
        function = getattr(callback, "func", callback)  # Of a partial.
        if context is None and getattr(function, "__module__", None) != "asyncio.tasks":
            # A commit has to wait until the callback has had its chance to get the error.
            _core.count_open_callbacks(self.sent, 1)
            super().add_done_callback(lambda done: _core.count_open_callbacks(done.sent, -1))


class _Line:
    """The sends that wait for one topic, in their order."""

    def __init__(self) -> None:
        self.lock = asyncio.Lock()
        self.length = 0
        self.error: Exception | None = None  # Why the topic's last look-up has failed.


class LoopSender:
    """A send waits only behind earlier ones to its topic. If it is cancelled, nothing is sent."""

    def __init__(self, core: _core.Producer, max_block: float, *, is_plain: bool) -> None:
        self.send_at_once = core.send_at_once
        self.lines: dict[str, _Line] = {}
        self.is_closing = False
        self._is_plain = is_plain
        self._is_abandoned = False
        self._core = core
        self._max_block = max_block
        self._loop = asyncio.get_running_loop()
        self._thread = threading.get_ident()
        self._descriptor: int | None = None
        self._waiters = Waiters()
        self._lookups: dict[str, asyncio.Future[int]] = {}
        self._batches: dict[int, list[AwaitedDelivery]] = {}  # The open futures, by batch.
        self._failed = weakref.WeakKeyDictionary[asyncio.Task[Any], DeliveryFuture]()
        core.set_hook(self._watch)

    def is_direct(self) -> bool:
        """Return whether a record needs nothing but `send_at_once`, unless that would block."""
        is_free = self._is_plain and not (self.lines or self.is_closing)
        return is_free and asyncio.get_running_loop() is self._loop

    def check_open(self) -> None:
        """Refuse a new send that would come behind the last flush."""
        if self.is_closing:
            raise RuntimeError("the producer is closed")

    async def send_in_turn(self, topic: str, value: object, **options: Any) -> DeliveryFuture:
        """Send a record that has to wait for metadata, for room, or for earlier records."""
        deadline = monotonic() + self._max_block
        async with self._turn(topic) as line:
            while True:
                with suppress(BlockingIOError):
                    return self._core.send_at_once(topic, value, **options)
                count = await self._count_in_turn(topic, line, deadline)
                with suppress(BlockingIOError):
                    return self._core.send_at_once(topic, value, **options)
                if (options["partition"] or 0) >= count:  # The topic may have grown.
                    send = partial(self._core.send, topic, value, **options)
                    return await outlast(in_thread(send), "sending a record")
                if not time_until(deadline):
                    full = "the producer's buffer (buffer_memory) stayed full for "
                    full += f"{self._max_block * 1000:.0f} ms (max_block_ms)"
                    raise TimeoutError(self._core.outages.explain(full))
                await self._wait(deadline - self._max_block, deadline)

    async def send_bulk[T](self, topic: str, send: Callable[[], T]) -> T:
        """Make a call that sends many records. Encoding them would block the loop."""
        async with self._turn(topic):
            return await outlast(in_thread(send), "sending records")

    async def partition_count(self, topic: str) -> int:
        """Return the number of a topic's partitions."""
        if topic not in self.lines:
            with suppress(BlockingIOError):
                return self._core.partitions(topic, wait=False)
        deadline = monotonic() + self._max_block
        async with self._turn(topic) as line:
            return await self._count_in_turn(topic, line, deadline)

    def awaitable(self, sent: DeliveryFuture) -> AwaitedDelivery:
        """Return a future of the loop for a record of the running task."""
        future = AwaitedDelivery(loop=self._loop)
        future.sent, future.sender = sent, asyncio.current_task(self._loop)
        if futures := self._batches.get(batch := _core.batch_id(sent)):
            futures.append(future)
        else:
            self._batches[batch] = [future]
            _core.watch_delivery(sent, self._resolve)
            if self._is_abandoned and self._descriptor is None:  # A finalizer has revived it.
                self._watch()
        return future

    async def await_deliveries(self, limit: float) -> bool:
        """Wait for the records that were sent so far; False if the time is up first."""
        mark, began = self._core.begin_flush(), monotonic()
        while not self._core.has_flushed(mark):
            if not time_until(began + limit):
                return False
            await self._wait(began, began + limit)
        return True

    def take_own_error(self) -> Exception | None:
        """Return why a record of the running task has failed since its last call."""
        self.drain()
        task = asyncio.current_task()
        failed = None if task is None else self._failed.pop(task, None)
        return None if failed is None else failed.exception()

    def drain(self) -> None:
        """Resolve the futures of the deliveries that have ended."""
        self._core.drain()
        self._waiters.wake()
        if self._is_abandoned and not self._batches:
            self.unwatch()

    def abandon(self) -> None:
        """Have the loop let go of the core once the futures have ended. For any thread."""
        if self._core.stopped:
            return
        self._is_abandoned = True
        self._core.set_hook(lambda: None)
        with suppress(RuntimeError):  # The loop is closed.
            self._loop.call_soon_threadsafe(self.drain)

    def unwatch(self) -> None:
        """Let go of the producer's descriptor, before it is closed."""
        if self._descriptor is not None and not self._loop.is_closed():
            self._loop.remove_reader(self._descriptor)
            self._descriptor = None
            self.drain()

    def _watch(self) -> None:
        self._descriptor = self._core.descriptor
        self._loop.add_reader(self._descriptor, self.drain)

    async def _wait(self, began: float, deadline: float) -> None:
        # Only records with futures wake the loop. For those of bulk sends, the pause grows.
        await self._waiters.wait(min((monotonic() - began) / 2, LONGEST_WAIT, time_until(deadline)))
        self._core.outages.warn()

    @asynccontextmanager
    async def _turn(self, topic: str) -> AsyncIterator[_Line]:
        line = self.lines.setdefault(topic, _Line())
        line.length += 1
        try:
            async with line.lock:
                yield line
        finally:
            line.length -= 1
            if not line.length:
                del self.lines[topic]

    async def _count_in_turn(self, topic: str, line: _Line, deadline: float) -> int:
        with suppress(BlockingIOError):
            return self._core.partitions(topic, wait=False)
        if (lookup := self._lookups.get(topic)) is None:
            lookup = self._lookups[topic] = in_thread(partial(self._core.partitions, topic))
            lookup.add_done_callback(lambda _: self._lookups.pop(topic).exception())
        # The time behind a send that has failed counts towards max_block_ms.
        await asyncio.wait([lookup], timeout=None if line.error is None else time_until(deadline))
        if line.error is not None and not lookup.done():
            raise type(line.error)(str(line.error))
        try:
            return lookup.result()
        except errors.KafkaError as error:
            line.error = error
            raise

    def _resolve(self, first: DeliveryFuture) -> None:
        """Resolve the futures of a batch that has ended."""
        if self._loop.is_closed():  # They cannot be awaited any more.
            del self._batches[_core.batch_id(first)]
        # Closing the producer runs callbacks in the thread that closes it.
        elif threading.get_ident() != self._thread:
            self._loop.call_soon_threadsafe(self._resolve, first)
        else:
            for future in self._batches.pop(_core.batch_id(first)):
                if (position := _core.delivered_position(future.sent)) is None:
                    self._fail(future)
                elif not future.done():
                    future.set_result(position)
                future.sender = None

    def _fail(self, future: AwaitedDelivery) -> None:
        if future.sender is not None:
            self._failed.setdefault(future.sender, future.sent)
        if not future.done() and (error := _core.delivery_error(future.sent)) is not None:
            future.set_exception(error)
            # The producer logs it, so asyncio need not for each record.
            asyncio.Future.exception(future)
