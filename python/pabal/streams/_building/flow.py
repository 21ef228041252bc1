"""The steps that streams and tables share."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from datetime import timedelta
from typing import Any, Generic, Literal, Self, TypeVar

from pabal._base.arguments import TopicName, mapping_of, text, topic_name
from pabal._base.duration import Duration
from pabal._base.guesses import guiding
from pabal._client.producing.partitioners import key_partitioner
from pabal._client.serializing.serializers import Format, Serializer, serializer_of
from pabal._client.settings import PartitionerName
from pabal._rows.column_types import Type, hidden
from pabal._rows.row_types import row_type, typed
from pabal.streams._building.destinations import listed_topics
from pabal.streams._building.grouped import Grouped, as_table
from pabal.streams._building.node import Columns, Exprs, Node, key_of, labelled
from pabal.streams._building.over import with_other_rows
from pabal.streams._building.result_types import detailed_types
from pabal.streams._building.row_identity import row_key
from pabal.streams._building.sources import OPAQUE_KEY
from pabal.streams._building.window_zones import with_local_bounds
from pabal.streams._functions import stateless
from pabal.streams._offline import preview
from pabal.tables._expressions.expr import Expr, IntoExpr, call, column, column_or_literal, literal
from pabal.tables._expressions.outputs import named_expressions
from pabal.tables._expressions.windows import optional_microseconds
lazy from pabal.streams._building.table import Table
lazy from pabal.streams._live.clients import Servers

T = TypeVar("T")
F = TypeVar("F", bound="Flow[Any]")

HISTORY = timedelta(days=1)


@guiding()
class Flow(Generic[T]):
    """The base of `Stream` and `Table`. A step returns a new one and leaves this one as it is."""

    def __init__(self, node: Node) -> None:
        self._node = node

    def __repr__(self) -> str:
        columns = ", ".join(f"{name}: {kind}" for name, kind in self.schema.items())
        return f"<pabal.streams.{type(self).__name__} {self._node.step.shape.name} ({columns})>"

    @property
    def columns(self) -> list[str]:
        """The names of the columns."""
        return list(self.schema)

    @property
    def schema(self) -> dict[str, Type]:
        """The types of the columns, by their names."""
        fields, copies = self._node.step.shape.schema, self._node.copies
        return {field.name: field.type for field in fields if field.name not in copies}

    def filter(self, condition: Expr | str | Callable[[T], object], /, *more: Expr | str) -> Self:
        """Keep the rows that meet all conditions. The first one may be a function of a row.

        A table deletes a key whose new row does not meet them.

        Examples
        --------
        >>> from pabal.streams import Streams, col
        >>> text = Streams("text")
        >>> text.stream("words", str).filter(col("value") != "jam").to("drinks")
        >>> text.apply(words=["tea", "jam"])["drinks"]
        ['tea']
        """
        node = self._node
        for given in (condition, *more):
            if callable(given):
                node = node.call(stateless.filter_call(given, node.rows))
            else:
                node = filtered(node, condition_of(given, "filter"))
        return type(self)(node)

    def peek(self, function: Callable[[T], object]) -> Self:
        """Call a function for each row, and pass the row on. After a crash it may see a row again.

        Examples
        --------
        >>> from pabal.streams import Streams
        >>> text = Streams("text")
        >>> words = text.stream("words", str).peek(print)
        >>> results = text.apply(words=["tea"])
        tea
        """
        return type(self)(self._node.call(stateless.peek_call(function, self._node.rows)).keep())

    def group_by(self, *by: Exprs, **named: IntoExpr) -> Grouped[T]:
        """Group the rows by columns or expressions, which become the key of the results.

        ``record.key`` groups by the key that the records have, which needs no repartitioning.

        Examples
        --------
        >>> from pabal.streams import Streams, col
        >>> words = Streams("text").stream("words", str)
        >>> words.group_by(size=col("value").str.len_chars()).agg(col("value").last()).columns
        ['size', 'value']
        """
        if not by and not named:
            raise TypeError("group_by() needs a column, an expression or record.key")
        key = key_of(*by, **named)
        self._node.select("group_by", key)  # Reports a wrong column now, not at the next step.
        return Grouped(self._node, key)

    def table(
        self,
        name: str,
        *,
        history: Duration | Literal["inherit"] | None = "inherit",
        ttl: Duration | None = None,
    ) -> Table[T]:
        """Keep the newest row of each key in a table, which can be joined and queried by its name.

        ``history`` and ``ttl`` are as in `Streams.table`. By default the history is that of the
        table that the rows come from, or else a day.

        Examples
        --------
        >>> from pabal.streams import Streams, col
        >>> text = Streams("text")
        >>> words = text.stream("words", str)
        >>> last = words.with_key(size=col("value").str.len_chars()).table("last")
        >>> text.apply(words=["tea", "jam"])["last"]
        [{'size': 3, 'value': 'jam'}]
        """
        if history == "inherit":
            kept = self._node.step.shape.history
            history = None if kept is None else timedelta(microseconds=kept)
        return as_table(stored(self._node.with_joined_key(), text(name, "name"), history, ttl))

    def with_headers(self, headers: Mapping[str, IntoExpr]) -> Self:
        """Set headers of the records that `to` writes, to texts or bytes. A null removes one.

        Tables and aggregates do not store headers, so set them after those steps.

        Examples
        --------
        >>> from pabal.streams import Streams, TestDriver, col
        >>> text = Streams("text")
        >>> text.stream("words", str).with_headers({"word": col("value"), "by": "me"}).to("out")
        >>> test = TestDriver(text)
        >>> test.send("words", "tea")
        >>> test.read_records("out")[0].headers
        {'word': 'tea', 'by': 'me'}
        """
        changed = column(hidden("headers"))
        for name, value in mapping_of(headers, "values by the names of headers").items():
            given = value if isinstance(value, Expr) else literal(value)
            changed = call("with_header", changed, text(name, "the name of a header"), given)
        label = labelled("with_headers", headers)
        return type(self)(_with_hidden(self._node, label, "headers", changed))

    def to(
        self,
        topic: TopicName | Expr,
        *,
        topics: Iterable[TopicName] | None = None,
        value_serializer: Serializer | Format | None = None,
        key_serializer: Serializer | Format | None = None,
        partitioner: PartitionerName | None = None,
    ) -> None:
        """Write the rows to a topic, with their keys, timestamps and headers.

        Values are JSON objects. A stream of ``str``, ``bytes`` or numbers is written as such, as
        long as ``value`` is its only column. A table writes a deletion as a record without a value.

        Parameters
        ----------
        topic : str or expression
            Several branches of a program may write to the same one. An expression chooses one for
            each row of a stream.
        topics : list of str, optional
            Those that an expression may choose; another fails its row. By default they are its
            constants, or else the topics that exist when the program starts.
        value_serializer : str or callable, optional
            Turns a row into bytes instead, e.g. a `pabal.schemas.AvroSerializer`.
        key_serializer : str or callable, optional
            Turns a key into bytes, e.g. ``long_serializer``. It gets the value of the key's column,
            a dict if there are several or its schema is a record, or the bytes of an unknown key.
        partitioner : str, optional
            The partitioner for the keys, such as ``"librdkafka"``. By default it is Java's, or the
            one that has placed the keys that the topic has when the program first starts.

        Examples
        --------
        >>> from pabal.streams import Streams
        >>> text = Streams("text")
        >>> words = text.stream("words", str)
        >>> words.to("copy", value_serializer=lambda word: word.encode("utf-16-be"))
        >>> text.apply(words=["a"])["copy"]
        [b'\\x00a']
        """
        serializer = value_serializer
        if isinstance(serializer, str):
            serializer = serializer_of(serializer, "value_serializer")
        if isinstance(key_serializer, str):
            key_serializer = serializer_of(key_serializer, "key_serializer")
        placing: dict[str, Any] = {}
        if partitioner is not None:
            placing["partitioner"] = key_partitioner(partitioner)
        node = self._node if key_serializer is None else self._node.with_joined_key()
        if isinstance(topic, Expr):
            label, name, names = labelled("to", [repr(topic)]), "", listed_topics(topic, topics)
            node = _with_hidden(node, label, "destination", topic.cast(str))
            if serializer is not None or key_serializer is not None:
                # A serializer is told its topic, which names the subject of its schema.
                return self._to_each(topic, names, serializer, key_serializer, partitioner)
        elif topics is None:
            label, name, names = f"to({topic_name(topic)})", topic_name(topic), []
        else:
            raise TypeError("topics= is for a topic that an expression chooses")

        def sink(node: Node) -> Node:
            identity = row_key(node.step)
            if serializer is not None:
                serialize = stateless.serializer_call(serializer, node.rows, name)
                node = node.call(serialize, serializes=True)
            elif name:
                node = with_local_bounds(node)
            key = node.step.shape.key or OPAQUE_KEY
            writes = key_serializer and stateless.key_serializer_call(key_serializer, key, name)
            options = {"topic": name, "topics": names, "format": node.format, "row_key": identity}
            options["detailed_types"] = detailed_types(node.step)
            return node.then("sink", label, name=None, call=writes, rows=None, **options, **placing)

        node.ending(sink)
        return None

    def _to_each(
        self,
        choice: Expr,
        names: list[str],
        serializer: Serializer | None,
        key_serializer: Serializer | None,
        partitioner: PartitionerName | None,
    ) -> None:
        if not names:
            raise TypeError("with a serializer, to() needs topics= for an expression")
        chosen = choice.cast(str)
        for name in names:
            branch = self.filter(chosen == name)
            branch.to(
                name,
                value_serializer=serializer,
                key_serializer=key_serializer,
                partitioner=partitioner,
            )
        # The others fail there.
        self.filter(~chosen.is_in(names).fill_null(False)).to(choice, topics=names)

    def head(self, limit: int = 5, *, bootstrap_servers: Servers | None = None) -> preview.Preview:
        """Compute the first rows of this step now. Nothing is written or committed.

        It reads at most the first 100,000 records of each source, and then closes all windows.

        Parameters
        ----------
        limit : int
            The number of rows.
        bootstrap_servers : str or Cluster, optional
            By default those on which the program was last started, or those given to `Streams`.

        Examples
        --------
        >>> from pabal.streams import Streams
        >>> producer.send("words", b"tea").result().offset
        0
        >>> Streams("text", bootstrap_servers=cluster).stream("words", str).head()
        ['tea']
        """
        rows = with_local_bounds(self._node.without_copies())
        return preview.head(rows, limit, bootstrap_servers)

    def _select(self, exprs: Iterable[Exprs], named: Mapping[str, IntoExpr]) -> Node:
        node, columns = with_other_rows(self._node, named_expressions(*exprs, **named))
        selected = replace(node.select("select", columns), copies=frozenset())
        return _in_format_of(self._node, selected)

    def _with_columns(self, exprs: Iterable[Exprs], named: Mapping[str, IntoExpr]) -> Node:
        node, columns = with_other_rows(self._node, named_expressions(*exprs, **named))
        if node is self._node:
            node = node.select("with_columns", columns, keeps_others=True)
        else:
            node = _own_columns(self._node, node, labelled("with_columns", dict(columns)), columns)
        return replace(node, copies=node.copies.difference(dict(columns)))

    def _merge(self, others: Sequence[Flow[T]]) -> Node:
        for other in others:
            if not isinstance(other, Flow):
                kind = type(self).__name__.lower()
                raise TypeError(f"merge() takes {kind}s, not {type(other).__name__}")
        first, *rest = _with_common_types([self._node, *(other._node for other in others)])
        return first.then("merge", "merge()", *rest)

    def _explode(self, name: str) -> Node:
        if str(self.schema.get(text(name, "column"))) == "Any":
            raise ValueError(
                f"explode needs a list, but {name!r} is untyped JSON; first write "
                f"with_columns(col({name!r}).cast(list[str])), with the type of its items"
            )
        return self._node.then("explode", f"explode({name})", column=name)

    def _unnest(self, names: Iterable[str]) -> Node:
        nested = list(names)
        self._require_columns("unnest", nested)
        columns: list[Expr] = []
        for name, kind in ((one.name, one.type) for one in self._node.step.shape.schema):
            if name not in nested:
                columns.append(column(name))
            elif kind.kind == "structure":
                columns += (column(name).struct.field(field.name) for field in kind.fields)
            else:
                raise ValueError(f"unnest needs a structure, but {name!r} is {kind}")
        label = labelled("unnest", nested)
        named = named_expressions(columns)
        return self._node.then("select", label, columns=named, keeps_others=False)

    def _drop(self, columns: Iterable[str | Iterable[str]]) -> Node:
        names = [name for one in columns for name in ([one] if isinstance(one, str) else one)]
        self._require_columns("drop", names)
        return self._node.without(names)

    def _rename(self, mapping: Mapping[str, str]) -> Node:
        self._require_columns("rename", mapping_of(mapping, "new names by old names"))
        renamed = [column(name).alias(mapping.get(name, name)) for name in self._node.names]
        label, columns = labelled("rename", mapping), named_expressions(renamed)
        return self._node.then("select", label, columns=columns, keeps_others=False)

    def _typed(self, kind: object) -> Node:
        shape = self._node.step.shape
        node, rows = self._node, typed(kind, shape.schema, shape.name, self._node.rows.applied)
        if rows.is_unchecked:
            node = node.call(stateless.typed_call(rows))
            rows = replace(row_type(kind), schema=node.step.shape.schema, applied=rows.applied)
        return replace(node, rows=rows, format=rows.format, copies=frozenset())

    def _require_columns(self, verb: str, names: Iterable[str]) -> None:
        """Raise the engine's error, which suggests a column, if one of ``names`` is missing."""
        for name in names:
            if text(name, "the name of a column") not in self.columns:
                self._node.select(verb, named_expressions(name))


