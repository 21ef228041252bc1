"""`Topic`: the handle for a topic's records, partitions and settings."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from contextlib import closing, contextmanager
from datetime import date, timedelta
from functools import partial
from os import PathLike
from typing import TYPE_CHECKING, Any, Unpack, cast, overload
lazy import html

from pabal._base.arguments import (
    INT32,
    LOG_END,
    LOG_START,
    GroupName,
    TopicHandle,
    flag,
    items,
    named,
    text,
    whole,
)
from pabal._base.display import html_table
from pabal._base.duration import Duration, seconds
from pabal._base.guesses import guiding
from pabal._base.local_clusters import OWN_CLIENT_ID
from pabal._base.notices import warn
from pabal._base.real_time import since_1970
from pabal._client import requests
from pabal._client.read_only import check_may_change
from pabal._client.requests import Client
from pabal._protocol.partitions import PartitionState
from pabal.errors import InvalidPartitionsError, PabalError
lazy from pabal._client.producing.partitioners import partition_for
lazy from pabal._client.producing.producer import Headers
lazy from pabal._client.serializing.serializers import Format, Serializer
lazy from pabal._client.settings import Partitioner, PartitionerName
lazy from pabal._client.waits.aio import awaited
lazy from pabal._client.waits.groups import topic_names
lazy from pabal._client.waits.loop import Wait
lazy from pabal._console.live.bench import OwnCluster, Subject
lazy from pabal._console.live.live_picture import LivePicture, group_ids
lazy from pabal._console.live.playlist import playlist_of
lazy from pabal._console.local_cluster import isolated
lazy from pabal._partitioning.picture import Picture
lazy from pabal._partitioning.topic_picture import chosen_partitions, picture_of
lazy from pabal._protocol.positions import position_in
lazy from pabal._rows import changes
lazy from pabal.admin._group import Group, group_of
lazy from pabal.cluster._backend import Backend
lazy from pabal.cluster._broker import Broker
lazy from pabal.cluster._partition import Partition, partition_of
lazy from pabal.cluster._playing import Pace, play
lazy from pabal.tables import FrameOptions, ReadOptions, Row, Rows, TopicConfig, WaitOptions
lazy from pabal.tables._clearing import clear
lazy from pabal.tables._files.text_lines import check_encoding
lazy from pabal.tables._options import Filter, HeadOptions, check_options, is_of_polars
lazy from pabal.tables._playing.player import Player
lazy from pabal.tables._reading.arrivals import Arrivals
lazy from pabal.tables._reading.bookmarks import Bookmark
lazy from pabal.tables._reading.scan import Scan
lazy from pabal.tables._reading.searching import search_by_function, search_by_polars
lazy from pabal.tables._row import has_row
lazy from pabal.tables._search.report import Found
lazy from pabal.tables._search.topic_search import search
lazy from pabal.tables._writing.chunks import Key
lazy from pabal.tables._writing.topic_writer import TopicWriter
lazy from pabal.tables._writing.writing import chooses_partitioner

if TYPE_CHECKING:
    import polars

    from pabal.tables._reading.frame_reading import FrameReader
    from pabal.tables._reading.streaming import TopicStreams

__all__ = ["PartitionState", "Topic"]


@guiding()
class Topic(TopicHandle):
    """An existing topic of pabal or Apache Kafka, which can be used like a table.

    Get one from ``cluster.topic(name)``; `pabal.Cluster.connect` gives a cluster that runs
    elsewhere. Reading does not use a consumer group or commit offsets unless you pass ``group``.

    Examples
    --------
    >>> orders = cluster.create_topic("orders", partitions=2)
    >>> orders.write([{"guest": "ann", "cups": 2}], key="guest")
    1
    >>> same = cluster.topic("orders")
    >>> same.partitions, len(same), same.tail().values
    (2, 1, [{'guest': 'ann', 'cups': 2}])
    """

    _name: str
    _id: str
    _site: Backend
    _written: changes.Headers = ()  # Of the last write; an empty frame leaves no other trace.
    _owner: object = None
    _streams: TopicStreams | None = None

    def __init__(self, *_: object, **__: object) -> None:
        raise TypeError("get a topic from a cluster: pabal.Cluster.connect(address).topic(name)")

    def _admin(self) -> Client:
        return self._site.admin()

    def _login(self, options: Mapping[str, object]) -> dict[str, Any]:
        """The arguments of a client."""
        self._admin()  # Raises if the cluster is closed.
        return {"client_id": OWN_CLIENT_ID} | self._site.client_arguments(options)

    @property
    def name(self) -> str:
        """The topic's name."""
        return self._name

    @property
    def id(self) -> str:
        """The topic's id. A topic that is deleted and created again gets a new one."""
        return self._id

    @property
    def partitions(self) -> int:
        """The current number of partitions."""
        return len(self.describe())

    @property
    def replication_factor(self) -> int:
        """The number of replicas of each partition; the smallest if they differ."""
        return min(len(state.replicas) for state in self.describe())

    @property
    def schema(self) -> polars.Schema:
        """The columns of `to_polars` and their types. It reads all records, but keeps none.

        Examples
        --------
        >>> _ = cluster.create_topic("orders").write([{"cups": 2}])
        >>> cluster.topic("orders").schema["cups"]
        Int64
        """
        with self._frames(None, {}) as reader:
            empty: polars.DataFrame = reader.to_polars(lambda rows: rows.clear())
        return empty.schema

    def partition(self, index: int) -> Partition:
        """Partition ``index``: its current state, and the methods that read its records.

        Raises
        ------
        IndexError
            If the topic has no such partition.
        """
        wanted = whole(index, "a partition's number", -INT32, INT32)
        states = self.describe()
        for state in states:
            if state.index == wanted:
                return partition_of(self, state)
        raise IndexError(f"{self._name} has no partition {wanted}; it has {len(states)}")

    def describe(self, *, timeout: Duration = 30.0) -> tuple[PartitionState, ...]:
        """The current state of all partitions, in order."""
        admin = self._admin().within(seconds(timeout, "timeout"))
        return requests.topics.describe(admin, self._name).partitions

    def leader(self, partition: int = 0) -> Broker:
        """The broker that leads a partition; a `RemoteBroker` if the cluster runs elsewhere.

        Raises
        ------
        IndexError
            If the topic has no such partition, or the partition has no leader.

        Examples
        --------
        >>> from pabal import Cluster
        >>> with Cluster(brokers=3) as cluster:
        ...     orders = cluster.create_topic("orders", partitions=6)
        ...     orders.leader(5).kill()
        """
        leader = self.partition(partition).leader
        if leader < 0:
            raise IndexError(f"{self._name}-{partition} has no leader")
        return cast("Broker", self._site.broker(leader))  # So that type checkers accept kill().

    def offsets(self, *, timeout: Duration = 30.0) -> tuple[tuple[int, int], ...]:
        """The log start offset and the log end offset of each partition.

        Examples
        --------
        >>> cluster.create_topic("orders", partitions=2).offsets()
        ((0, 0), (0, 0))
        """
        admin = self._admin().within(seconds(timeout, "timeout"))
        starts = requests.offsets.of_topic(admin, self._name, LOG_START)
        ends = requests.offsets.of_topic(admin, self._name, LOG_END, starts)
        return tuple(zip(starts.values(), ends.values(), strict=True))

    def size_bytes(self, *, timeout: Duration = 30.0) -> int:
        """The disk space of the topic's records on all brokers, after compression.

        Each replica counts. The replicas of a broker that is down are left out, with a warning.
        It needs the permission to describe the cluster.

        Examples
        --------
        >>> orders = cluster.create_topic("orders")
        >>> _ = orders.write([bytes(1000)])
        >>> orders.size_bytes() > 1000
        True
        """
        admin = self._admin().within(seconds(timeout, "timeout"))
        return requests.replicas.size_of_topic(admin, requests.topics.describe(admin, self._name))

    def groups(self, *, timeout: Duration = 30.0) -> dict[str, Group]:
        """The groups that have an offset in the topic, or a member that reads it, by id.

        It includes the groups of queues, but only groups that the user may describe.

        Examples
        --------
        >>> orders = cluster.create_topic("orders")
        >>> _ = cluster.group("kitchen").reset(orders, to="earliest")
        >>> orders.groups()
        {'kitchen': <pabal.Group 'kitchen'>}
        """
        admin = self._admin().within(seconds(timeout, "timeout"))
        readers = requests.lag.readers_of(admin, self._name)
        return {name: group_of(self._admin, self._login, name) for name in readers}

    @overload
    def partition_for(self, key: str | bytes | int) -> int: ...
    @overload
    def partition_for(
        self,
        key: object,
        *,
        partitioner: PartitionerName | Partitioner | None = ...,
        key_serializer: Serializer | Format | None = ...,
    ) -> int | None: ...
    def partition_for(
        self,
        key: object,
        *,
        partitioner: PartitionerName | Partitioner | None = None,
        key_serializer: Serializer | Format | None = None,
    ) -> int | None:
        """The partition to which `write` sends a key; None if the partitioner ignores this key.

        It depends on the arguments and the number of partitions, and not on the topic's records.
        A key of several fields is a dict.

        Examples
        --------
        >>> flights = cluster.create_topic("flights", partitions=6)
        >>> flights.partition_for("B6"), flights.partition_for("B6", partitioner="librdkafka")
        (0, 5)
        """
        if type(key) is tuple and key_serializer is None:
            raise ValueError(
                f"the key {key!r} does not name its fields: pass a dict for a key of "
                "write(key=[...]), or a list for a JSON array"
            )
        data = self._writer().key_bytes(key, key_serializer)
        return partition_for(
            data, self.partitions, partitioner=partitioner or "java", topic=self._name
        )

    def _writer(self) -> TopicWriter:
        return TopicWriter(self._name, self._admin, self._login, self._site.registry)

    def write(
        self,
        data: object,
        *,
        key: Key = None,
        keys: Iterable[object] | None = None,
        time: str | date | None = None,
        check_times: bool = True,
        partition: int | None = None,
        headers: Headers | None = None,
        key_serializer: Serializer | Format | None = None,
        value_serializer: Serializer | Format | None = None,
        **options: Any,
    ) -> int:
        """Append a record for each row, and return their number when the brokers have them all.

        Parameters
        ----------
        data : frame, iterable, dict or path
            A frame of Polars, pandas, Arrow or DuckDB; dicts, dataclasses, plain values or records;
            one dict; or the path of a CSV, JSON lines or Parquet file. Rows become JSON objects,
            text and bytes stay as they are, and None is a tombstone. Records that you have read
            from a topic keep their format, and their partitions if this topic has equally many. A
            `Topic` is copied like that. The rows of a topic's frame keep their keys and timestamps.
            The rows of an iterator are sent as they come.
        key : str, list of str or callable, optional
            The field or fields with the key, or a function of a row. The value keeps these fields.
            A nested field has a dotted name, such as ``"data.id"``.
        keys : iterable, optional
            Instead of ``key``, one key for each row. For a pandas series, the keys are its labels.
        time : str or datetime, optional
            The field with the record's time, or one time for all records; by default now. A time
            without a zone is local, and a number counts milliseconds since 1970.
        check_times : bool
            Whether to refuse a time that the topic's retention has passed, or that looks like
            another unit.
        partition : int, optional
            The partition of all records.
        headers : mapping or pairs, optional
            The headers of every record.
        key_serializer, value_serializer : str or callable, optional
            Serializers such as a `pabal.schemas.AvroSerializer`. By default, the topic's schema in
            the registry is used if it has one, and otherwise text and JSON.
            `pabal.serializers.key_like` spells keys as another writer does.
        **options
            `pabal.tables.FileOptions`, and the settings of `pabal.Producer`, e.g. ``partitioner``.

        Raises
        ------
        TypeError, ValueError
            If a row cannot be written. The message has its index or its line. Also if the topic's
            keys clearly have another spelling or hash; the message has the arguments that fit them.
        pabal.errors.KafkaError
            If the brokers refuse a record. Like any other error, it says which rows have arrived;
            its attribute ``arrived`` lists the ranges of their indexes.

        Examples
        --------
        >>> orders = cluster.create_topic("orders")
        >>> orders.write([{"guest": "ann", "cups": 2}, {"guest": "bob", "cups": 1}], key="guest")
        2
        >>> orders.write([None], keys=["ann"])
        1
        >>> orders.read(latest=True).keys
        ['bob']
        """
        sender = self._writer().write(
            data._scan(None, {}) if isinstance(data, Topic) else data,
            key=key,
            keys=keys,
            time=time,
            check_times=check_times,
            partition=partition,
            headers=headers,
            key_serializer=key_serializer,
            value_serializer=value_serializer,
            options=options,
        )
        self._written = sender.headers
        return sender.count

    def play(
        self,
        data: object,
        *,
        rate: float | None = None,
        time: str | None = None,
        speed: float | None = None,
        key: Key = None,
        repeat: bool = True,
        producer: object = None,
        key_serializer: Serializer | Format | None = None,
        value_serializer: Serializer | Format | None = None,
        **options: Any,
    ) -> Player:
        """Send rows in the background, at a rate or at their recorded pace, and return at once.

        Each record gets the time at which it is sent. Use the result in a ``with`` block, or call
        its `pabal.tables.Player.stop`.

        Parameters
        ----------
        data, key, key_serializer, value_serializer
            As for `write`.
        rate : float, optional
            The records per second.
        time : str, optional
            Instead of a rate, the field whose times give the pace; a number is milliseconds.
            Records of a topic bring their own. A row older than the one before follows at once.
        speed : float, optional
            How many times as fast as recorded the rows are sent.
        repeat : bool
            Whether to begin again after the last row. An iterator is always read only once.
        producer : object, optional
            Your own producer of pabal, confluent-kafka or kafka-python, or a function of a key and
            a value. It gets them as bytes, and chooses their partitions. It is not closed.
        **options
            `pabal.tables.FileOptions`, and without ``producer`` the settings of `pabal.Producer`.

        Examples
        --------
        >>> orders = cluster.create_topic("orders")
        >>> with orders.play([{"guest": "ann"}, {"guest": "bob"}], key="guest", rate=100):
        ...     _ = cluster.wait_until(lambda: len(orders) >= 3)
        >>> orders.head(3).keys
        ['ann', 'bob', 'ann']
        """
        check_may_change(self._login({}), f"writing to {self._name}")
        pace = Pace.checked(rate, time, speed, repeat)
        described = requests.topics.describe(self._admin().within(30.0), self._name)
        writer = self._writer()
        recipe = writer.recipe(key, time, key_serializer, value_serializer)
        is_placed = producer is not None or chooses_partitioner(options)
        check = writer.key_check(recipe, described, has_keys=key is not None, is_placed=is_placed)
        rows = data.read() if isinstance(data, Topic) else data
        return play(self._site, recipe, check, rows, pace, producer, options)

    def read(self, where: Filter = None, **options: Unpack[ReadOptions]) -> Rows:
        """Read and decode all records that the topic has now. The result displays as a table.

        Each partition's records keep their order, and the partitions are merged by timestamp.
        With ``group=``, call it in that group's ``with`` block, whose end **commits** the rows.

        Parameters
        ----------
        where : str, Expr or callable, optional
            A text filter, a Streams or Polars expression, or a function of a `pabal.tables.Row`.
        **options
            ``partition``, ``since``, ``until``, ``latest``...: see `pabal.tables.ReadOptions`.

        Raises
        ------
        pabal.serializers.SerializationError
            If a deserializer refuses a record. The message has its partition and offset.
        pabal.errors.PabalError
            If a partition cannot be read.

        Examples
        --------
        >>> orders = cluster.create_topic("orders")
        >>> orders.write([{"cups": 1}, {"cups": 3}])
        2
        >>> [(row.offset, row.value) for row in orders.read("cups > 2", since="1h")]
        [(1, {'cups': 3})]
        """
        self._check_may_commit(options)
        scan = self._scan(where, options)
        rows = Rows(scan.listed_rows())
        scan.commit()
        return rows

    def head(self, limit: int = 5, where: Filter = None, **options: Unpack[HeadOptions]) -> Rows:
        """The first ``limit`` records of `read`.

        With ``group=``, call it in that group's ``with`` block, whose end **commits** the rows.

        Examples
        --------
        >>> producer.send_many("orders", ["tea", "coffee", "mate"]).result()
        3
        >>> cluster.topic("orders").head(2).values
        ['tea', 'coffee']
        """
        return self.read(where, limit=whole(limit, "limit"), **options)

    def tail(self, limit: int = 5, where: Filter = None, **options: Unpack[HeadOptions]) -> Rows:
        """The last ``limit`` records, the newest at the end. It reads the partitions backwards.

        Records with the same timestamp, such as those of one `write`, are sorted by partition.
        It takes no ``group=``, and commits nothing.

        Examples
        --------
        >>> producer.send_many("orders", ["tea", "coffee", "mate"]).result()
        3
        >>> cluster.topic("orders").tail(2).values
        ['coffee', 'mate']
        """
        scan = self._scan(where, {**options, "limit": whole(limit, "limit")})
        return Rows(scan.listed_rows(backwards=True))[::-1]

    def count(self, where: Filter = None, **options: Unpack[ReadOptions]) -> int:
        """The number of records that `read` would return; ``len(topic)`` counts all.

        It fetches the records, because compaction and transactions leave offsets without one.
        With ``group=``, it counts what that group has not read, and commits nothing.

        Examples
        --------
        >>> producer.send_many("orders", ["tea", "coffee", "mate"]).result()
        3
        >>> cluster.topic("orders").count(since=1)
        2
        """
        return self._scan(where, options).count()

    def to_polars(self, where: Filter = None, **options: Unpack[FrameOptions]) -> polars.DataFrame:
        """The records as a frame: partition, offset, timestamp, key and a column for each field.

        The rows are in order of partition and offset. It needs pyarrow.
        With ``group=``, call it in that group's ``with`` block, whose end **commits** the rows.

        Parameters
        ----------
        where : str, Expr or callable, optional
            A text filter, a Streams or Polars expression, or a function of a `pabal.tables.Row`.
        **options
            Those of `read`, and ``metadata``, ``columns`` and ``schema``: see
            `pabal.tables.FrameOptions`.

        Raises
        ------
        pabal.serializers.SerializationError
            If a record does not fit the columns. The message has its partition, offset and field.

        Examples
        --------
        >>> import polars
        >>> frame = polars.DataFrame({"guest": ["ann", "bob"], "cups": [2, None]})
        >>> orders = cluster.create_topic("orders")
        >>> orders.write(frame, key="guest")
        2
        >>> orders.to_polars().columns
        ['partition', 'offset', 'timestamp', 'key', 'guest', 'cups']
        >>> orders.to_polars(metadata=False).equals(frame)
        True
        """
        with self._frames(where, options) as reader:
            frame: polars.DataFrame = reader.to_polars()
        return frame

    def scan_polars(
        self, where: Filter = None, *, sample: bool = True, **options: Unpack[FrameOptions]
    ) -> polars.LazyFrame:
        """Like `to_polars`, as a lazy frame, which reads only what a query needs.

        This call fixes the frame's columns. If the records declare their columns, it parses only a
        few values to find them; with ``sample=False``, it parses all. Each query then reads up to
        the topic's current end.
        It takes neither ``limit``, ``group`` nor ``positions``, and commits nothing.

        Examples
        --------
        >>> import polars as pl
        >>> _ = cluster.create_topic("orders").write([{"cups": 1}, {"cups": 3}])
        >>> orders = cluster.topic("orders").scan_polars()
        >>> orders.filter(pl.col("cups") > 2).select("offset", "cups").collect().rows()
        [(1, 3)]
        """
        def new_scan() -> Scan:
            reader, scan = self._frame_reader(where, options)
            if is_of_polars(where):
                reader.narrow(scan)
            return scan

        for name in ("limit", "group", "positions"):
            if options.get(name) is not None:
                raise TypeError(f"a lazy frame takes no {name}: use to_polars({name}=...)")
        streams, reader = self._planned(options, flag(sample, "sample"))
        frame: polars.LazyFrame = streams.lazy_frame(reader, new_scan)
        return frame

    def to_pandas(self, where: Filter = None, **options: Unpack[FrameOptions]) -> Any:
        """Like `to_polars`, as a ``pandas.DataFrame``.

        With ``group=``, call it in that group's ``with`` block, whose end **commits** the rows.

        Examples
        --------
        >>> _ = producer.send("orders", b'{"cups": 2}').result()
        >>> cluster.topic("orders").to_pandas(columns=["offset", "cups"])
           offset  cups
        0       0     2
        """
        with self._frames(where, options) as reader:
            return reader.to_pandas()

    def to_arrow(self, where: Filter = None, **options: Unpack[FrameOptions]) -> Any:
        """Like `to_polars`, as a ``pyarrow.Table``.

        With ``group=``, call it in that group's ``with`` block, whose end **commits** the rows.

        Examples
        --------
        >>> _ = producer.send("orders", b'{"cups": 2}').result()
        >>> cluster.topic("orders").to_arrow(metadata=False).schema
        cups: int64
        """
        with self._frames(where, options) as reader:
            return reader.to_arrow()

    def to_parquet(
        self, path: str | PathLike[str], where: Filter = None, **options: Unpack[FrameOptions]
    ) -> None:
        """Save the table of `to_arrow` as a Parquet file, without holding it in memory.

        An existing file is replaced only when the new one is complete.
        With ``group=``, it **commits** the offsets of that group.

        Examples
        --------
        >>> import tempfile
        >>> _ = cluster.create_topic("orders").write([{"cups": 2}])
        >>> with tempfile.TemporaryDirectory() as folder:
        ...     cluster.topic("orders").to_parquet(f"{folder}/orders.parquet", since="1h")
        """
        from pabal.tables._files.exporting import export, write_parquet

        with self._frames(where, options, is_export=True) as reader:
            export(reader, path, write_parquet)

    def to_csv(
        self,
        path: str | PathLike[str],
        where: Filter = None,
        *,
        encoding: str = "utf-8",
        **options: Unpack[FrameOptions],
    ) -> None:
        """Like `to_parquet`, as a CSV file with a header line.

        For Excel, pass ``encoding="utf-8-sig"``, or a local encoding such as ``"cp949"``.
        With ``group=``, it **commits** the offsets of that group.

        Raises
        ------
        ValueError
            If a column has lists, objects, bytes or durations, or the encoding lacks a character.

        Examples
        --------
        >>> import tempfile
        >>> _ = cluster.create_topic("orders").write([{"cups": 2}])
        >>> with tempfile.TemporaryDirectory() as folder:
        ...     cluster.topic("orders").to_csv(f"{folder}/orders.csv", metadata=False)
        """
        from pabal.tables._files.exporting import export, write_csv

        check_encoding(text(encoding, "encoding"))
        with self._frames(where, options, is_export=True) as reader:
            export(reader, path, partial(write_csv, encoding=encoding))

    def __arrow_c_stream__(self, requested_schema: object = None) -> object:
        """Stream the columns of `to_arrow`, so that DuckDB can query the topic by its variable."""
        streams, reader = self._planned({}, takes_text=True)
        return streams.arrow_stream(reader).__arrow_c_stream__(requested_schema)

    def __arrow_c_schema__(self) -> object:
        """The columns of that stream. Without it, DuckDB would read all records for `schema`."""
        streams, reader = self._planned({}, takes_text=True)
        return streams.arrow_stream(reader).schema.__arrow_c_schema__()

    def _planned(
        self, options: FrameOptions, sample: bool = True, *, takes_text: bool = False
    ) -> tuple[TopicStreams, FrameReader]:
        from pabal.tables._reading.streaming import TopicStreams

        self._streams = self._streams or TopicStreams()
        current_id = requests.topics.describe(self._admin(), self._name).id
        reader, scan = self._frame_reader(None, options)
        reader.takes_text = takes_text
        source = current_id, repr(options), takes_text
        return self._streams, self._streams.plan(reader, scan, source, sample)

    def __iter__(self) -> Iterator[Row]:
        """Yield the records of `read` one by one, without keeping them in memory."""
        return self._rows({})

    def _rows(self, options: ReadOptions) -> Iterator[Row]:
        scan = self._scan(None, options)
        scan.shows_progress = False  # The loop may print.
        return scan.rows()

    def __contains__(self, row: object) -> bool:
        return has_row(self, row)

    def __len__(self) -> int:
        return self.count()

    def __bool__(self) -> bool:
        return True  # Also without records.

    def _scan(self, where: Filter, options: ReadOptions) -> Scan:
        if is_of_polars(where):
            from pabal.tables._reading.frame_reading import FrameReader  # It needs pyarrow.

            scan = self._scan(None, options)
            scan.bookmark.where = where
            FrameReader(scan, where=where).narrow(scan)
            return scan
        self._complete(options)
        return Scan(self._name, self._login({}), where, options, self._admin)

    def wait_for(
        self,
        count: int = 1,
        where: Filter = None,
        *,
        timeout: Duration = 30.0,
        **options: Unpack[WaitOptions],
    ) -> Rows:
        """Wait until the topic has at least ``count`` records, and return all its records.

        Records from before the call count too. They are decoded and ordered as by `read`.
        It takes no ``group=``, and commits nothing.

        Parameters
        ----------
        count : int
            The number of records to wait for.
        where : str, Expr or callable, optional
            Count and return only the records that match this filter. A function gets each `Row`.
        timeout : timedelta, str or float
            How long to wait, in seconds.
        **options
            ``key``, ``partition``, ``since``...: see `pabal.tables.WaitOptions`.

        Raises
        ------
        TimeoutError
            If there are too few in time. The message shows what the topic has instead.
        ValueError
            In its place, if the filter has met a record that it cannot judge, or names a field
            that no record has.

        Examples
        --------
        >>> orders = cluster.create_topic("orders")
        >>> _ = producer.send_many("orders", ['{"cups": 1}', '{"cups": 3}'])
        >>> orders.wait_for(2).values
        [{'cups': 1}, {'cups': 3}]
        >>> orders.wait_for(where="cups > 2")[0].offset
        1
        """
        __tracebackhide__ = True
        if isinstance(count, str) or callable(count):
            raise TypeError("count must be a number: pass a filter as where=")
        if not whole(count, "count"):
            raise ValueError("wait_for(0) cannot fail: use assert_count(0) for an empty topic")
        wait = Wait(self._admin, "topic.wait_for", timeout)
        with closing(self._arrivals(where, options)) as arrivals:
            return arrivals.at_least(count, wait)

    def assert_count(
        self,
        count: int,
        where: Filter = None,
        *,
        after: str | Group | None = None,
        inputs: Iterable[str | Topic] = (),
        timeout: Duration = 30.0,
        **options: Unpack[WaitOptions],
    ) -> Rows:
        """Wait for exactly ``count`` records, and return them. It fails if there are more.

        It also waits until no transaction is open in the topic, since that may add records.
        It takes no ``group=``, and commits nothing.

        Parameters
        ----------
        after : str or Group, optional
            The application's group. The records are counted once it has committed all its input.
            Leave it out only if the application has finished and flushed its producer.
        inputs : list of str or Topic
            The topics that ``after`` has to commit; by default as in `Group.wait_until_committed`.
        where, timeout, **options
            As for `wait_for`.

        Raises
        ------
        AssertionError
            If there are more records. The message shows them.
        TimeoutError
            If there are too few in time, or the group does not commit.
        ValueError
            If the filter cannot judge a record, or in the end names a field that no record has.

        Examples
        --------
        >>> orders = cluster.create_topic("orders")
        >>> _ = orders.write(["tea", "tea"])
        >>> orders.assert_count(1)
        Traceback (most recent call last):
          ...
        AssertionError: orders should have 1 record, but it has 2:...
        """
        __tracebackhide__ = True
        count = whole(count, "count")
        wait = Wait(self._admin, "topic.assert_count", timeout)
        if after is not None and not isinstance(after, Group):
            after = group_of(self._admin, self._login, text(after, "after, a group or its id,"))
        if (names := topic_names(items(named(inputs), "inputs"))) and after is None:
            raise TypeError("inputs are the topics of a group: name that in after=")
        with closing(self._arrivals(where, options)) as arrivals:
            return arrivals.exactly(count, wait, after, names)

    @property
    def aio(self) -> AsyncTopic:
        """Reads, writes and waits as coroutines: ``await topic.aio.wait_for(3)``."""
        return AsyncTopic(self)

    def _arrivals(self, where: Filter, options: WaitOptions) -> Arrivals:
        self._complete(options)
        return Arrivals(self._name, self._login({}), where, options)

    def _complete(self, options: Any) -> None:
        """Add the registry. Durations count back from the cluster's clock, as timestamps do."""
        if isinstance(since := options.get("since"), timedelta) and since < timedelta():
            warn(f"since counts back from now, so a negative duration is {-since} in the future")
        options.setdefault("registry", self._site.registry)
        ahead = timedelta(seconds=round(self._site.now() - since_1970()))
        for name in options.keys() & {"since", "until"} if ahead else ():
            given = options[name]
            place = position_in(given) if isinstance(given, str) else given
            if isinstance(place, timedelta):
                options[name] = place - ahead

    def _check_may_commit(self, options: ReadOptions, *, is_export: bool = False) -> None:
        if (group := options.get("group")) is not None:
            action = f"reading with group={named(group)!r}, which commits its offsets,"
            check_may_change(self._login({}), action)
            if not is_export:  # A complete file leaves nothing for the caller to do.
                Bookmark(self._name, self._admin, options).check_block()

    @contextmanager
    def _frames(
        self, where: Filter, options: FrameOptions, *, is_export: bool = False
    ) -> Iterator[FrameReader]:
        self._check_may_commit(options, is_export=is_export)
        reader, scan = self._frame_reader(where, options)
        yield reader
        scan.commit()

    def _frame_reader(self, where: Filter, options: FrameOptions) -> tuple[FrameReader, Scan]:
        from pabal.tables._reading.frame_reading import FrameReader

        check_options(options, FrameOptions)
        options = options.copy()
        columns, schema = options.pop("columns", None), options.pop("schema", None)
        metadata = options.pop("metadata", True)
        scan = self._scan(None if is_of_polars(where) else where, options)
        scan.bookmark.where = where
        expression = where if is_of_polars(where) else None
        return FrameReader(scan, self._written, columns, schema, metadata, expression), scan

    def search(self, where: Filter = None, *, limit: int | None = 20, **options: Any) -> Found:
        """The newest records that match a filter of `read`, as a list with a ``report``.

        `pabal.search.Search` lists the other options, such as ``order``, ``start`` and ``key``.
        It takes no ``group=``, and commits nothing.

        Examples
        --------
        >>> producer.send_many("orders", [b'{"amount": 80}', b'{"amount": 120}']).result()
        2
        >>> [record.value for record in cluster.topic("orders").search("amount > 100")]
        [b'{"amount": 120}']
        """
        self._complete(options)
        arguments: dict[str, Any] = self._login(options) | {"limit": limit}
        if is_of_polars(where):
            return search_by_polars(self._name, where, arguments, self._admin)
        if callable(where):
            return search_by_function(self._name, where, arguments)
        return search(topic=self._name, where=where, **arguments)

    def plot(
        self,
        group: str | Group | None = None,
        *,
        partitions: Iterable[int] | None = None,
        replicas: bool = False,
    ) -> Picture:
        """A picture of the records in the partitions, with the positions of a group.

        With ``group=``, the picture shows that group's offsets. It commits nothing. If there are
        more records than fit, it shows which keys fill each partition, judging by a sample.

        Parameters
        ----------
        group : str or Group, optional
            Adds each partition's member, committed offset and lag.
        partitions : iterable of int, optional
            The partitions to draw; by default the fullest 24, or fewer with ``replicas=True``.
        replicas : bool
            Draws each replica's own log under its broker, with the leader, the in-sync replicas
            and the high watermark. This works while brokers are down.

        Examples
        --------
        >>> orders = cluster.create_topic("orders", partitions=2)
        >>> "orders" in repr(orders.plot())
        True
        >>> _ = orders.write(["tea"], keys=["ann"])
        >>> print(orders.plot(replicas=True))
        orders: 1 record in 2 partitions, skew 2.00
        BROKER  PARTITION  REPLICA  LOG        HIGH WATERMARK  OFFSET:KEY
        0       0          leader   log end 1  1               0:ann
        0       1          leader   log end 0  0
        """
        admin, login, replicas = self._admin(), self._login({}), flag(replicas, "replicas")
        cut_off = []
        if replicas and (cluster := self._own_cluster()):
            cut_off = isolated(cluster)
        return picture_of(
            admin, login, self._name, group, partitions, replicas=replicas, cut_off=cut_off
        )

    def live(
        self,
        groups: GroupName | Iterable[GroupName] | None = None,
        *,
        partitions: Iterable[int] | None = None,
        data: object = None,
        key: Key = None,
        **options: Any,
    ) -> LivePicture:
        """A moving picture for a notebook: the producer, the brokers' replicas and the consumers.

        Make it the last expression of a cell. Its buttons act on the real cluster, and each click
        shows the Python that does the same. Four things to try:

        - **A rebalance.** Click *Add a consumer* twice. The two share the partitions.
        - **A redelivery.** Click *Add a consumer* and *Send*. While the consumer's position is
          ahead of its commit, click *Crash*, and then *Add a consumer*.
        - **A failover**, with three brokers. Click *Kill* on a leader, and later *Start*.
        - **A lost record**, with three brokers. Choose *acks 1*, and click *Cut off its leader and
          send*. Click *Reconnect* once another broker leads. With *acks all*, nothing is lost.

        The picture ends when you click *Close*, run its cell again, or delete the topic. It then
        stops its consumers, and brings back the brokers that it has killed or cut off. A saved
        notebook shows a still copy. On a cluster from `pabal.Cluster.connect`, the picture sends
        no records and commits nothing. The buttons need ``pip install anywidget``.

        Parameters
        ----------
        groups : str, Group or list of them, optional
            One or two groups. By default the first two with commits in the topic, or a new one.
        partitions : iterable of int, optional
            The partitions to draw; by default the fullest, up to 24 replicas in all.
        data : frame, iterable, dict or path, optional
            Rows as for `write`. *Keep sending* then sends the first 50,000, again and again.
        key : str, list of str or callable, optional
            Their key, as for `write`. A click in the picture chooses another column.
        **options
            `pabal.tables.FileOptions`, if ``data`` is a file.

        Examples
        --------
        >>> cluster.create_topic("orders", partitions=3).live(groups=["billing", "audit"])
        <live picture of orders; display it in a notebook>
        """
        name, site, cluster = self._name, self._site, self._own_cluster()
        shown = chosen_partitions(requests.topics.describe(self._admin(), name), partitions)
        ids = group_ids(self._admin(), name, groups, can_add=cluster is not None)
        rows = playlist_of(name, iter(data) if isinstance(data, Topic) else data, key, options)
        return LivePicture(Subject(name, ids, shown, site, self._login({}), cluster, rows))

    def _own_cluster(self) -> OwnCluster | None:
        """The cluster, if this process runs its brokers."""
        return cast("OwnCluster", self._site.owner) if self._site.brokers else None

    @property
    def config(self) -> TopicConfig:
        """The topic's settings, as a mapping that can be changed.

        Examples
        --------
        >>> orders = cluster.create_topic("orders")
        >>> orders.config["cleanup.policy"] = "compact"
        >>> orders.config["cleanup.policy"]
        'compact'
        """
        return TopicConfig(self._admin, self._name)

    def clear(self, *, force: bool = False, timeout: Duration = 30.0) -> None:
        """Delete all records. The topic keeps its settings, and its offsets continue.

        For a compacted topic, ``cleanup.policy`` is changed during the call, as Kafka requires.
        The topics in which brokers and services keep their state need ``force``.

        Examples
        --------
        >>> producer.send_many("orders", ["tea", "coffee"]).result()
        2
        >>> cluster.topic("orders").clear()
        >>> cluster.topic("orders").offsets()
        ((2, 2),)
        """
        check_may_change(self._login({}), f"clearing {self._name}")
        clear(self._admin(), self._name, seconds(timeout, "timeout"), force=force)
        self._keys = None

    def add_partitions(
        self, total: int, *, dry_run: bool = False, force: bool = False, timeout: Duration = 30.0
    ) -> None:
        """Raise the number of partitions to ``total``, and return when each has a leader.

        Existing records stay where they are, but keys are spread over the new number of
        partitions: see `pabal.explore`. With ``dry_run``, the brokers only check the request.
        ``force`` is as in `clear`.

        Raises
        ------
        pabal.errors.InvalidPartitionsError
            If the topic has that many partitions already.
        """
        admin = self._admin().within(seconds(timeout, "timeout"))
        total, is_trial = whole(total, "total", -INT32, INT32), flag(dry_run, "dry_run")
        requests.own_topics.guard(admin, "add partitions to", [self._name], force)
        self._site.await_fencing(admin)
        try:
            requests.topics.add_partitions(admin, self._name, total, validate_only=is_trial)
        except InvalidPartitionsError as error:
            if not 0 < total <= (count := self.partitions):
                raise
            way = f"To add {total} more, write topic.add_partitions(total={count + total})"
            raise InvalidPartitionsError(f"{error} {way}") from None

    def delete(self, *, force: bool = False, timeout: Duration = 30.0) -> None:
        """Delete the topic with all its records. ``force`` is as in `clear`."""
        limit = seconds(timeout, "timeout")
        requests.own_topics.guard(self._admin().within(limit), "delete", [self._name], force)
        self._site.delete_topic(self._name, limit)

    def __repr__(self) -> str:
        return f"<pabal.Topic {self._name!r} id={self._id}>"

    def _repr_html_(self) -> str:
        try:
            partitions = zip(self.describe(timeout=1), self.offsets(timeout=1), strict=True)
        except (PabalError, RuntimeError) as error:  # A topic can be shown while brokers are down.
            return f"<b>{html.escape(self._name)}</b>: {html.escape(str(error))}"
        return html_table(
            self._name,
            ("partition", "leader", "replicas", "in sync", "log start", "log end"),
            [
                (state.index, state.leader, _ids(state.replicas), _ids(state.isr), start, end)
                for state, (start, end) in partitions
            ],
        )


