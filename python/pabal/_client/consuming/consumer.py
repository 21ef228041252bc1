"""The consumer: reads records from pabal or Apache Kafka, alone or in a group."""

from __future__ import annotations

import re
import sys
import threading
from collections.abc import Callable, Generator, Iterable, Iterator, Mapping
from contextlib import closing
from datetime import timedelta
from types import TracebackType
from typing import Any, Self, TypeVar, Unpack, overload

from pabal import _core
from pabal._base.arguments import Connected, TopicName, either, is_address, named, topic_partition
from pabal._base.duration import Duration, seconds
from pabal._base.guesses import guiding
from pabal._base.local_clusters import Address, ClusterHandle, is_connected_to, located
from pabal._base.plurals import counted
from pabal._client.client_config import CONSUMER, bootstrap_text, group_options, resolve
from pabal._client.client_security import ClientSecurity
from pabal._client.consuming import consumer_calls as calls
from pabal._client.consuming.holders import POLLS, Holder, ThreadWorker, Worker
from pabal._client.consuming.poller import ARROW_RECORDS, LONGEST_END, Partition, Poller
from pabal._client.consuming.read_positions import PartitionState
from pabal._client.interruptions import is_in_handler
from pabal._client.metrics import Meter
from pabal._client.running.consumers import ConsumerRuns
from pabal._client.serializing.serializers import (
    Deserializer,
    Format,
    deserializer_of,
    record_deserializer,
)
from pabal._client.settings import RebalanceListener
from pabal._client.steps import Steps, run_steps
from pabal._client.topic_changes import followers
from pabal._client.tracing import spans_of
from pabal._core import ArrowBatch
from pabal._host import ending
from pabal._protocol.partitions import OffsetAndMetadata, TopicPartition
from pabal._protocol.records import Record
lazy from pabal._client.consuming.ranges import RangeReader, Ranges
lazy from pabal._client.read_only import check_may_change
lazy from pabal._client.running.order import Order
lazy from pabal._client.running.plan import RunOptions
lazy from pabal._client.settings import ConsumerSettings
lazy from pabal._protocol.positions import Bound, Position, bound, position_in

__all__ = ["ArrowBatch", "Consumer", "OffsetAndMetadata", "Record", "TopicPartition"]

_T = TypeVar("_T")
# The keys of a mapping are invariant, and may be plain tuples or `TopicPartition`.
_ByPartition = Mapping[Partition, _T] | Mapping[TopicPartition, _T]
_BUSY = "another thread is polling this consumer; use one consumer per thread"
_SKIP = "To skip the record, call consumer.seek((error.topic, error.partition), error.offset + 1)."


