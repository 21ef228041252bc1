"""Rows that are grouped by a key, and perhaps by windows of time."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any, Generic, Literal, TypeVar, cast

from pabal._base.duration import Duration
from pabal._base.guesses import guiding
from pabal.streams._building.aggregate_steps import aggregate_step, aggregated
from pabal.streams._building.node import Columns, Exprs, Node, Row, labelled, late_topic
from pabal.streams._functions.keyed import fold_call, process_call
from pabal.tables._expressions.expr import Expr, IntoExpr
from pabal.tables._expressions.outputs import named_expressions
from pabal.tables._expressions.windows import Window, optional_microseconds
lazy from pabal.streams._building.stream import Stream
lazy from pabal.streams._building.table import Table

__all__ = ["Grouped", "Windowed"]

T = TypeVar("T")
S = TypeVar("S")


def as_stream(node: Node) -> Stream[Any]:
    """Return a step as a `Stream`, whose module cannot be imported here."""
    return cast("Stream[Any]", node.program._stream(node))


def as_table(node: Node) -> Table[Any]:
    """Return a step as a `Table`, likewise."""
    return cast("Table[Any]", node.program._table(node))


@guiding()
class _Groups(Generic[T]):
    def __init__(self, node: Node, key: Columns, label: str, window: Mapping[str, Any]) -> None:
        self._node = node
        self._key = key
        self._label = label
        self._window = window

    def __repr__(self) -> str:
        return f"<pabal.streams.{type(self).__name__} {self._node.step.shape.name}: {self._label}>"

    def _options(self, name: object, ttl: Duration | None) -> dict[str, Any]:
        return {"name": name, "ttl": optional_microseconds(ttl, "ttl"), **self._window}

    def _agg(
        self, aggs: tuple[Exprs, ...], named: dict[str, IntoExpr], ttl: Duration | None = None
    ) -> Node:
        # `name=col("name").first()` is a column like any other.
        name = named.pop("name") if isinstance(named.get("name"), str) else None
        columns = named_expressions(*aggs, **named)
        if not columns:
            raise TypeError('agg() needs an aggregate, such as total=col("amount").sum()')
        return aggregated(self._node, self._key, columns, self._label, **self._options(name, ttl))

    def _fold(
        self,
        initial: object,
        function: Callable[..., Any],
        returns: object,
        name: str | None,
        ttl: Duration | None = None,
    ) -> Node:
        call = fold_call(initial, function, self._node.rows, returns=returns)
        label, options = f"{self._label}.{call.label}", self._options(name, ttl)
        return aggregate_step(self._node, self._key, label, (), call=call, **options)


class Grouped(_Groups[T]):
    """Rows that are grouped by a key, as `Stream.group_by` returns them.

    Examples
    --------
    >>> from pabal.streams import Streams
    >>> Streams("text").stream("words", str).group_by("value")
    <pabal.streams.Grouped words: group_by(value)>
    """

    def __init__(self, node: Node, key: Columns) -> None:
        label = labelled("group_by", (name for name, _ in key))
        super().__init__(node, key, label, {})

    def agg(
        self, *aggs: Exprs, ttl: Duration | Expr | None = None, **named: IntoExpr
    ) -> Table[Row]:
        """Aggregate all rows of each key. The table has the key's columns, then the results.

        A text as ``name=`` names the state, which otherwise gets its name from source and key.
        With a duration as ``ttl=``, a key is deleted when it has had no row for that long in event
        time, and starts anew with its next row.

        Examples
        --------
        >>> from pabal.streams import Streams, col
        >>> text = Streams("text")
        >>> words = text.stream("words", str)
        >>> words.group_by(word="value").agg(count=col("value").count()).to("counts")
        >>> text.apply(words=["tea", "tea"])["counts"]
        [{'word': 'tea', 'count': 2}]
        """
        if isinstance(ttl, Expr):  # A column like any other.
            return as_table(self._agg(aggs, {**named, "ttl": ttl}))
        return as_table(self._agg(aggs, named, ttl))

    def fold(
        self,
        initial: S,
        function: Callable[[S, T], S],
        *,
        returns: object = None,
        name: str | None = None,
        ttl: Duration | None = None,
    ) -> Table[Row]:
        """Aggregate with a function that takes the result so far and a row, in order of time.

        The table has the key's columns, then the fields of the result, or ``value`` for a number or
        text. ``returns`` is the type of the result if the function has no annotation. ``ttl``
        is as in `agg`.

        Examples
        --------
        >>> from pabal.streams import Streams, col
        >>> def append(line: str, word: str) -> str:
        ...     return f"{line}{word}!"
        >>> text = Streams("text")
        >>> words = text.stream("words", str)
        >>> words.group_by(size=col("value").str.len_chars()).fold("", append).to("lines")
        >>> text.apply(words=["tea", "jam"])["lines"]
        [{'size': 3, 'value': 'tea!jam!'}]
        """
        return as_table(self._fold(initial, function, returns, name, ttl))

    def process(
        self, processor: type[Any], *, returns: object = None, name: str | None = None
    ) -> Stream[Any]:
        """Keep an object of the dataclass ``processor`` for each key; its fields are the state.

        Its method ``on_record(row, context)`` gets the rows of the key in order of time, and
        ``on_time(context)`` the timers of `Context.call_at`. Both may yield results. ``returns`` is
        the type of the results if the methods have no annotation. The object is stored after each
        call, and comes back as it was left.

        Examples
        --------
        >>> from collections.abc import Iterator
        >>> from dataclasses import dataclass
        >>> from pabal.streams import Context, Streams
        >>> @dataclass
        ... class Number:
        ...     count: int = 0
        ...     def on_record(self, word: str, context: Context):
        ...         self.count += 1
        ...         yield f"{word} {self.count}"
        >>> text = Streams("text")
        >>> text.stream("words", str).group_by("value").process(Number, returns=str).to("numbered")
        >>> text.apply(words=["tea", "jam", "tea"])["numbered"]
        ['tea 1', 'jam 1', 'tea 2']
        """
        node = self._node
        self._require_stream("process")
        key = node.then("with_key", self._label, key=self._key).step.shape.key
        call = process_call(processor, node.rows, key, returns=returns)
        label = f"{self._label}.{call.label}"
        return as_stream(
            node.then("process", label, name=name, call=call, rows=call.result, key=self._key)
        )

    def window(
        self,
        window: Window,
        *,
        grace: Duration | None = None,
        late: str | None = None,
        emit: Literal["final", "updates"] = "final",
    ) -> Windowed[T]:
        """Group the rows of each key by their time, too.

        Parameters
        ----------
        window : Window
            See `tumbling`, `hopping`, `sliding` and `session`.
        grace : timedelta or float, optional
            How long a window stays open after its end, for rows that come out of order. On a
            cluster, a window over event time needs it. In the test driver it is 0 by default.
        late : str, optional
            The topic for rows whose window has closed. Otherwise they go to the dead letters.
        emit : {"final", "updates"}
            One result when a window closes, or one for each commit in which it has changed.

        Examples
        --------
        >>> from pabal.streams import Streams, tumbling
        >>> Streams("text").stream("words", str).group_by("value").window(tumbling(hours=1))
        <pabal.streams.Windowed words: group_by(value).tumbling(1h)>
        """
        self._require_stream("window")
        if not isinstance(window, Window):
            raise TypeError(
                "window() takes tumbling(...), hopping(...), sliding(...) or session(...), "
                f"not {window!r}"
            )
        if emit not in ("final", "updates"):
            raise ValueError(f"emit must be 'final' or 'updates', not {emit!r}")
        options = {
            **window.options(),
            "grace": optional_microseconds(grace, "grace") or 0,
            "lacks_grace": grace is None,
            "late_topic": late_topic(late),
            "emits_updates": emit == "updates",
        }
        return Windowed(self._node, self._key, f"{self._label}.{window!r}", options)

    def _require_stream(self, verb: str) -> None:
        if self._node.step.shape.is_table:
            raise TypeError(
                f"{verb}() needs a stream, but {self._node.step.shape.name} is a table; "
                "call to_stream() before group_by() to get its updates"
            )


class Windowed(_Groups[T]):
    """Rows that are grouped by a key and by time, as `Grouped.window` returns them.

    Results have the key's columns, ``window_start`` and ``window_end``, and then the aggregates.

    Examples
    --------
    >>> from pabal.streams import Streams, session
    >>> Streams("text").stream("words", str).group_by("value").window(session(60))
    <pabal.streams.Windowed words: group_by(value).session(1m)>
    """

    def agg(self, *aggs: Exprs, **named: IntoExpr) -> Stream[Row]:
        """Aggregate the rows of each key and window, like `Grouped.agg`.

        Examples
        --------
        >>> from pabal.streams import Streams, col, tumbling
        >>> words = Streams("text").stream("words", str)
        >>> words.group_by(word="value").window(tumbling(60)).agg(n=col("value").count()).columns
        ['word', 'window_start', 'window_end', 'n']
        """
        return as_stream(self._agg(aggs, named))

    def fold(
        self,
        initial: S,
        function: Callable[[S, T], S],
        *,
        returns: object = None,
        name: str | None = None,
    ) -> Stream[Row]:
        """Aggregate the rows of each key and tumbling window with a function, like `Grouped.fold`.

        Examples
        --------
        >>> from pabal.streams import Streams, tumbling
        >>> words = Streams("text").stream("words", str)
        >>> words.group_by(word="value").window(tumbling(60)).fold(0, lambda n, _: n + 1).columns
        ['word', 'window_start', 'window_end', 'value']
        """
        return as_stream(self._fold(initial, function, returns, name))
