"""The serializers and deserializers of `pabal.schemas`."""

from __future__ import annotations

import base64
import json
from collections.abc import Mapping
from copy import copy
from functools import cache
from typing import Any

from pabal._base.arguments import flag
from pabal._base.libraries import library
from pabal._client.serializing.serializers import json_deserializer, json_serializer
from pabal._core import AvroObjects
from pabal._protocol.record_codec import Cursor, Malformed
from pabal.registry._client import (
    References,
    RegisteredSchema,
    RegistryClient,
    is_json_text,
    length_setting_of,
)
from pabal.registry._schemas.avro_aliases import Aliases
from pabal.registry._schemas.avro_bytes import as_plain_avro, is_bytes, varint, without_length
from pabal.registry._schemas.avro_objects import ParsedAvro
from pabal.registry._schemas.avro_values import AvroWriter, inlined
from pabal.registry._schemas.schema_ids import SchemaDeserializer, Schemas, SchemaSerializer
from pabal.registry._schemas.schema_imports import (
    add_protobuf_file,
    is_well_known,
    json_resources,
    protobuf_pool,
)

__all__ = [
    "AvroDeserializer",
    "AvroSerializer",
    "JsonSchemaDeserializer",
    "JsonSchemaSerializer",
    "ProtobufDeserializer",
    "ProtobufSerializer",
]


class AvroSerializer(SchemaSerializer):
    """Encodes objects by an Avro schema.

    A missing value of a data frame becomes null where the schema allows it, unless it is NaN and
    the schema has a float. A field that is left out gets its default. A number that does not fit
    its type is refused.

    Parameters
    ----------
    schema : dict, list or str
        The schema, or its JSON text.
    schema_id : int, optional
        Its id, for Confluent's wire format; by default plain Avro is written.
    registry : str or RegistryClient, optional
        The schema registry that provides the id, instead of ``schema_id``.
    subject : str, optional
        The schema's subject; by default ``TOPIC-key`` or ``TOPIC-value``.
    auto_register : bool
        Whether to add the schema to the subject; otherwise it has to be there.
    references : mapping of str to (str, int), optional
        The subject and version of each registered schema that this one refers to, by name.
    bytes_have_length : bool, optional
        As for `AvroDeserializer`. By default, no such length is written.

    Examples
    --------
    >>> AvroSerializer("long")(7)
    b'\\x0e'
    >>> AvroSerializer("long", schema_id=1)(7)
    b'\\x00\\x00\\x00\\x00\\x01\\x0e'
    """

    _schema_type = "AVRO"

    def __init__(
        self,
        schema: object,
        schema_id: int | None = None,
        *,
        registry: str | RegistryClient | None = None,
        subject: str | None = None,
        auto_register: bool = True,
        references: References | None = None,
        bytes_have_length: bool | None = None,
    ) -> None:
        super().__init__(schema, schema_id, registry, subject, auto_register, references)
        self._schema = _parsed_avro(schema, self._imports)
        self._named: dict[str, Any] = {}
        library("fastavro", "fastavro").parse_schema(self._schema, self._named)
        self._writer = AvroWriter(self._schema, self._named)
        has_id = schema_id is not None or registry is not None
        have_length = _have_length(bytes_have_length, self._registry)
        self._drops_length = has_id and is_bytes(self._schema) and not have_length

    def _encode(self, data: Any) -> bytes:
        encoded = self._writer.encoded(data)
        return without_length(encoded) if self._drops_length else encoded


class AvroDeserializer(SchemaDeserializer):
    """Decodes objects by an Avro schema.

    Parameters
    ----------
    schema : dict, list or str, optional
        The reader's schema; without ``schemas`` also the writer's.
    schemas : mapping of int to schema, or callable, optional
        The writers' schemas by their ids in Confluent's wire format.
    registry : str or RegistryClient, optional
        The schema registry to ask, instead of ``schemas``.
    bytes_have_length : bool, optional
        Whether the length follows the id if a whole schema has the type ``bytes``, as in records
        of pabal up to 0.8. By default, the registry's URL says so, or else a value that could be
        read in both ways is an error.

    Examples
    --------
    >>> AvroDeserializer("long")(b"\\x0e")
    7
    >>> AvroDeserializer(schemas={1: "long"})(b"\\x00\\x00\\x00\\x00\\x01\\x0e")
    7
    """

    _schema_type = "AVRO"

    def __init__(
        self,
        schema: object = None,
        *,
        schemas: Schemas | None = None,
        registry: str | RegistryClient | None = None,
        bytes_have_length: bool | None = None,
    ) -> None:
        super().__init__(schemas, registry)
        self._have_length = _have_length(bytes_have_length, self._registry)
        if schema is None and not self._has_ids:
            raise TypeError("AvroDeserializer() needs schema, schemas or registry")
        library("fastavro", "fastavro")
        self._schema = None if schema is None else _parsed_avro(schema, {})
        self._own = ParsedAvro(self._schema)

    def _prepare(self, schema: Any, imports: Mapping[str, str]) -> Any:
        return ParsedAvro(_parsed_avro(schema, imports))

    def _decode(self, written: Any, data: bytes) -> Any:
        if written is None:
            return self._own.read(data)
        return written.read(as_plain_avro(written.schema, data, self._have_length), self._schema)