def concat(items: Iterable[F]) -> F:
    """Return the rows of several streams or of several tables; see `Table.merge`.

    Examples
    --------
    >>> from pabal.streams import Streams, concat
    >>> shop = Streams("shop")
    >>> concat([shop.table("drinks", str), shop.table("food", str)])
    <pabal.streams.Table drinks-and-food (value: str)>
    """
    flows = list(items) if isinstance(items, Iterable) else []
    if not flows or not isinstance(flows[0], Flow):
        raise TypeError(f"concat() takes a list of streams or of tables, not {items!r}")
    return type(flows[0])(flows[0]._merge(flows[1:]))


def condition_of(given: object, verb: str) -> Expr:
    """Return a condition of ``verb`` as an expression. A `str` names a column."""
    if not isinstance(given, Expr | str):
        raise TypeError(
            f'{verb}() takes conditions such as col("amount") > 0, not {type(given).__name__}'
        )
    return column_or_literal(given)


def filtered(node: Node, condition: Expr, label: str | None = None) -> Node:
    """Add a step that keeps the rows which meet ``condition``."""
    label = label or labelled("filter", [repr(condition)])
    wider, [(_, condition)] = with_other_rows(node, [("", condition)])
    kept = wider.then("filter", label, condition=condition)
    return kept if wider is node else replace(node, step=_own_columns(node, kept, label, ()).step)


