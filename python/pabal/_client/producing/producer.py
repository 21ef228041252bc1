"""The producer: sends records to pabal or Apache Kafka."""

from __future__ import annotations

import threading
import weakref
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, nullcontext, suppress
from contextvars import Context
from datetime import datetime
from functools import partial
from types import TracebackType
from typing import Protocol, Self, TypeVar, Unpack
lazy from concurrent import futures

from pabal import _core, errors
from pabal._base.arguments import Connected, TopicName, items, named, text
from pabal._base.duration import Duration, seconds
from pabal._base.guesses import guiding
from pabal._base.local_clusters import Address, located
from pabal._base.plurals import counted
from pabal._base.real_time import monotonic
from pabal._client.client_config import PRODUCER, bootstrap_text, resolve
from pabal._client.client_security import ClientSecurity
from pabal._client.following import ProducerFollower
from pabal._client.interruptions import keeping_ctrl_c
from pabal._client.metrics import Meter
from pabal._client.producing import unreported
from pabal._client.producing.callbacks import CallbackThread
from pabal._client.producing.keeper import Keeper, lost_at_exit, undelivered
from pabal._client.producing.transactions import Transactions, TransactionState
from pabal._client.read_only import check_may_change
from pabal._client.serializing.serializers import Format, Serializer, serialized, serializer_of
from pabal._client.settings import Partitioner, PartitionerName
from pabal._client.topic_changes import followers
from pabal._client.tracing import Spans, spans_of
from pabal._core import BulkDelivery, DeliveryFuture, RecordMetadata
from pabal._host import ending
lazy from pabal._client.consuming.consumer import Consumer, poller_of
lazy from pabal._client.consuming.consumer_calls import of_transaction, sending_offsets
lazy from pabal._client.producing.partitioners import (
    check_partitioner,
    key_partitioner,
    serialized_keys,
)
lazy from pabal._client.serializing.frame_values import column_items
lazy from pabal._client.settings import ProducerSettings
lazy from pabal._protocol.partitions import OffsetAndMetadata

__all__ = ["BulkDelivery", "DeliveryFuture", "Producer", "RecordMetadata", "Transaction"]

Headers = Mapping[str, "bytes | str | None"] | Iterable[tuple[str, "bytes | str | None"]]
_Partition = TypeVar("_Partition", bound=tuple[str, int])


class SpeaksArrow(Protocol):
    """An object that exports a stream of Arrow record batches."""

    def __arrow_c_stream__(self, requested_schema: object | None = None) -> object: ...


class ArrowArray(Protocol):
    """An object that exports one Arrow array."""

    def __arrow_c_array__(self, requested_schema: object | None = None) -> object: ...


