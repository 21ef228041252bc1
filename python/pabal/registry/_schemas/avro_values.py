"""Fits values to an Avro schema before fastavro writes them.

fastavro checks values only to choose the branch of a union. Elsewhere it writes 3.5 as the long 3
and NaN as true. It also does not know how data frames mark missing values.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Collection, Mapping
from datetime import date, datetime, time
from decimal import Decimal
from numbers import Real
from typing import Any

from pabal._client.serializing.frame_values import is_missing, python_value

__all__ = ["Fitter"]

_Fit = Callable[[Any], Any]

_NUMBERS = (int, float, Real, Decimal)
_FLOAT32_OVERFLOW = 2.0**128 - 2.0**103  # The least number that is rounded to infinity.
# For each scalar type, the class of its usual values, and a magnitude below which these fit.
_USUAL: dict[str, tuple[Any, float]] = {
    "null": (None, 0),
    "boolean": (bool, 2),
    "int": (int, 2**31),
    "long": (int, 2**63),
    "float": (float, _FLOAT32_OVERFLOW),
    "double": (float, math.inf),
}
# Values of these types belong to no library for data frames.
_BUILT_IN = frozenset({int, bool, float, str, bytes, list, dict, date, datetime, time, Decimal})


class Fitter:
    """Checks values against a parsed schema, with one function for each of its types.

    Examples
    --------
    >>> [Fitter(["null", "long"], {}).fitted(cups) for cups in (3.0, float("nan"))]
    [3, None]
    >>> Fitter({"type": "array", "items": "long"}, {}).fitted([3.5])
    Traceback (most recent call last):
    ValueError: $[0]: 3.5 does not fit the Avro type long
    """

    def __init__(self, schema: Any, named: Mapping[str, Any]) -> None:
        self._named = named
        self._records: dict[str, _Fit] = {}  # By name, since a record may contain itself.
        self._fit = self._of(schema)

    def fitted(self, value: Any) -> Any:
        """Return ``value`` with None for missing values; a ValueError if writing would alter it."""
        try:
            return self._fit(value)
        except _MisfitError as misfit:
            raise ValueError(f"${misfit}") from None

    def _of(self, schema: Any) -> _Fit:
        if isinstance(schema, list):
            return self._of_union(schema)
        schema = self._named.get(schema, {"type": schema}) if isinstance(schema, str) else schema
        match schema["type"]:
            case "record":
                return self._records.get(schema["name"]) or self._of_record(schema)
            case "array":
                return _of_array(self._of(schema["items"]))
            case "map":
                return _of_map(self._of(schema["values"]))
            case str(kind) if kind in _USUAL:
                return _of_scalar(kind)
        return _unchanged

    def _of_record(self, schema: Any) -> _Fit:
        checked: list[tuple[str, _Fit]] = []
        optional = [field for field in schema["fields"] if "default" in field]

        def fit(value: Any) -> Any:
            if type(value) is not dict and not isinstance(value, Mapping):
                return value
            record = dict(value)
            try:
                for name, fit_field in checked:
                    if name in record:
                        record[name] = fit_field(record[name])
            except _MisfitError as misfit:
                raise _MisfitError(f".{name}{misfit}") from None
            for field in optional:
                if field["name"] not in record:
                    record[field["name"]] = _default(field["default"], field["type"], self._named)
            return record

        self._records[schema["name"]] = fit
        fits = ((field["name"], self._of(field["type"])) for field in schema["fields"])
        checked += (pair for pair in fits if pair[1] is not _unchanged)
        return fit

    def _of_union(self, branches: list[Any]) -> _Fit:
        kinds = [branch if isinstance(branch, str) else branch["type"] for branch in branches]
        others = [(self._of(one), self._key_test(one)) for one in branches if one != "null"]
        fit_float = _unchanged if "double" in kinds else _of_scalar("float")
        has_floats = "double" in kinds or "float" in kinds

        def fit(value: Any) -> Any:
            if value is None or type(value) in (str, tuple):  # A tuple names its branch.
                return value
            if type(value) is float or type(value) not in _BUILT_IN:
                value = python_value(value)
                if isinstance(value, float) and has_floats:
                    return fit_float(value)
                if "null" in kinds and is_missing(value):
                    return None
                if isinstance(value, float) and value.is_integer():
                    return int(value)  # pandas turns integers into floats if one is missing.
            found = others
            if len(others) > 1 and isinstance(value, Mapping):
                found = [other for other in others if other[1](value.keys())]
            return found[0][0](value) if len(found) == 1 else value

        return fit

    def _key_test(self, schema: Any) -> Callable[[Any], bool]:
        """Return a function that tells whether a mapping with some keys can have this type."""
        schema = self._named.get(schema, {}) if isinstance(schema, str) else schema
        if "fields" not in schema:
            return lambda _: schema.get("type") == "map"
        names = {field["name"] for field in schema["fields"]}
        required = {field["name"] for field in schema["fields"] if "default" not in field}
        return lambda keys: required <= keys <= names


class _MisfitError(Exception):
    """Its text is a path, a colon and the reason. Each enclosing value adds to the path."""


def _unchanged(value: Any) -> Any:
    return value


def _of_array(fit_item: _Fit) -> _Fit:
    def fit(value: Any) -> Any:
        listed = value
        if type(value) is not list:
            if not isinstance(listed := python_value(value), Collection):
                return value
            if isinstance(listed, str | Mapping):  # fastavro would write its characters or keys.
                raise _MisfitError(f": a {type(value).__name__} does not fit the Avro type array")
        items: list[Any] = []
        try:
            items.extend(map(fit_item, listed))
        except _MisfitError as misfit:
            raise _MisfitError(f"[{len(items)}]{misfit}") from None
        return items

    return fit


def _of_map(fit_item: _Fit) -> _Fit:
    def fit(value: Any) -> Any:
        if type(value) is not dict and not isinstance(value, Mapping):
            return value
        items = {}
        try:
            for key, item in value.items():
                items[key] = fit_item(item)
        except _MisfitError as misfit:
            raise _MisfitError(f".{key}{misfit}") from None
        return items

    return fit


def _of_scalar(kind: str) -> _Fit:
    usual, limit = _USUAL[kind]

    def fit(value: Any) -> Any:
        if (type(value) is usual and -limit < value < limit) or _is_exact(value, kind):
            return value
        raise _MisfitError(f": {value!r} does not fit the Avro type {kind}")

    return fit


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
    number: Any = value if type(value) in _BUILT_IN else python_value(value)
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
    limit = _USUAL[kind][1]
    return bool(-limit <= number < limit and number % 1 == 0)
