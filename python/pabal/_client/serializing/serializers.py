"""Kafka's own serializers and JSON, and what clients do with any serializer."""

from __future__ import annotations

import json
import struct
from collections.abc import Callable
from types import MethodType
from typing import Any, Literal
lazy import uuid

from pabal import _core
from pabal._base.arguments import InvalidTextError
lazy from pabal._client.serializing.frame_values import python_value
lazy from pabal._client.serializing.json_writing import STRICT

__all__ = [
    "RegistryUnavailableError",
    "SerializationError",
    "bytes_deserializer",
    "bytes_serializer",
    "double_deserializer",
    "double_serializer",
    "integer_deserializer",
    "integer_serializer",
    "json_deserializer",
    "json_serializer",
    "long_deserializer",
    "long_serializer",
    "short_deserializer",
    "short_serializer",
    "string_deserializer",
    "string_serializer",
    "uuid_deserializer",
    "uuid_serializer",
]

# Any, so that a serializer may declare the type that it takes.
Serializer = Callable[[Any], "bytes | None"]
Deserializer = Callable[[bytes], object]
Format = Literal["json", "string", "bytes", "short", "integer", "long", "double", "uuid"]

_parse_json = _core.with_json_shortcut(json.loads)


class RegistryUnavailableError(ConnectionError):
    """A schema registry that does not answer, or refuses the credentials.

    It never becomes a `SerializationError`: the record may be fine, so retry it and do not skip it.
    """

    __module__ = "pabal.serializers"


class SerializationError(ValueError):
    """A key or value that cannot be serialized, or bytes that cannot be deserialized.

    Attributes
    ----------
    topic : str
        The topic of the record.
    partition, offset : int or None
        The position of the record; None if it was not sent yet.
    field : str
        ``"key"`` or ``"value"``.
    """

    __module__ = "pabal.serializers"

    def __init__(
        self, topic: str, field: str, reason: str, partition: int | None, offset: int | None
    ) -> None:
        place = topic if partition is None else f"{topic}-{partition} at offset {offset}"
        super().__init__(f"the {field} of a record in {place} {reason}")
        self.topic = topic
        # They are None only in a producer, so type checkers must not make consumers test for it.
        self.partition: int | Any = partition
        self.offset: int | Any = offset
        self.field = field

    def __reduce__(self) -> tuple[object, ...]:
        return (_rebuilt, (self.args, self.topic, self.partition, self.offset, self.field))


def _rebuilt(
    args: tuple[object, ...], topic: str, partition: int | None, offset: int | None, field: str
) -> SerializationError:
    error = SerializationError(topic, field, "", partition, offset)
    error.args = args
    return error


def serialized(serializer: Serializer, data: object, topic: str, field: str) -> bytes | None:
    """Return ``data`` as bytes. An error names the topic and the field.

    Examples
    --------
    >>> serialized(json_serializer, {"cups": 2}, "orders", "value")
    b'{"cups":2}'
    """
    try:
        for_topic = getattr(serializer, "for_topic", None)
        # A mock has every attribute, but not as a method.
        return for_topic(data, topic, field) if type(for_topic) is MethodType else serializer(data)
    except RegistryUnavailableError:
        raise
    except Exception as error:
        raise SerializationError(
            topic, field, f"cannot be serialized: {_reason(error)}", None, None
        ) from error


def record_deserializer(
    deserializer: Deserializer | None, field: str, advice: str = ""
) -> Callable[[bytes | None, str, int, int], object] | None:
    """Return the function that the core calls with bytes, topic, partition and offset.

    Its errors get the ``advice`` as a note, which a traceback shows and a dead letter does not.

    Examples
    --------
    >>> record_deserializer(json_deserializer, "value")(b'{"cups":2}', "orders", 0, 7)
    {'cups': 2}
    """
    if deserializer is None:
        return None

    def deserialize(data: bytes | None, topic: str, partition: int, offset: int) -> object:
        if data is None:
            return None
        try:
            return deserializer(data)
        except RegistryUnavailableError:
            raise
        except Exception as error:
            failure = SerializationError(
                topic, field, f"cannot be deserialized: {_reason(error)}", partition, offset
            )
            if advice:
                failure.add_note(advice)
            raise failure from error

    is_json = deserializer is json_deserializer or deserializer is json.loads
    return _core.with_json_shortcut(deserialize) if is_json else deserialize


def _reason(error: Exception) -> str:
    return f"{type(error).__name__}: {error}"


def _checked(data: object, *kinds: type) -> Any:
    """Return ``data``, or the value in a scalar of NumPy or Arrow, if it has one of the types."""
    value = data if type(data) in kinds else python_value(data)
    if not isinstance(value, kinds) or isinstance(value, bool):
        raise TypeError(f"expected {kinds[0].__name__}, not {type(data).__name__}: {data!r}")
    return value


def string_serializer(data: object) -> bytes | None:
    """Encode a str as UTF-8."""
    return None if data is None else str.encode(_checked(data, str))