@guiding(unwrapped=["send"])
class Producer(Connected):
    """Sends records to topics. It collects them in batches, which a background thread delivers.

    Parameters
    ----------
    bootstrap_servers : str, list of str or Cluster
        The address of one or more brokers, as ``"host:port"``. The producer finds the others.
    key_serializer, value_serializer : str or callable, optional
        Convert keys and values to bytes; see `pabal.serializers`. Without a serializer, pass bytes,
        str (sent as UTF-8), a buffer or None. A value may also be a dict, which is sent as JSON.
        Any other key, such as a number, gets the bytes that `Topic.write` gives it.
    partitioner : str or callable, optional
        Chooses the partition if `send` does not name one. The default, ``"sticky"``, hashes keys
        like the Java client (murmur2), and sends records without a key to one partition for a
        while. ``"round_robin"`` ignores keys. The name of another client, such as
        ``"librdkafka"``, hashes keys like that client; `pabal.explore` lists the names. A callable
        gets ``(topic, key, value, partitions)``, with key and value as bytes and the number of
        partitions, and returns a partition. It runs in the thread that calls `send`.
    transactional_id : str, optional
        Makes the producer transactional: it can then send only within `transaction`. If several
        producers have the same id, the brokers accept only the newest one.
    tracing : bool, optional
        Whether to create an OpenTelemetry span for each `send` and `send_many`, and to add its
        context to the records' headers; see `pabal.tracing`.
    **config
        Kafka's producer settings, with underscores for dots, such as ``acks``, ``linger_ms`` and
        ``compression_type``. `ProducerSettings` lists them all with their defaults.

    Raises
    ------
    TypeError, ValueError
        If a setting is unknown or its value is invalid.

    Warns
    -----
    ResourceWarning
        If an unclosed producer is garbage collected while it has undelivered records. Their
        delivery continues in the background until the interpreter exits.
    RuntimeWarning
        If records were not delivered before the interpreter exited.

    Examples
    --------
    >>> import pabal
    >>> with pabal.Cluster() as cluster:
    ...     with pabal.Producer(cluster.bootstrap_servers, acks="all", linger_ms=0) as producer:
    ...         future = producer.send("orders", b"one coffee", key=b"table-7")
    ...         future.result().offset
    0
    """

    def __init__(
        self,
        bootstrap_servers: Address = "localhost:9092",
        *,
        key_serializer: Serializer | Format | None = None,
        value_serializer: Serializer | Format | None = None,
        partitioner: PartitionerName | Partitioner = "sticky",
        tracing: bool = False,
        **config: Unpack[ProducerSettings],
    ) -> None:
        servers, given = located(bootstrap_servers, config)
        options = resolve("Producer", PRODUCER, given)
        acks = {"0": 0, "1": 1, "all": -1, "-1": -1}[str(options["acks"])]
        options["acks"] = acks
        in_flight = options["max_in_flight_requests_per_connection"]
        if options["enable_idempotence"] is None:
            options["enable_idempotence"] = acks == -1 and in_flight <= 5
        self._transactional_id: str | None = options["transactional_id"]
        if self._transactional_id == "":
            raise ValueError("transactional_id must not be empty")
        if self._transactional_id is not None and not options["enable_idempotence"]:
            raise ValueError(
                "transactional_id needs acks=all, max_in_flight_requests_per_connection <= 5 and "
                "enable_idempotence"
            )
        if options["enable_idempotence"] and (acks != -1 or in_flight > 5):
            raise ValueError(
                "enable_idempotence needs acks=all and max_in_flight_requests_per_connection <= 5"
            )
        self._partitioner: Partitioner | None = None
        if callable(partitioner):
            check_partitioner(partitioner)
            self._partitioner = partitioner
        elif partitioner != "sticky":
            options["key_partitioner"] = key_partitioner(partitioner)
        options["round_robin"] = partitioner == "round_robin"
        key_serializer = serializer_of(key_serializer, "key_serializer")
        value_serializer = serializer_of(value_serializer, "value_serializer")
        self._key_serializer = key_serializer
        self._value_serializer = value_serializer
        self._serialize = _record_serializer(key_serializer, value_serializer)
        self._bootstrap = bootstrap_text(servers)
        self._spans = spans_of(tracing, self._bootstrap, options["client_id"])
        self._closed = False
        self._max_block: float = options["max_block_ms"] / 1000
        self._is_overdue = False  # The last flush ran out of time.
        check_may_change(given, "a producer")
        self._security = ClientSecurity(servers, given)
        options["credentials"] = self._security.credentials
        self._core = _core.Producer(self._bootstrap, options)
        self._send = _in_span(self._core.send, self._spans) if self._spans else self._core.send
        self._transactions = Transactions(self._core, has_id=self._transactional_id is not None)
        hooks = key_serializer, value_serializer, self._partitioner, self._transactional_id
        self._is_plain = not tracing and all(hook is None for hook in hooks)
        self._lease = _core.Lease()
        if self._is_plain and type(self).send is _OWN_SEND:
            # There is nothing to do in Python, so callers get the native function.
            self.__dict__["send"] = self._core.stand_in_for_send(self, self._lease)
        self._meter = Meter(self._core.outages)
        self._callbacks = CallbackThread(self._core)
        self._core.set_hook(self._callbacks.start)
        self._keeper = Keeper(
            self._core,
            self._lease,
            self._callbacks,
            self._bootstrap,
            is_transactional=self._transactional_id is not None,
        )
        _open_producers.add(self)
        ending.register(self, ending.Stage.FLUSH, Producer._flush_at_exit)
        ending.register(self, ending.Stage.PRODUCERS, Producer._close_at_exit)
        self._follower = ProducerFollower(self._core)
        followers[self._follower] = self._bootstrap
        for watch in _watches:
            watch(self._bootstrap, self._core)

    def send(
        self,
        topic: TopicName,
        value: object = None,
        *,
        key: object = None,
        partition: int | None = None,
        timestamp: datetime | int | None = None,
        headers: Headers | None = None,
    ) -> DeliveryFuture:
        """Send one record, and return a future of its delivery.

        The call waits only for the topic's metadata or while the buffer is full, for at most
        ``max_block_ms``.

        Parameters
        ----------
        topic : str
            The topic's name.
        value, key : bytes, str, buffer or None
            The record's value and key. With a serializer, pass any object that it accepts. A value
            of None is a tombstone. If the value or its serializer's result is a dict, it is sent
            as JSON. It may hold a `UUID`, a `Decimal` and the like, as a row of `Topic.write` may.
            A key may also be a number or the like: 7 is sent as ``b"7"``.
        partition : int, optional
            The partition to send to. By default, the partitioner chooses it.
        timestamp : datetime or int, optional
            The record's time; by default now. An int is milliseconds since 1970, and a datetime
            without a time zone is local time.
        headers : mapping or pairs of a str and bytes, optional
            The record's headers, which are sent in the given order.

        Raises
        ------
        TypeError, ValueError
            If an argument has the wrong type, or is out of range.
        pabal.errors.MessageTooLargeError
            If the record is larger than ``max_request_size``.
        pabal.errors.KafkaError
            If the brokers do not report the topic within ``max_block_ms``.
        TimeoutError
            If the producer's buffer stays full for ``max_block_ms``.

        Examples
        --------
        >>> sent = producer.send("orders", "tea", headers={"waiter": b"Kim"}, timestamp=1000)
        >>> sent.result(timeout=10)
        pabal.RecordMetadata(topic='orders', partition=0, offset=0, timestamp=1000)
        """
        # This reads few attributes, because the __getattr__ of `guiding` makes each one slower.
        if self._transactional_id is not None:
            self._transactions.check_send()
        topic = named(topic)
        key_data, value_data = self._serialize(topic, key, value)
        if partition is None and self._partitioner is not None:
            partition = self._chosen(topic, key_data, value_data, self._core.partitions(topic))
        return self._send(
            topic,
            value_data,
            key=key_data,
            partition=partition,
            timestamp=timestamp,
            headers=headers,
        )

    def send_many(
        self,
        topic: TopicName,
        values: Iterable[object],
        *,
        keys: Iterable[object] | None = None,
        partition: int | None = None,
        timestamps: Iterable[datetime | int] | None = None,
        headers: Headers | None = None,
    ) -> BulkDelivery:
        """Send many records to one topic. This is faster than calling `send` for each.

        Parameters
        ----------
        topic : str
            The topic's name.
        values : iterable
            One value per record, of the types that `send` accepts. A missing cell in a pandas,
            Polars or Arrow column is sent as None.
        keys : iterable, optional
            One key per record, in the same order as ``values``.
        partition : int, optional
            The partition of all records.
        timestamps : iterable of datetime or int, optional
            One timestamp per record, in the same order as ``values``.
        headers : mapping or pairs of a str and bytes, optional
            The headers of every record.

        Returns
        -------
        BulkDelivery
            Its ``result(timeout=None)`` waits for all deliveries and returns their number, or
            raises the first error.

        Examples
        --------
        >>> producer.send_many("orders", [b"tea", b"coffee"], keys=[b"1", b"2"]).result()
        2
        """
        self._check_transaction()
        topic = text(topic, "topic")
        all_values = column_items(values, "values", keeps_nan=self._value_serializer is not None)
        all_keys = None
        if keys is not None:
            all_keys = column_items(keys, "keys", keeps_nan=self._key_serializer is not None)
        times = None if timestamps is None else column_items(timestamps, "timestamps")
        if any(len(one) != len(all_values) for one in (all_keys, times) if one is not None):
            raise ValueError("values, keys and timestamps have different lengths")
        if all_keys is not None:
            all_keys = serialized_keys(all_keys, self._key_serializer, topic)
        if self._value_serializer is not None:
            all_values = [
                serialized(self._value_serializer, value, topic, "value") for value in all_values
            ]
        if headers is not None:  # A copy, because the core reads it while other threads run.
            headers = items(headers.items() if isinstance(headers, Mapping) else headers, "headers")
        if isinstance(partition, list):
            raise TypeError("partition must be an integer, not list")
        chosen = partitions_of(self, topic, all_keys, all_values, partition)
        send = partial(self._core.send_many, topic, all_values, all_keys, chosen, times)
        if self._spans is None:
            return send(headers=headers)
        with self._spans.sending_many(topic, len(all_values), headers) as span:
            return send(headers=span.headers)

    def send_arrow(
        self, topic: TopicName, data: SpeaksArrow | ArrowArray, *, partition: int | None = None
    ) -> BulkDelivery:
        """Send encoded records from an Arrow table, a data frame or an array, without a copy.

        Parameters
        ----------
        topic : str
            The topic's name.
        data : pyarrow.Table, polars.DataFrame, pandas.DataFrame, `ArrowBatch`...
            Any object with ``__arrow_c_stream__`` or ``__arrow_c_array__``. Each row becomes a
            record. The columns ``value`` and ``key`` hold text or bytes, and may be categorical.
            The columns ``timestamp`` and ``headers`` have the types that
            `pabal.Consumer.poll_arrow` returns. Other columns are refused; to send
            whole rows, use `pabal.Topic.write`. An array is sent as the records' values.
            A null value is a tombstone, but a row that is itself null is refused.
            Serializers are not applied.
        partition : int, optional
            The partition of all records.

        Returns
        -------
        BulkDelivery
            The delivery of all records; see `send_many`.

        Examples
        --------
        >>> producer.send_many("orders", [b"tea", b"coffee"]).result()
        2
        >>> with cluster.consumer("orders", since="earliest") as consumer:
        ...     producer.send_arrow("copy", consumer.poll_arrow(timeout=10)).result()
        2
        """
        self._check_transaction()
        if not hasattr(data, "__arrow_c_stream__") and not hasattr(data, "__arrow_c_array__"):
            raise TypeError(f"data must have __arrow_c_stream__, which {type(data).__name__} lacks")
        topic = text(topic, "topic")
        if self._partitioner is not None and partition is None:
            choose = partial(self._chosen, topic, partitions=self._core.partitions(topic))
            return self._core.send_arrow(topic, data, choose)
        return self._core.send_arrow(topic, data, partition)

    def transaction(self, timeout: Duration = 60.0) -> Transaction:
        """Commit all records that ``with producer.transaction():`` sends, or none of them.

        The end of the block commits the transaction; an exception aborts it. By default,
        pabal's consumers return only committed records. The first transaction
        fences older producers with the same ``transactional_id``, and aborts their open ones.
        If threads share the producer, each transaction waits until the open one has ended.

        If Ctrl-C or another exception interrupts the commit, the transaction may still be
        committed. The block then logs a warning, and raises that exception.

        Parameters
        ----------
        timeout : str, timedelta or float
            The time limit in seconds for beginning the transaction, and again for ending it.

        Raises
        ------
        pabal.errors.ProducerFencedError
            If a newer producer has the same ``transactional_id``, or the transaction was open for
            longer than ``transaction_timeout_ms``. Close this producer.
        pabal.errors.KafkaError
            If a record could not be delivered. The transaction is aborted.

        Examples
        --------
        >>> with cluster.producer(transactional_id="till-1") as producer:
        ...     with producer.transaction():
        ...         _ = producer.send("orders", b"tea")
        ...         _ = producer.send("bills", b"3.50")
        ...     try:
        ...         with producer.transaction():
        ...             _ = producer.send("orders", b"coffee")
        ...             raise RuntimeError("out of beans")
        ...     except RuntimeError:
        ...         pass
        >>> with cluster.consumer("orders", since="earliest") as consumer:
        ...     [record.value for record in consumer.poll(timeout=10)]
        [b'tea']
        """
        return Transaction(self, seconds(timeout, "timeout"))

    def begin_transaction(self, timeout: Duration = 60.0) -> None:
        """Begin a transaction, like `transaction` but without a block.

        Examples
        --------
        >>> with cluster.producer(transactional_id="till-1") as till:
        ...     till.begin_transaction()
        ...     _ = till.send("orders", b"tea")
        ...     till.commit_transaction()
        """
        limit, caller = seconds(timeout, "timeout"), threading.current_thread()
        transactions, earlier = self._transactions, self._transactions.current
        try:
            with transactions.turns.taking(caller, limit) as waits:
                for turn in waits:
                    futures.wait([turn], min(limit, threading.TIMEOUT_MAX))
                transactions.begin(caller, limit)
        except BaseException:
            if transactions.undo_begin(caller, earlier):
                transactions.turns.end(caller)
            raise

    def send_offsets(
        self,
        consumer: Consumer,
        offsets: Mapping[_Partition, int | OffsetAndMetadata] | None = None,
        *,
        timeout: Duration = 60.0,
    ) -> None:
        """Commit a consumer's offsets with the transaction, to process each record exactly once.

        Parameters
        ----------
        consumer : Consumer
            A member of a group, with ``enable_auto_commit=False``.
        offsets : mapping, optional
            For each partition, the offset of the next record to read. By default, the consumer's
            current positions.
        timeout : str, timedelta or float
            How long to wait for the brokers, in seconds.

        Raises
        ------
        pabal.errors.KafkaError
            If the consumer is no longer a member of its group, and other members may have its
            partitions. Abort the transaction.

        Examples
        --------
        >>> producer.send("orders", b"tea").result().offset
        0
        >>> consumer = cluster.consumer("orders", group="kitchen", enable_auto_commit=False)
        >>> with consumer, cluster.producer(transactional_id="kitchen-1") as kitchen:
        ...     records = consumer.poll(timeout=10)
        ...     with kitchen.transaction():
        ...         for record in records:
        ...             _ = kitchen.send("served", record.value)
        ...         kitchen.send_offsets(consumer)
        ...     consumer.committed(("orders", 0)).offset
        1
        """
        self._transactions.turns.check_caller()
        if (transaction := self._transactions.current).phase != "open":
            raise RuntimeError("send_offsets() needs an open transaction")
        limit, poller = seconds(timeout, "timeout"), poller_of(consumer)
        try:
            group, member, generation, positions = of_transaction(poller, offsets)
        except errors.KafkaError:
            transaction.phase = "broken"
            raise
        if not positions:
            return
        sent = transaction.offsets_sent.setdefault(poller.renewals, [])
        sent.extend(row.partition for row in positions)
        try:
            with sending_offsets(poller, limit):
                self._core.send_positions(group, member, generation, positions, limit)
        except BaseException:
            transaction.phase = "broken"
            raise

    def commit_transaction(self, timeout: Duration = 60.0) -> None:
        """Flush, and commit the open transaction.

        If Ctrl-C or another exception interrupts the call, the commit may still succeed. To find
        out, call this method again, or `abort_transaction`.

        Raises
        ------
        pabal.errors.KafkaError
            If the coordinator does not answer in time, the message says that the outcome is
            unknown: call this method again. After any other error, abort the transaction.
        """
        self._commit(threading.current_thread(), timeout).is_commit_reported = True

    def _commit(self, caller: object, timeout: Duration) -> TransactionState:
        deadline = monotonic() + seconds(timeout, "timeout")
        transaction = self._transactions.meant_by(caller)
        self._transactions.commit(transaction, partial(self.flush, timeout), deadline)
        return transaction

    def abort_transaction(self, timeout: Duration = 60.0) -> None:
        """Abort the open transaction. If the call returns, the transaction is not committed.

        In an ``except`` or ``finally`` block that handles Ctrl-C, each error of this method is also
        a `KeyboardInterrupt`.

        Raises
        ------
        pabal.errors.InvalidTxnStateError
            If an earlier commit was interrupted or got no answer, but has succeeded. Do not send
            the records again.

        Examples
        --------
        >>> with cluster.producer(transactional_id="till-1") as till:
        ...     till.begin_transaction()
        ...     _ = till.send("orders", b"tea")
        ...     till.abort_transaction()
        """
        with keeping_ctrl_c():
            self._abort(threading.current_thread(), timeout)

    def _abort(self, caller: object, timeout: Duration) -> None:
        limit, transaction = seconds(timeout, "timeout"), self._transactions.meant_by(caller)
        self._transactions.abort(transaction, partial(self._flushed, limit), monotonic() + limit)

    def _check_transaction(self) -> None:
        if self._transactional_id is not None:
            self._transactions.check_send()

    def partitions_for(self, topic: TopicName) -> int:
        """Return the number of partitions of a topic.

        Examples
        --------
        >>> producer.partitions_for("orders")
        1
        """
        return self._core.partitions(text(topic, "topic"))

    @property
    def outstanding(self) -> int:
        """Number of records whose delivery has neither succeeded nor failed yet."""
        return self._core.outstanding

    def metrics(self) -> dict[str, float]:
        """Return the producer's counters of delivered, buffered and failed records.

        ``records``, ``bytes`` (before compression), ``batches``, ``retries`` and ``failed_records``
        each have a ``_total`` and a recent rate ``_per_second``. The others are
        ``buffered_records``, ``buffered_bytes``, ``errors_total`` and ``reconnections_total``.

        Examples
        --------
        >>> _ = producer.send("orders", b"tea").result()
        >>> producer.metrics()["records_total"], producer.metrics()["buffered_records"]
        (1, 0)
        """
        counts = self._core.counts()
        buffered = {name: counts.pop(name) for name in ("buffered_records", "buffered_bytes")}
        return {**self._meter.read(**counts), **buffered}

    def flush(self, timeout: Duration | None = None) -> None:
        """Send all waiting batches, and wait until their records are delivered.

        It then waits for the callbacks of their futures, for five seconds at most.

        Parameters
        ----------
        timeout : str, timedelta or float, optional
            How long to wait, in seconds; by default until all records are delivered or failed.

        Raises
        ------
        pabal.errors.KafkaError
            If any record has failed since the last flush. The message gives the number of such
            records, their partitions and the reasons. The first reason decides the error's class.
            A thread always gets the error for its own records, even if another thread has flushed
            first.
        TimeoutError
            If some records are not delivered in time.

        Examples
        --------
        >>> futures = [producer.send("orders", str(number)) for number in range(3)]
        >>> producer.flush()
        >>> all(future.done() for future in futures)
        True
        """
        limit = None if timeout is None else seconds(timeout, "timeout")
        deadline = None if limit is None else monotonic() + limit
        failures = self._flushed(limit)
        self._callbacks.catch_up(deadline)
        self._core.outages.warn()
        own_error = self._core.thread_sends().take_error()
        if failures or own_error:
            self._core.excuse_failures()
        raise_failures(failures)
        if own_error is not None:  # The flush of another thread has taken these failures.
            raise own_error

    def _flushed(self, limit: float | None) -> Sequence[tuple[str, int, int, str, int]]:
        """Wait for all deliveries, and return those that failed."""
        self._is_overdue = False
        failures = self._core.flush(limit)
        if failures and self._transactions.current.phase == "open":
            self._transactions.current.has_lost_records = True
        if failures is None:
            raise self._overdue(limit)
        return failures

    def _overdue(self, limit: float | None) -> TimeoutError:
        self._is_overdue = True
        late = f"not delivered after {limit:g} s: {undelivered(self._core)}"
        return TimeoutError(self._core.outages.explain(late))

    def close(self, timeout: Duration | None = None) -> None:
        """Flush and close the producer. Closing it again has no effect.

        Parameters
        ----------
        timeout : str, timedelta or float, optional
            How long to wait for deliveries, in seconds; 0 does not wait.

        Raises
        ------
        TimeoutError
            If records were not delivered in time. The producer drops them, but a broker may have
            written those that were already sent.
        """
        if self._closed:
            return
        try:
            self._settle_for_close(timeout)
            self._end()
        except BaseException:  # Unlike `finally`, this also covers Ctrl-C within `_end`.
            self._end()
            raise

    def _settle_for_close(self, timeout: Duration | None) -> None:
        self._is_overdue = False
        try:
            self._settle(timeout)
        except BaseException as error:
            if isinstance(error, TimeoutError) and self._is_overdue:
                self._core.stop()  # The dropped records fail now.
                self._core.excuse_failures()
                raise TimeoutError(
                    f"{error}; the producer is closed, so they are dropped unless a broker has "
                    "already received them"
                ) from None
            if not isinstance(error, errors.KafkaError):  # A signal handler has ended the wait.
                with ending.noted_in(error, "closing the producer"):
                    self._settle(ending.LONGEST if isinstance(error, SystemExit) else 0.0)
            raise

    def _settle(self, timeout: Duration | None) -> None:
        limit = None if timeout is None else seconds(timeout, "timeout")
        if not self._transactions.current.has_ended:
            self._abort_at_end(ending.LONGEST if limit is None else min(limit, ending.LONGEST))
            limit = 0.0  # Records of an aborted transaction are not worth waiting for.
        self.flush(limit)

    def _abort_at_end(self, limit: float) -> None:
        transaction = self._transactions.current
        # If the abort fails, the coordinator aborts when the transaction times out.
        with suppress(errors.KafkaError, RuntimeError):
            self._transactions.abort(
                transaction, partial(self._flushed, limit), monotonic() + limit
            )
        transaction.warn_of_commit(None, "closing the producer")

    def _end(self) -> None:
        self._closed = True
        self._keeper.release()
        _open_producers.discard(self)
        ending.unregister(self)
        self._security.close()
        self._core.stop()
        self._callbacks.join()

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        if kind is None:
            self.close()
            return
        with self._closing_after(error):
            self.close(self._limit_after(error))

    @contextmanager
    def _closing_after(self, error: BaseException | None) -> Iterator[None]:
        """Close within this when an exception ends a ``with`` block. `sys.exit` shows no notes."""
        watch = self._unattended() if isinstance(error, SystemExit) else nullcontext()
        with ending.noted_in(error, "closing the producer"), watch:
            yield

    @contextmanager
    def _unattended(self) -> Iterator[None]:
        """Flush within this if the program cannot get the error. Its exit status then tells."""
        knows_of_delay, sends = self._is_overdue, self._core.all_sends()
        mark, self._core.is_attended = len(sends), False
        try:
            yield
        except Exception as error:
            if isinstance(error, TimeoutError):
                new: Exception | None = None if knows_of_delay else error
            else:  # A callback that has not run has not got its error either.
                new = sends.take_error() if sends.wait(0, mark) else error
            if new and self._transactional_id is None:  # Otherwise only a commit counts.
                unreported.note(new)
            raise
        finally:
            self._core.is_attended = True

    def _limit_after(self, error: BaseException | None) -> float | None:
        """How long the clean-up of a ``with`` block may take after this error."""
        if isinstance(error, TimeoutError):
            return 0.0 if self._is_overdue else ending.LONGEST
        return None if error is None or isinstance(error, Exception) else ending.limit_after(error)

    def _flush_at_exit(self, _error: BaseException | None) -> None:
        if self._transactional_id is None:
            with suppress(TimeoutError), self._unattended():  # Closing reports these records.
                # In a context of its own, because no program is left to handle a failure.
                Context().run(self.flush, ending.time_left())

    def _close_at_exit(self, _error: BaseException | None) -> None:
        try:
            with self._unattended():
                self._settle(0.0 if self._is_overdue else ending.time_left())
        except (TimeoutError, KeyboardInterrupt, SystemExit):
            raise lost_at_exit(self._core) from None
        finally:
            self._end()

    def __repr__(self) -> str:
        state = "closed" if self._closed else f"{counted(self.outstanding, 'record')} outstanding"
        return f"<pabal.Producer {self._bootstrap} {state}>"

    def _prepared(self, topic: str, key: object, value: object) -> tuple[object, object]:
        self._check_transaction()
        return self._serialize(topic, key, value)

    def _chosen(self, topic: str, key: object, value: object, partitions: int) -> int:
        """Return the partition that the callable partitioner chooses."""
        assert self._partitioner is not None
        key_bytes, value_bytes = _core.bytes_of(key, "key"), _core.bytes_of(value, "value")
        return self._partitioner(topic, key_bytes, value_bytes, partitions)


