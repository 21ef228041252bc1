"""Fits values to an Avro schema before fastavro writes them.

fastavro checks values only to choose the branch of a union. Elsewhere it writes 3.5 as the long 3
and NaN as true. It also does not know how data frames mark missing values.
"""

from __future__ import annotations

import math
from collections.abc import Collection, Mapping
from decimal import Decimal
from numbers import Real
from typing import Any

from pabal._base.frame_values import is_missing, python_value

__all__ = ["fitted"]

_NUMBERS = (int, float, Real, Decimal)
_BITS = {"int": 32, "long": 64}
_FLOAT32_OVERFLOW = 2.0**128 - 2.0**103  # The least number that is rounded to infinity.


def fitted(value: Any, schema: Any, named: Mapping[str, Any], path: str = "$") -> Any:
    """Return ``value`` with None for missing values, or raise ValueError if writing would alter it.

    ``schema`` is parsed, and ``named`` has its named types.

    Examples
    --------
    >>> [fitted(cups, ["null", "long"], {}) for cups in (3.0, float("nan"))]
    [3, None]
    >>> fitted([3.5], {"type": "array", "items": "long"}, {})
    Traceback (most recent call last):
    ValueError: $[0]: 3.5 does not fit the Avro type long
    """
    if isinstance(schema, list):
        return _fitted_to_union(value, schema, named, path)
    if schema in ("string", "bytes") or (schema == "double" and type(value) is float):
        return value
    definition: dict[str, Any] = schema if isinstance(schema, dict) else {"type": schema}
    kind = definition["type"]
    if kind == "record" and isinstance(value, Mapping):
        record = dict(value)
        for field in definition["fields"]:
            if (name := field["name"]) in record:
                record[name] = fitted(record[name], field["type"], named, f"{path}.{name}")
            elif "default" in field:
                record[name] = _default(field["default"], field["type"], named)
        return record
    if kind == "array" and isinstance(listed := python_value(value), Collection):
        if isinstance(listed, str | Mapping):  # fastavro would write its characters or keys.
            raise ValueError(f"{path}: a {type(value).__name__} does not fit the Avro type array")
        return [
            fitted(item, definition["items"], named, f"{path}[{index}]")
            for index, item in enumerate(listed)
        ]
    if kind == "map" and isinstance(value, Mapping):
        return {
            key: fitted(item, definition["values"], named, f"{path}.{key}")
            for key, item in value.items()
        }
    if isinstance(schema, str) and schema in named:
        return fitted(value, named[schema], named, path)
    if not _is_exact(value, kind):
        raise ValueError(f"{path}: {value!r} does not fit the Avro type {kind}")
    return value


def _fitted_to_union(value: Any, branches: list[Any], named: Mapping[str, Any], path: str) -> Any:
    if type(value) in (str, type(None), tuple):  # With a tuple, the caller names the branch.
        return value
    value = python_value(value)
    kinds = [branch if isinstance(branch, str) else branch["type"] for branch in branches]
    if isinstance(value, float) and ("double" in kinds or "float" in kinds):
        return value if "double" in kinds else fitted(value, "float", named, path)
    if "null" in kinds and is_missing(value):
        return None
    if isinstance(value, float) and value.is_integer():
        return int(value)  # pandas turns a column of integers into floats if one is missing.
    others = [branch for branch in branches if branch != "null"]
    if len(others) > 1 and isinstance(value, Mapping):
        others = [branch for branch in others if _has_fields(branch, value, named)]
    return fitted(value, others[0], named, path) if len(others) == 1 else value


def _has_fields(schema: Any, value: Mapping[str, Any], named: Mapping[str, Any]) -> bool:
    schema = named.get(schema, {}) if isinstance(schema, str) else schema
    if "fields" not in schema:
        return bool(schema.get("type") == "map")
    required = {field["name"] for field in schema["fields"] if "default" not in field}
    return required <= value.keys() <= {field["name"] for field in schema["fields"]}


def _default(given: Any, schema: Any, named: Mapping[str, Any]) -> Any:
    """Return a field's default as a value. A schema has bytes as text, one character for each."""
    if isinstance(schema, list):
        return None if given is None else _default(given, schema[schema[0] == "null"], named)
    schema = named.get(schema, {"type": schema}) if isinstance(schema, str) else schema
    match schema["type"]:
        case "bytes" | "fixed":
            return given.encode("latin-1")
        case "array":
            return [_default(item, schema["items"], named) for item in given]
        case "map":
            return {key: _default(item, schema["values"], named) for key, item in given.items()}
        case "record":
            values = {one["name"]: one.get("default") for one in schema["fields"]} | given
            types = {one["name"]: one["type"] for one in schema["fields"]}
            return {name: _default(values[name], kind, named) for name, kind in types.items()}
    return given


def _is_exact(value: Any, kind: str) -> bool:
    number: Any = value if type(value) in (int, bool) else python_value(value)
    if kind == "null":
        return is_missing(number)
    if kind == "boolean":
        return isinstance(number, int | float) and number in (0, 1)
    if kind == "double":
        return not isinstance(number, int) or float(number) == number
    if not issubclass(type(number), _NUMBERS):
        return True  # A logical type, or something that fastavro refuses.
    if kind == "float":
        return not _FLOAT32_OVERFLOW <= abs(float(number)) < math.inf
    if kind in _BITS:
        limit = 1 << (_BITS[kind] - 1)
        return bool(-limit <= number < limit and number % 1 == 0)
    return True
