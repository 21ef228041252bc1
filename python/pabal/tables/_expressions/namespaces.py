"""The functions behind ``Expr.str``, ``Expr.dt``, ``Expr.list`` and ``Expr.struct``."""

from __future__ import annotations

import re
from datetime import time as time_of_day
from datetime import timedelta
from decimal import Decimal
from typing import Literal

from pabal.tables._expressions.dtypes import column_type
from pabal.tables._expressions.windows import interval
lazy from pabal.tables._expressions.expr import Expr, IntoExpr

Ambiguous = Literal["raise", "earliest", "latest", "null"]


class _Namespace:
    __slots__ = ("_of",)

    def __init__(self, of: Expr) -> None:
        self._of = of


class StringFunctions(_Namespace):
    r"""The functions of texts. Positions and lengths count characters.

    Patterns are constants in the syntax of RE2. ``\w``, ``\d`` and ``\s`` match all of Unicode.

    Examples
    --------
    >>> from pabal.streams import col
    >>> words = col("line").str.to_lowercase().str.extract_all(r"\w+")
    """

    def to_lowercase(self) -> Expr:
        """Convert to lower case."""
        return self._of._call("str.to_lowercase")

    def to_uppercase(self) -> Expr:
        """Convert to upper case."""
        return self._of._call("str.to_uppercase")

    def len_chars(self) -> Expr:
        """Return the number of characters."""
        return self._of._call("str.len_chars")

    def len_bytes(self) -> Expr:
        """Return the number of bytes in UTF-8."""
        return self._of._call("str.len_bytes")

    def contains(self, pattern: str | Expr, *, literal: bool = False) -> Expr:
        """Return whether the pattern occurs. With `literal` it is plain text, or an expression."""
        return self._of._call("str.contains", pattern, literal=literal or None)

    def starts_with(self, prefix: str | Expr) -> Expr:
        """Return whether the text begins with `prefix`."""
        return self._of._call("str.starts_with", prefix)

    def ends_with(self, suffix: str | Expr) -> Expr:
        """Return whether the text ends with `suffix`."""
        return self._of._call("str.ends_with", suffix)

    def strip_chars(self, characters: str | None = None) -> Expr:
        """Remove these characters, by default white space, from both ends."""
        return self._of._call("str.strip_chars", *([] if characters is None else [characters]))

    def slice(self, offset: int | Expr, length: int | Expr | None = None) -> Expr:
        """Return `length` characters, or the rest. A negative `offset` counts from the end."""
        return self._of._call("str.slice", offset, length)

    def split(self, by: str | Expr) -> Expr:
        """Return the list of the parts between the occurrences of the plain text `by`."""
        return self._of._call("str.split", by)

    def replace(self, pattern: str, value: str, *, literal: bool = False) -> Expr:
        """Replace the first match. In `value`, ``$1`` and ``${name}`` stand for groups."""
        return self._of._call("str.replace", pattern, value, literal=literal or None)

    def replace_all(self, pattern: str, value: str, *, literal: bool = False) -> Expr:
        """Replace all matches. In `value`, ``$1`` and ``${name}`` stand for groups."""
        return self._of._call("str.replace_all", pattern, value, literal=literal or None)

    def extract(self, pattern: str, group_index: int = 1) -> Expr:
        """Return a group of the first match, or null. Group 0 is the whole match."""
        return self._of._call("str.extract", pattern, group_index)

    def extract_all(self, pattern: str) -> Expr:
        """Return the list of all matches."""
        return self._of._call("str.extract_all", pattern)

    def count_matches(self, pattern: str, *, literal: bool = False) -> Expr:
        """Return the number of matches. With `literal` the pattern is plain text."""
        if literal:
            pattern = re.sub(r"[\\.+*?()|\[\]{}^$]", r"\\\g<0>", pattern)
        return self.extract_all(pattern).list.len()

    def json_path_match(self, json_path: str) -> Expr:
        """Return the value at a path such as ``$.items[0].price`` as text, or null if it is absent.

        It takes a text with JSON, or a column of any JSON.
        """
        return self._of._call("str.json_path_match", json_path)

    def json_decode(self, dtype: object = None) -> Expr:
        """Parse JSON as a type that `Expr.cast` takes, or as a class with fields.

        Without `dtype` the result is any JSON, into which ``struct.field`` and ``list.get`` reach.
        """
        parsed = self._of._call("str.json_decode")
        return parsed if dtype is None else parsed.cast(dtype)

    def to_datetime(
        self,
        format: str | None = None,
        *,
        time_zone: str | None = None,
        strict: bool = True,
        ambiguous: Ambiguous = "raise",
    ) -> Expr:
        """Parse a timestamp, by default in ISO 8601. Without an offset it is in `time_zone` or UTC.

        `format` has the directives of `strftime`, except those for weeks and names of zones. Other
        text fails its row, or becomes null if `strict` is false.
        """
        choice = None if ambiguous == "raise" else ambiguous
        return self._parsed("datetime", format, strict, time_zone=time_zone, ambiguous=choice)

    def to_date(self, format: str | None = None, *, strict: bool = True) -> Expr:
        """Parse a date, as `to_datetime` does."""
        return self._parsed("date", format, strict)

    def to_time(self, format: str | None = None, *, strict: bool = True) -> Expr:
        """Parse a time of day, as `to_datetime` does."""
        return self._parsed("time", format, strict)

    def strptime(
        self,
        dtype: object,
        format: str | None = None,
        *,
        strict: bool = True,
        ambiguous: Ambiguous = "raise",
    ) -> Expr:
        """Call `to_date`, `to_time` or `to_datetime`. `dtype` is given as for `Expr.cast`."""
        wanted = column_type(dtype)
        if wanted.kind in ("date", "time"):
            return self._parsed(wanted.kind, format, strict)
        if wanted.kind != "timestamp":
            raise TypeError(f"strptime gives a date, time or datetime, not {wanted}")
        zone = wanted.zone or None
        parsed = self.to_datetime(format, time_zone=zone, strict=strict, ambiguous=ambiguous)
        return parsed.dt.replace_time_zone(None) if wanted.form == "local" else parsed

    def _parsed(self, kind: str, format: str | None, strict: bool, **options: str | None) -> Expr:
        given = [] if format is None else [format]
        return self._of._call(f"str.to_{kind}", *given, strict=None if strict else False, **options)

    def to_decimal(self, *, scale: int | None = None, strict: bool = True) -> Expr:
        """Parse a decimal. Without a `scale`, each value keeps its own.

        Other text, or a number with more digits, fails its row. It is null if `strict` is false.
        """
        return self._of.cast(Decimal if scale is None else f"decimal(38,{scale})", strict=strict)

    def to_integer(self, *, base: int = 10, strict: bool = True) -> Expr:
        """Parse an integer. Other text fails its row, or becomes null if `strict` is false."""
        return self._of._call(
            "str.to_integer", base=None if base == 10 else base, strict=None if strict else False
        )


