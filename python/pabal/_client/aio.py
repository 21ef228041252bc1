"""The clients for asyncio: the same settings and records, and calls that are awaited.

>>> import asyncio, pabal
>>> from pabal._client import aio
>>> async def main(servers):
...     async with aio.Producer(servers) as producer:
...         sent = await producer.send("orders", b"tea")
...         print((await sent).offset)
...     async with aio.Consumer(
...         "orders", bootstrap_servers=servers, since="earliest"
...     ) as consumer:
...         async for record in consumer:
...             return record.value
>>> with pabal.Cluster() as cluster:
...     asyncio.run(main(cluster.bootstrap_servers))
0
b'tea'
"""

from __future__ import annotations

import asyncio
import functools
import inspect
import math
import re
import sys
import threading
from abc import abstractmethod
from collections.abc import (
    AsyncGenerator,
    AsyncIterator,
    Awaitable,
    Callable,
    Coroutine,
    Iterable,
    Mapping,
    Sized,
)
from datetime import datetime
from types import TracebackType
from typing import TYPE_CHECKING, Any, Concatenate, Generic, ParamSpec, TypeVar, overload

from pabal._base.arguments import Connected, GroupName, TopicName, either, named, text
from pabal._base.display import without_examples
from pabal._base.duration import Duration, seconds
from pabal._base.guesses import guiding
from pabal._base.local_clusters import Address
from pabal._base.real_time import is_true_by, monotonic, time_until
from pabal._client.consuming import consumer as blocking_consumer
from pabal._client.consuming import consumer_calls as calls
from pabal._client.consuming.holders import Holder
from pabal._client.consuming.poller import ARROW_RECORDS, LONGEST_END
from pabal._client.consuming.ranges import RangeReader, Ranges
from pabal._client.interruptions import keeping_ctrl_c
from pabal._client.loop_driver import LoopDriver, TaskWorker, in_thread, outlast
from pabal._client.producing import producer as blocking_producer
from pabal._client.producing.loop_sender import AwaitedDelivery, LoopSender
from pabal._client.producing.producer import Headers
from pabal._client.running.loop_calls import LoopCalls, patience_after
from pabal._client.running.order import Order
from pabal._client.running.work import check_run
from pabal._client.steps import LONGEST_WAIT, Steps
from pabal._core import ArrowBatch, Record, RecordMetadata
from pabal._host import ending
from pabal._host.blocking import WouldBlock, without_blocking
from pabal._protocol.descriptions import OffsetAndMetadata
from pabal._queues import client as queue_client
from pabal._queues import queue as blocking_queue
from pabal._queues.job import Job
from pabal._queues.work import Poll, check_awaited, run_in_tasks
from pabal.admin import _admin as blocking_admin

if TYPE_CHECKING:
    from typing_extensions import Self, Unpack

    from pabal._client.running.plan import RunOptions
    from pabal._client.settings import (
        AdminSettings,
        ConsumerArguments,
        ProducerArguments,
        QueueArguments,
    )
    from pabal.connect._aio import Worker
    from pabal.streams import Streams, StreamsSettings
    from pabal.streams._live.aio import AsyncRunning

__all__ = ["Admin", "Consumer", "Producer", "Queue", "Worker", "start"]

P = ParamSpec("P")
T = TypeVar("T")
_Partition = TypeVar("_Partition", bound=tuple[str, int])
Blocking = TypeVar(
    "Blocking",
    bound=blocking_admin.Admin
    | blocking_consumer.Consumer
    | blocking_producer.Producer
    | queue_client.QueueClient,
)
# How long one poll of an iteration waits. It returns earlier when records arrive.
_POLL_SECONDS = 1.0
# How many calls of an `Admin` run at the same time.
_MOST_ADMIN_CALLS = 8


