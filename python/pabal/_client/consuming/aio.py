"""The consumer for asyncio, `pabal.aio.Consumer`."""

import asyncio
import functools
import inspect
import re
import sys
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Coroutine, Iterable
from contextvars import ContextVar
from types import TracebackType
from typing import Any, Concatenate, Self, Unpack, overload

from pabal._base.arguments import TopicName, either, named
from pabal._base.display import without_examples
from pabal._base.duration import Duration
from pabal._base.local_clusters import Address
from pabal._client.async_client import AsyncClient, direct
from pabal._client.consuming import consumer as blocking_consumer
from pabal._client.consuming import consumer_calls as calls
from pabal._client.consuming.holders import Holder
from pabal._client.consuming.poller import ARROW_RECORDS, LONGEST_END
from pabal._client.consuming.ranges import RangeReader, Ranges
from pabal._client.loop_driver import LoopDriver, TaskWorker
from pabal._client.running.order import Order
from pabal._client.steps import LONGEST_WAIT, Steps
from pabal._core import ArrowBatch, Record
from pabal._host import ending
from pabal._host.blocking import WouldBlock, without_blocking
lazy from pabal._client.running.plan import RunOptions
lazy from pabal._client.settings import ConsumerArguments


def _stepped[**P, T](
    method: Callable[Concatenate[Any, P], T], steps: Callable[..., Steps[T]]
) -> Callable[Concatenate[Any, P], Coroutine[Any, Any, T]]:
    """A method of the blocking consumer as a coroutine, which drives the same steps."""
    signature = inspect.signature(method)

    @functools.wraps(method)
    async def call(self: Consumer, /, *arguments: P.args, **options: P.kwargs) -> T:
        try:
            bound = signature.bind(self._poller, *arguments, **options)
        except TypeError:
            bound = None
        if bound is None:
            return method(self._blocking, *arguments, **options)  # Its error has a hint.
        bound.apply_defaults()
        await self._begin()
        return await self._driver.run(steps(*bound.args, **bound.kwargs))

    call.__doc__ = without_examples(method)
    return call


class _LoopOverConsumer:
    """One ``async for``. Unlike a generator, it goes on after a step that was cancelled."""

    def __init__(self, consumer: Consumer, holder: Holder) -> None:
        self._consumer = consumer
        self._holder = holder
        self._worker = TaskWorker.current()
        consumer._poller.commits.track_sends()  # wait_for() may make each step in another task.
        self._topic_changes = consumer._poller.follower.pending
        reader = consumer._poller.core.reader(self._holder.number, consumer._poller.holders)
        self._quick_step = consumer._unless_blocking(reader.quick_step)
        self._begin_step = reader.begin_step
        self._end_step = consumer._unless_blocking(reader.end_step)

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Record:
        is_quick = self._holder.is_noted and not self._topic_changes
        if is_quick and (record := self._quick_step()):
            return record
        consumer, poller = self._consumer, self._consumer._poller
        if not poller.is_closed:
            consumer._check_loop()
        has_asked = self._begin_step(self._worker)
        while has_asked and (left := poller.permit.seconds_left(self._holder.number)):
            await consumer._driver.wait_for_records(min(left, LONGEST_WAIT))
            if record := self._end_step():
                return record
        steps = poller.next_record(self._holder, self._worker, has_asked=has_asked)
        record = await consumer._take(steps)
        if record is None:
            raise StopAsyncIteration
        return record

    async def aclose(self) -> None:
        """Do nothing, because a loop holds nothing to release. `contextlib.aclosing` needs it."""


