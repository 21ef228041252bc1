"""The type of a Protobuf message, and its fields as Python's values."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import lru_cache
from itertools import count
from typing import Any, NamedTuple

from pabal._core import ProtobufReader
from pabal._rows.arrow_names import type_spelled
from pabal._rows.column_types import BYTES, VARIANT, Type, list_of, structure_of

_TIMESTAMP = "google.protobuf.Timestamp"
# In the order of `FieldDescriptor.cpp_type`, which starts at 1. An enum is the name of its value.
_SCALARS = ("int32", "int64", "uint32", "uint64", "double", "float", "bool", "string", "string")
_MOST_MESSAGES = 200  # Messages that refer to each other unfold exponentially.
_MESSAGE, _TIME, _ENTRY = 11, 19, 20  # Of ``ProtobufKind``.


class _Member(NamedTuple):
    """A ``ProtobufMember`` of ``cpp/columns/protobuf_values.h``, with its number."""

    name: str
    number: int
    kind: int
    is_repeated: bool = False
    is_group: bool = False
    has_presence: bool = False
    message: int = 0
    rivals: Sequence[int] = ()
    symbols: Mapping[int, str] = {}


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
            if _kind_of(field.message_type) == _ENTRY:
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
    reader = message_reader(message.DESCRIPTOR, lists_entries=lists_entries)
    return reader.of_value(message.SerializePartialToString())


@lru_cache(maxsize=256)
def message_reader(descriptor: Any, *, lists_entries: bool = False) -> ProtobufReader:
    """Return what turns the bytes of such messages into their `message_fields`.

    Examples
    --------
    >>> from google.protobuf.duration_pb2 import Duration
    >>> message_reader(Duration.DESCRIPTOR).of_value(bytes([8, 90]))
    {'seconds': 90, 'nanos': 0}
    """
    messages = [descriptor]  # It grows while they are planned. A message may contain itself.

    def of_field(field: Any) -> _Member:
        inner, enum, oneof = field.message_type, field.enum_type, field.containing_oneof
        if inner and inner not in messages:
            messages.append(inner)
        numbers = [one.number for one in enum.values] if enum else []
        return _Member(
            field.name,
            field.number,
            _kind_of(inner) if inner else field.type,
            _is_repeated(field),
            field.type == field.TYPE_GROUP,
            field.has_presence and _kind_of(field.containing_type) != _ENTRY,
            messages.index(inner) if inner else 0,
            [one.index for one in oneof.fields if one != field] if oneof else (),
            {number: enum.values_by_number[number].name for number in numbers},
        )

    plans = [list(map(of_field, message.fields)) for message in messages]
    return ProtobufReader(_Member("", 0, _kind_of(descriptor)), plans, lists_entries)


def _kind_of(message: Any) -> int:
    if message.full_name == _TIMESTAMP:
        return _TIME
    # The core relies on a key and a value, and Google's library in pure Python does not check that.
    return _ENTRY if message.GetOptions().map_entry and len(message.fields) == 2 else _MESSAGE


def _is_repeated(field: Any) -> bool:
    # Unlike `label` and `is_repeated`, this works in every version of the library.
    return bool(field.default_value == [])