@guiding()
class _Client(Connected, Generic[Blocking]):
    """A client for asyncio: it wraps a blocking client, and belongs to one event loop."""

    def __init__(self, connect: Callable[[], Blocking]) -> None:
        try:
            self._loop = asyncio.get_running_loop()
        except RuntimeError:
            raise RuntimeError(
                f"no event loop is running: create a {self._name()} inside a coroutine"
            ) from None
        self._calls = LoopCalls()  # For blocking calls that have to keep their order.
        self._blocking = connect()
        self._is_closed = False

    @classmethod
    def _name(cls) -> str:
        return f"pabal.aio.{cls.__name__}"

    def _check_loop(self) -> None:
        if asyncio.get_running_loop() is self._loop:
            return
        state = "is closed" if self._loop.is_closed() else "is not the running one"
        raise RuntimeError(
            f"a {self._name()} belongs to the event loop that it was created in, which {state}: "
            "create one in each loop, such as in each asyncio.run()"
        )

    async def _call(self, function: Callable[..., T], *arguments: Any, **options: Any) -> T:
        call = functools.partial(function, *arguments, **options)
        if self._is_closed:
            return call()
        self._check_loop()
        return await self._calls.call(call)

    async def _finish(self, action: str, call: Callable[[], T], patience: float = math.inf) -> T:
        """Like `_call`, but a cancellation waits for the call. It also works in a later loop."""
        if self._is_closed:
            return call()
        if not self._loop.is_closed():
            self._check_loop()
        return await self._calls.finish(call, action, patience)

    @abstractmethod
    async def close(self) -> None:
        """Close the client. Closing it again has no effect."""

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        await self.close()


def _awaited(
    method: Callable[Concatenate[Any, P], T],
) -> Callable[Concatenate[Any, P], Coroutine[Any, Any, T]]:
    """A method of the blocking `Admin`, with the same arguments, as a coroutine."""

    @functools.wraps(method)
    async def call(self: Admin, /, *arguments: P.args, **options: P.kwargs) -> T:
        def borrow() -> T:
            return self._borrowing(lambda admin: method(admin, *arguments, **options))

        return await self._call(borrow)

    call.__doc__ = without_examples(method)
    return call


def _in_bulk(
    method: Callable[Concatenate[Any, P], T],
) -> Callable[Concatenate[Any, P], Coroutine[Any, Any, T]]:
    """A method of the blocking producer that sends many records to a topic, as a coroutine."""

    @functools.wraps(method)
    async def call(self: Producer, /, *arguments: P.args, **options: P.kwargs) -> T:
        self._check_loop()
        self._sender.check_open()
        topic = str(named(arguments[0] if arguments else options.get("topic")))
        send = functools.partial(method, self._blocking, *arguments, **options)
        return await self._sender.send_bulk(topic, send)

    call.__doc__ = without_examples(method)
    return call


