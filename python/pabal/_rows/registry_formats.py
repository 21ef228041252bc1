"""Turns keys and values in the wire format of a schema registry into JSON."""

import uuid
from collections.abc import Sequence
from functools import cached_property, lru_cache
from typing import Any, Literal, NamedTuple, Protocol

lazy from pabal._base.libraries import library
lazy from pabal._core import AvroObjects, ProtobufReader
lazy from pabal._rows.json_values import from_json, to_json
lazy from pabal._rows.protobuf_types import message_fields, message_reader
lazy from pabal.registry._client import RegistryClient, RegistryError, RegistryUnavailableError
lazy from pabal.registry._schemas.serializers import AvroExtension, ProtobufDeserializer, indexes_of

Part = Literal["key", "value"]

PARTS: tuple[Part, ...] = ("key", "value")
SCHEMA_IDS = {"key": "__key_schema_id", "value": "__value_schema_id"}  # The names of headers.
# Binary data may start like an id, and each new one costs a request.
_MOST_UNKNOWN_IDS = 100
_FORMATS = {"AVRO": "Avro", "PROTOBUF": "Protobuf", "JSON": "JSON Schema"}


class Encoded(Protocol):
    """A record, or anything else that has its headers and the part to decode."""

    @property
    def key(self) -> bytes | None:
        """In the brokers' own topics, it holds the type of the value."""
        ...

    @property
    def headers(self) -> Sequence[tuple[str, bytes | None]]:
        """They may hold the id of the schema."""
        ...


class Decoded(NamedTuple):
    """A key or value as JSON, with its format and the id of its schema."""

    json: bytes
    format: str
    schema_id: int | uuid.UUID | None
    source: object = None  # What Avro's or Protobuf's library has read.

    @property
    def shown(self) -> object:
        """The key or value of the record's row."""
        return from_json(self.json) if self.source is None else message_fields(self.source)

    @property
    def label(self) -> str:
        """The format and the id, for a person."""
        return self.format if self.schema_id is None else f"{self.format}, schema {self.schema_id}"


def framed(record: Encoded, part: Part) -> tuple[int | uuid.UUID, bytes, int] | None:
    """Return the schema's id, the data with the id before it, and the size of that prefix."""
    data = getattr(record, part)
    if data is None:
        return None
    if headers := record.headers:
        data = (dict(headers).get(SCHEMA_IDS[part]) or b"") + data
    return frame_in(data)


def has_schema_id(data: bytes) -> bool:
    """Return whether data begins with an id. None is 0, with which Java's small numbers begin."""
    return len(data) >= 5 and data[0] == 0 and any(data[1:5])


def frame_in(data: bytes) -> tuple[int | uuid.UUID, bytes, int] | None:
    """Like `framed`, for data that has no id in a header."""
    if data[:1] == b"\0" and len(data) >= 5:
        return int.from_bytes(data[1:5], "big"), data, 5
    if data[:1] == b"\1" and len(data) >= 17:
        return uuid.UUID(bytes=data[1:17]), data, 17
    return None