class AvroExtension(AvroDeserializer):
    """A base for other parts of pabal, which override the two steps of decoding.

    With a ``subject``, the fields have the names of its latest schema.
    """

    def __init__(
        self, *, registry: str | RegistryClient | None, subject: str | None = None
    ) -> None:
        super().__init__(registry=registry)
        self._aliases = Aliases(self._registry, subject) if self._registry and subject else None

    def prepare(self, schema: Any, imports: Mapping[str, str]) -> Any:
        """Return a writer's schema in the form that `decode` takes."""
        if self._aliases:
            schema, imports = self._aliases.applied(schema, imports)
        return super()._prepare(schema, imports)

    def decode(self, written: Any, data: bytes) -> Any:
        """Return the object in ``data``."""
        return super()._decode(written, data)

    def objects_after(self, prefix: bytes) -> AvroObjects | None:
        """Return the core's reader for what follows a known id; None if that is no plain Avro."""
        written: ParsedAvro = self._known[prefix[1:]]
        return None if is_bytes(written.schema) else written.objects

    def _prepare(self, schema: Any, imports: Mapping[str, str]) -> Any:
        return self.prepare(schema, imports)

    def _decode(self, written: Any, data: bytes) -> Any:
        return self.decode(written, data)


class JsonSchemaSerializer(SchemaSerializer):
    """Encodes objects like `pabal.serializers.json_serializer`, and checks them against a schema.

    Parameters
    ----------
    schema : dict or str
        The schema, or its text.
    schema_id : int, optional
        Its id, for Confluent's wire format; by default plain JSON is written.
    registry, subject, auto_register, references
        As for `AvroSerializer`. A ``$ref`` to a URL is not fetched, and needs a reference.

    Examples
    --------
    >>> JsonSchemaSerializer({"type": "integer"})("two")
    Traceback (most recent call last):
    ValueError: 'two' is not of type 'integer'
    """

    _schema_type = "JSON"

    def __init__(
        self,
        schema: object,
        schema_id: int | None = None,
        *,
        registry: str | RegistryClient | None = None,
        subject: str | None = None,
        auto_register: bool = True,
        references: References | None = None,
    ) -> None:
        super().__init__(schema, schema_id, registry, subject, auto_register, references)
        self._validator = _validator(schema, self._imports)

    def _encode(self, data: Any) -> bytes:
        encoded = json_serializer(data) or b"null"
        _validate(self._validator, json_deserializer(encoded))
        return encoded


class JsonSchemaDeserializer(SchemaDeserializer):
    """Decodes JSON, and checks it against a JSON Schema.

    Parameters
    ----------
    schema : dict or str, optional
        The schema of all records, in addition to ``schemas``.
    schemas : mapping of int to schema, or callable, optional
        The records' schemas by their ids in Confluent's wire format.
    registry : str or RegistryClient, optional
        The schema registry to ask, instead of ``schemas``.

    Examples
    --------
    >>> JsonSchemaDeserializer({"type": "integer"})(b"2")
    2
    """

    _schema_type = "JSON"

    def __init__(
        self,
        schema: object = None,
        *,
        schemas: Schemas | None = None,
        registry: str | RegistryClient | None = None,
    ) -> None:
        super().__init__(schemas, registry)
        if schema is None and not self._has_ids:
            raise TypeError("JsonSchemaDeserializer() needs schema, schemas or registry")
        library("jsonschema", "jsonschema")
        self._validator = None if schema is None else _validator(schema, {})

    def _prepare(self, schema: Any, imports: Mapping[str, str]) -> Any:
        return _validator(schema, imports)

    def _decode(self, written: Any, data: bytes) -> Any:
        value = json.loads(data)
        for validator in (written, self._validator):
            if validator is not None:
                _validate(validator, value)
        return value