def _stepped(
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


def _direct(method: Callable[Concatenate[Any, P], T]) -> Callable[Concatenate[Any, P], T]:
    """A method of a blocking client that never waits, as it is."""

    @functools.wraps(method)
    def call(self: _Client[Any], /, *arguments: P.args, **options: P.kwargs) -> T:
        return method(self._blocking, *arguments, **options)

    call.__doc__ = without_examples(method)
    return call


class Producer(_Client[blocking_producer.Producer]):
    """`pabal.Producer` for asyncio: most methods are coroutines with the same arguments.

    Create it in a coroutine, as it belongs to the running event loop.

    Examples
    --------
    >>> async def main(servers):
    ...     async with Producer(servers, linger_ms=0) as producer:
    ...         futures = [await producer.send("orders", str(n)) for n in range(3)]
    ...         return [(await future).offset for future in futures]
    >>> asyncio.run(main(cluster.bootstrap_servers))
    [0, 1, 2]
    """

    def __init__(
        self,
        bootstrap_servers: Address = "localhost:9092",
        **config: Unpack[ProducerArguments],
    ) -> None:
        super().__init__(lambda: blocking_producer.Producer(bootstrap_servers, **config))
        self._steps = blocking_producer.ProducerSteps(self._blocking)
        self._core = blocking_producer.core_of(self._blocking)
        self._sender = LoopSender(self._core, self._steps.max_block, is_plain=self._steps.is_plain)

    async def send(
        self,
        topic: TopicName,
        value: object = None,
        *,
        key: object = None,
        partition: int | None = None,
        timestamp: datetime | int | None = None,
        headers: Headers | None = None,
    ) -> asyncio.Future[RecordMetadata]:
        """Send one record, and return a future of its delivery.

        The coroutine itself waits only for the topic's metadata, or while the buffer is full. If it
        is cancelled meanwhile, the record is not sent.
        """
        if headers is not None and not isinstance(headers, Sized) and isinstance(headers, Iterable):
            headers = list(headers)  # A try that has to wait would use up an iterator.
        sender = self._sender
        if sender.is_direct():
            try:
                sent = sender.send_at_once(
                    topic, value, key=key, partition=partition, timestamp=timestamp, headers=headers
                )
                return sender.awaitable(sent)
            except BlockingIOError:
                pass
        self._check_loop()
        topic = named(topic)
        sender.check_open()
        key, value = self._steps.prepare(topic, key, value)
        if partition is None and self._steps.choose_partition is not None:
            count = await self.partitions_for(topic)
            partition = self._steps.choose_partition(topic, key, value, count)
        options = {
            "key": key,
            "partition": partition,
            "timestamp": timestamp,
            "headers": headers,
        }
        if self._steps.spans is not None:
            with self._steps.spans.sending(topic, value, headers) as span:
                options["headers"] = span.headers
                sent = await sender.send_in_turn(topic, value, **options)
                return sender.awaitable(span.until(sent))
        if not (sender.lines and topic in sender.lines):
            try:
                return sender.awaitable(sender.send_at_once(topic, value, **options))
            except BlockingIOError:
                pass
        return sender.awaitable(await sender.send_in_turn(topic, value, **options))

    async def send_and_wait(
        self,
        topic: TopicName,
        value: object = None,
        *,
        key: object = None,
        partition: int | None = None,
        timestamp: datetime | int | None = None,
        headers: Headers | None = None,
    ) -> RecordMetadata:
        """Send one record without waiting for ``linger_ms``, and wait until it is delivered."""
        sent = await self.send(
            topic, value, key=key, partition=partition, timestamp=timestamp, headers=headers
        )
        if isinstance(sent, AwaitedDelivery):  # A subclass may have replaced `send`.
            self._loop.call_soon(sent.sent.hurry)  # Tasks that are ready now still share the batch.
        return await sent

    send_many = _in_bulk(blocking_producer.Producer.send_many)
    send_arrow = _in_bulk(blocking_producer.Producer.send_arrow)
    metrics = _direct(blocking_producer.Producer.metrics)

    async def partitions_for(self, topic: TopicName) -> int:
        """Return the number of partitions of a topic."""
        self._check_loop()
        return await self._sender.partition_count(text(topic, "topic"))

    async def begin_transaction(self, timeout: Duration = 60.0) -> None:
        """Begin a transaction, like `transaction` but without a block."""
        limit, task = seconds(timeout, "timeout"), asyncio.current_task()
        transactions, earlier = self._steps.transactions, self._steps.transactions.current
        begin = functools.partial(transactions.begin, task, limit)
        if self._is_closed:
            return begin()
        self._check_loop()
        with transactions.turns.taking(task, limit) as waits:
            for turn in waits:
                await asyncio.wait([asyncio.wrap_future(turn)], timeout=limit)
            self._sender.check_open()
            await self._calls.call(begin, undo=lambda _: transactions.undo_begin(task, earlier))

    async def commit_transaction(self, timeout: Duration = 60.0) -> None:
        """Flush, and commit the open transaction. See `pabal.Producer.commit_transaction`.

        Cancelling the task does not prevent the commit.
        """
        commit = functools.partial(self._steps.commit, asyncio.current_task(), timeout)
        transaction = await self._finish("committing the transaction", commit)
        transaction.is_commit_reported = True

    async def abort_transaction(self, timeout: Duration = 60.0) -> None:
        """Abort the open transaction. See `pabal.Producer.abort_transaction`."""
        abort = functools.partial(self._steps.abort, asyncio.current_task(), timeout)
        with keeping_ctrl_c():
            await self._finish("aborting the transaction", abort, seconds(timeout, "timeout"))

    async def flush(self, timeout: Duration | None = None) -> None:
        """Send all waiting batches, and wait until their futures are done.

        See `pabal.Producer.flush`.
        """
        limit = math.inf if timeout is None else seconds(timeout, "timeout")
        if self._is_closed or self._steps.is_transactional:
            await self._call(self._blocking.flush, timeout)
            self._sender.drain()
            return await asyncio.sleep(0)
        self._check_loop()
        if await self._sender.await_deliveries(limit):
            self._sender.drain()
            await asyncio.sleep(0)  # The loop runs the callbacks of these futures.
        else:
            raise self._steps.overdue(limit)
        # Taken after the last await, so that a cancellation leaves them to the next flush.
        own_error, failures = self._sender.take_own_error(), self._core.take_failures()
        if failures or own_error:
            self._core.excuse_failures()
        blocking_producer.raise_failures(failures)
        if own_error is not None:  # The flush of another task has taken this failure.
            raise own_error

    def transaction(self, timeout: Duration = 60.0) -> Transaction:
        """Commit all records that ``async with producer.transaction():`` sends, or none of them.

        See `pabal.Producer.transaction`.

        Examples
        --------
        >>> async def main(servers):
        ...     async with Producer(servers, transactional_id="till-1") as producer:
        ...         async with producer.transaction():
        ...             await producer.send("orders", b"tea")
        ...         return producer.outstanding
        >>> asyncio.run(main(cluster.bootstrap_servers))
        0
        """
        return Transaction(self, timeout)

    async def send_offsets(
        self,
        consumer: Consumer,
        offsets: Mapping[_Partition, int | OffsetAndMetadata] | None = None,
        *,
        timeout: Duration = 60.0,
    ) -> None:
        """Commit a consumer's offsets with the transaction."""
        await self._call(self._blocking.send_offsets, consumer._blocking, offsets, timeout=timeout)

    @property
    def outstanding(self) -> int:
        """Number of records whose delivery has neither succeeded nor failed yet."""
        return self._blocking.outstanding

    async def close(self, timeout: Duration | None = None) -> None:
        """Flush and close the producer. Closing it again has no effect."""
        if self._is_closed:
            return
        limit = math.inf if timeout is None else seconds(timeout, "timeout")
        if not self._loop.is_closed():
            self._check_loop()
        self._sender.is_closing = True

        def settle() -> None:
            deadline = monotonic() + limit
            if self._sender.lines and not self._loop.is_closed():  # Other tasks are sending.
                is_true_by(deadline - min(limit / 2, 1.0), lambda: not self._sender.lines)
                self._steps.settle(None if timeout is None else time_until(deadline))
            else:
                self._steps.settle(timeout)

        has_failed = False
        try:
            await self._calls.close(settle, "closing the producer", limit)
        except Exception:
            has_failed = True
            raise
        finally:
            self._sender.unwatch()
            self._is_closed = True
            await outlast(in_thread(self._steps.end), "closing the producer")
            if has_failed:  # Only now have the dropped records failed too.
                self._core.excuse_failures()

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        if kind is None:
            await self.close()
            return
        with ending.noted_in(error, "closing the producer"):
            await self.close(self._steps.limit_after(error))


class Transaction(Connected):
    """One transaction of a producer, made by `Producer.transaction`."""

    def __init__(self, producer: Producer, timeout: Duration) -> None:
        self._producer = producer
        self._timeout = seconds(timeout, "timeout")
        self._owner: object = None

    async def __aenter__(self) -> Self:
        await self._producer.begin_transaction(self._timeout)
        self._owner = asyncio.current_task()  # Only with the turn: tasks may share this object.
        self._producer._steps.transactions.turns.enter_block()
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        steps, owner = self._producer._steps, self._owner
        transaction = steps.transactions.current
        end = functools.partial(
            steps.transactions.end_block,
            *(owner, error, self._timeout),
            commit=functools.partial(steps.commit, owner),
            abort=functools.partial(steps.abort, owner),
        )
        if kind is not None:
            with ending.noted_in(error, "aborting the transaction"):
                await self._producer._finish("ending the transaction", end, patience_after(error))
            return
        try:
            await self._producer._finish("ending the transaction", end)
        except asyncio.CancelledError as cancellation:
            transaction.warn_of_commit(cancellation, "leaving the with block")
            raise
        transaction.is_commit_reported = True


class _LoopOverConsumer:
    """One ``async for``. Unlike a generator, it goes on after a step that was cancelled."""

    def __init__(self, consumer: Consumer, holder: Holder) -> None:
        self._consumer = consumer
        self._holder = holder
        self._has_begun = False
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
        if not self._has_begun:
            self._has_begun = True
            self._holder.watch.note_first_step()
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


class Consumer(_Client[blocking_consumer.Consumer]):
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
        poller, caller = self._poller, TaskWorker.current()
        most = max_records if limit is None else either(limit=limit, max_records=max_records)
        return await self._take(poller.poll(poller.take_records, timeout, most, caller))

    async def poll_arrow(self, timeout: Duration = 0.0, limit: int = ARROW_RECORDS) -> ArrowBatch:
        """Return the next records as an Arrow record batch."""
        poller, caller = self._poller, TaskWorker.current()
        return await self._take(poller.poll(poller.take_arrow, timeout, limit, caller))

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
    ) -> AsyncGenerator[Record, None]:
        poller, holder = self._poller, reader.holder
        holder.watch.note_first_step()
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
        await self._runs.run_in(self._loop, plan, TaskWorker.current())

    def __aiter__(self) -> AsyncIterator[Record]:
        holder = Holder()
        return self._poller.holders.watched_async_loop(holder, _LoopOverConsumer(self, holder))

    def _unless_blocking(self, step: Callable[[], Record | None]) -> Callable[[], Record | None]:
        def unless_blocking() -> Record | None:
            try:
                return without_blocking(step)
            except WouldBlock:
                self._poller.permit.expire()  # A full step waits for the look-up.
                return None

        return unless_blocking if self._poller.defers_lookups else step

    async def _take(self, steps: Steps[T]) -> T:
        await self._begin()
        await asyncio.sleep(0)  # A backlog must not keep other tasks from running.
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
    lag = _direct(blocking_consumer.Consumer.lag)
    assignment = _direct(blocking_consumer.Consumer.assignment)
    pause = _direct(blocking_consumer.Consumer.pause)
    resume = _direct(blocking_consumer.Consumer.resume)
    paused = _direct(blocking_consumer.Consumer.paused)
    metrics = _direct(blocking_consumer.Consumer.metrics)
    stop = _direct(blocking_consumer.Consumer.stop)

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


