"""The type of a Protobuf message, and its fields as Python's values."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from datetime import datetime, timedelta, timezone
from functools import lru_cache
from itertools import count
from typing import Any

from pabal.tables._rows.arrow_names import type_spelled
from pabal.tables._rows.column_types import BYTES, VARIANT, Type, list_of, structure_of

_TIMESTAMP = "google.protobuf.Timestamp"
# In the order of `FieldDescriptor.cpp_type`, which starts at 1. An enum is the name of its value.
_SCALARS = ("int32", "int64", "uint32", "uint64", "double", "float", "bool", "string", "string")
_MOST_MESSAGES = 200  # Messages that refer to each other unfold exponentially.
_EPOCH = datetime.fromtimestamp(0, timezone.utc)
_SECONDS = range(-62_135_596_800, 253_402_300_800)  # The years 1 to 9999.

_Convert = Callable[[Any], Any]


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
        return list_of(kind) if _is_repeated(field) else kind

    return of_message(descriptor, ())


def message_fields(message: Any, *, lists_entries: bool = False) -> Any:
    """Return a message as a dict, and any other object as it is.

    A map is a dict too, or with ``lists_entries`` a list of keys and values, as frames hold it. A
    timestamp with nanoseconds is text.
    """
    if not hasattr(message, "DESCRIPTOR"):
        return message
    return _converter(message.DESCRIPTOR, lists_entries)(message)


@lru_cache(maxsize=256)
def _converter(descriptor: Any, lists_entries: bool) -> _Convert:
    """Return `message_fields` for one type. It looks at the descriptors only once."""
    messages: dict[Any, _Convert] = {}  # A message may contain itself.
    unplanned: list[tuple[Any, list[tuple[str, _Convert]]]] = []

    def of_message(message: Any) -> _Convert:
        if message.full_name == _TIMESTAMP:
            return _time
        if message not in messages:
            converted: list[tuple[str, _Convert]] = []
            unplanned.append((message, converted))
            messages[message] = _of_fields(message.fields, converted)
        return messages[message]

    def of_field(field: Any) -> _Convert | None:
        inner = field.message_type
        if inner and inner.GetOptions().map_entry:
            return _of_map(of_field(inner.fields[1]), lists_entries)
        convert = of_message(inner) if inner else field.enum_type and _of_enum(field.enum_type)
        if not _is_repeated(field):
            return convert
        # A slice is a list, and much faster than iterating.
        return (lambda items: list(map(convert, items[:]))) if convert else lambda items: items[:]

    convert = of_message(descriptor)
    for message, converted in unplanned:  # The list grows meanwhile.
        converted.extend((one.name, way) for one in message.fields if (way := of_field(one)))
    return convert


def _of_fields(fields: Any, converted: list[tuple[str, _Convert]]) -> _Convert:
    nulls = dict.fromkeys(field.name for field in fields)
    present = [field.name for field in fields if not field.has_presence]
    optional = [field.name for field in fields if field.has_presence]

    def convert(message: Any) -> dict[str, Any]:
        row = nulls.copy()
        for name in present:
            row[name] = getattr(message, name)
        for name in optional:
            if message.HasField(name):
                row[name] = getattr(message, name)
        for name, convert_field in converted:
            if (value := row[name]) is not None:
                row[name] = convert_field(value)
        return row

    return convert


def _of_map(convert: _Convert | None, lists_entries: bool) -> _Convert:
    item: _Convert = convert or (lambda value: value)
    if lists_entries:
        return lambda items: [{"key": key, "value": item(items[key])} for key in sorted(items)]
    return lambda items: {key: item(items[key]) for key in sorted(items)}


def _of_enum(enum: Any) -> _Convert:
    names = {one.number: enum.values_by_number[one.number].name for one in enum.values}
    return lambda number: names.get(number) or str(number)


def _time(stamp: Any) -> object:
    seconds, nanos = stamp.seconds, stamp.nanos
    if nanos % 1000 == 0 and 0 <= nanos < 10**9 and seconds in _SECONDS:
        return _EPOCH + timedelta(0, seconds, nanos // 1000)
    return stamp.ToJsonString()  # It refuses a time that is not valid.


def _is_repeated(field: Any) -> bool:
    # Unlike `label` and `is_repeated`, this works in every version of the library.
    return bool(field.default_value == [])
