"""Infers the types of values, and widens two types to one that holds the values of both."""

import math
from collections.abc import Callable, Mapping
from dataclasses import replace
from datetime import date, datetime, time, timedelta
from functools import reduce
from typing import Any
lazy import decimal

from pabal._rows.column_types import (
    BOOLEAN,
    BYTES,
    INTEGER,
    NULL,
    REAL,
    TEXT,
    Columns,
    Type,
    list_of,
    structure_of,
    type_named,
)

INT64 = range(-(2**63), 2**63)
INTEGER_DIGITS = {"int16": 5, "int32": 10, "int64": 19}
# The most digits of a decimal in Polars, DuckDB and lakes, and the most in Arrow.
USUAL_DIGITS, MOST_DIGITS = 38, 76

# The types that a value shows in JSON.
PLAIN: dict[type, Type] = {bool: BOOLEAN, int: INTEGER, float: REAL, str: TEXT}
OF_CLASS: dict[type, Type] = {
    **PLAIN,
    **dict.fromkeys((bytes, bytearray, memoryview), BYTES),
    type(None): NULL,
    datetime: type_named("timestamp"),
    date: Type("date"),
    time: Type("time"),
    timedelta: Type("duration"),
}
_UNITS = ("s", "ms", "", "ns")


def type_of(value: Any) -> Type:
    """Return the type of a Python value.

    Examples
    --------
    >>> print(type_of({"day": date.min, "sizes": [1, 2.5]}))
    {day: date, sizes: list[float]}
    """
    match value:
        case dict():
            return structure_of({str(name): type_of(item) for name, item in value.items()})
        case list() | tuple():
            return list_of(reduce(widened, map(type_of, value), NULL))
        case int() if int(value) not in INT64:
            return type_of(decimal.Decimal(value))
        case decimal.Decimal() if value.is_finite():
            scale = max(0, -int(value.as_tuple().exponent))
            digits = max(value.adjusted() + 1, 0) + scale
            precision = USUAL_DIGITS if digits <= USUAL_DIGITS else MOST_DIGITS
            return TEXT if digits > precision else Type("decimal", precision=precision, scale=scale)
        case datetime():
            zone = (getattr(value.tzinfo, "key", None) or "UTC") if value.tzinfo else None
            return timestamp_type("ns" if getattr(value, "nanosecond", 0) else "", zone)
    return next((OF_CLASS[kind] for kind in type(value).__mro__ if kind in OF_CLASS), TEXT)


def timestamp_type(unit: str, zone: str | None) -> Type:
    """Return the type of timestamps in a zone, or without one."""
    if zone is None:
        return Type("timestamp", form="local", storage=unit)
    return Type("timestamp", zone="" if zone == "UTC" else zone, storage=unit)


def shows_type(value: Any) -> bool:
    """Return whether the JSON of a value is enough to infer its type."""
    if isinstance(value, dict | list):
        return all(map(shows_type, value.values() if isinstance(value, dict) else value))
    if isinstance(value, float):
        return math.isfinite(value)
    return value is None or isinstance(value, str | int)


def widened(
    old: Type, new: Type, otherwise: Callable[[Type, Type], Type] = lambda old, _: old
) -> Type:
    """Return a type for the values of both types. If there is none, ``otherwise`` chooses.

    Examples
    --------
    >>> print(widened(type_of({"a": 1, "b": True}), type_of({"a": 2.5, "b": "no", "c": None})))
    {a: float, b: bool, c: None}
    """
    if new in (old, NULL):
        return old
    if old == NULL:
        return new
    if old.is_category or new.is_category:
        return replace(widened(old.values, new.values, otherwise), is_category=old.is_category)
    kinds = {old.kind, new.kind}
    if kinds == {"structure"}:
        return structure_of(widened_columns(old.columns, new.columns))
    if kinds == {"list"}:
        storage = "map" if old.storage == "map" else ""
        return replace(list_of(widened(old.item, new.item, otherwise)), storage=storage)
    if kinds == {"integer"}:
        return max(old.plain, new.plain, key=_whole_digits)
    if "real" in kinds and (kinds <= {"integer", "real"} or "uint64" in (old.storage, new.storage)):
        return REAL
    if kinds <= {"integer", "decimal"}:
        return _widened_decimal(old, new)
    if kinds in ({"timestamp"}, {"time"}, {"duration"}) and old.form == new.form:
        unit = max(old.storage, new.storage, key=_UNITS.index)
        return replace(old, storage=unit, zone=old.zone if old.zone == new.zone else "")
    return otherwise(old, new)


def widened_columns(old: Mapping[str, Type], new: Mapping[str, Type]) -> Columns:
    """Return the columns for the rows of both, the old ones first."""
    return {**old, **{name: widened(old.get(name, NULL), new[name]) for name in new}}


def _whole_digits(number: Type) -> int:
    return INTEGER_DIGITS.get(number.name, number.precision - number.scale)


def _widened_decimal(old: Type, new: Type) -> Type:
    if Type("decimal") in (old, new):
        return Type("decimal")
    scale, precision = max(old.scale, new.scale), max(old.precision, new.precision)
    # These two stand for "as many as possible". With more, the column would have to be text.
    if precision not in (USUAL_DIGITS, MOST_DIGITS):
        precision = max(_whole_digits(old), _whole_digits(new)) + scale
    return Type("decimal", precision=precision, scale=scale)
