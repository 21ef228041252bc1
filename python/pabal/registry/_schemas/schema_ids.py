"""How a record names its schema: the part of `pabal.schemas` that is the same for all formats.

Either the data starts with the byte 0 and an id of four bytes, or a header has the byte 1 and a
GUID of 16 bytes. For Protobuf, the indexes of the message in its file follow the id or GUID.
"""

from __future__ import annotations

import uuid
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Mapping
from typing import Any, ClassVar, Literal

from pabal._host.blocking import WouldBlock, may_block
from pabal.registry._client import References, RegisteredSchema, RegistryClient, SchemaType

__all__ = ["SchemaDeserializer", "SchemaSerializer"]

Schemas = Mapping[int, Any] | Callable[[int], Any]
Field = Literal["key", "value"]

_ID, _GUID = b"\0", b"\1"


class SchemaSerializer(ABC):
    """Writes objects together with the id of their schema, which it registers once per subject."""

    _schema_type: ClassVar[SchemaType]
    _indexes = b""

    def __init__(
        self,
        schema: object,
        schema_id: int | None,
        registry: str | RegistryClient | None,
        subject: str | None,
        auto_register: bool,
        references: References | None,
    ) -> None:
        if registry is not None and schema_id is not None:
            raise TypeError("give either schema_id or registry, not both")
        if registry is None and (subject is not None or references or not auto_register):
            raise TypeError("subject, references and auto_register need a registry")
        self._source = schema
        self._prefix = b"" if schema_id is None else _ID + _id_bytes(schema_id) + self._indexes
        self._registry = _client(registry)
        self._subject = subject
        self._auto_register = auto_register
        self._references = references or {}
        self._imports = self._registry.imports(self._references) if self._registry else {}
        self._registered: dict[str, RegisteredSchema] = {}
        self._prefixes: dict[tuple[str | None, Field], bytes] = {}

    def __call__(self, data: object) -> bytes | None:
        """Return ``data`` as bytes; None is a tombstone."""
        return self.for_topic(data, None)

    def for_topic(self, data: object, topic: str | None, field: Field = "value") -> bytes | None:
        """Return ``data`` as bytes, with the schema's id in the subject ``TOPIC-FIELD``."""
        if data is None:
            return None
        payload = self._encode(data)
        if self._registry is None:
            return self._prefix + payload
        if (prefix := self._prefixes.get((topic, field))) is None:
            prefix = _ID + _id_bytes(self._schema_for(topic, field).id) + self._indexes
            self._prefixes[topic, field] = prefix
        return prefix + payload

    def with_headers(
        self, data: object, topic: str, field: Field = "value"
    ) -> tuple[bytes | None, list[tuple[str, bytes]]]:
        """Return ``data`` as bytes without an id, and the headers that name its schema."""
        if data is None:
            return None, []
        payload, guid = self._encode(data), self._schema_for(topic, field).guid
        if guid is None:
            raise ValueError("the registry has no GUIDs, which a schema id in a header needs")
        return payload, [(_header(field), _GUID + guid.bytes + self._indexes)]

    @abstractmethod
    def _encode(self, data: Any) -> bytes: ...

    def _schema_for(self, topic: str | None, field: Field) -> RegisteredSchema:
        if self._registry is None:
            raise TypeError("a schema id in a header needs a serializer with a registry")
        if topic is None and self._subject is None:
            raise TypeError("the topic is unknown: pass subject=, or call for_topic(data, topic)")
        subject = self._subject or f"{topic}-{field}"
        if subject not in self._registered:
            self._registered[subject] = self._register(self._registry, subject)
        return self._registered[subject]

    def _register(self, registry: RegistryClient, subject: str) -> RegisteredSchema:
        send = registry.register if self._auto_register else registry.look_up
        return send(
            subject, self._source, schema_type=self._schema_type, references=self._references
        )


