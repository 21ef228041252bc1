"""The functions that start an expression."""

from __future__ import annotations

from collections.abc import Iterable
from datetime import timedelta
from functools import reduce
from operator import add
from typing import Literal

from pabal.tables._expressions.expr import (
    Expr,
    IntoExpr,
    Scalar,
    call,
    column,
    column_or_literal,
    literal,
)
from pabal.tables._expressions.outputs import flattened, named_expressions
from pabal._rows.column_types import hidden


def col(name: str) -> Expr:
    """Read a field of the record's value. See `record` for the key and the timestamp.

    Examples
    --------
    >>> col("amount") >= 1000
    col("amount") >= 1000
    """
    if not isinstance(name, str):
        raise TypeError(f"col takes the name of a column, not {type(name).__name__}")
    return column(name)


def lit(value: Scalar) -> Expr:
    """Make an expression of a constant.

    A `datetime` without a time zone is in UTC, and a member of an `Enum` is its value. Beside a
    timestamp or a duration, a `date` is its midnight in UTC.

    Examples
    --------
    >>> lit("EUR")
    lit("EUR")
    """
    return literal(value)


class When:
    """A condition that still needs its `then`. See `when`."""

    def __init__(self, earlier: tuple[Expr, ...], condition: Expr) -> None:
        self._arguments = (*earlier, condition)

    def then(self, value: IntoExpr) -> Then:
        """Give the value for the rows that meet the condition. A `str` names a column."""
        arguments = (*self._arguments, column_or_literal(value))
        return Then("when", arguments, name=arguments[1]._name)


class Then(Expr):
    """A choice that is null for the rows that meet none of its conditions. See `when`."""

    __slots__ = ()

    def when(self, condition: Expr | str, *more: Expr | str) -> When:
        """Add a condition for the rows that met no earlier one."""
        return When(self._arguments, _all_of(condition, more))

    def otherwise(self, value: IntoExpr) -> Expr:
        """Give the value for the remaining rows. A `str` names a column."""
        return Expr("when", (*self._arguments, column_or_literal(value)), name=self._name)


def when(condition: Expr | str, *more: Expr | str) -> When:
    """Choose a value by the first condition that is true. Several arguments must all be true.

    A branch is computed only for the rows that it is chosen for, so other rows cannot fail in it.

    Examples
    --------
    >>> size = (
    ...     when(col("amount") >= 1000).then(lit("large"))
    ...     .when(col("amount") >= 100).then(lit("medium"))
    ...     .otherwise(lit("small"))
    ... )
    """
    return When((), _all_of(condition, more))


def _all_of(first: Expr | str, more: Iterable[Expr | str]) -> Expr:
    condition = column_or_literal(first)
    for other in more:
        condition = call("and", condition, column_or_literal(other))
    return condition


def coalesce(exprs: IntoExpr | Iterable[IntoExpr], *more: IntoExpr) -> Expr:
    """Return the first value that is not null. A `str` names a column.

    Examples
    --------
    >>> coalesce("nickname", "name", lit("unknown"))
    coalesce(col("nickname"), col("name"), lit("unknown"))
    """
    return call("coalesce", *_at_least_one("coalesce", exprs, *more))


def concat_str(
    exprs: IntoExpr | Iterable[IntoExpr],
    *more: IntoExpr,
    separator: str = "",
    ignore_nulls: bool = False,
) -> Expr:
    """Join values as text. A `str` names a column. A null gives null, unless `ignore_nulls` is set.

    Examples
    --------
    >>> concat_str("shop", "id", separator="-")
    concat_str(col("shop"), col("id"), separator="-")
    """
    parts = _at_least_one("concat_str", exprs, *more)
    return call(
        "concat_str", *parts, separator=separator or None, ignore_nulls=ignore_nulls or None
    )


def min_horizontal(*exprs: IntoExpr | Iterable[IntoExpr]) -> Expr:
    """Return the smallest of several values of a row, ignoring nulls. A `str` names a column.

    Examples
    --------
    >>> min_horizontal("ordered", "in_stock")
    min_horizontal(col("ordered"), col("in_stock"))
    """
    return call("min_horizontal", *_at_least_one("min_horizontal", *exprs))


