"""A stream processing program: its sources, its settings, and the ways to run it."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from contextvars import ContextVar
from types import UnionType
from typing import Any, Literal, TypeVar, Unpack

from pabal import _core
from pabal._base.arguments import TopicName, flag, topic_name
from pabal._base.duration import Duration
from pabal._base.guesses import guiding
from pabal._base.plurals import counted
from pabal._client.dead_letters import topics as letter_topics
from pabal._client.serializing.serializers import Deserializer, Format
from pabal._host import greenlets
from pabal._rows.row_types import RowType, row_type
from pabal.streams import _description, _drawing
from pabal.streams._building.catalog import Catalog, ClusterCatalog
from pabal.streams._building.collations import check_comparisons
from pabal.streams._building.destinations import with_existing_topics
from pabal.streams._building.digests import digests_of, outlines_of
from pabal.streams._building.flow import HISTORY, stored
from pabal.streams._building.joined_keys import with_joined_keys
from pabal.streams._building.node import Node, checked_name
from pabal.streams._building.ratios import with_null_ratios
from pabal.streams._building.sources import Key, Reading
from pabal.streams._building.state_names import with_distinct_names
from pabal.streams._building.steps import Step, Steps
from pabal.streams._building.stream import Stream
from pabal.streams._building.table import Table
from pabal.streams._building.time_checks import require_grace, with_zone_check
from pabal.streams._building.used_columns import used_columns
from pabal.streams._building.window_zones import sinks_as_written
from pabal.streams._failures import FailureHandler, OnError
from pabal.streams._functions import stateless
from pabal.streams._functions.calls import Call
from pabal.streams._functions.worker_guard import refuse_in_worker
from pabal.streams._live import running
from pabal.streams._live.clients import Clients
from pabal.streams._live.earlier_formats import former_digests, require_arguments
from pabal.streams._live.edits import Defined, Edit
from pabal.streams._live.output_keys import OutputKeys
from pabal.streams._live.program_topic import FORMAT, ProgramTopic
from pabal.streams._live.reset import Leftovers, reset
from pabal.streams._live.topics import Preparation
from pabal.streams._offline import applying
from pabal.streams.settings import checked_settings, merged_settings
from pabal.tables._expressions.expr import Expr, column_or_literal
from pabal.tables._expressions.windows import optional_microseconds
lazy from pabal.registry._client import RegistryClient
lazy from pabal.streams._building.changes import StateChange
lazy from pabal.streams._live.clients import Servers
lazy from pabal.streams.settings import StreamsSettings

__all__ = ["Streams"]

T = TypeVar("T")

# While a command loads a program: returns the servers and settings that it will run with.
command_line: ContextVar[Callable[[Streams], tuple[Servers, Mapping[str, Any]]] | None] = (
    ContextVar("command_line", default=None)
)


@guiding()
class Streams:
    """A program that reads topics, transforms their records and writes topics.

    It draws its plan in a notebook, and prints it as text. See docs/guides/streams.md.

    Parameters
    ----------
    id : str
        The program's name, after which its consumer group, internal topics and state are named.
    dead_letters : str or bool, optional
        The topic for records that fail or are late, with the reason in their headers; by default
        ``ID-dead-letters``. With False, such a record stops the program.
    on_error : {"skip", "stop"} or callable, optional
        What to do with a record that a step cannot handle. By default the program logs it, writes
        its dead letter and goes on, and a run with ``until="end"`` raises at its end. With "skip"
        it does not raise. A callable gets the `Failure`, and stops the program by returning False.
    on_drop : {"skip", "stop"} or callable, optional
        Like `on_error`, for rows that are late, outdated or lost. One `Failure` may stand for
        several rows.
    bootstrap_servers : str or Cluster, optional
        The cluster that `start`, `run` and `Flow.head` use by default. A source for which you name
        no type also looks up its columns in this cluster.
    **settings
        See `StreamsSettings`. The settings that you pass to `start` or `run` take precedence.

    Examples
    --------
    >>> import pabal
    >>> from pabal.streams import col
    >>> shop = pabal.Streams("shop")
    >>> shop.stream("amounts", int).filter(col("value") >= 1000).to("large")
    >>> shop.apply(amounts=[30, 4000])["large"]
    [4000]
    """

    def __init__(
        self,
        id: str,
        *,
        dead_letters: bool | TopicName | None = None,
        on_error: OnError | None = None,
        on_drop: OnError | None = None,
        bootstrap_servers: Servers | None = None,
        **settings: Unpack[StreamsSettings],
    ) -> None:
        for name, policy in (("on_error", on_error), ("on_drop", on_drop)):
            if not callable(policy) and policy not in (None, "skip", "stop"):
                raise ValueError(f"{name} must be 'skip', 'stop' or a function, not {policy!r}")
        checked_settings(settings)
        self.id = checked_name(id, "id")
        default = None if dead_letters is False else letter_topics.of_application(self.id)
        named = default if isinstance(dead_letters, bool) else dead_letters
        self.dead_letters = None if named is None else topic_name(named)
        # In memory, a failed record is an error unless the program asks for dead letters.
        self._letters_on_cluster = self.dead_letters or default
        self.on_error: OnError | None = on_error or ("stop" if dead_letters is False else None)
        self.on_drop: OnError | None = on_drop
        self.servers = bootstrap_servers
        self.settings: StreamsSettings = settings
        self._steps = Steps()
        self._source_types: dict[str, RowType] = {}
        self._started_with: dict[str, Any] = dict(settings)

    def stream(
        self,
        topic: TopicName,
        kind: type[T] | UnionType | None = None,
        *,
        time: Expr | str | None = None,
        idle: Duration | None = None,
        value_deserializer: Deserializer | Format | None = None,
        repartition: bool = False,
        key: Key | None = None,
        key_deserializer: Deserializer | Format | None = None,
        registry: str | RegistryClient | None = None,
    ) -> Stream[T]:
        """Read a topic as a stream, in which each record is a row.

        Parameters
        ----------
        topic : str
            It has to exist when the program starts.
        kind : type, optional
            A dataclass, TypedDict or pydantic model for values in JSON: its fields are the columns.
            A union such as ``Click | Purchase`` has the columns of all its classes, which a field
            with a ``Literal`` tells apart; see `Stream.of_type`.
            ``str``, ``bytes``, ``int``, ``float`` and ``dict`` give the single column ``value``.
            By default the columns and the key are those that the topic's records declare or show,
            which needs the program's ``bootstrap_servers``.
        time : str or expression, optional
            When the event happened: a datetime, or milliseconds since 1970. By default the
            record's timestamp. ``record.processing_time`` is the time at which it is read.
            Outside UTC, a datetime needs a time zone.
        idle : timedelta or float, optional
            When a partition has been silent for this long, its time starts to advance at the speed
            of the clock, so that windows close without a further record. Rows that are delayed for
            longer may be late. By default windows wait for each partition that has had a record.
            Timers then wait with them; without windows they follow the clock after one second.
        value_deserializer : str or callable, optional
            Turns the bytes of a value into a ``kind``, e.g. a `pabal.schemas.AvroDeserializer`.
        repartition : bool
            Set it if the keys were not partitioned by Kafka's default hash, as by librdkafka.
        key : str, list of str, mapping or type, optional
            What the records' keys hold: these columns, columns with their types as in
            ``{"id": int}``, or one value of a type. By default a join looks at the keys when the
            program starts; ``bytes`` keeps it from that.
        key_deserializer : str or callable, optional
            Turns the bytes of a key into a value, tuple or dict, e.g. ``long_deserializer``.
        registry : str or RegistryClient, optional
            The schema registry, for keys and values in Avro, Protobuf or JSON Schema.

        Examples
        --------
        >>> from dataclasses import dataclass
        >>> @dataclass
        ... class Order:
        ...     item: str
        ...     amount: int
        >>> Streams("shop").stream("orders", Order)
        <pabal.streams.Stream orders (item: str, amount: int)>
        """
        reading = Reading.of(topic, kind, key, value_deserializer, key_deserializer, registry)
        return Stream(self._source(reading, time, idle, repartition))

    def table(
        self,
        topic: TopicName,
        kind: type[T] | UnionType | None = None,
        *,
        everywhere: bool = False,
        history: Duration | None = HISTORY,
        ttl: Duration | None = None,
        name: str | None = None,
        time: Expr | str | None = None,
        idle: Duration | None = None,
        value_deserializer: Deserializer | Format | None = None,
        repartition: bool = False,
        key: Key | None = None,
        key_deserializer: Deserializer | Format | None = None,
        registry: str | RegistryClient | None = None,
    ) -> Table[T]:
        """Read a topic as a table of the newest value of each key. A tombstone deletes its key.

        Parameters
        ----------
        everywhere : bool
            Each thread keeps the whole table, so that a join needs no repartitioning.
        history : timedelta, float or None
            How long a replaced row is kept, for joins with rows of its time. With None, timestamps
            do not matter, and a join sees the newest row.
        ttl : timedelta or float, optional
            A key is deleted when it has had no update for this long, in event time.
        name : str, optional
            For queries; by default that of the topic.
        topic, kind, time, idle, value_deserializer, repartition, key, key_deserializer, registry
            As in `stream`.

        Examples
        --------
        >>> Streams("shop").table("prices", float)
        <pabal.streams.Table prices (value: float)>
        """
        table = {"is_table": True, "is_global": flag(everywhere, "everywhere")}
        reading = Reading.of(topic, kind, key, value_deserializer, key_deserializer, registry)
        source = self._source(reading, time, idle, repartition, **table)
        return Table(stored(source, reading.topic if name is None else name, history, ttl))

    def start(
        self,
        bootstrap_servers: Servers | None = None,
        **settings: Unpack[StreamsSettings],
    ) -> running.Running:
        """Run the program in the background, until the result is stopped or its ``with`` ends.

        If an edit has changed steps over tables, their results are computed again first.

        Examples
        --------
        >>> amounts = cluster.create_topic("amounts")
        >>> shop = Streams("shop")
        >>> shop.stream("amounts", int).to("copy")
        >>> with shop.start(cluster) as running:
        ...     "amounts" in cluster.topics()
        True
        """
        servers = self._starting(bootstrap_servers, settings)
        return running.start(self._defined, FailureHandler(self), servers, self._started_with)

    def run(
        self,
        bootstrap_servers: Servers | None = None,
        *,
        until: Literal["end"] | None = None,
        close_windows: bool = True,
        **settings: Unpack[StreamsSettings],
    ) -> None:
        """Run the program until SIGTERM or Ctrl-C.

        With ``until="end"`` it reads what the topics hold, closes all windows and returns. If
        another run will follow, ``close_windows=False`` leaves open those that are not over yet.

        Raises
        ------
        FailedRecordError
            After a run with ``until="end"`` has committed its results, if it wrote dead letters.

        Examples
        --------
        >>> producer.send("amounts", b"30").result().offset
        0
        >>> shop = Streams("shop")
        >>> amounts = shop.stream("amounts", int).peek(print)
        >>> shop.run(cluster, until="end")
        30
        """
        if until not in ("end", None):
            raise ValueError(f"until must be 'end' or None, not {until!r}")
        if not flag(close_windows, "close_windows") and until is None:
            raise ValueError("close_windows=False is for until='end'; other runs never close them")
        servers = self._starting(bootstrap_servers, settings)
        end, failures = running.End(bool(until), close_windows), FailureHandler(self)
        running.run(self._defined, failures, servers, self._started_with, end)
        if until:
            failures.raise_for_letters()

    def changes(
        self, bootstrap_servers: Servers | None = None, **settings: Unpack[StreamsSettings]
    ) -> list[StateChange]:
        """Return what a start would do with the state that the cluster has. Nothing is changed.

        Examples
        --------
        >>> topic = cluster.create_topic("prices")
        >>> shop = Streams("shop")
        >>> prices = shop.table("prices", float)
        >>> print(*shop.changes(cluster))
        prices: new
        """
        servers = self._servers(bootstrap_servers)
        with Clients(servers, merged_settings(self.settings, settings)) as clients:
            return preparation_of(self, clients).changes

    def reset(
        self,
        bootstrap_servers: Servers | None = None,
        *,
        dry_run: bool = False,
        **settings: Unpack[StreamsSettings],
    ) -> Leftovers:
        """Remove positions, internal topics and state, so that the next start begins anew.

        The program must not be running. With ``dry_run`` it only returns what it would remove.

        Examples
        --------
        >>> topic = cluster.create_topic("prices")
        >>> shop = Streams("shop")
        >>> prices = shop.table("prices", float)
        >>> shop.run(cluster, until="end")
        >>> "shop-prices-changelog" in shop.reset().topics
        True
        """
        servers = self._servers(bootstrap_servers)
        with Clients(servers, merged_settings(self.settings, settings)) as clients:
            return reset(clients, self.plan(), dry_run=flag(dry_run, "dry_run"))

    def apply(
        self,
        inputs: Mapping[str, Any] | None = None,
        /,
        *,
        key: Mapping[str, str | Sequence[str]] | None = None,
        time: Mapping[str, str] | None = None,
        **more: Any,
    ) -> dict[str, Any]:
        """Run the program on data in memory, without a broker, and close all windows.

        Parameters
        ----------
        inputs, **more
            For each source, a frame of polars, pandas or pyarrow, or a list of rows. Steps with
            state get them in the order of their times, so no row is late.
        key : mapping, optional
            For a source, the column that holds its records' keys. A table needs one.
        time : mapping, optional
            For a source without ``time=``, the column that holds its records' timestamps. By
            default the rows of a stream are from now, and those of a table have always been there.

        Returns
        -------
        dict
            The rows of each topic that is written and of each named table, in a frame or list like
            the first input. Of a table these are its final rows.

        Examples
        --------
        >>> import polars
        >>> from pabal.streams import col
        >>> text = Streams("text")
        >>> words = text.stream("words", str)
        >>> words.group_by(word="value").agg(n=col("value").count()).to("counts")
        >>> text.apply(words=polars.DataFrame({"value": ["tea", "tea"]}))["counts"].rows()
        [('tea', 2)]
        """
        data = {**(inputs or {}), **more}
        if time is not None and "time" in self._source_types.keys() - data.keys():
            data["time"], time = time, None  # The rows of a topic with this name.
        return applying.apply(self, data, key or {}, time or {})

    def plan(self) -> _core.Plan:
        """Return the program as the engine runs it. Raises a ValueError if it cannot run."""
        return self._plan(self._steps.ordered(), FailureHandler(self))

    def describe(self) -> str:
        """Return the plan as text: its parts, their steps, repartition topics and state.

        Examples
        --------
        >>> shop = Streams("shop")
        >>> shop.stream("amounts", int).to("copy")
        >>> print(shop.describe())
        shop: 1 part, 0 repartition topics, 0 stores
        part 0
           0  from(amounts)
           1  to(copy)
        """
        return _description.describe(self.plan()) if self._steps.ordered() else repr(self)

    def __str__(self) -> str:
        return self.describe()

    def __repr__(self) -> str:
        return f"<pabal.Streams {self.id}: {counted(len(self._steps.ordered()), 'step')}>"

    def _repr_mimebundle_(self, **_: object) -> dict[str, str]:
        picture = {"text/vnd.mermaid": _drawing.draw(self.plan())} if self._steps.ordered() else {}
        return {"text/plain": self.describe(), **picture}

    def _plan(
        self,
        steps: Mapping[Step, list[int]],
        on_failure: Callable[[_core.Failure], bool],
        catalog: Catalog | None = None,
        dead_letters: str | None = None,
        outputs: OutputKeys | None = None,
    ) -> _core.Plan:
        if not steps:
            raise ValueError(
                f"the program {self.id} has no result; end a stream with to(topic) or table(name)"
            )
        steps = with_distinct_names(steps, self.id)
        listed = [*steps]
        if catalog is not None:
            listed = list(map(with_null_ratios, with_joined_keys(steps, catalog.sample)))
            listed = list(map(catalog.guarded, listed, used_columns(steps)))
            listed = with_existing_topics(listed, self.id, catalog.topics)
            listed = list(map(with_zone_check, listed))
        if outputs is not None:
            listed = list(map(outputs.followed, listed))
        dead_letters = dead_letters or self.dead_letters or ""
        return _core.make_plan(self.id, listed, [*steps.values()], dead_letters, on_failure)

    def _defined(self, clients: Clients, failures: FailureHandler | None = None) -> Defined:
        """Return the plan for the topics that a cluster has, and for their keys."""
        listing = ProgramTopic(clients, self.id, set(clients.admin.list_topics()))
        replaced = None
        if listing.format < FORMAT:  # Its stored results have `Node.copies`, and their bounds.
            replaced = sinks_as_written([*self._steps.ordered(replaced={})], clients)
        steps = with_distinct_names(self._steps.ordered(replaced=replaced), self.id)
        if listing.is_unchecked:
            require_arguments(self.id, steps, listing.format, clients)
        failures, catalog = failures or FailureHandler(self), ClusterCatalog(clients, steps)
        outputs = OutputKeys(clients, listing)
        plan = self._plan(steps, failures, catalog, self._letters_on_cluster, outputs)
        require_grace(steps)
        check_comparisons(steps, clients)
        sources = [step.options for step in steps if step.options.get("inferred")]
        inferred = {options["topic"]: options["inferred"] for options in sources}
        former = former_digests(steps) if listing.is_unchecked else {}
        digests = [*steps.values()], digests_of(steps), outlines_of(steps), former
        return Defined(plan, *digests, inferred, outputs.spellings, outputs.partitioners)

    def _source(
        self,
        reading: Reading,
        time: Expr | str | None,
        idle: Duration | None,
        repartition: bool,
        *,
        is_table: bool = False,
        is_global: bool = False,
    ) -> Node:
        topic, deserializer = reading.topic, reading.deserializer
        if reading.kind is None and deserializer is None:
            reading = self._described(reading)
        rows, options = reading.resolved(is_table=is_table)
        options |= {
            "topic": topic,
            "schema": rows.schema,
            "format": rows.format,
            "time": None if time is None else column_or_literal(time),
            "idle": optional_microseconds(idle, "idle"),
            "is_table": is_table,
            "is_global": is_global,
            "repartitions": flag(repartition, "repartition"),
        }
        call = stateless.source_call(deserializer, rows)
        step = self._steps.add(Step("source", f"from({topic})", options=options, call=call))
        self._source_types[topic] = rows.as_input() if deserializer is None else row_type(bytes)
        return Node(self, step, rows, rows.format)

    def _described(self, reading: Reading) -> Reading:
        connection = command_line.get()
        servers, settings = connection(self) if connection else (self.servers, self.settings)
        if servers is None:
            raise TypeError(
                f"the columns of {reading.topic} are not known: pass a class after the topic, or "
                "bootstrap_servers= to Streams() to take them from the cluster"
            )
        with Clients(servers, settings) as clients:
            return ClusterCatalog(clients).described(self.id, reading)

    def _starting(self, servers: Servers | None, settings: StreamsSettings) -> Servers:
        """Remember where the program runs, for `Flow.head`, and return the servers."""
        refuse_in_worker()
        calls = (step.call for step in self._steps.ordered())
        if any(isinstance(call, Call) and call.processes for call in calls):
            greenlets.refuse("processes=")
        self._started_with = merged_settings(self.settings, settings)
        if servers is not None:
            self.servers = servers
        return self._servers(servers)

    def _servers(self, given: Servers | None) -> Servers:
        return next(one for one in (given, self.servers, "localhost:9092") if one is not None)

    # The modules of streams, tables and groups return each other's classes through these two.

    def _stream(self, node: Node) -> Stream[Any]:
        return Stream(node)

    def _table(self, node: Node) -> Table[Any]:
        return Table(node)


def preparation_of(program: Streams, clients: Clients) -> Preparation:
    """Return what a start on this cluster would create and change."""
    defined = program._defined(clients)
    listing = ProgramTopic(clients, program.id, set(clients.admin.list_topics()))
    edit = Edit(clients, defined, listing)
    preparation = Preparation(clients, defined.plan, edit.stores)
    preparation.changes = edit.with_outdated(preparation.changes)
    return preparation
