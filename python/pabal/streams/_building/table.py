"""`Table`: the newest row of each key."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from typing import Any, Literal, TypeVar, get_args

from pabal._base.arguments import flag
from pabal.streams._building import table_steps
from pabal.streams._building.aggregate_steps import total_of
from pabal.streams._building.flow import Flow
from pabal.streams._building.full_joins import for_comparing, joined_tables
from pabal.streams._building.grouped import as_stream
from pabal.streams._building.joins import How, Join
from pabal.streams._building.node import Exprs, Row
from pabal.streams._building.of_type import of_type
from pabal.streams._functions import stateless
from pabal.tables._expressions.expr import IntoExpr
from pabal.tables._expressions.functions import struct
from pabal.tables._expressions.outputs import is_total, named_expressions
lazy from pabal.streams._building.stream import Stream
lazy from pabal.tables._expressions.aggregating import By

__all__ = ["Table"]

T = TypeVar("T")
U = TypeVar("U")
TableHow = Literal[How, "semi", "anti", "cross"]


class Table(Flow[T]):
    """The newest row of each key. `Streams.table`, `Grouped.agg` and `Stream.table` return one.

    Its steps apply to each update. It also has those of `Flow`.

    Examples
    --------
    >>> from pabal.streams import Streams
    >>> Streams("shop").table("prices", float)
    <pabal.streams.Table prices (value: float)>
    """

    def select(self, *exprs: Exprs, **named: IntoExpr) -> Table[Row]:
        """Compute the columns of each row, like `Stream.select`; or with aggregates, one total.

        With a total, a text as ``name=`` names its state, as in `Grouped.agg`.

        Examples
        --------
        >>> from pabal.streams import Streams, col
        >>> Streams("shop").table("prices", float).select(highest=col("value").max()).columns
        ['highest']
        """
        columns = named_expressions(*exprs, **named)
        if any(is_total(expression) for _, expression in columns):
            if isinstance(state := named.get("name"), str):
                return Table(total_of(self._node, [c for c in columns if c[0] != "name"], state))
            return Table(total_of(self._node, columns, None))
        return Table(self._select((), dict(columns)))

    def with_columns(self, *exprs: Exprs, **named: IntoExpr) -> Table[Row]:
        """Add or replace columns, like `Stream.with_columns`."""
        return Table(self._with_columns(exprs, named))

    def drop(self, *columns: str | Iterable[str]) -> Table[Row]:
        """Remove columns, like `Stream.drop`."""
        return Table(self._drop(columns))

    def rename(self, mapping: Mapping[str, str]) -> Table[Row]:
        """Rename columns, like `Stream.rename`."""
        return Table(self._rename(mapping))

    def explode(self, column: str) -> Table[Row]:
        """Make a row of each item of a list. Its key is this table's and the item's index.

        Examples
        --------
        >>> from pabal.streams import Streams, col
        >>> lines = Streams("text").table("lines", str)
        >>> lines.select(word=col("value").str.split(" ")).explode("word")
        <pabal.streams.Table lines-explode-word (word: str)>
        """
        return Table(self._explode(column))

    def unnest(self, *columns: str) -> Table[Row]:
        """Replace structures with their fields, like `Stream.unnest`."""
        return Table(self._unnest(columns))

    def typed(self, kind: type[U]) -> Table[U]:
        """Declare the class of the rows, like `Stream.typed`."""
        return Table(self._typed(kind))

    def of_type(self, kind: type[U]) -> Table[U]:
        """Keep the rows of one class, like `Stream.of_type`. A key that changes it is deleted."""
        return Table(of_type(self._node, kind))

    def map(self, function: Callable[[T], U], *, returns: object = None) -> Table[U]:
        """Call a function for each new row, like `Stream.map`. It does not see deletions."""
        return Table(
            self._node.call(stateless.map_call(function, self._node.rows, returns=returns))
        )

    def join(
        self,
        other: Table[Any],
        on: Exprs = None,
        *,
        left_on: Exprs = None,
        right_on: Exprs = None,
        how: TableHow = "inner",
        nulls_equal: bool = False,
        suffix: str = "_right",
        name: str | None = None,
    ) -> Table[Row]:
        """Join the rows of two tables, as in SQL. A change of either one updates the result.

        Parameters
        ----------
        other : Table
            Its columns follow those of this table.
        on, left_on, right_on : str, expression or list, optional
            The columns that have to be equal; by default the keys. A column that ``other`` lacks,
            or ``left_on`` alone, is compared with its key. A null matches nothing.
        how : {"inner", "left", "full", "semi", "anti", "cross"}
            ``"semi"`` keeps the rows of this table that have a match, and ``"anti"`` those that
            have none; neither adds columns. ``"cross"`` pairs all rows.
        nulls_equal : bool
            For a full join of two keys: whether two groups with null in their keys are one row.
        suffix, name
            As in `Stream.join`.

        Examples
        --------
        >>> from pabal.streams import Streams, col
        >>> shop = Streams("shop")
        >>> bought = shop.stream("bought", str).group_by(item="value").agg(n=col("value").count())
        >>> sold = shop.stream("sold", str).group_by(item="value").agg(n=col("value").count())
        >>> bought.join(sold, on="item", how="left", suffix="_sold").to("stock")
        >>> shop.apply(bought=["tea", "tea"], sold=["tea"])["stock"]
        [{'item': 'tea', 'n': 2, 'n_sold': 1}]
        """
        if not isinstance(other, Table):
            raise TypeError(
                f"a table can only be joined with a table, not with {type(other).__name__}; "
                "to enrich a stream, write stream.join(table)"
            )
        if on is not None and (left_on is not None or right_on is not None):
            raise TypeError("join() takes either on=, or left_on= and right_on=")
        if how not in get_args(TableHow):
            names = ", ".join(map(repr, get_args(TableHow)))
            raise ValueError(f"how must be one of {names}, not {how!r}")
        if flag(nulls_equal, "nulls_equal") and how != "full":
            raise ValueError("nulls_equal=True is for how='full'; otherwise call fill_null first")
        left, right = self._node, other._node
        if how != "cross":
            left = for_comparing(left, left_on if on is None else on)
            right = for_comparing(right, right_on if on is None else on)
        join = partial(Join, left, right, suffix=suffix, name=name, nulls_equal=nulls_equal)
        match how:
            case "cross":
                if any(given is not None for given in (on, left_on, right_on)):
                    raise TypeError("a cross join pairs all rows, so it takes no columns")
                return Table(table_steps.crossed(join("inner")))
            case "semi" | "anti":
                compared, wanted = (on, left_on, right_on), how == "semi"
                return Table(table_steps.with_matches(join("left"), *compared, wanted=wanted))
            case _:
                return Table(joined_tables(join(how), on, left_on, right_on))

    def merge(self, *others: Table[T]) -> Table[T]:
        """Return the rows of this table and of others with the same columns, like ``union all``.

        Rows with equal keys stay apart: the result's key is the old key and the table's index.

        Examples
        --------
        >>> from pabal.streams import Streams
        >>> shop = Streams("shop")
        >>> shop.table("drinks", str).merge(shop.table("food", str))
        <pabal.streams.Table drinks-and-food (value: str)>
        """
        return Table(self._merge(others))

    def unique(
        self, subset: Exprs = None, *, keep: Literal["any", "none"] = "any", name: str | None = None
    ) -> Table[T]:
        """Keep one row for each value of ``subset``, by default of all columns. It becomes the key.

        With ``keep="none"``, a value that occurs twice has no row. ``name`` names the state.

        Examples
        --------
        >>> from pabal.streams import Streams, col
        >>> text = Streams("text")
        >>> text.table("words", str).select(size=col("value").str.len_chars()).unique().to("sizes")
        >>> text.apply(words=["tea", "jam"], key={"words": "value"})["sizes"]
        [{'size': 3}]
        """
        return Table(table_steps.unique(self._node, subset, keep, name))

    def top_k(
        self, k: int, *, by: By, reverse: bool | Sequence[bool] = False, name: str | None = None
    ) -> Table[T]:
        """Keep the ``k`` rows that are greatest in ``by``. Nulls come last. The key has the rank.

        ``reverse`` turns around the order of all columns, or of each. ``name`` names the state.

        Examples
        --------
        >>> from pabal.streams import Streams
        >>> shop = Streams("shop")
        >>> shop.table("prices", int).top_k(2, by="value").to("highest")
        >>> shop.apply(prices=[3, 9, 5], key={"prices": "value"})["highest"]
        [9, 5]
        """
        rows = struct(self._node.names).top_k_by(by, k, reverse=reverse)
        return Table(table_steps.ranked(self._node, rows, name))

    def bottom_k(
        self, k: int, *, by: By, reverse: bool | Sequence[bool] = False, name: str | None = None
    ) -> Table[T]:
        """Keep the ``k`` rows that are smallest in ``by``, like `top_k`."""
        rows = struct(self._node.names).bottom_k_by(by, k, reverse=reverse)
        return Table(table_steps.ranked(self._node, rows, name))

    def to_stream(self) -> Stream[T]:
        """Return the updates of this table as a stream, without the deletions.

        Examples
        --------
        >>> from pabal.streams import Streams
        >>> Streams("shop").table("prices", float).to_stream()
        <pabal.streams.Stream prices (value: float)>
        """
        return as_stream(self._node.with_joined_key().then("to_stream", "to_stream()"))