class Queue(_Client[queue_client.QueueClient]):
    """`pabal.Queue` for asyncio. Its jobs are the same: their decisions never wait.

    Create it in a coroutine, as it belongs to the running event loop. It sets the group up at the
    start of ``async with``, or in the first call. Your own deserializers run in other threads.

    Examples
    --------
    >>> async def send(job):
    ...     await asyncio.sleep(0)
    ...     print(job.value)
    >>> async def main(servers):
    ...     async with Queue(servers, "mails", group="senders") as queue:
    ...         await queue.run(send, concurrency=100, until_empty=True)
    >>> _ = producer.send("mails", b"to ann").result()
    >>> asyncio.run(main(cluster.bootstrap_servers))
    b'to ann'
    """

    def __init__(
        self,
        bootstrap_servers: Address,
        *topics: TopicName,
        group: GroupName,
        **config: Unpack[QueueArguments],
    ) -> None:
        super().__init__(
            lambda: queue_client.QueueClient(bootstrap_servers, topics, group=group, **config)
        )

    async def __aiter__(self) -> AsyncIterator[Job]:
        await self._begin()
        while not self._blocking.is_stopped:
            for job in await self._polled(
                functools.partial(self._blocking.poll_one, _POLL_SECONDS)
            ):
                yield job
                self._blocking.jobs.take_back(job, blocking_queue.UNDECIDED)

    async def poll(
        self, timeout: Duration = _POLL_SECONDS, max_records: int = 10, *, limit: int | None = None
    ) -> list[Job]:
        """Return the next jobs, or an empty list if none arrive in time."""
        await self._begin()
        most = either(10, limit=limit, max_records=max_records)
        return await self._polled(functools.partial(self._blocking.poll, timeout, most))

    async def run(
        self,
        function: Callable[[Job], Awaitable[object]],
        *,
        concurrency: int = 1,
        until_empty: bool = False,
    ) -> None:
        """Await ``function(job)`` within ``with job:`` for each job. Jobs take turns in tasks.

        See `pabal.Queue.run`. A job that exceeds ``job_timeout`` is cancelled. Cancelling this call
        cancels and releases the running jobs, which costs each a try, while `stop` lets them
        finish. Signals are left to the program:
        ``loop.add_signal_handler(signal.SIGTERM, queue.stop)``.
        """
        check_run(function, concurrency, until_empty)
        check_awaited(function)
        await self._begin()
        await run_in_tasks(self._blocking, function, concurrency, until_empty)

    @property
    def is_stopped(self) -> bool:
        """Whether the queue was stopped or closed, after which `poll` returns nothing, at once."""
        return self._blocking.is_stopped

    def stop(self) -> None:
        """Stop taking jobs permanently, which ends loops and `run`."""
        self._blocking.is_stopped = True

    async def flush(self, timeout: Duration | None = None) -> bool:
        """Wait for the answers to all decisions, and return whether they all took effect."""
        await in_thread(functools.partial(self._blocking.await_answers, timeout))
        return self._blocking.were_all_confirmed()

    def metrics(self) -> dict[str, float]:
        """Return how this worker's tries have ended; see `pabal.Queue.metrics`."""
        return self._blocking.metrics()

    async def redrive(self, *, all_groups: bool = False) -> int:
        """Send the group's dead letters back to their topics, each once, and return how many."""
        await self._begin()
        return await in_thread(lambda: self._blocking.redrive(all_groups=all_groups))

    async def close(self, timeout: Duration = queue_client.LONGEST_END) -> None:
        """Send the remaining decisions, release undecided jobs, and leave the group."""
        close = functools.partial(self._blocking.close, limit := seconds(timeout, "timeout"))
        self.stop()  # Ends a poll of another task, which occupies the thread.
        if self._is_closed:
            return
        if not self._loop.is_closed():
            self._check_loop()
        await self._calls.close(close, "closing the queue", limit)
        self._is_closed = True

    async def __aenter__(self) -> Self:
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
        with ending.noted_in(error, "closing the queue"):
            await self.close(ending.limit_after(error))

    def __repr__(self) -> str:
        return self._blocking.describe(self._name())

    async def _begin(self) -> None:
        self._blocking.check_open()
        self._check_loop()
        if self._blocking.group_settings is None:
            await self._call(self._blocking.start)

    async def _polled(self, poll: Poll) -> list[Job]:
        is_over = threading.Event()
        call = functools.partial(poll, lambda: not is_over.is_set())
        try:
            return await self._calls.call(call, undo=self._blocking.hand_back)
        finally:
            is_over.set()