_OWN_SEND = Producer.send  # A subclass or a mock may replace it.


def _in_span(send: Callable[..., DeliveryFuture], spans: Spans) -> Callable[..., DeliveryFuture]:
    def traced(topic: str, value: object, *, headers: object, **rest: object) -> DeliveryFuture:
        with spans.sending(topic, value, headers) as span:
            return span.until(send(topic, value, headers=span.headers, **rest))

    return traced


def _record_serializer(
    of_keys: Serializer | None, of_values: Serializer | None
) -> Callable[[str, object, object], tuple[object, object]]:
    def serialize(topic: str, key: object, value: object) -> tuple[object, object]:
        return (
            key if of_keys is None else serialized(of_keys, key, topic, "key"),
            value if of_values is None else serialized(of_values, value, topic, "value"),
        )

    return serialize


class ProducerSteps:
    """The steps of sending and closing, for an event loop, which runs only some in a thread."""

    def __init__(self, producer: Producer) -> None:
        self.spans = producer._spans
        self.transactions = producer._transactions
        self.commit = producer._commit
        self.abort = producer._abort
        self.prepare = producer._prepared
        self.overdue = producer._overdue
        self.max_block = producer._max_block
        self.is_plain = producer._is_plain
        self.is_transactional = producer._transactional_id is not None
        self.choose_partition = None if producer._partitioner is None else producer._chosen
        self.limit_after = producer._limit_after
        self.closing_after = producer._closing_after
        self.settle = producer._settle
        self.end = producer._end