@guiding()
class AsyncTopic:
    """Methods of a `Topic` with the same arguments. They do not block the event loop.

    Cancelling ends a wait, but a read or write that has begun runs to its end.
    """

    def __init__(self, topic: Topic) -> None:
        self.write = awaited(topic.write)
        self.read = awaited(topic.read)
        self.head = awaited(topic.head)
        self.tail = awaited(topic.tail)
        self.count = awaited(topic.count)
        self.to_polars = awaited(topic.to_polars)
        self.to_pandas = awaited(topic.to_pandas)
        self.to_arrow = awaited(topic.to_arrow)
        self.to_parquet = awaited(topic.to_parquet)
        self.to_csv = awaited(topic.to_csv)
        self.wait_for = awaited(topic.wait_for)
        self.assert_count = awaited(topic.assert_count)


def topic_of(backend: Backend, name: str, topic_id: str) -> Topic:
    """Return a topic of a cluster, without a request."""
    topic = Topic.__new__(Topic)
    topic._site, topic._name, topic._id = backend, name, topic_id
    topic._owner = backend.owner
    return topic


def scan_of(topic: Topic, options: ReadOptions) -> Scan:
    """Return a scan of the records that the options choose."""
    return topic._scan(None, options)


def admin_of(topic: Topic) -> Client:
    """Return the client with which a topic sends its requests."""
    return topic._admin()


def _ids(brokers: tuple[int, ...]) -> str:
    return ", ".join(map(str, brokers))