class DateTimeFunctions(_Namespace):
    """The functions of dates, times, timestamps and durations.

    A timestamp is read in the time zone of its column, which is UTC until `convert_time_zone` or
    `replace_time_zone` sets another. An infinite date or timestamp fails its row.

    Examples
    --------
    >>> from pabal.streams import col, record
    >>> is_weekend = record.timestamp.dt.weekday() >= 6
    >>> delay = (record.timestamp - col("sold_at")).dt.total_seconds()
    """

    def year(self) -> Expr:
        """Return the year."""
        return self._of._call("dt.year")

    def month(self) -> Expr:
        """Return the month, from 1 to 12."""
        return self._of._call("dt.month")

    def day(self) -> Expr:
        """Return the day of the month, from 1 to 31."""
        return self._of._call("dt.day")

    def hour(self) -> Expr:
        """Return the hour, from 0 to 23."""
        return self._of._call("dt.hour")

    def minute(self) -> Expr:
        """Return the minute, from 0 to 59."""
        return self._of._call("dt.minute")

    def second(self) -> Expr:
        """Return the second, from 0 to 59."""
        return self._of._call("dt.second")

    def weekday(self) -> Expr:
        """Return the day of the week, from 1 for Monday to 7 for Sunday."""
        return self._of._call("dt.weekday")

    def millisecond(self) -> Expr:
        """Return the milliseconds of the second, from 0 to 999."""
        return self._of._call("dt.millisecond")

    def microsecond(self) -> Expr:
        """Return the microseconds of the second, from 0 to 999,999."""
        return self._of._call("dt.microsecond")

    def quarter(self) -> Expr:
        """Return the quarter, from 1 to 4."""
        return self._of._call("dt.quarter")

    def week(self) -> Expr:
        """Return the week of ISO 8601, from 1 to 53."""
        return self._of._call("dt.week")

    def iso_year(self) -> Expr:
        """Return the year that `week` belongs to."""
        return self._of._call("dt.iso_year")

    def ordinal_day(self) -> Expr:
        """Return the day of the year, from 1 to 366."""
        return self._of._call("dt.ordinal_day")

    def date(self) -> Expr:
        """Return the date of a timestamp."""
        return self._of._call("dt.date")

    def time(self) -> Expr:
        """Return the time of day of a timestamp."""
        return self._of._call("dt.time")

    def month_start(self) -> Expr:
        """Move to the first day of the month. The time of day stays."""
        return self._of._call("dt.month_start")

    def month_end(self) -> Expr:
        """Move to the last day of the month. The time of day stays."""
        return self._of._call("dt.month_end")

    def combine(self, time: time_of_day | Expr) -> Expr:
        """Return the timestamp for this day at a time of day. From a date, it has no time zone."""
        return self._of._call("dt.combine", time)

    def offset_by(self, by: str | Expr) -> Expr:
        """Move by a text such as "1mo", "3d12h" or "-1y", with the units of `truncate`.

        Days and longer units follow the calendar, and keep the time of day when the clocks change.
        A month that lacks the day gives its last one.
        """
        return self._of._call("dt.offset_by", by)

    def convert_time_zone(self, time_zone: str) -> Expr:
        """Show the same instant in another time zone, such as "Europe/Berlin"."""
        return self._of._call("dt.convert_time_zone", time_zone)

    def replace_time_zone(
        self,
        time_zone: str | None,
        *,
        ambiguous: Ambiguous = "raise",
        non_existent: Literal["raise", "null"] = "raise",
    ) -> Expr:
        """Keep the date and the time of day, and give them another time zone, or none.

        When the clocks change, a time occurs twice or never. By default, that fails its row.
        """
        return self._of._call(
            "dt.replace_time_zone",
            time_zone,
            ambiguous=None if ambiguous == "raise" else ambiguous,
            non_existent=None if non_existent == "raise" else non_existent,
        )

    def to_string(self, format: str | None = None) -> Expr:
        """Write a date, time or timestamp as `strftime` does, by default in ISO 8601."""
        return self._of._call("dt.to_string", "iso" if format is None else format)

    def strftime(self, format: str) -> Expr:
        """Write a date, time or timestamp by a format such as "%d.%m.%Y %H:%M", in English.

        The directives are those of Polars, in which ``%.f`` is the fraction of a second.
        """
        return self.to_string(format)

    def truncate(self, every: str | timedelta) -> Expr:
        """Round down to a multiple of a `timedelta`, or of a text such as "15m" or "1h30m".

        The units are us, ms, s, m, h and d; and, not combined with others, w (weeks from Monday),
        mo, q and y.
        """
        if isinstance(every, timedelta):
            return self._of._call("dt.truncate", every)
        if re.fullmatch(r"[0-9]+(w|mo|q|y)", every):
            return self._of._call("dt.truncate", every)
        return self._of._call("dt.truncate", interval(every))

    def epoch(self, time_unit: Literal["ns", "us", "ms", "s", "d"] = "us") -> Expr:
        """Return the time since 1970 as an integer, rounded down."""
        return self._of._call("dt.epoch", time_unit)

    def total_seconds(self, *, fractional: bool = False) -> Expr:
        """Return the whole seconds of a duration, or a float if `fractional` is true."""
        return self._of._call("dt.total_seconds", fractional=fractional or None)

    def total_days(self, *, fractional: bool = False) -> Expr:
        """Like `total_seconds`, for days."""
        return self._of._call("dt.total_days", fractional=fractional or None)

    def total_hours(self, *, fractional: bool = False) -> Expr:
        """Like `total_seconds`, for hours."""
        return self._of._call("dt.total_hours", fractional=fractional or None)

    def total_minutes(self, *, fractional: bool = False) -> Expr:
        """Like `total_seconds`, for minutes."""
        return self._of._call("dt.total_minutes", fractional=fractional or None)

    def total_milliseconds(self, *, fractional: bool = False) -> Expr:
        """Like `total_seconds`, for milliseconds."""
        return self._of._call("dt.total_milliseconds", fractional=fractional or None)

    def total_microseconds(self, *, fractional: bool = False) -> Expr:
        """Like `total_seconds`, for microseconds."""
        return self._of._call("dt.total_microseconds", fractional=fractional or None)

    def total_nanoseconds(self, *, fractional: bool = False) -> Expr:
        """Like `total_seconds`, for nanoseconds."""
        return self._of._call("dt.total_nanoseconds", fractional=fractional or None)


