"""Encodes JSON and plain data by a registered schema, in Confluent's wire format."""

import base64
import json
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from datetime import date, time
from decimal import Decimal
from functools import partial
from typing import Any
from uuid import UUID

from pabal._base.libraries import library
from pabal._client.serializing.object_contents import as_data
from pabal._client.serializing.serializers import json_serializer
from pabal._protocol.positions import parse_time
from pabal.registry._client import RegistryClient, length_setting_of
from pabal.registry._schemas.avro_bytes import is_plain_bytes
from pabal.registry._schemas.schema_ids import _ID, _id_bytes
from pabal.registry._schemas.serializers import (
    AvroSerializer,
    ProtobufSerializer,
    _parsed_avro,
    _validate,
    _validator,
    protobuf_file,
)

__all__ = ["SchemaWriter"]

# By the first word of a logical type of Avro.
_PARSERS: dict[str, Callable[[str], object]] = {
    "date": date.fromisoformat,
    "decimal": Decimal,
    "local": parse_time,
    "time": time.fromisoformat,
    "timestamp": parse_time,
}


class SchemaWriter:
    """Writes keys or values by the schema with an id. What does not fit raises a `ValueError`.

    JSON is spelled as a search decodes it: times in ISO 8601, bytes in base64, and a union without
    the name of its branch. Of a Protobuf file, the first message that no other contains is written.
    """

    def __init__(self, registry: RegistryClient, schema_id: int) -> None:
        schema = registry.schema(schema_id)
        if is_protobuf := schema.schema_type == "PROTOBUF":
            schema = registry.schema(schema_id, serialized=True)
        imports = registry.imports(schema.references, serialized=is_protobuf)
        avro = partial(_Avro, bytes_have_length=length_setting_of(registry))
        form: Any = {"AVRO": avro, "JSON": _Json, "PROTOBUF": _Protobuf}[schema.schema_type]
        self.takes_bytes = form is avro and is_plain_bytes(json.loads(schema.text))
        self.takes_text = form is avro and json.loads(schema.text) == "string"
        with _as_value_error():
            self._format: _Avro | _Json | _Protobuf = form(schema.text, imports, schema_id)

    def of_json(self, text: str) -> bytes:
        """Return the bytes for a text in JSON."""
        with _as_value_error():
            return self._format.of_json(text) or b""

    def of_data(self, data: object) -> bytes:
        """Return the bytes for Python's values. A plain one stands for a record of one field."""
        names = self._format.field_names
        if len(names) == 1 and isinstance(data, (str, int, float, date, Decimal, UUID)):
            data = {names[0]: data}
        try:
            if encoded := self._format.of_data(data):
                return encoded
        except Exception:  # The value may fit as JSON, which also has the clearer errors.
            pass
        with _as_value_error():
            text = json_serializer(as_data(data)) or b"null"
        return self.of_json(text.decode())


@contextmanager
def _as_value_error() -> Iterator[None]:
    try:
        yield
    except ImportError:
        raise
    except json.JSONDecodeError as error:
        raise ValueError(f"it is not JSON: {error}") from None
    except Exception as error:  # The libraries raise all kinds of errors.
        raise ValueError(str(error) or type(error).__name__) from error


class _Json:
    def __init__(self, schema: str, imports: Mapping[str, str], schema_id: int) -> None:
        self.field_names: list[str] = []
        self._validator = _validator(schema, imports)
        self._prefix = _ID + _id_bytes(schema_id)

    def of_data(self, _data: object) -> bytes | None:
        return None

    def of_json(self, text: str) -> bytes | None:
        _validate(self._validator, json.loads(text))
        return self._prefix + text.encode()  # Writing it anew would change its numbers.


