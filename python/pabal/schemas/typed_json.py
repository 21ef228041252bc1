"""Encodes JSON that a person has typed by a registered schema, in Confluent's wire format."""

from __future__ import annotations

import base64
import json
from collections.abc import Callable, Mapping
from contextlib import suppress
from datetime import date, time
from decimal import Decimal
from typing import Any

from pabal._base.libraries import library
from pabal._base.positions import parse_time
from pabal.registry_client import RegistryClient
from pabal.schemas import (
    AvroSerializer,
    _message_at,
    _parsed_avro,
    _validate,
    _validator,
    protobuf_file,
)
from pabal.schemas.schema_ids import _ID, _id_bytes

__all__ = ["encode_json"]

# By the first word of a logical type of Avro.
_PARSERS: dict[str, Callable[[str], object]] = {
    "date": date.fromisoformat,
    "decimal": Decimal,
    "local": parse_time,
    "time": time.fromisoformat,
    "timestamp": parse_time,
}


def encode_json(text: str, schema_id: int, registry: RegistryClient) -> bytes:
    """Return the bytes of a key or value, or raise a `ValueError` with what does not fit.

    Values are spelled as a search decodes them: times in ISO 8601, bytes in base64, and a union
    without the name of its branch. Of a Protobuf file, the first message is written.
    """
    schema = registry.schema(schema_id)
    if is_protobuf := schema.schema_type == "PROTOBUF":
        schema = registry.schema(schema_id, serialized=True)
    imports = registry.imports(schema.references, serialized=is_protobuf)
    encode = {"AVRO": _avro, "JSON": _json, "PROTOBUF": _protobuf}[schema.schema_type]
    try:
        return _ID + _id_bytes(schema_id) + encode(text, schema.text, imports)
    except ImportError:
        raise
    except json.JSONDecodeError as error:
        raise ValueError(f"it is not JSON: {error}") from None
    except Exception as error:  # The libraries raise all kinds of errors.
        raise ValueError(str(error) or type(error).__name__) from error


def _json(text: str, schema: str, imports: Mapping[str, str]) -> bytes:
    _validate(_validator(schema, imports), json.loads(text))
    return text.encode()  # Writing it anew would change its numbers.


def _protobuf(text: str, schema: str, imports: Mapping[str, str]) -> bytes:
    file = protobuf_file(schema, imports)
    factory = library("google.protobuf.message_factory", "protobuf")
    message = factory.GetMessageClass(_message_at(file, [0]))()
    library("google.protobuf.json_format", "protobuf").Parse(
        text, message, descriptor_pool=file.pool
    )
    return b"\0" + bytes(message.SerializeToString())  # The zero names the first message.


def _avro(text: str, schema: str, imports: Mapping[str, str]) -> bytes:
    serializer = AvroSerializer(_parsed_avro(schema, imports))
    document = json.loads(text, parse_float=Decimal)
    return serializer._encode(_avro_value(document, serializer._schema, serializer._named, "$"))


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