class Admin(_Client[blocking_admin.Admin]):
    """`pabal.Admin` for asyncio: most methods are coroutines with the same arguments.

    Create it in a coroutine, as it belongs to the running event loop.

    Examples
    --------
    >>> async def main(servers):
    ...     async with Admin(servers) as admin:
    ...         await admin.create_topic("orders", partitions=3)
    ...         return await admin.list_topics()
    >>> asyncio.run(main(cluster.bootstrap_servers))
    ['orders']
    """

    def __init__(
        self,
        bootstrap_servers: Address = "localhost:9092",
        **config: Unpack[AdminSettings],
    ) -> None:
        self._connect = functools.partial(blocking_admin.Admin, bootstrap_servers, **config)
        super().__init__(self._connect)
        # A blocking client serves one call at a time, so each concurrent call gets its own.
        self._calls = LoopCalls(_MOST_ADMIN_CALLS)
        self._admins = [self._blocking]
        self._idle = [self._blocking]

    def _borrowing(self, call: Callable[[blocking_admin.Admin], T]) -> T:
        if self._is_closed:
            return call(self._blocking)
        try:
            admin = self._idle.pop()
        except IndexError:
            self._admins.append(admin := self._connect())
            if self._is_closed:  # Another thread has closed the others meanwhile.
                admin.close()
        try:
            return call(admin)
        finally:
            self._idle.append(admin)

    async def close(self) -> None:
        """Close the client after the calls that tasks are awaiting. Closing it again has no effect.

        It ends a call whose task was cancelled, once that call has run for a second.
        """

        def end() -> None:
            self._is_closed = True
            for admin in self._admins:
                admin.close()

        try:
            await self._calls.close(end, "closing the client", patience_after(sys.exc_info()[1]))
        finally:
            if not self._is_closed:  # This task was cancelled while it waited for other calls.
                end()

    create_topic = _awaited(blocking_admin.Admin.create_topic)
    delete_topic = _awaited(blocking_admin.Admin.delete_topic)
    list_deleted_topics = _awaited(blocking_admin.Admin.list_deleted_topics)
    undelete_topic = _awaited(blocking_admin.Admin.undelete_topic)
    list_topics = _awaited(blocking_admin.Admin.list_topics)
    describe_topic = _awaited(blocking_admin.Admin.describe_topic)
    create_partitions = _awaited(blocking_admin.Admin.create_partitions)
    describe_configs = _awaited(blocking_admin.Admin.describe_configs)
    alter_configs = _awaited(blocking_admin.Admin.alter_configs)
    list_offsets = _awaited(blocking_admin.Admin.list_offsets)
    delete_records = _awaited(blocking_admin.Admin.delete_records)
    list_groups = _awaited(blocking_admin.Admin.list_groups)
    describe_group = _awaited(blocking_admin.Admin.describe_group)
    delete_group = _awaited(blocking_admin.Admin.delete_group)
    list_group_offsets = _awaited(blocking_admin.Admin.list_group_offsets)
    list_offsets_by_group = _awaited(blocking_admin.Admin.list_offsets_by_group)
    alter_group_offsets = _awaited(blocking_admin.Admin.alter_group_offsets)
    reset_group_offsets = _awaited(blocking_admin.Admin.reset_group_offsets)
    delete_group_offsets = _awaited(blocking_admin.Admin.delete_group_offsets)
    list_transactions = _awaited(blocking_admin.Admin.list_transactions)
    describe_transactions = _awaited(blocking_admin.Admin.describe_transactions)
    describe_producers = _awaited(blocking_admin.Admin.describe_producers)
    create_link = _awaited(blocking_admin.Admin.create_link)
    links = _awaited(blocking_admin.Admin.links)
    give_up_damage = _awaited(blocking_admin.Admin.give_up_damage)
    elect_leaders = _awaited(blocking_admin.Admin.elect_leaders)
    alter_partition_reassignments = _awaited(blocking_admin.Admin.alter_partition_reassignments)
    list_partition_reassignments = _awaited(blocking_admin.Admin.list_partition_reassignments)
    alter_replica_log_dirs = _awaited(blocking_admin.Admin.alter_replica_log_dirs)
    describe_log_dirs = _awaited(blocking_admin.Admin.describe_log_dirs)
    describe_cluster = _awaited(blocking_admin.Admin.describe_cluster)
    describe_quorum = _awaited(blocking_admin.Admin.describe_quorum)
    add_raft_voter = _awaited(blocking_admin.Admin.add_raft_voter)
    remove_raft_voter = _awaited(blocking_admin.Admin.remove_raft_voter)
    describe_features = _awaited(blocking_admin.Admin.describe_features)
    update_features = _awaited(blocking_admin.Admin.update_features)
    create_acls = _awaited(blocking_admin.Admin.create_acls)
    describe_acls = _awaited(blocking_admin.Admin.describe_acls)
    delete_acls = _awaited(blocking_admin.Admin.delete_acls)
    set_user = _awaited(blocking_admin.Admin.set_user)
    delete_user = _awaited(blocking_admin.Admin.delete_user)
    describe_users = _awaited(blocking_admin.Admin.describe_users)
    alter_quotas = _awaited(blocking_admin.Admin.alter_quotas)
    describe_quotas = _awaited(blocking_admin.Admin.describe_quotas)
    create_delegation_token = _awaited(blocking_admin.Admin.create_delegation_token)
    renew_delegation_token = _awaited(blocking_admin.Admin.renew_delegation_token)
    expire_delegation_token = _awaited(blocking_admin.Admin.expire_delegation_token)
    describe_delegation_tokens = _awaited(blocking_admin.Admin.describe_delegation_tokens)


if not TYPE_CHECKING:

    def __getattr__(name: str) -> object:
        # Programs without connectors need not load their many modules.
        if name != "Worker":
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        from pabal.connect._aio import Worker

        return Worker


def __dir__() -> list[str]:
    return [*globals(), "Worker"]


def start(
    program: Streams,
    bootstrap_servers: Address | None = None,
    **settings: Unpack[StreamsSettings],
) -> AsyncRunning:
    """`pabal.Streams.start` for asyncio. Await the result, or use it in ``async with``.

    The program still runs on threads of its own, not in the event loop.

    Examples
    --------
    >>> import pabal
    >>> shop = pabal.Streams("shop")
    >>> _ = shop.table("prices", float)
    >>> _ = producer.send("prices", b"2.5", key=b"tea").result()
    >>> async def main():
    ...     async with start(shop, cluster) as running:
    ...         await running.wait_until_caught_up()
    ...         return await running.table("prices")["tea"]
    >>> asyncio.run(main())
    {'value': 2.5}
    """
    from pabal.streams._live.aio import AsyncRunning

    return AsyncRunning(functools.partial(program.start, bootstrap_servers, **settings))