def core_of(producer: Producer) -> _core.Producer:
    """Return the native part of a producer, on which other parts of pabal build."""
    return producer._core


def close_unattended(producer: Producer, timeout: float) -> None:
    """Close a producer for a program that has not asked for that, and will not get the error."""
    with producer._unattended():
        producer.close(timeout)


def partitions_of(
    producer: Producer,
    topic: str,
    keys: Sequence[object] | None,
    values: Sequence[object],
    partition: int | None,
) -> int | list[int] | None:
    """Return the partition of each record if a callable chooses it, and otherwise ``partition``."""
    if producer._partitioner is None or partition is not None:
        return partition
    count = producer._core.partitions(topic)
    pairs = zip(keys or [None] * len(values), values, strict=True)
    return [producer._chosen(topic, key, value, count) for key, value in pairs]


@contextmanager
def traced(producer: Producer, topic: str, count: int, headers: Headers) -> Iterator[object]:
    """Yield the headers for records that are sent together, within their span if there is one."""
    if producer._spans is None:
        yield headers
        return
    with producer._spans.sending_many(topic, count, headers) as span:
        yield span.headers


class Transaction(Connected):
    """One transaction of a producer, made by `Producer.transaction`."""

    def __init__(self, producer: Producer, timeout: float) -> None:
        self._producer = producer
        self._timeout = timeout
        self._owner: object = None

    def __enter__(self) -> Self:
        transactions = self._producer._transactions
        owner, earlier = threading.current_thread(), transactions.current
        try:
            self._producer.begin_transaction(self._timeout)
            self._owner = owner  # Only with the turn, because threads may share this object.
            transactions.turns.enter_block()
            return self
        except BaseException:
            if transactions.undo_begin(owner, earlier):
                transactions.turns.exit_block(owner)
            raise

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        producer = self._producer
        producer._transactions.end_block(
            self._owner,
            error,
            self._timeout,
            commit=producer.commit_transaction,
            abort=producer.abort_transaction,
        )


