"""The conversion of JSON values for the columns of tables.

A value fits a column if the column gives it back. Its spelling may change, as from ``"3"`` to ``3``
or from one time zone to UTC, but no digit is rounded away and ``"00501"`` is not a number. A value
that does not fit raises a `ValueError`, which sinks turn into a dead letter. Types have the names
of `pabal._rows.column_types.Type`.
"""

from __future__ import annotations

import base64
import json
import re
import reprlib
from array import array
from collections.abc import Callable, Mapping, Sequence
from decimal import Decimal
from functools import partial
from typing import Any

from pabal.connect._api import ConfigError
from pabal.connect._config import fields
from pabal._rows.column_types import type_named
from pabal._rows.integer_encodings import DAY, day_count, iso_time, microsecond_count
from pabal._rows.json_values import ExactNumber, to_json, to_text
from pabal._rows.type_names import (
    FLOATS,
    INT64,
    INTEGER_DIGITS,
    is_real,
    precision_and_scale,
)

Convert = Callable[[Any], Any]

MAX_COLUMNS = 1000  # Below the limits of all databases. It also bounds the memory of a batch.
WIDE_DECIMAL = "decimal(38,18)"  # For decimals that declare no digits.
NOT_FINITE = ("NaN", "Infinity", "-Infinity")
_UNFIT = (ValueError, TypeError, ArithmeticError, RecursionError)
_NUMBER = re.compile(r"-?(0|[1-9]\d*)(\.\d+)?([eE][-+]?\d+)?", re.ASCII)
_CLOCK = re.compile(r"-?\d+:[0-5]\d(:[0-5]\d(\.\d+)?)?", re.ASCII)
_MOMENT = re.compile(
    r"([+-]?\d{4,}-\d\d-\d\d)(?:[Tt ](\d\d:[\d:.]+) ?(?:[Zz]|UTC|([+-])(\d\d?):?(\d\d)?)?)?( BC)?",
    re.ASCII,
)
# What needs no conversion. The database checks that the day exists.
_USUAL_DATE = r"(?!0000)\d{4}-\d\d-\d\d"
_USUAL_TIME = r"([01]\d|2[0-3]):[0-5]\d:[0-5]\d(\.\d{1,6})?"
_USUAL = {
    "date": re.compile(_USUAL_DATE, re.ASCII),
    "timestamp": re.compile(f"{_USUAL_DATE}T{_USUAL_TIME}Z?", re.ASCII),
    "timestamptz": re.compile(f"{_USUAL_DATE}T{_USUAL_TIME}Z", re.ASCII),
}


def _refuse_constant(name: str) -> None:
    raise ValueError(f"{name} is not JSON")


_decode_strictly = json.JSONDecoder(parse_constant=_refuse_constant, parse_int=str).decode


class Text(str):
    """A string that is known not to be base64. A column of bytes gets its UTF-8."""


def check_choices(sink: object, *names: str) -> None:
    """Raise a `ConfigError` if a setting of a `Literal` type has none of its values."""
    for name in names:
        fields.converted(type(sink), name, getattr(sink, name))


def check_types(types: Mapping[str, str]) -> None:
    """Raise a `ConfigError` if the setting ``types`` names an unknown type."""
    for column, kind in types.items():
        try:
            type_named(kind)
        except ValueError as error:
            raise ConfigError(f"column {column} has the {error}") from None


def checked(value: Any, does_fit: object) -> Any:
    """Return a value if it fits, and otherwise raise a `ValueError`."""
    if not does_fit:
        raise ValueError
    return value


def fits(value: object, convert: Convert) -> bool:
    """Return whether a function of `converter` takes a value."""
    try:
        convert(value)
    except _UNFIT:
        return False
    return True


def _digits(value: object) -> str:
    text = to_text(value)
    return text if _NUMBER.fullmatch(text) else checked(text, text in NOT_FINITE)


def _to_boolean(value: object) -> bool:
    return checked(value, value in (True, False, "true", "false")) in (True, "true")


def _to_integer(value: Any) -> int:
    if isinstance(value, str):
        value = checked(int(value), str(int(value)) == value)
    elif not isinstance(value, int):
        value = to_decimal(19, 0, value)
    return int(checked(value, int(value) in INT64))


def _to_real(kind: str, value: Any) -> float:
    if isinstance(value, str | bool):
        value = float(value) if value in NOT_FINITE else ExactNumber(_digits(value))
    real = float(checked(value, is_real(value, kind)))
    return array("f", [real])[0] if kind == "float32" else real


def to_decimal(precision: int, scale: int, value: object) -> str:
    """Return a number with exactly the digits of a column; its scale may be negative."""
    if (text := _digits(value)) in NOT_FINITE:
        return text
    number = Decimal(text)
    checked(value, not number or number.adjusted() < precision - scale)
    text = f"{number or 0:.{max(scale, 0)}f}"
    is_round = scale >= 0 or not number or text.endswith("0" * -scale)
    return str(checked(text, is_round and Decimal(text) == number))


def _microseconds(clock: str) -> int:
    match = checked(found := _CLOCK.fullmatch(clock), found)
    return microsecond_count(clock if match[1] else f"{clock}:00")


def _to_time(step: int, value: str) -> str:
    count = _microseconds(value)
    return iso_time(checked(count, not count % step and 0 <= count * 1000 <= DAY), "time", 1000)


def _to_duration(step: int, value: object) -> str:
    if not isinstance(value, str):
        count = int(to_decimal(19, 6, value).replace(".", ""))
    elif _CLOCK.fullmatch(value):
        count = _microseconds(value)
    else:  # Such as P1M or "2 days". The database reads it, and would round its seconds.
        fractions = re.findall(r"\.(\d*[1-9])", value)
        return str(checked(value, all(step * 10 ** len(one) <= 10**6 for one in fractions)))
    return iso_time(checked(count, not count % step), "time", 1000)


