"""The type of a Protobuf message, and its fields as Python's values."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from datetime import timezone
from functools import lru_cache
from itertools import count
from typing import Any

from pabal.rows.arrow_names import type_spelled
from pabal.rows.column_types import BYTES, VARIANT, Type, list_of, structure_of

_TIMESTAMP = "google.protobuf.Timestamp"
# In the order of `FieldDescriptor.cpp_type`, which starts at 1. An enum is the name of its value.
_SCALARS = ("int32", "int64", "uint32", "uint64", "double", "float", "bool", "string", "string")
_MOST_MESSAGES = 200  # Messages that refer to each other unfold exponentially.


@lru_cache(maxsize=64)
def message_type(descriptor: Any, *, lists_entries: bool = False) -> Type:
    """Return the type of `message_fields`. A message within itself is a variant.

    Examples
    --------
    >>> from google.protobuf.duration_pb2 import Duration
    >>> message_type(Duration.DESCRIPTOR).columns["nanos"].name
    'int32'
    """
    unfolded = count()

    def of_message(message: Any, outer: tuple[Any, ...]) -> Type:
        if message.full_name == _TIMESTAMP:
            return Type("timestamp")
        if message in outer or next(unfolded) > _MOST_MESSAGES:
            return VARIANT
        return structure_of({f.name: of_field(f, (*outer, message)) for f in message.fields})

    def of_field(field: Any, outer: tuple[Any, ...]) -> Type:
        if field.type == field.TYPE_BYTES:
            kind = BYTES
        elif field.message_type is None:
            kind = type_spelled(_SCALARS[field.cpp_type - 1])
        else:
            kind = of_message(field.message_type, outer)
            if field.message_type.GetOptions().map_entry:
                is_typed = lists_entries and kind != VARIANT
                return replace(list_of(kind), storage="map") if is_typed else VARIANT
        # Unlike `label` and `is_repeated`, this works in every version of the library.
        return list_of(kind) if field.default_value == [] else kind

    return of_message(descriptor, ())


def message_fields(message: Any, *, lists_entries: bool = False) -> Any:
    """Return a message as a dict, and any other object as it is.

    A map is a dict too, or with ``lists_entries`` a list of keys and values, as frames hold it. A
    timestamp with nanoseconds is text.
    """
    if not hasattr(message, "DESCRIPTOR"):
        return message
    if message.DESCRIPTOR.full_name == _TIMESTAMP:
        is_exact = message.nanos % 1000 == 0
        return message.ToDatetime(timezone.utc) if is_exact else message.ToJsonString()
    return {
        field.name: None
        if field.has_presence and not message.HasField(field.name)
        else _value(field, getattr(message, field.name), lists_entries)
        for field in message.DESCRIPTOR.fields
    }


def _value(field: Any, value: Any, lists_entries: bool) -> object:
    if hasattr(value, "DESCRIPTOR"):
        return message_fields(value, lists_entries=lists_entries)
    if isinstance(value, Mapping):
        of_values = field.message_type.fields[1]
        items = {key: _value(of_values, value[key], lists_entries) for key in sorted(value)}
        return [{"key": key, "value": items[key]} for key in items] if lists_entries else items
    if not isinstance(value, str | bytes | int | float):
        return [_value(field, item, lists_entries) for item in value]
    if field.enum_type:
        return getattr(field.enum_type.values_by_number.get(value), "name", str(value))
    return value