class Decoder:
    """Decodes by the schemas of a registry. It asks once for each id, also if that fails.

    With a ``topic``, the fields of Avro have the names of the latest schema of its values.
    """

    def __init__(self, registry: str | RegistryClient, topic: str = "") -> None:
        if not isinstance(registry, str | RegistryClient):
            kind = type(registry).__name__
            raise TypeError(f"registry must be a URL or a RegistryClient, not {kind}")
        self.registry = RegistryClient(registry) if isinstance(registry, str) else registry
        self._subject = topic and f"{topic}-value"
        self._types: dict[int | uuid.UUID, str] = {}
        self._unknown: dict[int | uuid.UUID, str] = {}
        self._outage = ""
        # For the types that `deserialize` has met, by the id and the indexes before their data.
        self.avro: dict[bytes, AvroObjects] = {}
        self.protobuf: dict[bytes, ProtobufReader] = {}

    def decode(self, record: Encoded, part: Part) -> Decoded | None:
        """Return None for a part without a schema's id, or raise a `ValueError` with the reason."""
        if (frame := framed(record, part)) is None:
            return None
        schema_id, data, prefix_bytes = frame
        if schema_id == 0:  # Registries start at 1, and small binary numbers with zeros.
            return None
        try:
            kind = self.type_of(schema_id)
            if kind == "JSON":  # Parsing it would change its numbers.
                return Decoded(data[prefix_bytes:], _FORMATS[kind], schema_id)
            value = self.deserialize(*frame)
            text = to_json(value if kind == "AVRO" else _fields_of(value))
            return Decoded(text.encode(), _FORMATS[kind], schema_id, value)
        except Exception as error:  # The libraries raise all kinds of errors for damaged data.
            reason = str(error) or type(error).__name__
            if isinstance(error, RegistryUnavailableError):
                self._outage = reason
            if isinstance(error, RegistryError | RegistryUnavailableError):
                self._types.pop(schema_id, None)
                self._unknown[schema_id] = reason
            raise ValueError(f"schema {schema_id}: {reason}") from error

    def deserialize(self, schema_id: int | uuid.UUID, data: bytes, prefix_bytes: int) -> object:
        """Return the object for a result of `framed`. The errors of the registry pass through."""
        if (kind := self.type_of(schema_id)) == "JSON":
            return from_json(data[prefix_bytes:])
        prefix = data[:prefix_bytes]
        if kind == "AVRO":
            value = self._avro(data)
            if prefix not in self.avro and (objects := self._avro.objects_after(prefix)):
                self.avro[prefix] = objects
            return value
        value = self._protobuf(data)
        indexes, reader = _indexes_and_reader(value.DESCRIPTOR)
        self.protobuf[prefix + indexes] = reader
        return value

    def known_fields(self, record: Encoded, part: Part) -> object:
        """Return the fields of a valid message of a type in `protobuf`; None for other data."""
        data, headers = getattr(record, part), record.headers
        if data is None or len(data) < 6 or (headers and SCHEMA_IDS[part] in dict(headers)):
            return None
        # After the id comes the number of indexes in zigzag encoding. Most take one byte.
        reader = self.protobuf.get(data[: (size_bytes := 6 + data[5] // 2)])
        try:
            return reader and reader.of_value(data[size_bytes:])
        except ValueError:
            return None

    def type_of(self, schema_id: int | uuid.UUID) -> str:
        """Return AVRO, PROTOBUF or JSON."""
        if schema_id not in self._types:
            if reason := self._unknown.get(schema_id) or self._outage:
                raise ValueError(reason)
            if len(self._unknown) >= _MOST_UNKNOWN_IDS:
                raise ValueError(f"not looked up after {_MOST_UNKNOWN_IDS} unknown ids")
            self._types[schema_id] = self.registry.schema(schema_id).schema_type
        return self._types[schema_id]

    @cached_property
    def _avro(self) -> AvroExtension:
        return AvroExtension(registry=self.registry, subject=self._subject)

    @cached_property
    def _protobuf(self) -> ProtobufDeserializer:
        return ProtobufDeserializer(registry=self.registry)


@lru_cache(maxsize=256)
def _indexes_and_reader(descriptor: Any) -> tuple[bytes, ProtobufReader]:
    return indexes_of(descriptor), message_reader(descriptor)


def _fields_of(message: Any) -> object:
    """Return Protobuf's own JSON, which the console can send again."""
    json_format = library("google.protobuf.json_format", "protobuf")
    try:
        # Without the defaults, `amount == 0` would find nothing.
        return json_format.MessageToDict(
            message,
            always_print_fields_with_no_presence=True,
            preserving_proto_field_name=True,
            descriptor_pool=message.DESCRIPTOR.file.pool,
        )
    except TypeError, ValueError, json_format.Error:  # Such as an Any of an unknown type.
        return message_fields(message)