def _to_moment(kind: str, step: int, value: str) -> str:
    if step == 1 and _USUAL[kind].fullmatch(value) or value in ("infinity", "-infinity"):
        return value.removesuffix("Z") if kind == "timestamp" else value
    match = checked(found := _MOMENT.fullmatch(value), found)
    day, clock, sign, hours, minutes, era = match.groups("")
    count = day_count(day + era) * DAY // 1000 + _microseconds(_to_time(1, clock or "00:00"))
    if sign:
        count -= _microseconds(f"{sign.strip('+')}{hours}:{minutes or '00'}")
    step = DAY // 1000 if kind == "date" else step
    return iso_time(checked(count, not count % step), kind, 1000)


def _to_bytes(value: Any) -> bytes:
    if isinstance(value, Text):
        return value.encode()
    return value if isinstance(value, bytes) else base64.b64decode(value, validate=True)


def _to_document(value: object) -> str:
    # Change records carry a document within a string.
    return value if isinstance(value, str) and fits(value, _decode_strictly) else to_json(value)


_CONVERTERS: dict[str, Convert] = {
    **dict.fromkeys(INTEGER_DIGITS, _to_integer),
    **{kind: partial(_to_real, kind) for kind in FLOATS},
    "boolean": _to_boolean,
    "decimal": _digits,
    "bytes": _to_bytes,
    "json": _to_document,
    "variant": to_json,
}
# The class of the values that a converter returns as they are.
_UNCHANGED_BY = {to_text: str, _to_boolean: bool, _CONVERTERS["float64"]: float}


def converter(kind: str, step: int = 1) -> Convert:
    """Return the function that converts values for a type, whose times count ``step`` microseconds.

    Decimals, times and UUIDs become text, which the target parses. A duration is like a time.

    Examples
    --------
    >>> converter("timestamp")("2026-01-31 12:00+09"), converter("duration")(-90.5)
    ('2026-01-31T03:00:00', '-00:01:30.500000')
    """
    if kind.endswith("[]"):
        return array_converter(converter(kind[:-2], step))
    if digits := precision_and_scale(kind):
        return partial(to_decimal, *digits)
    if kind in _USUAL:
        return partial(_to_moment, kind, step)
    if kind in ("time", "duration"):
        return partial(_to_time if kind == "time" else _to_duration, step)
    return _CONVERTERS.get(kind, to_text)


def reader(declared: str, kind: str) -> Convert | None:
    """Return what makes a string of a declared type clear to the converter for another type."""
    if declared == "variant" and kind in ("json", "text", "any"):
        return to_json
    if kind in ("any", "bytes") and declared in FLOATS:
        return lambda text: float(text) if text in NOT_FINITE else Text(text)
    if kind == "bytes" and declared not in ("bytes", ""):
        return Text
    return _to_bytes if kind == "any" and declared == "bytes" else None


def array_converter(convert: Convert) -> Convert:
    """Return the function that converts arrays, given the one for their items."""

    def of_item(item: object) -> object:
        checked(item, convert is not to_text or not isinstance(item, list))
        return None if item is None else convert(item)

    return lambda items: list(map(of_item, checked(items, isinstance(items, list))))


def are_kept(values: Sequence[Any], convert: Convert) -> bool:
    """Return whether the classes of values show that a converter returns them as they are."""
    classes = set(map(type, values)) - {type(None)}
    if classes == {int} and convert is _to_integer:
        numbers = list(filter(None, values))
        return min(numbers, default=0) in INT64 and max(numbers, default=0) in INT64
    return classes <= {_UNCHANGED_BY.get(convert)}


def converted(
    values: Sequence[object], column: str, kind: str, convert: Convert | None = None
) -> list[Any]:
    """Return JSON values as a column takes them. With ``convert``, ``kind`` is only for errors.

    Examples
    --------
    >>> converted([1, "2", 3.0, None], "cups", "int64")
    [1, 2, 3, None]
    >>> converted([2.5], "cups", "int64")
    Traceback (most recent call last):
    ValueError: column cups has the type int64, which cannot hold 2.5
    """
    convert = convert or converter(kind)
    if are_kept(values, convert):
        return list(values)
    result = []
    for value in values:
        try:
            result.append(None if value is None else convert(value))
        except _UNFIT:
            text = repr(value) if isinstance(value, str) else to_json(value)
            shown = text if len(text) <= 80 else f"{text[:77]}..."
            raise ValueError(
                f"column {column} has the type {kind}, which cannot hold {shown}"
            ) from None
    return result


def sorts_as_text(column: str) -> str:
    """Return the warning for a column of text that holds decimals."""
    return (
        f"column {column} holds decimals as text, so that 9.5 sorts after 10; for a new table, "
        f'choose their digits as in types={{"{column}": "decimal(38,9)"}}'
    )


def gets_base64(column: str) -> str:
    """Return the error for a column of text that gets bytes."""
    return (
        f"column {column} is text, but the source sends bytes; give it a binary type and run "
        f'pabal connect snapshot, or accept base64 with types={{"{column}": "text"}}'
    )


def check_column_name(name: str, max_bytes: int = 255) -> None:
    """Raise a `ValueError` if no column can have this name."""
    if not 0 < len(name.encode()) <= max_bytes or "\0" in name:
        raise ValueError(
            f"invalid column name {reprlib.repr(name)}: expected 1 to {max_bytes} bytes without NUL"
        )


def check_column_count(count: int) -> None:
    """Raise a `ValueError` if a table would have too many columns."""
    if count > MAX_COLUMNS:
        raise ValueError(f"the table would have {count} columns; the limit is {MAX_COLUMNS}")