class ProtobufSerializer(SchemaSerializer):
    """Encodes messages of one type.

    Parameters
    ----------
    message_type : type
        The class that protoc generated.
    schema_id : int, optional
        The id of its file's schema, for Confluent's wire format; by default plain Protobuf is
        written.
    registry, subject, auto_register
        As for `AvroSerializer`. Each imported file is registered with its name as the subject.

    Examples
    --------
    >>> from google.protobuf.wrappers_pb2 import Int64Value
    >>> ProtobufSerializer(Int64Value)(Int64Value(value=7))
    b'\\x08\\x07'
    """

    _schema_type = "PROTOBUF"

    def __init__(
        self,
        message_type: type,
        schema_id: int | None = None,
        *,
        registry: str | RegistryClient | None = None,
        subject: str | None = None,
        auto_register: bool = True,
    ) -> None:
        library("google.protobuf", "protobuf")
        self.message_type = message_type
        if schema_id is not None or registry is not None:
            self._indexes = indexes_of(_descriptor(message_type))
        super().__init__(message_type, schema_id, registry, subject, auto_register, None)

    def _encode(self, data: Any) -> bytes:
        if not isinstance(data, self.message_type):
            raise TypeError(f"expected a {self.message_type.__name__}, not {type(data).__name__}")
        message: Any = data
        return bytes(message.SerializeToString())

    def _register(self, registry: RegistryClient, subject: str) -> RegisteredSchema:
        @cache
        def register(file: Any, name: str) -> RegisteredSchema:
            references = {
                imported.name: (imported.name, register(imported, imported.name).version or -1)
                for imported in file.dependencies
                if not is_well_known(imported.name)
            }
            schema = base64.b64encode(file.serialized_pb).decode()
            if self._auto_register:  # Not every registry responds with the version.
                registry.register(name, schema, schema_type="PROTOBUF", references=references)
            return registry.look_up(name, schema, schema_type="PROTOBUF", references=references)

        return register(_descriptor(self.message_type).file, subject)


class ProtobufDeserializer(SchemaDeserializer):
    """Decodes messages.

    Parameters
    ----------
    message_type : type, optional
        The class that protoc generated. With ``schemas``, messages of other types are refused.
    schemas : mapping of int to module or type, or callable, optional
        By the id in Confluent's wire format, the module that protoc generated from the schema, or
        the class of its only message.
    registry : str or RegistryClient, optional
        The schema registry to ask, instead of ``schemas``. Without ``message_type``, classes are
        built from its schemas.

    Examples
    --------
    >>> from google.protobuf import wrappers_pb2
    >>> ProtobufDeserializer(wrappers_pb2.Int64Value)(b"\\x08\\x07").value
    7
    """

    _schema_type = "PROTOBUF"

    def __init__(
        self,
        message_type: type | None = None,
        *,
        schemas: Schemas | None = None,
        registry: str | RegistryClient | None = None,
    ) -> None:
        super().__init__(schemas, registry)
        if message_type is None and not self._has_ids:
            raise TypeError("ProtobufDeserializer() needs message_type, schemas or registry")
        self._factory = library("google.protobuf.message_factory", "protobuf")
        self._type: Any = message_type
        self._classes: dict[tuple[Any, tuple[int, ...]], Any] = {}  # By file and path.

    def _prepare(self, schema: Any, imports: Mapping[str, str]) -> Any:
        if self._registry is not None:
            return protobuf_file(schema, imports)
        return schema if isinstance(schema, type) else schema.DESCRIPTOR

    def _decode(self, written: Any, data: bytes) -> Any:
        if written is None:
            return self._type.FromString(data)
        path, data = _read_indexes(data)
        if (kind := self._classes.get((written, path))) is None:
            kind = self._classes[written, path] = self._class_at(written, path)
        return kind.FromString(data)

    def _class_at(self, written: Any, path: tuple[int, ...]) -> Any:
        kind: Any = written
        if not isinstance(written, type):
            kind = self._factory.GetMessageClass(_message_at(written, path))
        wanted = self._type or kind
        if wanted is not kind and wanted.DESCRIPTOR.full_name != kind.DESCRIPTOR.full_name:
            raise ValueError(f"expected a {wanted.__name__}, not {kind.__name__}")
        return wanted


def has_record_schema(serializer: object) -> bool:
    """Return whether a serializer expects objects with named fields."""
    schema = getattr(serializer, "_schema", None)
    return isinstance(schema, dict) and schema.get("type") in ("record", "object")


