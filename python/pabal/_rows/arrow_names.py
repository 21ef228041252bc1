"""Spells a type as JSON data with Arrow's names, as in the header ``pabal.types``:

- the name of a scalar type, such as ``"int8"`` or ``"timestamp[ns, tz=Asia/Seoul]"``;
- an object with the types of a structure's fields;
- ``["list", item]``, ``["array", item, size]`` or ``["map", {"key": ..., "value": ...}]``;
- ``["category", type, is_ordered, values or null]``.

This module does not need pyarrow.
"""

import re
from dataclasses import replace
from typing import Any

from pabal._rows.column_types import NULL, Type, list_of, structure_of, type_named
from pabal._rows.inference import timestamp_type, type_of


def _stored_as(storage: str, name: str) -> Type:
    return replace(type_named(name), storage=storage)


_TYPES = {
    "null": NULL,
    "bool": type_named("boolean"),
    "int8": _stored_as("int8", "int16"),
    **{name: type_named(name) for name in ("int16", "int32", "int64")},
    "uint8": _stored_as("uint8", "int16"),
    "uint16": _stored_as("uint16", "int32"),
    "uint32": _stored_as("uint32", "int64"),
    "uint64": _stored_as("uint64", "decimal(20,0)"),
    "halffloat": _stored_as("halffloat", "float32"),
    "float": type_named("float32"),
    "double": type_named("float64"),
    "string": type_named("text"),
    "binary": type_named("bytes"),
    "date32[day]": type_named("date"),
    "date64[ms]": _stored_as("ms", "date"),
    **{f"time32[{unit}]": _stored_as(unit, "time") for unit in ("s", "ms")},
    "time64[us]": type_named("time"),
    "time64[ns]": _stored_as("ns", "time"),
    "duration[us]": type_named("duration"),
    **{f"duration[{unit}]": _stored_as(unit, "duration") for unit in ("s", "ms", "ns")},
}
_NAMES = {kind: name for name, kind in _TYPES.items()}
_TIMESTAMP = re.compile(r"timestamp\[(?:us|(s|ms|ns))(?:, tz=(.+))?\]")


def spelling_of(kind: Type) -> Any:
    """Return the JSON data for a type. One that Arrow lacks has its `Type.name`.

    Examples
    --------
    >>> spelling_of(type_named("timestamptz[]"))
    ['list', 'timestamp[us, tz=UTC]']
    """
    if kind.is_category:
        return ["category", spelling_of(kind.values), kind.categories is not None, kind.categories]
    match kind.kind:
        case "structure":
            return {field.name: spelling_of(field.type) for field in kind.fields}
        case "list":
            size = [kind.size] if kind.storage == "array" else []
            return [kind.storage or "list", spelling_of(kind.item), *size]
        case "timestamp":
            zone = "" if kind.form == "local" else f", tz={kind.zone or 'UTC'}"
            return f"timestamp[{kind.storage or 'us'}{zone}]"
    return _NAMES.get(kind) or kind.name.replace(",", ", ")


def type_spelled(data: Any) -> Type:
    """Return the type for a result of `spelling_of`, or raise a `ValueError`."""
    match data:
        case None:
            return NULL
        case dict():
            return structure_of({name: type_spelled(member) for name, member in data.items()})
        case ["list", item]:
            return list_of(type_spelled(item))
        case ["array", item, int(size)] if 0 <= size < 2**31:
            return replace(list_of(type_spelled(item)), storage="array", size=size)
        case ["map", {"key": _, "value": _} as entry] if len(entry) == 2:
            return replace(list_of(type_spelled(entry)), storage="map")
        case ["category", str(name), bool(), None]:
            return replace(type_spelled(name), is_category=True)
        case ["category", str(name), bool(), [*listed]]:
            if {*map(type_of, listed)} <= {NULL, kind := type_spelled(name)}:
                return replace(kind, is_category=True, categories=tuple(listed))
        case str() if match := _TIMESTAMP.fullmatch(data):
            return timestamp_type(match[1] or "", match[2])
        case str():
            return _TYPES.get(data) or type_named(data)
    raise ValueError(f"unknown type {data!r}")
