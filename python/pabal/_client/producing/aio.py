"""The producer for asyncio, `pabal.aio.Producer`."""

import asyncio
import functools
import math
import weakref
from collections.abc import Callable, Coroutine, Iterable, Mapping, Sized
from datetime import datetime
from types import TracebackType
from typing import Any, Concatenate, Self, Unpack

from pabal._base.arguments import Connected, TopicName, named, text
from pabal._base.display import without_examples
from pabal._base.duration import Duration, seconds
from pabal._base.local_clusters import Address
from pabal._base.real_time import is_true_by, monotonic, time_until
from pabal._client.async_client import AsyncClient, direct
from pabal._client.consuming.aio import Consumer
from pabal._client.interruptions import keeping_ctrl_c
from pabal._client.loop_driver import in_thread, outlast
from pabal._client.producing import producer as blocking_producer
from pabal._client.producing.loop_sender import AwaitedDelivery, LoopSender
from pabal._client.producing.producer import Headers
from pabal._client.running.loop_calls import patience_after
from pabal._core import RecordMetadata
from pabal._host import ending
from pabal._protocol.partitions import OffsetAndMetadata
lazy from pabal._client.settings import ProducerArguments


def _in_bulk[**P, T](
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


class Producer(AsyncClient[blocking_producer.Producer]):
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
        weakref.finalize(self, self._sender.abandon).atexit = False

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
    metrics = direct(blocking_producer.Producer.metrics)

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

    async def send_offsets[Partition: tuple[str, int]](
        self,
        consumer: Consumer,
        offsets: Mapping[Partition, int | OffsetAndMetadata] | None = None,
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
        with self._steps.closing_after(error):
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