def is_lossless(deserializer: object, data: bytes) -> bool:
    """Return whether this is one of pabal's deserializers, and returns all fields of ``data``."""
    if type(deserializer) is ProtobufDeserializer:
        message = deserializer(data)
        size_bytes = message.ByteSize()
        message.DiscardUnknownFields()
        return bool(message.ByteSize() == size_bytes)
    if type(deserializer) is not AvroDeserializer:
        return type(deserializer) is JsonSchemaDeserializer
    if deserializer._schema is None or not deserializer._has_ids:
        return True
    as_written = copy(deserializer)
    as_written._schema = None
    return repr(as_written(data)) == repr(deserializer(data))  # NaN equals nothing.


def _have_length(given: bool | None, registry: RegistryClient | None) -> bool | None:
    if given is not None:
        return flag(given, "bytes_have_length")
    return None if registry is None else length_setting_of(registry)


def _parsed_avro(schema: object, imports: Mapping[str, str]) -> Any:
    avro = library("fastavro", "fastavro")
    if isinstance(schema, str) and is_json_text(schema):
        schema = json.loads(schema)
    imported: dict[str, Any] = {}
    for text in imports.values():
        avro.parse_schema(json.loads(text), imported)
    parsed = avro.parse_schema(schema, imported)
    return avro.parse_schema(inlined(parsed, imported)) if imports else parsed


def _validator(schema: object, imports: Mapping[str, str]) -> Any:
    jsonschema = library("jsonschema", "jsonschema")
    given = json.loads(schema) if isinstance(schema, str) else schema
    draft = jsonschema.validators.validator_for(given)
    try:
        draft.check_schema(given)
    except jsonschema.SchemaError:  # Registries take a schema without $schema for draft 7.
        draft = jsonschema.validators.validator_for(given, default=jsonschema.Draft7Validator)
        draft.check_schema(given)
    documents = {name: json.loads(text) for name, text in imports.items()}
    _, resources = json_resources(given, documents, draft)
    return draft(given, registry=resources)


def _validate(validator: Any, data: object) -> None:
    error = library("jsonschema", "jsonschema").exceptions.best_match(validator.iter_errors(data))
    if error is not None:
        path = f"{error.json_path}: " if error.absolute_path else ""
        raise ValueError(f"{path}{error.message}")


def protobuf_file(schema: str, imports: Mapping[str, str]) -> Any:
    """Return the ``FileDescriptor`` of a schema in base64, in a pool of its own."""
    parse = library("google.protobuf.descriptor_pb2", "protobuf").FileDescriptorProto.FromString
    files: dict[str, Any] = {}
    for name, text in (*imports.items(), ("the schema", schema)):
        add_protobuf_file(files, name, parse(base64.b64decode(text, validate=True)))
    return protobuf_pool(files).FindFileByName("the schema")


def _descriptor(message_type: Any) -> Any:
    try:
        return message_type.DESCRIPTOR
    except AttributeError:
        raise TypeError(
            f"message_type must be a class that protoc generated, not {message_type!r}"
        ) from None


def indexes_of(descriptor: Any) -> bytes:
    """A message's path in its file, in Confluent's encoding: one zero for the first message."""
    path: list[int] = []
    while descriptor is not None:
        parent = descriptor.containing_type
        siblings = [one.name for one in _messages_in(parent or descriptor.file)]
        path.insert(0, siblings.index(descriptor.name))
        descriptor = parent
    if path == [0]:
        return b"\0"
    return b"".join(varint(number) for number in (len(path), *path))


def _messages_in(owner: Any) -> list[Any]:
    """The messages in a file or in another message, in their order."""
    if hasattr(owner, "nested_types"):
        return list(owner.nested_types)
    return list(owner.message_types_by_name.values())


def _read_indexes(data: bytes) -> tuple[tuple[int, ...], bytes]:
    if data.startswith(b"\0"):  # The first message, as in nearly every record.
        return (0,), data[1:]
    cursor = Cursor(data)
    try:
        path = tuple(cursor.varint() for _ in range(cursor.varint()))
    except Malformed:
        raise ValueError("the path of the message is truncated") from None
    return path, data[cursor.at :]


def _message_at(file: Any, path: tuple[int, ...]) -> Any:
    found = file
    for index in path:
        messages = _messages_in(found)
        if not 0 <= index < len(messages):
            raise ValueError(f"{file.name} has no message at {list(path)}")
        found = messages[index]
    return found