def stored(node: Node, name: str, history: Duration | None, ttl: Duration | None) -> Node:
    """Add a step that keeps the newest row of each key."""
    kept, lives = optional_microseconds(history, "history"), optional_microseconds(ttl, "ttl")
    label = f"table({name})"
    return node.ending(lambda rows: rows.then("table", label, name=name, history=kept, ttl=lives))


def _with_hidden(node: Node, label: str, name: str, value: Expr) -> Node:
    """Add a step that sets a part of the record, and leaves the rows as they are."""
    columns = [(hidden(name), value)]
    return replace(node, step=node.then("select", label, columns=columns, keeps_others=True).step)


def _own_columns(node: Node, wider: Node, label: str, added: Columns) -> Node:
    """Add a step that leaves the columns of ``node`` and ``added``, and no helper columns."""
    columns = list(({name: column(name) for name in node.names} | dict(added)).items())
    return _in_format_of(node, wider.then("select", label, columns=columns, keeps_others=False))


def _in_format_of(earlier: Node, node: Node) -> Node:
    return replace(node, format=earlier.format) if node.names == ["value"] else node


def _with_common_types(nodes: list[Node]) -> list[Node]:
    """Cast the columns whose types differ only in their details, or that are text in one stream."""
    schemas = [{field.name: field.type for field in node.step.shape.schema} for node in nodes]
    # Tables get no such text, which would rank 8.00 above 12.00.
    as_text = {"text"} if nodes[0].step.shape.is_table else {"text", "decimal", "date", "time"}
    common = {}
    for name in schemas[0]:
        types = {schema[name] for schema in schemas if name in schema}
        kinds = {given.kind for given in types}
        if len(types) > 1 and "text" in kinds and kinds <= as_text:
            common[name] = Type("text")
        elif len(types) > 1 and kinds in ({"integer"}, {"real"}, {"decimal"}):
            common[name] = Type(kinds.pop())
    casts = [
        [
            (name, column(name).cast(to.name))
            for name, to in common.items()
            if own.get(name, to) != to
        ]
        for own in schemas
    ]
    return [
        node.select("merge", columns, keeps_others=True) if columns else node
        for node, columns in zip(nodes, casts, strict=True)
    ]