class SchemaDeserializer(ABC):
    """Reads objects by the schemas that their records name, each of which it looks up once."""

    _schema_type: ClassVar[SchemaType]

    def __init__(self, schemas: Schemas | None, registry: str | RegistryClient | None) -> None:
        if schemas is not None and registry is not None:
            raise TypeError("give either schemas or registry, not both")
        self._schemas = schemas
        self._registry = _client(registry)
        self._has_ids = schemas is not None or registry is not None
        self._known: dict[bytes, Any] = {}
        self._failures: dict[bytes, Exception] = {}  # Errors of look-ups that ran in a thread.

    def __call__(
        self, data: bytes, headers: Iterable[tuple[str, bytes | None]] = (), field: Field = "value"
    ) -> Any:
        """Return the object in ``data``. With the record's headers, the id may be in either."""
        if not self._has_ids:
            return self._decode(None, data)
        if headers:
            data = (dict(headers).get(_header(field)) or b"") + data
        magic = data[:1]
        size_bytes = 17 if magic == _GUID and self._registry else 5
        if len(data) < size_bytes:
            raise ValueError(
                f"not in Confluent's wire format: it needs {size_bytes} bytes, got {len(data)}"
            )
        if size_bytes == 5 and magic != _ID:
            raise ValueError(f"not in Confluent's wire format: the first byte is {data[0]}, not 0")
        name = bytes(data[1:size_bytes])
        if name not in self._known:
            self._learn(name)
        return self._decode(self._known[name], data[size_bytes:])

    @abstractmethod
    def _prepare(self, schema: Any, imports: Mapping[str, str]) -> Any:
        """Return a writer's schema in the form that `_decode` takes."""

    @abstractmethod
    def _decode(self, written: Any, data: bytes) -> Any:
        """Return the object in ``data``; ``written`` is None if records have no ids."""

    def _learn(self, name: bytes) -> None:
        def look_up_for_loop() -> None:
            try:
                self._known[name] = self._look_up(name)
            except Exception as error:
                self._failures[name] = error

        if may_block.get() or self._registry is None:
            self._known[name] = self._look_up(name)
        else:
            raise self._failures.pop(name, None) or WouldBlock(look_up_for_loop)

    def _look_up(self, name: bytes) -> Any:
        number = int.from_bytes(name, "big")
        if self._registry is None:
            return self._prepare(self._given(number), {})
        schema_id = uuid.UUID(bytes=name) if len(name) == 16 else number
        serialized = self._schema_type == "PROTOBUF"
        schema = self._registry.schema(schema_id, serialized=serialized)
        if schema.schema_type != self._schema_type:
            raise ValueError(f"schema {schema_id} is {schema.schema_type}, not {self._schema_type}")
        imports = self._registry.imports(schema.references, serialized=serialized)
        return self._prepare(schema.text, imports)

    def _given(self, schema_id: int) -> Any:
        try:
            if callable(self._schemas):
                found = self._schemas(schema_id)
            else:
                found = None if self._schemas is None else self._schemas[schema_id]
        except LookupError:
            found = None
        if found is None:
            raise ValueError(f"no schema has the id {schema_id}")
        return found


def registry_of(deserializer: object) -> RegistryClient | None:
    """Return the registry that a deserializer asks, if it has one."""
    return deserializer._registry if isinstance(deserializer, SchemaDeserializer) else None


def _client(registry: str | RegistryClient | None) -> RegistryClient | None:
    if registry is None or isinstance(registry, RegistryClient):
        return registry
    if not isinstance(registry, str):
        raise TypeError(
            f"registry must be a URL or a RegistryClient, not {type(registry).__name__}"
        )
    return RegistryClient(registry)


def _header(field: Field) -> str:
    return f"__{field}_schema_id"


def _id_bytes(schema_id: int | None) -> bytes:
    if isinstance(schema_id, bool) or not isinstance(schema_id, int) or not 0 <= schema_id < 2**32:
        raise ValueError(f"schema_id must be an integer from 0 to 2**32 - 1, not {schema_id!r}")
    return schema_id.to_bytes(4, "big")