def string_deserializer(data: bytes) -> str:
    """Decode UTF-8."""
    return data.decode()


def bytes_serializer(data: object) -> bytes | None:
    """Return bytes unchanged."""
    if data is None:
        return None
    if not isinstance(data, bytes | bytearray | memoryview):
        raise TypeError(f"expected bytes, not {type(data).__name__}: {data!r}")
    return bytes(data)


def bytes_deserializer(data: bytes) -> bytes:
    """Return bytes unchanged."""
    return data


def _packing(form: str, kind: type, words: str) -> Serializer:
    packer = struct.Struct(form)

    def serialize(data: object) -> bytes | None:
        if data is None:
            return None
        number = _checked(data, kind, int)
        try:
            packed = packer.pack(number)
        except struct.error:
            raise ValueError(f"{number} does not fit in {words}") from None
        if kind is float and isinstance(number, int) and float(number) != number:
            raise ValueError(f"{number} would be rounded in {words}")
        return packed

    serialize.__doc__ = f"Encode a number as {words}, big-endian."
    return serialize


def _unpacking(form: str, words: str) -> Callable[[bytes], object]:
    packer = struct.Struct(form)

    def deserialize(data: bytes) -> object:
        if len(data) != packer.size:
            raise ValueError(f"expected {packer.size} bytes, got {len(data)}")
        return packer.unpack(data)[0]

    deserialize.__doc__ = f"Decode {words}, big-endian."
    return deserialize


short_serializer = _packing(">h", int, "a 16-bit integer")
short_deserializer = _unpacking(">h", "a 16-bit integer")
integer_serializer = _packing(">i", int, "a 32-bit integer")
integer_deserializer = _unpacking(">i", "a 32-bit integer")
long_serializer = _packing(">q", int, "a 64-bit integer")
long_deserializer = _unpacking(">q", "a 64-bit integer")
double_serializer = _packing(">d", float, "a 64-bit float")
double_deserializer = _unpacking(">d", "a 64-bit float")


def uuid_serializer(data: object) -> bytes | None:
    """Encode a `uuid.UUID` as text, as the Java client does."""
    if data is None:
        return None
    return str(_checked(data, uuid.UUID)).encode()


def uuid_deserializer(data: bytes) -> uuid.UUID:
    """Decode the text of a `uuid.UUID`."""
    return uuid.UUID(data.decode())


def json_serializer(data: object) -> bytes | None:
    """Encode an object as JSON in UTF-8; only None is a tombstone.

    NaN, NaT and ``pandas.NA``, which mark missing values in data frames, become ``null``. Numbers
    and arrays of NumPy are written like Python's, dataclasses and models like dicts, dates and
    times in ISO 8601, and a `UUID`, a `Decimal` or an enum as `pabal.Topic.write` writes it.

    Raises
    ------
    TypeError, ValueError
        If JSON cannot express a value, such as bytes or infinity. The message has its path.

    Examples
    --------
    >>> json_serializer({"who": "bob", "cups": float("nan")})
    b'{"who":"bob","cups":null}'
    >>> json_serializer({"cups": [2, float("inf")]})
    Traceback (most recent call last):
    ValueError: $.cups[1] is inf, which JSON cannot express; replace it with None or a str
    """
    return None if data is None else _core.json_bytes(data, STRICT)


def json_deserializer(data: bytes) -> object:
    """Decode JSON."""
    return _parse_json(data)


FORMATS: dict[str, tuple[Serializer, Deserializer]] = {
    "json": (json_serializer, json_deserializer),
    "string": (string_serializer, string_deserializer),
    "bytes": (bytes_serializer, bytes_deserializer),
    "short": (short_serializer, short_deserializer),
    "integer": (integer_serializer, integer_deserializer),
    "long": (long_serializer, long_deserializer),
    "double": (double_serializer, double_deserializer),
    "uuid": (uuid_serializer, uuid_deserializer),
}


def serializer_of(given: Serializer | str | None, name: str) -> Serializer | None:
    """Return the serializer that the argument ``name`` is, or names.

    Examples
    --------
    >>> serializer_of("json", "value_serializer") is json_serializer
    True
    """
    return given if given is None or callable(given) else _format(given, name)[0]


def deserializer_of(given: Deserializer | str | None, name: str) -> Deserializer | None:
    """Return the deserializer that the argument ``name`` is, or names.

    Examples
    --------
    >>> deserializer_of("long", "key_deserializer") is long_deserializer
    True
    """
    return given if given is None or callable(given) else _format(given, name)[1]


def _format(given: object, name: str) -> tuple[Serializer, Deserializer]:
    names = ", ".join(f'"{one}"' for one in FORMATS)
    if not isinstance(given, str):
        raise TypeError(
            f"{name} must be a callable or None, not {type(given).__name__}; it also takes the "
            f"names {names}"
        )
    if given not in FORMATS:
        raise InvalidTextError(
            f"{name} must be a callable or one of {names}, not {given!r}; Avro, Protobuf and "
            "JSON Schema are in pabal.schemas"
        )
    return FORMATS[given]