def raise_failures(failures: Sequence[tuple[str, int, int, str, int]]) -> None:
    """Raise one error for all records that were not delivered, if there are any."""
    if not failures:
        return
    total = sum(count for *_, count in failures)
    reasons = "; ".join(
        (f"{count} for " if len(failures) > 1 else "")
        + f"{topic}-{partition}: "
        + message.removeprefix(f"{topic}-{partition}: ")
        for topic, partition, _, message, count in failures[:5]
    )
    more = f"; and {counted(len(failures) - 5, 'more reason')}" if len(failures) > 5 else ""
    error = errors.error_class(failures[0][2])
    raise error(f"{counted(total, 'record was', 'records were')} not delivered: {reasons}{more}")


_Watch = Callable[[str, _core.Producer], None]  # Gets the bootstrap servers and the core.
_open_producers: weakref.WeakSet[Producer] = weakref.WeakSet()
_watches: list[_Watch] = []


def add_watch(watch: _Watch) -> None:
    """Call ``watch`` with every open producer of this process, and with every new one."""
    _watches.append(watch)
    visit_producers(watch)


def visit_producers(watch: _Watch) -> None:
    """Call ``watch`` with every open producer of this process."""
    for producer in list(_open_producers):
        watch(producer._bootstrap, producer._core)


def remove_watch(watch: _Watch) -> None:
    """Undo `add_watch`."""
    _watches.remove(watch)


def producers_of(is_cluster: Callable[[str], bool]) -> list[Producer]:
    """Return the open producers whose bootstrap servers are those of one cluster."""
    return [producer for producer in list(_open_producers) if is_cluster(producer._bootstrap)]
