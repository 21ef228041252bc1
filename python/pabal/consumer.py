"""The consumer: reads records from pabal or Apache Kafka, alone or in a group."""

from __future__ import annotations

import atexit
import re
import weakref
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from datetime import date, timedelta
from functools import partial
from types import TracebackType
from typing import TYPE_CHECKING, Any

from pabal import _core
from pabal._base import ending
from pabal._base.arguments import (
    LOG_END,
    LOG_START,
    Connected,
    TopicName,
    either,
    flag,
    mapping_of,
    text,
    topic_names,
    topic_partition,
    topic_partitions,
    whole,
)
from pabal._base.duration import Duration, seconds
from pabal._base.guesses import guiding
from pabal._base.local_clusters import Address, ClusterHandle, located
from pabal._base.plurals import counted
from pabal._base.positions import Bound, Position, bound, offsets_at, position_in, timestamp_of
from pabal._base.real_time import attempts, monotonic, time_until
from pabal._base.topic_changes import followers
from pabal._client.client_config import CONSUMER, bootstrap_text, group_options, resolve
from pabal._client.client_security import ClientSecurity
from pabal._client.offset_commits import positions_of
from pabal._client.poller import LONGEST_END, Partition, Poller, first_offsets, list_offsets
from pabal._client.ranges import RangeReader, Ranges
from pabal._core import ArrowBatch, Record
from pabal.descriptions import OffsetAndMetadata, TopicPartition
from pabal.serializers import Deserializer, Format, deserializer_of, record_deserializer
from pabal.settings import RebalanceListener

if TYPE_CHECKING:
    from typing_extensions import Self, Unpack

    from pabal.settings import ConsumerSettings

__all__ = ["ArrowBatch", "Consumer", "OffsetAndMetadata", "Record", "TopicPartition"]

# How long closing may take after Ctrl-C, or without a group.
_BRIEF = 0.5