@guiding()
class Consumer(Connected):
    """Reads records from topics, alone or as a member of a consumer group (``group=``).

    Parameters
    ----------
    *topics : str or Topic
        The topics to read. With ``group=``, the group's members share the partitions. Without a
        group, the consumer reads all partitions.
    bootstrap_servers : str, list of str or Cluster
        The address of one or more brokers, as ``"host:port"``. You can also pass it as the first
        argument, before the topics.
    since : int, str, datetime or timedelta, optional
        Where to start: ``"earliest"``, ``"latest"``, a duration before now such as ``"1h"``, a time
        or an offset. With ``group=``, pass ``"earliest"``, ``"latest"`` or a duration. It then
        applies only to partitions for which the group has no valid offset. By default, a group
        starts at the first record. Without a group, only `read` and ``run(until_empty=True)`` do,
        and other calls get only new records.
    key_deserializer, value_deserializer : str or callable, optional
        Convert the bytes of keys and values to objects, during `poll`; see `pabal.serializers`.
    on_assigned, on_revoked, on_lost : callable, optional
        Called by `poll` with a list of `TopicPartition` when the group assigns or revokes
        partitions. ``on_revoked`` runs before another member gets the partitions, so it can still
        commit. ``on_lost`` runs if another member may already have them. If you pass no
        ``on_lost``, ``on_revoked`` is called in its place.
    tracing : bool, optional
        Whether `run` continues the trace of each record's sender; see `pabal.tracing`.
    **config
        Kafka's consumer settings, with underscores for dots, such as ``group_id`` (or ``group``)
        and ``enable_auto_commit``. `ConsumerSettings` lists them all with their defaults.

    Raises
    ------
    TypeError, ValueError
        If a setting is unknown or its value is invalid.

    Examples
    --------
    >>> import pabal
    >>> with pabal.Cluster() as cluster:
    ...     with cluster.producer() as producer:
    ...         _ = producer.send("orders", b"one coffee", key=b"table-7")
    ...     with pabal.Consumer(cluster.bootstrap_servers, "orders", group="kitchen") as consumer:
    ...         [record.value for record in consumer.poll(timeout=10)]
    [b'one coffee']
    """

    def __init__(
        self,
        *topics: TopicName | Address,
        bootstrap_servers: Address = "localhost:9092",
        since: Position | None = None,
        key_deserializer: Deserializer | Format | None = None,
        value_deserializer: Deserializer | Format | None = None,
        on_assigned: RebalanceListener | None = None,
        on_revoked: RebalanceListener | None = None,
        on_lost: RebalanceListener | None = None,
        tracing: bool = False,
        **config: Unpack[ConsumerSettings],
    ) -> None:
        if "group" in config:
            if "group_id" in config:
                raise TypeError("group_id and group are the same setting; give one of them")
            config["group_id"] = config.pop("group")
        address, names = address_and_topics(topics, bootstrap_servers)
        servers, given = located(address, config)
        start: Bound | None = None
        if since is not None:
            either(since=since, auto_offset_reset=given.get("auto_offset_reset"))
            given["auto_offset_reset"], start = _start(since, named(given.get("group_id")))
        options = resolve("Consumer", CONSUMER, given)
        group_options(options)
        self._group: str | None = options["group_id"]
        if self._group == "":
            raise ValueError("group_id must not be empty; leave it out to read without a group")
        if self._group is not None:
            check_may_change(given, f"a consumer in group {self._group}")
        is_start_given = self._group is not None or options["auto_offset_reset"] is not None
        if options["auto_offset_reset"] is None:
            options["auto_offset_reset"] = "earliest"
        self._bootstrap = bootstrap_text(servers)
        options["reports_creation"] = is_connected_to(self._bootstrap)
        listeners = {
            "assigned": on_assigned,
            "revoked": on_revoked,
            "lost": on_lost if on_lost is not None else on_revoked,
        }
        key_deserializer = deserializer_of(key_deserializer, "key_deserializer")
        value_deserializer = deserializer_of(value_deserializer, "value_deserializer")
        spans = spans_of(tracing, self._bootstrap, options["client_id"], self._group)
        options["deserializes"] = key_deserializer is not None or value_deserializer is not None
        self._security = ClientSecurity(servers, given)
        options["credentials"] = self._security.credentials
        self._core = _core.Consumer(
            self._bootstrap,
            options,
            record_deserializer(key_deserializer, "key", _SKIP),
            record_deserializer(value_deserializer, "value", _SKIP),
        )
        self._poller = Poller(
            self._core, self._bootstrap, options, listeners, start, is_start_given
        )
        self._runs = ConsumerRuns(self._poller, self._bootstrap, options, spans)
        self._meter = Meter(self._core.outages)
        self._earlier_error = sys.exc_info()[1]  # It says nothing about the work on the records.
        ending.register(self, ending.Stage.CONSUMERS, Consumer._close_at_exit)
        followers[self._poller.follower] = self._bootstrap
        if names:
            try:
                self.subscribe(*names)
            except BaseException:
                self.close(0)
                raise

    def _call(self, steps: Steps[_T]) -> _T:
        return run_steps(self._core, steps)

    def _take(self, steps: Steps[_T]) -> _T:
        if not self._poller.lock.acquire(False):
            raise RuntimeError(_BUSY)
        try:
            return self._call(steps)
        finally:
            self._poller.lock.release()

    def subscribe(
        self, *topics: TopicName | Iterable[TopicName], pattern: str | re.Pattern[str] | None = None
    ) -> None:
        """Read these topics, or all whose full names match ``pattern``.

        You can also pass the topics as one list. In a group, the consumer also reads matching
        topics that are created later; with ``group_protocol="classic"``, it looks for them every
        ``metadata_max_age_ms``. Without a group, the pattern is matched only during this call.
        In both cases, a matching topic that this process creates in a `pabal.Cluster` is added
        at once.

        Examples
        --------
        >>> _ = cluster.create_topic("orders-1"), cluster.create_topic("orders-2")
        >>> with cluster.consumer() as consumer:
        ...     consumer.subscribe(pattern="orders-.*")
        ...     sorted(partition.topic for partition in consumer.assignment())
        ['orders-1', 'orders-2']
        """
        self._call(calls.subscribe(self._poller, *topics, pattern=pattern))

    def unsubscribe(self) -> None:
        """Stop reading, and leave the group.

        Examples
        --------
        >>> _ = cluster.create_topic("orders")
        >>> with cluster.consumer("orders") as consumer:
        ...     consumer.unsubscribe()
        ...     consumer.assignment()
        []
        """
        self._call(calls.unsubscribe(self._poller, ThreadWorker.current()))

    def assign(self, partitions: Iterable[Partition]) -> None:
        """Read exactly these partitions, without joining a group.

        With a ``group_id``, reading starts at the group's committed offsets. Partitions without one
        start at their first record, or where ``since`` says.

        Examples
        --------
        >>> _ = cluster.create_topic("orders", partitions=3)
        >>> with cluster.consumer() as consumer:
        ...     consumer.assign([("orders", 0), ("orders", 2)])
        ...     consumer.seek_to_beginning()
        ...     consumer.position(("orders", 2))
        0
        """
        self._call(calls.assign(self._poller, partitions))

    def assignment(self) -> list[TopicPartition]:
        """Return the partitions that the consumer reads now.

        Examples
        --------
        >>> _ = cluster.create_topic("orders")
        >>> with cluster.consumer("orders") as consumer:
        ...     consumer.assignment()
        [TopicPartition(topic='orders', partition=0)]
        """
        self._poller.follow()
        return [TopicPartition(*one) for one in self._core.assignment()]

    def poll(
        self, timeout: Duration = 0.0, max_records: int | None = None, *, limit: int | None = None
    ) -> list[Record]:
        """Return the next records, or an empty list if none arrive in time.

        Parameters
        ----------
        timeout : str, timedelta or float
            How long to wait for the first record, in seconds.
        limit, max_records : int, optional
            The maximum number of records; by default ``max_poll_records``. Pass only one of them.

        Raises
        ------
        pabal.errors.KafkaError
            If records cannot be fetched, if the group cannot be joined because no broker answers
            within ``default_api_timeout_ms``, or if a broker's advertised address has never worked
            in that time. Other outages are retried, with a warning of the logger ``pabal``.
        pabal.serializers.SerializationError
            If the next record cannot be deserialized. Every poll raises it again, until you `seek`
            to the offset after that record.

        Examples
        --------
        >>> producer.send("orders", b"tea").result().offset
        0
        >>> with cluster.consumer("orders", since="earliest") as consumer:
        ...     [record.value for record in consumer.poll(timeout=10)]
        [b'tea']
        """
        most = max_records if limit is None else either(limit=limit, max_records=max_records)
        poller, thread = self._poller, threading.current_thread()
        most, was_closed = poller.max_poll_records if most is None else most, poller.is_closed
        earlier = poller.holders.polled
        if not poller.lock.acquire(False):
            raise RuntimeError(_BUSY)
        try:
            try:
                got = poller.reader.poll(thread, timeout, most)
                if isinstance(got, list):
                    return got
                # Other work is due, and `got` is the rest of the time-out.
                return self._call(poller.poll(poller.take_records, got, most, ThreadWorker(thread)))
            finally:
                poller.lock.release()
        except BaseException as error:
            if isinstance(error, RuntimeError) and poller.is_closed and not was_closed:
                return []  # Another thread has closed the consumer during the wait.
            if poller.holders.polled and poller.holders.polled is not earlier:
                self._core.take_back(POLLS.number)  # A signal's handler has raised since.
            raise

    def poll_arrow(self, timeout: Duration = 0.0, limit: int = ARROW_RECORDS) -> ArrowBatch:
        """Return the next records as an Arrow record batch, without a Python object for each.

        Pass it to ``pyarrow.record_batch``, ``polars.DataFrame``, ``duckdb`` or another reader of
        Arrow's PyCapsules. Its columns are topic (a dictionary), partition, offset, timestamp, key,
        value and headers. Deserializers are not applied.

        Parameters
        ----------
        timeout : str, timedelta or float
            How long to wait for the first record, in seconds.
        limit : int
            The maximum number of records.

        Examples
        --------
        >>> producer.send_many("orders", [b"tea", b"coffee"]).result()
        2
        >>> with cluster.consumer("orders", since="earliest") as consumer:
        ...     batch = consumer.poll_arrow(timeout=10)
        ...     len(batch), batch.column_names
        (2, ['topic', 'partition', 'offset', 'timestamp', 'key', 'value', 'headers'])
        """
        poller, caller = self._poller, ThreadWorker.current()
        return self._take(poller.poll(poller.take_arrow, timeout, limit, caller))

    def read(
        self, ranges: Ranges | None = None, *, limit: int | None = None, timeout: Duration = 30.0
    ) -> Iterator[Record]:
        """Yield the records up to the end that the partitions have now, and then stop.

        Reading continues after the last poll, read or seek, or at the group's committed offset.
        If there is no such position, it begins at the first record, unless you have set
        ``since``. After a ``break``, the next call continues with the next record. Reading stops
        before the first open transaction, unless the consumer has ``read_uncommitted``.

        A consumer with ``group=`` first waits for its partitions. A read that has reached its end
        is committed only by the next read or poll, by `commit`, or when the consumer closes without
        an exception. So you can collect the records first, and work on them afterwards.

        Parameters
        ----------
        ranges : mapping of partition to range, optional
            The offsets to read, such as ``{("orders", 0): range(5, 10)}``. Offsets that do not
            exist now are left out. The read waits for open transactions within the ranges. These
            partitions replace the consumer's assignment, as with `assign`.
        limit : int, optional
            The maximum number of records.
        timeout : str, timedelta or float
            How long to wait without progress, in seconds. The time in your loop does not count.

        Raises
        ------
        TimeoutError
            If there is no progress in time, or if a transaction hides committed records and stays
            open for a second. The message names the partition and the offset.
        pabal.errors.KafkaError, pabal.serializers.SerializationError
            As in `poll`, or if the ends of the partitions cannot be looked up.

        Examples
        --------
        >>> producer.send_many("orders", [b"tea", b"coffee", b"mate"]).result()
        3
        >>> with cluster.consumer("orders") as consumer:
        ...     [record.value for record in consumer.read()]
        ...     [record.value for record in consumer.read({("orders", 0): range(1, 2)})]
        [b'tea', b'coffee', b'mate']
        [b'coffee']
        """
        reader = RangeReader(self._poller, timeout, limit)
        self._take(reader.begin(ranges, ThreadWorker.current()))
        return self._poller.holders.watched_loop(reader.holder, self._read_steps(reader))

    def _read_steps(self, reader: RangeReader) -> Generator[Record, None, None]:
        # As a method, it keeps a consumer alive that nothing else refers to.
        poller, holder = self._poller, reader.holder
        quick_step = self._core.reader(holder.number, poller.holders).quick_step
        is_quick = reader.limit is None  # Quick steps are not counted.
        with closing(reader):
            while record := self._take(reader.next_record(ThreadWorker.current())):
                yield record
                while is_quick and holder.is_noted and poller.read is reader.identity:
                    if (record := quick_step()) is None:
                        break
                    yield record

    def __iter__(self) -> Iterator[Record]:
        """Yield records one by one, until the consumer is stopped or closed.

        Each step counts as a poll, and marks the previous record as finished, so that it can be
        committed. A ``break`` skips no record: this consumer, or another member of its group,
        continues with the next one. If an exception reaches the function that loops, even one that
        it catches, and the loop does not go on, a consumer that commits automatically continues
        with the same record. See `skip_failed`.

        Examples
        --------
        >>> producer.send_many("orders", [b"tea", b"coffee"]).result()
        2
        >>> with cluster.consumer("orders", since="earliest") as consumer:
        ...     for record in consumer:
        ...         break
        ...     consumer.position(("orders", 0))
        1
        """
        holder = Holder()
        maker = sys._getframe().f_back
        return self._poller.holders.watched_loop(holder, self._loop_steps(holder), maker)

    def _loop_steps(self, holder: Holder) -> Generator[Record, None, None]:
        poller, topic_changes = self._poller, self._poller.follower.pending
        reader = self._core.reader(holder.number, poller.holders)
        quick_step = reader.quick_step
        while record := _next_record(poller, reader, holder):
            yield record
            while holder.is_noted and not topic_changes and (record := quick_step()) is not None:
                yield record

    def seek(self, partition: Partition, offset: Position) -> None:
        """Continue reading a partition at an offset, a time, ``"earliest"`` or ``"latest"``.

        Examples
        --------
        >>> producer.send_many("orders", [b"tea", b"coffee"]).result()
        2
        >>> with cluster.consumer("orders") as consumer:
        ...     consumer.seek(("orders", 0), 1)
        ...     consumer.poll(timeout=10)[0].value
        b'coffee'
        """
        self._call(calls.seek(self._poller, partition, offset))

    def seek_to_beginning(self, *partitions: Partition | Iterable[Partition]) -> None:
        """Continue at the log start offset of these partitions; by default, of all assigned ones.

        You can also pass the partitions as one list.

        Examples
        --------
        >>> producer.send_many("orders", [b"tea", b"coffee"]).result()
        2
        >>> with cluster.consumer("orders") as consumer:
        ...     consumer.seek_to_beginning()
        ...     consumer.position(("orders", 0))
        0
        """
        self._call(calls.seek_to_beginning(self._poller, *partitions))

    def seek_to_end(self, *partitions: Partition | Iterable[Partition]) -> None:
        """Continue at the log end offset of these partitions; by default, of all assigned ones."""
        self._call(calls.seek_to_end(self._poller, *partitions))

    def seek_to_time(self, moment: Position, *partitions: Partition | Iterable[Partition]) -> None:
        """Continue at the first record at or after a time, or at the log's end if there is none.

        Parameters
        ----------
        moment : datetime, str, timedelta or int
            A time, or a duration before now; an int is milliseconds since 1970.
        *partitions
            The partitions; by default all that are assigned.

        Examples
        --------
        >>> producer.send_many("orders", [b"tea", b"coffee"], timestamps=[1000, 2000]).result()
        2
        >>> with cluster.consumer("orders") as consumer:
        ...     consumer.seek_to_time(1500)
        ...     consumer.position(("orders", 0))
        1
        """
        self._call(calls.seek_to_time(self._poller, moment, *partitions))

    def offsets_for_times(
        self, moments: _ByPartition[Position]
    ) -> dict[TopicPartition, int | None]:
        """Return each partition's first offset at or after a time; None if all records are older.

        Examples
        --------
        >>> producer.send_many("orders", [b"tea", b"coffee"], timestamps=[1000, 2000]).result()
        2
        >>> with cluster.consumer() as consumer:
        ...     consumer.offsets_for_times({("orders", 0): 1500})
        {TopicPartition(topic='orders', partition=0): 1}
        """
        return self._call(calls.offsets_for_times(self._poller, moments))

    def beginning_offsets(
        self, *partitions: Partition | Iterable[Partition]
    ) -> dict[TopicPartition, int]:
        """Return the log start offsets of these partitions; by default, of all assigned ones.

        You can also pass the partitions as one list.

        Examples
        --------
        >>> producer.send_many("orders", [b"tea", b"coffee"]).result()
        2
        >>> with cluster.consumer("orders") as consumer:
        ...     consumer.beginning_offsets()
        {TopicPartition(topic='orders', partition=0): 0}
        """
        return self._call(calls.beginning_offsets(self._poller, *partitions))

    def end_offsets(
        self, *partitions: Partition | Iterable[Partition]
    ) -> dict[TopicPartition, int]:
        """Return the offset after the last readable record of each of these partitions.

        By default, these are all assigned partitions. You can also pass them as one list.
        """
        return self._call(calls.end_offsets(self._poller, *partitions))

    def position(self, partition: Partition, timeout: Duration = 30.0) -> int:
        """Return the offset of the next record that `poll` returns from a partition.

        Raises
        ------
        TimeoutError
            If the position has to be fetched from the brokers, and that takes too long.

        Examples
        --------
        >>> _ = cluster.create_topic("orders")
        >>> with cluster.consumer("orders") as consumer:
        ...     consumer.position(("orders", 0))
        0
        """
        return self._call(calls.position(self._poller, partition, timeout))

    def lag(self, partition: Partition) -> int | None:
        """Return how many offsets of a partition are unread; None before the first fetch.

        Examples
        --------
        >>> producer.send_many("orders", [b"tea", b"coffee"]).result()
        2
        >>> with cluster.consumer("orders", since="earliest") as consumer:
        ...     _ = consumer.poll(timeout=10, limit=1)
        ...     consumer.lag(("orders", 0))
        1
        """
        self._poller.follow()
        state = PartitionState(*self._core.state(topic_partition(partition)))
        return state.lag(self._poller.reads_committed)

    def pause(self, *partitions: Partition | Iterable[Partition]) -> None:
        """Stop returning the records of these partitions until `resume`.

        You can also pass the partitions as one list, which may be empty. To pause all, pass
        `assignment`.

        Examples
        --------
        >>> _ = cluster.create_topic("orders")
        >>> with cluster.consumer("orders") as consumer:
        ...     consumer.pause(("orders", 0))
        ...     consumer.paused()
        ...     consumer.resume(("orders", 0))
        [TopicPartition(topic='orders', partition=0)]
        """
        calls.pause(self._poller, partitions, True)

    def resume(self, *partitions: Partition | Iterable[Partition]) -> None:
        """Read these partitions again after `pause`, which takes the same arguments."""
        calls.pause(self._poller, partitions, False)

    def paused(self) -> list[TopicPartition]:
        """Return the partitions that are paused."""
        return [TopicPartition(*one) for one in self._core.paused() if one not in self._poller.held]

    def commit(
        self,
        offsets: _ByPartition[int | OffsetAndMetadata] | None = None,
        *,
        wait: bool = True,
        timeout: Duration = 30.0,
    ) -> None:
        """Commit offsets for the group, from which its members continue after a rebalance.

        Unless ``enable_auto_commit=False``, the call first waits for the records that you have sent
        with pabal's producers, and raises their error, as an automatic commit does.

        After a timeout, Ctrl-C or another interruption, the commit may still succeed. It is safe
        to repeat it.

        Parameters
        ----------
        offsets : mapping, optional
            For each partition the offset of the next record to read. By default the current
            positions of all assigned partitions. Within a loop, that includes its current record.
            After a loop that has failed, the commit stays before the failed records.
        wait : bool
            With ``wait=False``, the call does not wait for the coordinator. If the commit then
            fails, the next `commit` or `close` raises the error.
        timeout : str, timedelta or float
            How long to wait for the group's coordinator, in seconds.

        Raises
        ------
        pabal.errors.KafkaError
            If a send has failed, or the coordinator refuses; `UnknownMemberIdError` if the consumer
            was removed from its group, e.g. after ``max_poll_interval_ms``.

        Examples
        --------
        >>> with cluster.consumer(group="kitchen") as consumer:
        ...     _ = cluster.create_topic("orders")
        ...     consumer.assign([("orders", 0)])
        ...     consumer.commit({("orders", 0): 5})
        ...     consumer.committed(("orders", 0))
        OffsetAndMetadata(offset=5, metadata='', leader_epoch=-1)
        """
        self._call(calls.commit(self._poller, offsets, wait=wait, timeout=timeout))

    def skip_failed(self) -> None:
        """Count the records of a failed loop as finished, so that they are not read again.

        Call it once you have set them aside. Of the list of a `poll`, it skips the records that a
        loop has reached, and the others come again. The next commit stores the result.

        Examples
        --------
        >>> producer.send_many("orders", [b"many", b"2"]).result()
        2
        >>> with cluster.consumer("orders", group="kitchen") as consumer:
        ...     try:
        ...         cups = [int(record.value) for record in consumer.read()]
        ...     except ValueError:
        ...         consumer.skip_failed()
        ...     [record.value for record in consumer.read()]
        [b'2']
        """
        self._poller.holders.skip_failed()

    def committed(
        self, partition: Partition, *, timeout: Duration = 30.0
    ) -> OffsetAndMetadata | None:
        """Return the offset that the group committed for a partition; None without one.

        Examples
        --------
        >>> _ = cluster.create_topic("orders")
        >>> with cluster.consumer(group="kitchen") as consumer:
        ...     consumer.committed(("orders", 0)) is None
        True
        """
        return self._call(calls.committed(self._poller, partition, timeout=timeout))

    @property
    def member_id(self) -> str:
        """The member's id in its group."""
        return self._core.member()[0]

    def metrics(self) -> dict[str, float]:
        """Return the consumer's counters of records and errors, and its lag.

        ``records``, ``bytes`` (after decompression) and ``rebalances`` each have a ``_total`` and a
        recent rate ``_per_second``. The others are ``lag`` (the sum of `lag` where it is known),
        ``partitions``, ``buffered_bytes``, ``errors_total`` and ``reconnections_total``. It sends
        no request.

        During `run`, ``lag`` includes unfinished records, and ``oldest_unfinished_seconds`` says
        how long ago the run took the oldest of them. ``failed_calls`` counts the exceptions of the
        run's function, as a total and a rate. They are also part of ``errors_total``.

        Examples
        --------
        >>> producer.send_many("orders", [b"tea", b"coffee"]).result()
        2
        >>> with cluster.consumer("orders", since="earliest") as consumer:
        ...     _ = consumer.poll(timeout=10, limit=1)
        ...     consumer.metrics()["records_total"], consumer.metrics()["lag"]
        (1, 1)
        """
        records, size, raised, buffered = self._core.totals()
        progress, rebalances = self._runs.progress, self._poller.rebalance_count
        lags, failed = progress.lags(), progress.failed_count
        metrics = self._meter.read(
            records=records, bytes=size, rebalances=rebalances, failed_calls=failed
        )
        metrics["errors_total"] += raised + failed
        return {
            **metrics,
            "lag": sum(filter(None, lags.values())),
            "partitions": len(lags),
            "buffered_bytes": buffered + progress.size_bytes,
            "oldest_unfinished_seconds": progress.age(),
        }

    @overload
    def run(
        self,
        function: Callable[[Record], object],
        *,
        batch_size: None = None,
        **options: Unpack[RunOptions],
    ) -> None: ...

    @overload
    def run(
        self,
        function: Callable[[list[Record]], object],
        *,
        batch_size: int,
        **options: Unpack[RunOptions],
    ) -> None: ...

    def run(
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
        """Call ``function(record)`` for each record, and commit up to the first unfinished one.

        A record is finished when the function has returned and its sends are delivered. The run
        finishes its work before it gives up a partition. It returns after `stop` or SIGTERM, and
        raises `KeyboardInterrupt` after Ctrl-C. A failure stops it and is raised, unless ``tries``
        or ``dead_letters`` deal with it. A `pabal.FinalError` is not tried again.

        Parameters
        ----------
        function : callable
            A plain function runs on threads, and a coroutine function in tasks.
        concurrency : int
            How many calls run at a time.
        order : {"key", "partition", None}
            ``"key"`` handles records with the same key and partition one at a time, in order.
            ``"partition"`` does so for all records of a partition. None keeps no order.
        batch_size : int, optional
            If given, the function gets a list of up to this many records of one partition.
        batch_wait : str, timedelta or float
            How long to wait for more records if a batch is not full, in seconds.
        job_timeout : str, timedelta or float, optional
            The time limit of each call, in seconds. A call that exceeds it has failed. A coroutine
            is cancelled. A thread keeps running, but no longer counts towards ``concurrency``.
        tries : int
            The maximum number of tries for each record. Later records with the same key wait during
            the retries. A failed batch is tried up to ``tries`` times, for at most a minute, and
            then split.
        retry_delay : str, timedelta or float, optional
            The seconds between two tries. By default the delay doubles from 1 to 60.
        max_retry_delay : str, timedelta or float, optional
            If given, the delay doubles after each try, up to this many seconds.
        dead_letters : bool or str
            True sends a record that has failed its last try to the topic ``dlq.GROUP``. A string
            names another topic. With False, such a record stops the run. `pabal.Group.redrive`
            sends dead letters back.
        until_empty : bool
            Whether to return when the consumer has partitions and has finished all their records.

        Examples
        --------
        >>> producer.send_many("orders", [b"tea", b"cake"], keys=[b"ann", b"ann"]).result()
        2
        >>> with cluster.consumer("orders", group="kitchen") as consumer:
        ...     consumer.run(lambda order: print(order.value), concurrency=32, until_empty=True)
        b'tea'
        b'cake'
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
        self._runs.run(plan)

    def stop(self) -> None:
        """Stop taking records permanently. A signal handler or another thread may call this.

        Loops over the consumer end after their current record, and `poll` returns an empty list
        without waiting.

        Examples
        --------
        >>> producer.send_many("orders", [b"tea", b"coffee"]).result()
        2
        >>> with cluster.consumer("orders", since="earliest") as consumer:
        ...     for record in consumer:
        ...         print(record.value)
        ...         consumer.stop()
        b'tea'
        """
        self._poller.stop()

    @property
    def is_stopped(self) -> bool:
        """Whether the consumer was stopped or closed."""
        return self._poller.is_stopped

    def close(self, timeout: Duration = LONGEST_END) -> None:
        """Leave the group and close the consumer. With automatic commits, commit first.

        It waits for the brokers for ``timeout`` seconds at most. Closing it again has no effect.
        The last record of a loop, or the last batch of `poll`, is not committed if its loop has
        failed, while an exception is under way, after Ctrl-C, or if a signal handler or another
        thread closes the consumer.
        """
        self._call(closing_steps(self, timeout, ThreadWorker.current(), sys.exc_info()[1]))

    def _close_at_exit(self, error: BaseException | None) -> None:
        # Python does not tell the status of a sys.exit(), so the work may have failed.
        caller = ThreadWorker.current() if ending.has_returned() else None
        self._call(closing_steps(self, ending.time_left(), caller, error))

    def __enter__(self) -> Self:
        self._poller.holders.note_entry()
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
        with ending.noted_in(error, "closing the consumer"):
            self._poller.holders.note_exit(error)
            self.close(ending.limit_after(error))

    def __repr__(self) -> str:
        if self._poller.is_closed:
            return f"<pabal.Consumer {self._bootstrap} closed>"
        group = "" if self._group is None else f" group={self._group!r}"
        count = len(self._core.assignment())
        return f"<pabal.Consumer {self._bootstrap}{group} {counted(count, 'partition')}>"


def _next_record(poller: Poller, reader: _core.Reader, holder: Holder) -> Record | None:
    if not poller.lock.acquire(False):
        raise RuntimeError(_BUSY)
    try:
        if record := reader.step(thread := threading.current_thread()):
            return record
        return run_steps(poller.core, poller.next_record(holder, ThreadWorker(thread)))
    finally:
        poller.lock.release()


def address_and_topics(given: tuple[Any, ...], keyword: Address) -> tuple[Address, tuple[Any, ...]]:
    """Split a consumer's positional arguments. No topic has a name that ends in ``:PORT``."""
    first = given[0] if given and isinstance(given[0], list | tuple) else given[:1]
    if keyword == "localhost:9092" and any(map(is_address, first)):
        return given[0], given[1:]
    if any(isinstance(one, ClusterHandle) for one in given):
        raise TypeError('give the address once, and first: pabal.Consumer(cluster, "orders")')
    return keyword, given


def _start(since: Position, group: str | None) -> tuple[str | timedelta, Bound | None]:
    """Return ``auto_offset_reset``, and where to seek in the partitions that the user chooses."""
    place = bound(since, "since")
    if group is None:
        return "earliest", None if place == "earliest" else place
    reset = position_in(since) if isinstance(since, str) else since
    if not isinstance(reset, str | timedelta):
        raise ValueError(
            f"group {group} continues at its committed offsets: to move them, call "
            f"cluster.group({group!r}).reset(topic, to={since!r}), and leave out since"
        )
    return reset, None


def poller_of(consumer: Consumer) -> Poller:
    """Return the inner part of a consumer, on which other parts of pabal build."""
    return consumer._poller


def poll_list(consumer: Consumer, timeout: float, most: int | None = None) -> _core.RecordList:
    """Poll a consumer without a group for records that the core can decode."""
    poller, caller = consumer._poller, ThreadWorker(threading.current_thread())
    return consumer._take(poller.poll(poller.take_list, timeout, most, caller))


def runs_of(consumer: Consumer) -> ConsumerRuns:
    """Return the part of a consumer that carries out `Consumer.run`."""
    return consumer._runs


def closing_steps(
    consumer: Consumer, timeout: Duration, caller: Worker | None, error: BaseException | None
) -> Steps[None]:
    """Close a consumer for a thread or task, which is handling ``error``."""
    limit, poller = seconds(timeout, "timeout"), consumer._poller
    if error is not consumer._earlier_error:
        poller.holders.note_exit(error)
    if ending.is_in_exit_handler() and not ending.has_returned():
        caller = None  # The program has crashed, or called sys.exit().
    interrupts = is_in_handler(poller.holders.signals)
    yield from consumer._runs.end(limit)
    followers.pop(poller.follower, None)
    try:
        is_nested = interrupts or poller.in_listener
        yield from calls.close(poller, limit, None if interrupts else caller, is_nested=is_nested)
    finally:
        ending.unregister(consumer)
        consumer._security.close()


def read_visible(consumer: Consumer, *, timeout: Duration = 30.0) -> Iterator[Record]:
    """Like `Consumer.read`, but it ends before an open transaction, whatever that hides."""
    reader = RangeReader(consumer._poller, timeout)
    reader.needs_all = False
    consumer._take(reader.begin(None, ThreadWorker.current()))
    return consumer._read_steps(reader)


def read_batches(
    consumer: Consumer, ranges: Ranges | None = None, *, timeout: Duration
) -> Iterator[list[Record]]:
    """Like `Consumer.read`, in lists of up to ``max_poll_records``; empty ones while it waits."""
    with closing(RangeReader(consumer._poller, timeout)) as reader:
        consumer._take(reader.begin(ranges, ThreadWorker.current()))
        while not reader.is_done:
            yield consumer._take(reader.next_batch(ThreadWorker.current()))


def watch_truncations(consumer: Consumer, listener: Callable[[str], None]) -> None:
    """Let polls call ``listener`` with a message when a log has lost records that were read."""
    consumer._poller.on_truncation = listener
