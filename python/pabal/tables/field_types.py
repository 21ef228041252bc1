"""The types of fields: how they are inferred, widened, and declared in a header.

A type is JSON data, so that it can be written without pyarrow:

- Arrow's name of a scalar type, such as ``"int8"`` or ``"timestamp[ns, tz=Asia/Seoul]"``;
- an object with the types of a structure's fields;
- ``["list", item]``, ``["array", item, size]`` or ``["map", {"key": ..., "value": ...}]``;
- ``["category", type, is_ordered, values or null]``.
"""

from __future__ import annotations

import math
import re
from collections.abc import Mapping
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from functools import reduce
from typing import Any

from pabal.rows.changes import Headers
from pabal.rows.json_values import to_json
from pabal.rows.type_names import INT64

FieldType = Any
FieldTypes = dict[str, FieldType]

# The header with the types that JSON does not show, and the one with pandas' index and dtypes.
TYPES = "pabal.types"
PANDAS = "pabal.pandas"
# The header of a plain text that would be taken for a number.
IS_TEXT = (TYPES, b'"string"')

# The types that a value shows in JSON.
PLAIN: dict[type, str] = {bool: "bool", int: "int64", float: "double", str: "string"}
OF_CLASS: dict[type, str] = {
    **PLAIN,
    **dict.fromkeys((bytes, bytearray, memoryview), "binary"),
    type(None): "null",
    datetime: "timestamp[us]",
    date: "date32[day]",
    time: "time64[us]",
    timedelta: "duration[us]",
}
DECIMAL = re.compile(r"decimal\d*\((\d+), ?(-?\d+)\)")
TEMPORAL = re.compile(r"(timestamp|duration|time)\d*\[(\w+)(?:, tz=(.+))?\]")

_OF_CHANGE_RECORDS = {
    **{name: name for name in ("int16", "int32", "int64")},
    **dict.fromkeys(("text", "uuid", "json"), "string"),
    "boolean": "bool",
    "float32": "float",
    "float64": "double",
    "bytes": "binary",
    "date": "date32[day]",
    "time": "time64[us]",
    "timestamp": "timestamp[us]",
    "timestamptz": "timestamp[us, tz=UTC]",
    "duration": "duration[us]",
}
_FLOATS = {"halffloat", "float", "double"}
_INTEGERS = {f"{sign}int{bits}" for sign in ("", "u") for bits in (8, 16, 32, 64)}
_UNITS = ("s", "ms", "us", "ns")


def type_of(value: Any) -> FieldType:
    """Return the type of a Python value.

    Examples
    --------
    >>> type_of({"day": date.min, "sizes": [1, 2.5]})
    {'day': 'date32[day]', 'sizes': ['list', 'double']}
    """
    match value:
        case dict():
            return {str(name): type_of(item) for name, item in value.items()}
        case list() | tuple():
            return ["list", reduce(widened, map(type_of, value), "null")]
        case int() if int(value) not in INT64:
            return _decimal(len(str(abs(value))), 0)
        case Decimal() if value.is_finite():
            return _decimal(value.adjusted() + 1, max(0, -int(value.as_tuple().exponent)))
        case datetime():
            unit = "ns" if getattr(value, "nanosecond", 0) else "us"
            zone = f", tz={getattr(value.tzinfo, 'key', None) or 'UTC'}" if value.tzinfo else ""
            return f"timestamp[{unit}{zone}]"
    return next((OF_CLASS[kind] for kind in type(value).__mro__ if kind in OF_CLASS), "string")


def shows_type(value: Any) -> bool:
    """Return whether the JSON of a value is enough to infer its type."""
    if isinstance(value, dict | list):
        return all(map(shows_type, value.values() if isinstance(value, dict) else value))
    if isinstance(value, float):
        return math.isfinite(value)
    return value is None or isinstance(value, str | int)


def of_change_record(name: str) -> FieldType:
    """Return the type for a name in the header ``columns``; null if the values must decide."""
    if name.endswith("[]"):
        return ["list", of_change_record(name[:-2])]
    digits = DECIMAL.fullmatch(name)
    return name if digits and int(digits[1]) <= 76 else _OF_CHANGE_RECORDS.get(name, "null")


def declaration(types: Mapping[str, FieldType]) -> Headers:
    """Return the header that declares these types, if there are any."""
    return [(TYPES, to_json(types).encode())] if types else []


def widened(old: FieldType, new: FieldType) -> FieldType:
    """Return a type for the values of both types. If there is none, the old one stays.

    Examples
    --------
    >>> widened({"a": "int8", "b": "bool"}, {"a": "double", "b": "string", "c": "null"})
    {'a': 'double', 'b': 'bool', 'c': 'null'}
    """
    if new in (old, "null"):
        return old
    match old, new:
        case "null", _:
            return new
        case dict(), dict():
            return old | {name: widened(old.get(name, "null"), new[name]) for name in new}
        case ["category", kind, *_], ["category", other, *_]:
            return ["category", widened(kind, other), False, None]
        case ["category", kind, *_], other:
            return ["category", widened(kind, other), False, None]
        case ["list" | "array", item, *_], ["list" | "array", other, *_]:
            return ["list", widened(item, other)]
        case str(), str():
            return _widened_scalar(old, new)
    return old


def _widened_scalar(old: str, new: str) -> str:
    both = {old, new}
    if both <= _INTEGERS:
        return _decimal(20, 0) if "uint64" in both else "int64"
    if both <= _INTEGERS | _FLOATS:
        return "double"
    decimals = [DECIMAL.fullmatch(one) for one in both - _INTEGERS]
    if all(decimals):
        precision, scale = (max(int(one[at]) for one in decimals if one) for at in (1, 2))
        return _decimal(precision - scale, scale)
    first, second = TEMPORAL.fullmatch(old), TEMPORAL.fullmatch(new)
    if first and second and first[1] == second[1] and bool(first[3]) == bool(second[3]):
        finer = max(first, second, key=lambda one: _UNITS.index(one[2]))
        return finer[0] if first[3] == second[3] else f"timestamp[{finer[2]}, tz=UTC]"
    return old


def _decimal(whole_digits: int, scale: int) -> str:
    digits = max(whole_digits, 0) + scale
    return "string" if digits > 76 else f"decimal({38 if digits <= 38 else 76}, {scale})"