@guiding()
class Consumer(Connected):
    """Reads records. A thread of the core fetches them ahead.

    Parameters
    ----------
    *topics : str or Topic
        Topics to read. With a ``group_id`` the partitions are shared among the group's members;
        without one, the consumer reads all of them.
    bootstrap_servers : str, list of str or Cluster
        ``host:port`` of some brokers of the cluster. As with the other clients, the address can
        also be the first argument.
    since : int, str, datetime or timedelta, optional
        Where to start: ``"earliest"``, ``"latest"``, a duration before now such as ``"1h"``, a time
        or an offset. A group takes the first three, and only where it has no committed offset.
    key_deserializer, value_deserializer : str or callable, optional
        Turn bytes into objects; see `pabal.serializers`. They run in `poll`.
    on_assigned, on_revoked, on_lost : callable, optional
        Called by `poll` with a list of `TopicPartition` when the group assigns or revokes
        partitions. ``on_revoked`` runs before another member gets them, so it can still commit.
        ``on_lost`` runs when another member may have them already; by default ``on_revoked`` does.
    **config
        Kafka's consumer settings by their names with underscores: ``group_id``,
        ``auto_offset_reset``, ``enable_auto_commit``... `ConsumerSettings` lists them all with
        their defaults.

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
    ...     with pabal.Consumer(
    ...         "orders",
    ...         bootstrap_servers=cluster.bootstrap_servers,
    ...         group="kitchen",
    ...         since="earliest",
    ...     ) as consumer:
    ...         [record.value for record in consumer.poll(timeout=10)]
    [b'one coffee']
    """

    def __init__(
        self,
        *topics: TopicName | ClusterHandle,
        bootstrap_servers: Address = "localhost:9092",
        since: Position | None = None,
        key_deserializer: Deserializer | Format | None = None,
        value_deserializer: Deserializer | Format | None = None,
        on_assigned: RebalanceListener | None = None,
        on_revoked: RebalanceListener | None = None,
        on_lost: RebalanceListener | None = None,
        **config: Unpack[ConsumerSettings],
    ) -> None:
        if "group" in config:
            if "group_id" in config:
                raise TypeError("group_id and group are the same setting; give one of them")
            config["group_id"] = config.pop("group")
        address, names = address_and_topics(topics, bootstrap_servers)
        servers, given = located(address, config)
        self._since: Bound | None = None
        if since is not None:
            either(since=since, auto_offset_reset=given.get("auto_offset_reset"))
            given["auto_offset_reset"], self._since = _start(since, given.get("group_id"))
        options = resolve("Consumer", CONSUMER, given)
        group_options(options)
        self._group: str | None = options["group_id"]
        if self._group == "":
            raise ValueError("group_id must not be empty; leave it out to read without a group")
        self._call_seconds: float = options["default_api_timeout_ms"] / 1000
        self._bootstrap = bootstrap_text(servers)
        listeners = {
            "assigned": on_assigned,
            "revoked": on_revoked,
            "lost": on_lost if on_lost is not None else on_revoked,
        }
        key_deserializer = deserializer_of(key_deserializer, "key_deserializer")
        value_deserializer = deserializer_of(value_deserializer, "value_deserializer")
        self._security = ClientSecurity(servers, given)
        options["credentials"] = self._security.credentials
        self._core = _core.Consumer(
            self._bootstrap,
            options,
            record_deserializer(key_deserializer, "key"),
            record_deserializer(value_deserializer, "value"),
        )
        self._poller = Poller(
            self._core, self._bootstrap, options, listeners, "auto_offset_reset" in given
        )
        _open_consumers.add(self)
        followers[self._poller.follower] = self._bootstrap
        if names:
            try:
                self.subscribe(*names)
            except BaseException:
                self._core.stop(_BRIEF)
                raise

    def subscribe(
        self, *topics: TopicName | Iterable[TopicName], pattern: str | re.Pattern[str] | None = None
    ) -> None:
        """Read these topics, or all whose full names match ``pattern``.

        The topics may also be given as one list. In a group new topics that match the pattern are
        added as they appear: by the brokers, or in the classic protocol by the members, every
        ``metadata_max_age_ms``. Without a group the pattern is matched only once. Topics that this
        process creates in a `pabal.Cluster` are added at once in either case.

        Examples
        --------
        >>> _ = cluster.create_topic("orders-1"), cluster.create_topic("orders-2")
        >>> with cluster.consumer() as consumer:
        ...     consumer.subscribe(pattern="orders-.*")
        ...     sorted(partition.topic for partition in consumer.assignment())
        ['orders-1', 'orders-2']
        """
        names = topic_names(topics)
        if bool(names) == (pattern is not None):
            raise TypeError("subscribe() takes either topics or a pattern")
        expression = pattern.pattern if isinstance(pattern, re.Pattern) else pattern
        if expression is not None and not text(expression, "pattern"):
            raise ValueError("pattern must not be empty")
        with self._reassigning():
            self._poller.subscription.replace(names, pattern)

    @contextmanager
    def _reassigning(self) -> Iterator[None]:
        with self._poller.reassigning():
            before = self._core.assignment()
            yield
        if self._since is not None:
            self._place(list(set(self._core.assignment()).difference(before)), self._since)

    def _place(self, partitions: list[Partition], place: Bound) -> None:
        look_up = partial(list_offsets, self._core, partitions, limit=self._call_seconds)
        for one, at in offsets_at(place, look_up(LOG_START), look_up(LOG_END), look_up).items():
            self._poller.seek(one, at)

    def _these_or_all(self, partitions: Sequence[Partition]) -> list[Partition]:
        self._poller.follow()
        return topic_partitions(partitions) or self._core.assignment()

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
        self._poller.release(LONGEST_END)
        with self._poller.reassigning():
            self._poller.subscription.end()

    def assign(self, partitions: Iterable[Partition]) -> None:
        """Read exactly these partitions, without joining a group.

        With a ``group_id``, reading starts at the group's committed offsets. Partitions without one
        start where ``auto_offset_reset`` says.

        Examples
        --------
        >>> _ = cluster.create_topic("orders", partitions=3)
        >>> with cluster.consumer() as consumer:
        ...     consumer.assign([("orders", 0), ("orders", 2)])
        ...     consumer.seek_to_beginning()
        ...     consumer.position(("orders", 2))
        0
        """
        wanted = topic_partitions(partitions)
        with self._reassigning():
            self._core.assign(wanted, None if self._group is None else self._call_seconds)
            self._poller.subscription.give_way()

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

    def poll(self, timeout: Duration = 0.0, max_records: int | None = None) -> list[Record]:
        """Return the next records, or an empty list if none arrive in time.

        Parameters
        ----------
        timeout : str, timedelta or float
            How long to wait for the first record, in seconds.
        max_records : int, optional
            The most records to return; by default ``max_poll_records``.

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
        return self._poller.poll(self._core.poll, timeout, max_records)

    def poll_arrow(self, timeout: Duration = 0.0, max_records: int = 1_000_000) -> ArrowBatch:
        """Return the next records as an Arrow record batch, without a Python object for each.

        Pass it to ``pyarrow.record_batch``, ``polars.DataFrame``, ``duckdb`` or another reader of
        Arrow's PyCapsules. Its columns are topic (a dictionary), partition, offset, timestamp, key,
        value and headers. Deserializers are not applied.

        Parameters
        ----------
        timeout : str, timedelta or float
            How long to wait for the first record, in seconds.
        max_records : int
            The most records to return.

        Examples
        --------
        >>> producer.send_many("orders", [b"tea", b"coffee"]).result()
        2
        >>> with cluster.consumer("orders", since="earliest") as consumer:
        ...     batch = consumer.poll_arrow(timeout=10)
        ...     len(batch), batch.column_names
        (2, ['topic', 'partition', 'offset', 'timestamp', 'key', 'value', 'headers'])
        """
        return self._poller.poll(self._core.poll_arrow, timeout, max_records)

    def read(self, ranges: Ranges | None = None, *, timeout: Duration = 30.0) -> Iterator[Record]:
        """Yield the records up to the end that the partitions have now, and then stop.

        It continues after the last poll, read or seek, or at the group's committed offset.
        Otherwise it begins at the first record, unless you have set ``auto_offset_reset``. Only
        yielded records count as read, also after a ``break``. A member of a group first waits for
        its partitions. With ``read_committed``, the end is before the first open transaction.

        Parameters
        ----------
        ranges : mapping of partition to range, optional
            Read those of these offsets that exist now, and wait for open transactions among them.
            The partitions replace the consumer's, as with `assign`.
        timeout : str, timedelta or float
            How long to wait without progress, in seconds. The time in your loop does not count.

        Raises
        ------
        TimeoutError
            If there is no progress in time. The message names the partition and the offset.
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
        reader = RangeReader(self._poller, ranges, timeout)
        while reader.is_joining:
            reader.advance()
        return self._yielded(reader)

    def _yielded(self, reader: RangeReader) -> Iterator[Record]:
        # As a method, it keeps a consumer alive that nothing else refers to.
        with closing(reader):
            while reader.advance():
                yield from reader.fetched()

    def __iter__(self) -> Iterator[Record]:
        """Yield records one by one, until the consumer is closed.

        Only yielded records count as read: after a ``break`` the next one is still to come, here or
        in another member of the group.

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
        while not self._poller.is_closed:
            self._poller.follow()
            if not self._poller.ahead:
                self._poller.ahead.extend(self.poll(timeout=1.0))
            yield from self._poller.fetched()

    def seek(self, partition: Partition, offset: Position) -> None:
        """Continue reading a partition at an offset, or another position that ``since`` takes.

        Examples
        --------
        >>> producer.send_many("orders", [b"tea", b"coffee"]).result()
        2
        >>> with cluster.consumer("orders") as consumer:
        ...     consumer.seek(("orders", 0), 1)
        ...     consumer.poll(timeout=10)[0].value
        b'coffee'
        """
        wanted = topic_partition(partition)
        place = bound(offset, "offset") if isinstance(offset, str | date | timedelta) else None
        if place is None or isinstance(place, int):
            self._poller.seek(wanted, whole(offset, "an offset"))
        else:
            self._place([wanted], place)

    def seek_to_beginning(self, *partitions: Partition) -> None:
        """Continue at the log start offset, in these partitions or in all.

        Examples
        --------
        >>> producer.send_many("orders", [b"tea", b"coffee"]).result()
        2
        >>> with cluster.consumer("orders") as consumer:
        ...     consumer.seek_to_beginning()
        ...     consumer.position(("orders", 0))
        0
        """
        self._reset(partitions, LOG_START)

    def seek_to_end(self, *partitions: Partition) -> None:
        """Continue at the log end offset, like `seek_to_beginning`."""
        self._reset(partitions, LOG_END)

    def _reset(self, partitions: Sequence[Partition], to: int) -> None:
        wanted = self._these_or_all(partitions)
        for one, at in list_offsets(self._core, wanted, to, self._call_seconds).items():
            self._poller.seek(one, at, to)

    def seek_to_time(self, moment: Position, *partitions: Partition) -> None:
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
        since = timestamp_of(moment)
        wanted = self._these_or_all(partitions)
        found = self.offsets_for_times({TopicPartition(*one): since for one in wanted})
        ends = [one for one in wanted if found[TopicPartition(*one)] is None]
        if ends:
            self._reset(ends, LOG_END)
        for one in wanted:
            at = found[TopicPartition(*one)]
            if at is not None:
                self._poller.seek(one, at)

    def offsets_for_times(
        self, moments: Mapping[Partition, Position]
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
        given = mapping_of(moments, "times by partition")
        queries = [(*topic_partition(one), timestamp_of(since)) for one, since in given.items()]
        self._await_metadata({topic for topic, _, _ in queries})
        offsets = self._core.list_offsets(queries, self._call_seconds)
        return {
            TopicPartition(topic, partition): None if at < 0 else at
            for (topic, partition, _), at in zip(queries, offsets, strict=True)
        }

    def beginning_offsets(self, *partitions: Partition) -> dict[TopicPartition, int]:
        """Return the log start offsets of these partitions, or of all that are assigned.

        Examples
        --------
        >>> producer.send_many("orders", [b"tea", b"coffee"]).result()
        2
        >>> with cluster.consumer("orders") as consumer:
        ...     consumer.beginning_offsets()
        {TopicPartition(topic='orders', partition=0): 0}
        """
        return self._listed(partitions, LOG_START)

    def end_offsets(self, *partitions: Partition) -> dict[TopicPartition, int]:
        """Return the offsets after the last readable records, like `beginning_offsets`."""
        return self._listed(partitions, LOG_END)

    def _listed(self, partitions: Sequence[Partition], what: int) -> dict[TopicPartition, int]:
        wanted = self._these_or_all(partitions)
        self._await_metadata({topic for topic, _ in wanted})
        offsets = list_offsets(self._core, wanted, what, self._call_seconds)
        return {TopicPartition(*one): at for one, at in offsets.items()}

    def _await_metadata(self, topics: set[str]) -> None:
        for topic in topics:
            self._core.partitions(topic, self._call_seconds)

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
        wanted = topic_partition(partition)
        self._poller.follow()
        if (ahead := first_offsets(self._poller.ahead).get(wanted)) is not None:
            return ahead
        limit = seconds(timeout, "timeout")
        for _ in attempts(monotonic() + limit, longest=0.001):
            if (at := self._core.state(wanted)[0]) >= 0:
                return at
            self._core.outages.warn()
        late = f"the position in {wanted[0]}-{wanted[1]} was not found within {limit:g} s"
        raise TimeoutError(self._core.outages.explain(late))

    def lag(self, partition: Partition) -> int | None:
        """Return how many offsets of a partition are unread; None before the first fetch.

        Examples
        --------
        >>> producer.send_many("orders", [b"tea", b"coffee"]).result()
        2
        >>> with cluster.consumer("orders", since="earliest") as consumer:
        ...     _ = consumer.poll(timeout=10, max_records=1)
        ...     consumer.lag(("orders", 0))
        1
        """
        wanted = topic_partition(partition)
        self._poller.follow()
        position, high_watermark, stable, _ = self._core.state(wanted)
        position = first_offsets(self._poller.ahead).get(wanted, position)
        if position < 0 or high_watermark < 0:
            return None
        return max(0, (stable if 0 <= stable < high_watermark else high_watermark) - position)

    def pause(self, *partitions: Partition) -> None:
        """Return no records of these partitions from `poll`, until `resume`.

        Examples
        --------
        >>> _ = cluster.create_topic("orders")
        >>> with cluster.consumer("orders") as consumer:
        ...     consumer.pause(("orders", 0))
        ...     consumer.paused()
        ...     consumer.resume(("orders", 0))
        [TopicPartition(topic='orders', partition=0)]
        """
        wanted = topic_partitions(partitions)
        self._poller.follow()
        self._poller.hand_back()
        self._poller.pause(wanted, True)

    def resume(self, *partitions: Partition) -> None:
        """Read these partitions again after `pause`."""
        self._poller.follow()
        self._poller.pause(topic_partitions(partitions), False)

    def paused(self) -> list[TopicPartition]:
        """Return the partitions that are paused."""
        return [TopicPartition(*one) for one in self._core.paused() if one not in self._poller.held]

    def commit(
        self,
        offsets: Mapping[Partition, int | OffsetAndMetadata] | None = None,
        *,
        wait: bool = True,
        timeout: Duration = 30.0,
    ) -> None:
        """Commit offsets for the group, from which its members continue after a rebalance.

        Parameters
        ----------
        offsets : mapping, optional
            For each partition the offset of the next record to read. By default the current
            positions of all assigned partitions.
        wait : bool
            Whether to wait for the group's coordinator. If not, the next `commit` or `close` raises
            an error of this one.
        timeout : str, timedelta or float
            How long it may take, in seconds.

        Raises
        ------
        pabal.errors.KafkaError
            If the coordinator refuses; `UnknownMemberIdError` if the consumer was removed from its
            group, e.g. after ``max_poll_interval_ms``.

        Examples
        --------
        >>> with cluster.consumer(group="kitchen") as consumer:
        ...     _ = cluster.create_topic("orders")
        ...     consumer.assign([("orders", 0)])
        ...     consumer.commit({("orders", 0): 5})
        ...     consumer.committed(("orders", 0))
        OffsetAndMetadata(offset=5, metadata='', leader_epoch=-1)
        """
        if self._group is None:
            raise ValueError("commit() needs a consumer with a group_id")
        limit = seconds(timeout, "timeout")
        waits = flag(wait, "wait")
        deadline = monotonic() + limit
        self._poller.commits.finish(limit if waits else None)
        positions = self._poller.positions() if offsets is None else positions_of(offsets)
        # Lost partitions have no positions any more; the core reports that as an error.
        if positions or (self._poller.has_lost_partitions() and not self._poller.in_listener):
            self._poller.commit(positions, time_until(deadline), wait=waits)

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
        if self._group is None:
            raise ValueError("committed() needs a consumer with a group_id")
        found = self._core.committed([topic_partition(partition)], seconds(timeout, "timeout"))
        _, _, at, epoch, metadata = found[0]
        return None if at < 0 else OffsetAndMetadata(at, metadata, epoch)

    @property
    def member_id(self) -> str:
        """The member's id in its group."""
        return self._core.member()[0]

    def close(self, timeout: Duration = LONGEST_END) -> None:
        """Leave the group and close the consumer. With automatic commits, commit first.

        It waits for the brokers for ``timeout`` seconds at most. Closing it again has no effect.
        If an exception ends the consumer's ``with`` block, the last record of a loop, or the last
        batch of `poll`, is not committed.
        """
        limit = seconds(timeout, "timeout")
        if self._poller.is_closed:
            return
        self._poller.is_closed = True
        _open_consumers.discard(self)
        followers.pop(self._poller.follower, None)
        deadline = monotonic() + limit
        try:
            self._poller.release(limit)
            self._poller.commits.finish(time_until(deadline))
        finally:
            self._poller.ahead.clear()
            self._poller.in_hand = ()
            self._security.close()
            self._core.stop(_BRIEF if self._group is None else max(_BRIEF, time_until(deadline)))

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self._poller.note_exit(error)
        if kind is None:
            self.close()
            return
        with ending.noted_in(error, "closing the consumer"):
            self.close(LONGEST_END if issubclass(kind, Exception) else _BRIEF)

    def __repr__(self) -> str:
        if self._poller.is_closed:
            return f"<pabal.Consumer {self._bootstrap} closed>"
        group = "" if self._group is None else f" group={self._group!r}"
        count = len(self._core.assignment())
        return f"<pabal.Consumer {self._bootstrap}{group} {counted(count, 'partition')}>"