def max_horizontal(*exprs: IntoExpr | Iterable[IntoExpr]) -> Expr:
    """Return the greatest of several values of a row, ignoring nulls. A `str` names a column.

    Examples
    --------
    >>> max_horizontal("balance", 0)
    max_horizontal(col("balance"), lit(0))
    """
    return call("max_horizontal", *_at_least_one("max_horizontal", *exprs))


def _at_least_one(function: str, *exprs: IntoExpr | Iterable[IntoExpr]) -> list[Expr]:
    if found := flattened(exprs):
        return found
    raise TypeError(f"{function} needs at least one expression")


def struct(*exprs: IntoExpr | Iterable[IntoExpr], **named: IntoExpr) -> Expr:
    """Collect values in a structure, which becomes a nested object in JSON.

    Examples
    --------
    >>> struct("city", code=col("zip"))
    struct(city=col("city"), code=col("zip"))
    """
    fields = named_expressions(*exprs, **named)
    if not fields:
        raise TypeError("struct needs at least one expression")
    return Expr("struct", [Expr("field", [one], value=name, name=name) for name, one in fields])


def from_epoch(column: Expr | str, time_unit: Literal["ns", "us", "ms", "s", "d"] = "s") -> Expr:
    """Return the timestamp for a number of units since 1970, or the date for a number of days.

    A `str` names a column. The number may have a fraction. Timestamps have microseconds.

    Examples
    --------
    >>> from_epoch("sent_at", "ms")
    from_epoch(col("sent_at"), lit("ms"))
    """
    return call("from_epoch", column_or_literal(column), time_unit)


def duration(
    *,
    weeks: IntoExpr = None,
    days: IntoExpr = None,
    hours: IntoExpr = None,
    minutes: IntoExpr = None,
    seconds: IntoExpr = None,
    milliseconds: IntoExpr = None,
    microseconds: IntoExpr = None,
) -> Expr:
    """Add up numbers of units to a duration. A `str` names a column. A day has 24 hours.

    Examples
    --------
    >>> due = col("billed_on") + duration(days="days_to_pay")
    """
    counts = {
        "weeks": weeks,
        "days": days,
        "hours": hours,
        "minutes": minutes,
        "seconds": seconds,
        "milliseconds": milliseconds,
        "microseconds": microseconds,
    }
    parts = [
        column_or_literal(count) * timedelta(**{unit: 1})
        for unit, count in counts.items()
        if count is not None
    ]
    return reduce(add, parts or [literal(timedelta(0))]).alias("duration")


def len() -> Expr:
    """Aggregate to the number of rows.

    ``from pabal.streams import *`` leaves this function out, because it would hide the builtin.

    Examples
    --------
    >>> from pabal import streams
    >>> streams.len()
    len()
    """
    return Expr("len", name="len")


class RecordFields:
    """The parts of the Kafka record that are not in its value. Use the instance `record`.

    Topic, partition and offset are null for rows that have no source record, such as the results
    of a window.

    Examples
    --------
    >>> record.header("trace-id").is_not_null() & (record.key != "test")
    record.header("trace-id").is_not_null() & (record.key != "test")
    """

    @property
    def key(self) -> Expr:
        """The key as text. A key that is not UTF-8 fails its row."""
        return column(hidden("key")).cast(str).alias("key")

    @property
    def key_bytes(self) -> Expr:
        """The key as bytes."""
        return column(hidden("key")).alias("key")

    @property
    def timestamp(self) -> Expr:
        """The event time."""
        return column(hidden("timestamp")).alias("timestamp")

    @property
    def processing_time(self) -> Expr:
        """The time of the clock at which the record was read. A replay gives another one."""
        return column(hidden("processing_time")).alias("processing_time")

    @property
    def topic(self) -> Expr:
        """The topic that the record was read from."""
        return column(hidden("topic")).alias("topic")

    @property
    def partition(self) -> Expr:
        """The partition that the record was read from."""
        return column(hidden("partition")).alias("partition")

    @property
    def offset(self) -> Expr:
        """The offset of the record."""
        return column(hidden("offset")).alias("offset")

    def header(self, name: str) -> Expr:
        """Return the last header of this name as text, or null. Other bytes fail their row."""
        return self.header_bytes(name).cast(str)

    def header_bytes(self, name: str) -> Expr:
        """Return the last header of this name as bytes, or null."""
        return call("header", column(hidden("headers")), name).alias(name)


record = RecordFields()