class Consumer(AsyncClient[blocking_consumer.Consumer]):
    """`pabal.Consumer` for asyncio: most methods are coroutines with the same arguments.

    Create it in a coroutine, as it belongs to the running event loop. It subscribes to its topics
    at the start of ``async with``, or in `subscribe`. Any number of tasks can share it. A rebalance
    listener may be ``async``, and may await the consumer. A plain one runs in another thread.

    Examples
    --------
    >>> async def main(servers):
    ...     async with Consumer(
    ...         "orders", bootstrap_servers=servers, since="earliest"
    ...     ) as consumer:
    ...         return [record.value for record in await consumer.poll(timeout=10)]
    >>> producer.send("orders", b"tea").result().offset
    0
    >>> asyncio.run(main(cluster.bootstrap_servers))
    [b'tea']
    """

    def __init__(
        self,
        *topics: TopicName | Address,
        bootstrap_servers: Address = "localhost:9092",
        **config: Unpack[ConsumerArguments],
    ) -> None:
        address, self._topics = blocking_consumer.address_and_topics(topics, bootstrap_servers)
        super().__init__(lambda: blocking_consumer.Consumer(bootstrap_servers=address, **config))
        self._poller = blocking_consumer.poller_of(self._blocking)
        self._runs = blocking_consumer.runs_of(self._blocking)
        self._driver = LoopDriver(self._poller.core)
        # Keeps the holder of a task's last poll alive, so that no other task finishes its records.
        # A task that this one starts inherits the list, and can ask for more in its place.
        self._last_poll: ContextVar[list[Holder]] = ContextVar("pabal_last_poll")
        self._poller.commits.offer_sends()
        deserializers = config.get("key_deserializer"), config.get("value_deserializer")
        self._poller.defers_lookups = any(map(callable, deserializers))

    async def subscribe(
        self, *topics: TopicName | Iterable[TopicName], pattern: str | re.Pattern[str] | None = None
    ) -> None:
        """Read these topics, or all whose names match ``pattern``."""
        self._topics = ()
        await self._begin()
        await self._driver.run(calls.subscribe(self._poller, *topics, pattern=pattern))

    async def unsubscribe(self) -> None:
        """Stop reading, and leave the group."""
        self._topics = ()
        await self._begin()
        steps = calls.unsubscribe(self._poller, TaskWorker.current())
        await self._driver.complete(steps, "unsubscribing")

    async def assign(self, partitions: Iterable[tuple[str, int]]) -> None:
        """Read exactly these partitions."""
        self._topics = ()
        await self._begin()
        await self._driver.run(calls.assign(self._poller, partitions))

    async def poll(
        self, timeout: Duration = 0.0, max_records: int | None = None, *, limit: int | None = None
    ) -> list[Record]:
        """Return the next records, or an empty list if none arrive in time."""
        most = max_records if limit is None else either(limit=limit, max_records=max_records)
        return await self._poll(self._poller.take_records, timeout, most)

    async def poll_arrow(self, timeout: Duration = 0.0, limit: int = ARROW_RECORDS) -> ArrowBatch:
        """Return the next records as an Arrow record batch."""
        return await self._poll(self._poller.take_arrow, timeout, limit)

    async def _poll[Batch: (list[Record], ArrowBatch)](
        self, take: Callable[[int, Holder], Batch], timeout: Duration, most: int | None
    ) -> Batch:
        holder, caller = Holder(), TaskWorker.current()
        got = await self._take(self._poller.poll(take, timeout, most, caller, holder))
        self._last_poll.set([holder])
        return got

    def read(
        self, ranges: Ranges | None = None, *, limit: int | None = None, timeout: Duration = 30.0
    ) -> AsyncIterator[Record]:
        """Yield the records up to the end that the partitions have when ``async for`` begins.

        See `pabal.Consumer.read`. Cancelling it loses nothing.
        """
        reader = RangeReader(self._poller, timeout, limit)
        steps = self._read_steps(reader, ranges)
        return self._poller.holders.watched_async_loop(reader.holder, steps)

    async def _read_steps(
        self, reader: RangeReader, ranges: Ranges | None
    ) -> AsyncGenerator[Record]:
        poller, holder = self._poller, reader.holder
        steps = poller.core.reader(holder.number, poller.holders)
        quick_step = self._unless_blocking(steps.quick_step)
        is_quick = reader.limit is None  # Quick steps are not counted.
        try:
            await self._take(reader.begin(ranges, TaskWorker.current()))
            while record := await self._take(reader.next_record(TaskWorker.current())):
                yield record
                while is_quick and holder.is_noted and poller.read is reader.identity:
                    if (record := quick_step()) is None:
                        break
                    yield record
        finally:
            reader.close()

    @overload
    async def run(
        self,
        function: Callable[[Record], object],
        *,
        batch_size: None = None,
        **options: Unpack[RunOptions],
    ) -> None: ...

    @overload
    async def run(
        self,
        function: Callable[[list[Record]], object],
        *,
        batch_size: int,
        **options: Unpack[RunOptions],
    ) -> None: ...

    async def run(
        self,
        function: Callable[[Any], object],
        *,
        concurrency: int = 1,
        order: Order = "key",
        batch_size: int | None = None,
        batch_wait: Duration = 0.0,
        job_timeout: Duration | None = None,
        tries: int = 1,
        retry_delay: Duration | None = None,
        max_retry_delay: Duration | None = None,
        dead_letters: bool | TopicName = False,
        until_empty: bool = False,
    ) -> None:
        """Await ``function(record)`` for each record, and commit up to the first unfinished one.

        See `pabal.Consumer.run`. Cancelling this call cancels the running functions and commits
        what is finished, while `stop` and SIGTERM let them finish.
        """
        plan = self._runs.plan(
            function,
            concurrency=concurrency,
            order=order,
            batch_size=batch_size,
            batch_wait=batch_wait,
            job_timeout=job_timeout,
            tries=tries,
            retry_delay=retry_delay,
            max_retry_delay=max_retry_delay,
            dead_letters=named(dead_letters),
            until_empty=until_empty,
        )
        await self._begin()
        self._last_poll.get([]).clear()
        await self._runs.run_in(self._loop, plan, TaskWorker.current())

    def __aiter__(self) -> AsyncIterator[Record]:
        holder = Holder()
        steps, maker = _LoopOverConsumer(self, holder), sys._getframe().f_back
        return self._poller.holders.watched_async_loop(holder, steps, maker)

    def _unless_blocking(self, step: Callable[[], Record | None]) -> Callable[[], Record | None]:
        def unless_blocking() -> Record | None:
            try:
                return without_blocking(step)
            except WouldBlock:
                self._poller.permit.expire()  # A full step waits for the look-up.
                return None

        return unless_blocking if self._poller.defers_lookups else step

    async def _take[T](self, steps: Steps[T]) -> T:
        await self._begin()
        await asyncio.sleep(0)  # A backlog must not keep other tasks from running.
        self._last_poll.get([]).clear()
        return await self._driver.run(steps)

    seek = _stepped(blocking_consumer.Consumer.seek, calls.seek)
    seek_to_beginning = _stepped(
        blocking_consumer.Consumer.seek_to_beginning, calls.seek_to_beginning
    )
    seek_to_end = _stepped(blocking_consumer.Consumer.seek_to_end, calls.seek_to_end)
    seek_to_time = _stepped(blocking_consumer.Consumer.seek_to_time, calls.seek_to_time)
    offsets_for_times = _stepped(
        blocking_consumer.Consumer.offsets_for_times, calls.offsets_for_times
    )
    beginning_offsets = _stepped(
        blocking_consumer.Consumer.beginning_offsets, calls.beginning_offsets
    )
    end_offsets = _stepped(blocking_consumer.Consumer.end_offsets, calls.end_offsets)
    position = _stepped(blocking_consumer.Consumer.position, calls.position)
    commit = _stepped(blocking_consumer.Consumer.commit, calls.commit)
    committed = _stepped(blocking_consumer.Consumer.committed, calls.committed)
    skip_failed = direct(blocking_consumer.Consumer.skip_failed)
    lag = direct(blocking_consumer.Consumer.lag)
    assignment = direct(blocking_consumer.Consumer.assignment)
    pause = direct(blocking_consumer.Consumer.pause)
    resume = direct(blocking_consumer.Consumer.resume)
    paused = direct(blocking_consumer.Consumer.paused)
    metrics = direct(blocking_consumer.Consumer.metrics)
    stop = direct(blocking_consumer.Consumer.stop)

    @property
    def is_stopped(self) -> bool:
        """Whether the consumer was stopped or closed."""
        return self._poller.is_stopped

    @property
    def member_id(self) -> str:
        """The member's id in its group."""
        return self._blocking.member_id

    async def close(self, timeout: Duration = LONGEST_END) -> None:
        """Leave the group and close the consumer, even if the task is cancelled meanwhile.

        See `pabal.Consumer.close`. Closing it again has no effect.
        """
        if not (self._poller.is_closed or self._loop.is_closed()):
            self._check_loop()
        caller, error = TaskWorker.current(), sys.exc_info()[1]
        steps = blocking_consumer.closing_steps(self._blocking, timeout, caller, error)
        try:
            await self._driver.complete(steps, "closing the consumer")
        finally:
            if self._poller.is_closed:
                self._driver.close()

    async def __aenter__(self) -> Self:
        self._poller.holders.note_entry()
        try:
            await self._begin()
        except BaseException:
            await self.close()
            raise
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        if kind is None:
            await self.close()
            return
        with ending.noted_in(error, "closing the consumer"):
            self._poller.holders.note_exit(error)
            await self.close(ending.limit_after(error))

    async def _begin(self) -> None:
        if self._poller.is_closed:
            return
        self._check_loop()
        if self._topics:  # They stay until the subscription has succeeded.
            await self._driver.run(calls.subscribe(self._poller, *self._topics, pattern=None))
            self._topics = ()