def address_and_topics(given: tuple[Any, ...], keyword: Address) -> tuple[Address, tuple[Any, ...]]:
    """Split a consumer's positional arguments. No topic has a name that ends in ``:PORT``."""
    first = given[0] if given else None
    is_text = isinstance(first, str) and re.search(r":\d+$", first) is not None
    if keyword == "localhost:9092" and (is_text or isinstance(first, ClusterHandle)):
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


def read_batches(
    consumer: Consumer, ranges: Ranges | None = None, *, timeout: Duration
) -> Iterator[list[Record]]:
    """Like `Consumer.read`, in lists of up to ``max_poll_records``; empty ones while it waits."""
    with closing(RangeReader(consumer._poller, ranges, timeout)) as reader:
        while reader.advance():
            yield reader.all_fetched()


def watch_truncations(consumer: Consumer, listener: Callable[[str], None]) -> None:
    """Let polls call ``listener`` with a message when a log has lost records that were read."""
    consumer._poller.on_truncation = listener


_open_consumers: weakref.WeakSet[Consumer] = weakref.WeakSet()


@atexit.register
def _close_open_consumers() -> None:
    ending.begin()
    limit = _BRIEF if ending.was_interrupted() else LONGEST_END
    for consumer in list(_open_consumers):
        try:
            consumer.close(limit)
        except Exception:  # noqa: S110, BLE001 - the interpreter is ending
            pass