class _Protobuf:
    def __init__(self, schema: str, imports: Mapping[str, str], schema_id: int) -> None:
        messages = list(protobuf_file(schema, imports).message_types_by_name.values())
        inner = {f.message_type for one in messages for f in one.fields if f.message_type != one}
        self._descriptor = next((one for one in messages if one not in inner), messages[0])
        self.field_names = list(self._descriptor.fields_by_name)
        factory = library("google.protobuf.message_factory", "protobuf")
        self._kind = factory.GetMessageClass(self._descriptor)
        self._serializer = ProtobufSerializer(self._kind, schema_id)

    def of_data(self, data: Any) -> bytes | None:
        if hasattr(data, "DESCRIPTOR") and data.DESCRIPTOR.full_name == self._descriptor.full_name:
            return self._serializer(self._kind.FromString(data.SerializeToString()))
        return None

    def of_json(self, text: str) -> bytes | None:
        parse = library("google.protobuf.json_format", "protobuf").Parse
        pool = self._descriptor.file.pool
        return self._serializer(parse(text, self._kind(), descriptor_pool=pool))


class _Avro:
    def __init__(
        self,
        schema: str,
        imports: Mapping[str, str],
        schema_id: int,
        bytes_have_length: bool | None,
    ) -> None:
        parsed = _parsed_avro(schema, imports)
        fields = parsed.get("fields", ()) if isinstance(parsed, dict) else ()
        self.field_names = [field["name"] for field in fields]
        self._serializer = AvroSerializer(parsed, schema_id, bytes_have_length=bytes_have_length)

    def of_data(self, data: object) -> bytes | None:
        return self._serializer(data)

    def of_json(self, text: str) -> bytes | None:
        serializer, document = self._serializer, json.loads(text, parse_float=Decimal)
        value = _avro_value(document, serializer._schema, serializer._named, "$")
        return serializer._prefix + serializer._encode(value)


def _avro_value(value: Any, schema: Any, named: Mapping[str, Any], path: str) -> Any:
    if isinstance(schema, list):
        return _branch_value(value, schema, named, path)
    schema = named.get(schema, {"type": schema}) if isinstance(schema, str) else schema
    match schema["type"], value:
        case "record", dict():
            types = {one["name"]: one["type"] for one in schema["fields"]}
            if unknown := value.keys() - types.keys():
                raise ValueError(f"{path} has no field {min(unknown)!r}; it has {', '.join(types)}")
            for one in schema["fields"]:
                if one["name"] not in value and "default" not in one:
                    raise ValueError(f"{path}.{one['name']} is missing")
        case "map", dict():
            types = dict.fromkeys(value, schema["values"])
        case "array", list():
            items = enumerate(value)
            return [_avro_value(one, schema["items"], named, f"{path}[{at}]") for at, one in items]
        case _:
            return _scalar(value, schema, path)
    return {name: _avro_value(value[name], types[name], named, f"{path}.{name}") for name in value}


def _branch_value(value: Any, branches: list[Any], named: Mapping[str, Any], path: str) -> Any:
    *others, last = sorted(branches, key=lambda branch: branch != "null")
    for branch in others:
        with suppress(ValueError):
            return _avro_value(value, branch, named, path)
    return _avro_value(value, last, named, path)


def _scalar(given: Any, schema: Mapping[str, Any], path: str) -> Any:
    kind, logical, value = schema["type"], schema.get("logicalType", ""), given
    parse = _PARSERS.get(logical.partition("-")[0])
    with suppress(ValueError, ArithmeticError):
        if parse and (isinstance(given, str) or logical == "decimal"):
            value = parse(str(given))
        elif kind in ("bytes", "fixed") and isinstance(given, str):
            value = base64.b64decode(given, validate=True)
        elif isinstance(given, Decimal):
            value = float(given)
        is_rounded = logical.endswith("millis") and getattr(value, "microsecond", 0) % 1000
        is_scalar = kind not in ("record", "map", "array")
        validate = library("fastavro", "fastavro").validate
        if is_scalar and not is_rounded and validate(value, schema, raise_errors=False):
            return value
    shown = json.dumps(given, default=float, ensure_ascii=False)[:60]
    raise ValueError(f"{path}: {shown} does not fit the Avro type {logical or kind}")