class ListFunctions(_Namespace):
    """The functions of lists.

    Examples
    --------
    >>> from pabal.streams import col
    >>> domain = col("email").str.split("@").list.last()
    """

    def len(self) -> Expr:
        """Return the number of items, including nulls."""
        return self._of._call("list.len")

    def get(self, index: int | Expr, *, null_on_oob: bool = False) -> Expr:
        """Return an item. A negative `index` counts from the end.

        An index that is out of bounds fails its row, or gives null if `null_on_oob` is true.
        """
        return self._of._call("list.get", index, null_on_oob=null_on_oob or None)

    def first(self) -> Expr:
        """Return the first item, or null if there is none."""
        return self.get(0, null_on_oob=True)

    def last(self) -> Expr:
        """Return the last item, or null if there is none."""
        return self.get(-1, null_on_oob=True)

    def contains(self, item: IntoExpr) -> Expr:
        """Return whether the list has this item, which may be null."""
        return self._of._call("list.contains", item)

    def join(self, separator: str | Expr) -> Expr:
        """Join the texts of a list, leaving out nulls."""
        return self._of._call("list.join", separator)

    def sum(self) -> Expr:
        """Return the sum of the items, leaving out nulls."""
        return self._of._call("list.sum")


class StructFunctions(_Namespace):
    """The functions of structures, such as nested dataclasses.

    Examples
    --------
    >>> from pabal.streams import col
    >>> city = col("address").struct.field("city")
    """

    def field(self, name: str) -> Expr:
        """Return a field, as a column of that name. Of any JSON it is null if it is absent."""
        return self._of._call("struct.field", name).alias(name)
