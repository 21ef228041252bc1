"""Reads the Avro of any producer as JSON data, spelled as in change records, with its types."""

from __future__ import annotations

import functools
import io
import json
import math
import struct
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any
from uuid import UUID

from pabal._base.libraries import library
from pabal.registry_client import RegistryClient, RegistryError
from pabal.rows import changes
from pabal.rows.avro import from_avro, own_name
from pabal.rows.changes import Headers
from pabal.rows.column_types import Field, Type, list_of, type_named
from pabal.rows.decoding import restore_variants
from pabal.rows.integer_encodings import DAY, decimal_text, iso_time
from pabal.rows.json_values import spelled, to_text
from pabal.rows.layout import layout_of
from pabal.rows.type_names import FLOATS, INTEGER_DIGITS, is_type, widened
from pabal.schemas import AvroExtension
from pabal.schemas.schema_ids import Field as Side
from pabal.schemas.schema_ids import registry_of

__all__ = ["AvroReader", "Reading"]

_NAMES = {
    "int": "int32",
    "long": "int64",
    "float": "float32",
    "double": "float64",
    "boolean": "boolean",
    "string": "text",
    "enum": "text",
    "bytes": "bytes",
    "fixed": "bytes",
}
_UNITS = {"millis": 10**6, "micros": 10**3, "nanos": 1}
_COUNTED = {
    "date": ("date", DAY),
    **{f"time-{name}": ("time", unit) for name, unit in _UNITS.items()},
    **{f"timestamp-{name}": ("timestamptz", unit) for name, unit in _UNITS.items()},
    **{f"local-timestamp-{name}": ("timestamp", unit) for name, unit in _UNITS.items()},
}
_VARIANT = type_named("variant")


@dataclass
class Reading:
    """How the values of one Avro schema are read."""

    bare: Any  # The schema for fastavro, whose own logical types hold fewer values than Avro's.
    type: Type
    convert: Callable[[Any], Any] = lambda value: value  # From what fastavro returns.
    connect_schema: dict[str, Any] | None = None  # Of Debezium, which has its own logical types.

    @functools.cached_property
    def names(self) -> dict[str, str]:
        """The names of the types of a record's fields."""
        fields = self.type.fields if self.type.kind == "structure" else ()
        return {field.name: field.type.name for field in fields if field.type.kind != "null"}


class AvroReader(AvroExtension):
    """Reads keys and values in Confluent's wire format. A call returns the data and its reading."""

    def as_json(self, data: bytes, headers: Headers, side: Side) -> tuple[bytes | None, Headers]:
        """Return a key or value as JSON, and the headers with its types.

        Raises a `ValueError` if the record is to blame. Debezium's keep their schema around them.
        """
        try:
            document, reading = self(data, headers, side)
        except (OSError, RegistryError):
            raise  # The registry may be down, or the wrong one.
        except Exception as error:
            raise ValueError(f"the {side} is not valid Avro: {error}") from None
        named = dict(headers)
        if reading.connect_schema:
            document = {"schema": reading.connect_schema, "payload": document}
        elif isinstance(document, dict):
            declared = layout_of(headers).listed
            restore_variants(document, declared, reading.names)
            if not reading.names.keys() <= declared.keys():
                columns = changes.encode_columns({**reading.names, **declared})
                headers = changes.with_headers(headers, {changes.COLUMNS: columns})
            # Avro has null for a column that an update left out, which would erase it.
            for name in changes.names_in(named, changes.UNCHANGED) if side == "value" else ():
                document.pop(name, None)
        return None if document is None else to_text(document).encode(), headers

    def latest(self, subject: str) -> Reading | None:
        """Return the reading of a subject's latest schema; None if it has none in Avro."""
        registry = registry_of(self)
        assert registry is not None
        if (schema := latest_schema(registry, subject)) is None:
            return None
        return self.prepare(schema.text, registry.imports(schema.references))

    def prepare(self, schema: Any, imports: Mapping[str, str]) -> Reading:
        parsed = super().prepare(schema, imports)
        reading = _reading(parsed, {})
        bare = library("fastavro", "fastavro").parse_schema(reading.bare)
        if '"io.debezium.' not in schema:
            return Reading(bare, reading.type, reading.convert)
        # A payload holds the underlying values of logical types.
        avro = json.loads(schema, object_hook=_as_in_payload)
        bare = super().prepare(avro, imports)
        return Reading(bare, reading.type, connect_schema=from_avro(avro, {}))

    def decode(self, written: Reading, data: bytes) -> tuple[Any, Reading]:
        return written.convert(super().decode(written.bare, data)), written


def latest_schema(registry: RegistryClient, subject: str) -> Any:
    """Return the latest schema of a subject; None if it has none in Avro."""
    try:
        schema = registry.version(subject)
    except RegistryError as error:
        if error.status != 404:
            raise
        return None
    return schema if schema.schema_type == "AVRO" else None


def _as_in_payload(node: dict[str, Any]) -> dict[str, Any]:
    names = {"name": own_name(node)} if "name" in node else {}
    return {key: node[key] for key in node if key != "logicalType"} | names


def _reading(avro: Any, named: dict[str, Reading]) -> Reading:
    if isinstance(avro, list):
        return _union([_reading(branch, named) for branch in avro], named)
    if isinstance(avro, str):
        if known := named.get(avro):
            # A record that contains itself gets its conversion later.
            return Reading(avro, known.type, lambda value: known.convert(value))  # noqa: PLW0108
        avro = {"type": avro}
    kind = avro["type"]
    if kind == "array":
        item = _reading(avro["items"], named)
        bare = {"type": kind, "items": item.bare}
        return Reading(bare, list_of(item.type), lambda items: list(map(item.convert, items)))
    if kind == "map":
        item = _reading(avro["values"], named)
        bare = {"type": kind, "values": item.bare}
        return Reading(bare, _VARIANT, lambda map_: {key: item.convert(map_[key]) for key in map_})
    if kind in ("record", "error"):
        return _record(avro, named)
    if kind == "null":
        return Reading(kind, Type("null"))
    if kind not in _NAMES:
        return _reading(kind, named)
    name, convert = _scalar(avro)
    reading = Reading(kind, type_named(name), convert or Reading.convert)
    if kind in ("enum", "fixed"):
        reading.bare = {key: avro[key] for key in avro.keys() & {"type", "name", "symbols", "size"}}
        named[avro["name"]] = reading
    return reading


def _record(avro: Any, named: dict[str, Reading]) -> Reading:
    reading = named[avro["name"]] = Reading(None, _VARIANT)
    fields = {own_name(field): _reading(field["type"], named) for field in avro["fields"]}
    bare = [{"name": name, "type": field.bare} for name, field in fields.items()]
    reading.bare = {"type": "record", "name": avro["name"], "fields": bare}
    reading.type = Type("structure", tuple(Field(name, fields[name].type) for name in fields))
    steps = [(name, one.convert) for name, one in fields.items() if one.convert != Reading.convert]
    reading.convert = lambda row: row | {name: convert(row[name]) for name, convert in steps}
    return reading


def _union(branches: list[Reading], named: dict[str, Reading]) -> Reading:
    others = [branch for branch in branches if branch.bare != "null"] or branches
    if len(others) == 1:
        reading, convert = (
            Reading([one.bare for one in branches], others[0].type),
            others[0].convert,
        )
        if convert != Reading.convert:
            reading.convert = lambda value: None if value is None else convert(value)
        return reading
    # A record of one field has the bytes of that field, and tells which branch was written.
    bare = []
    for index, branch in enumerate(branches):
        named[name := f"pabal.Branch{len(named)}"] = branch
        fields = [{"name": f"_{index}", "type": branch.bare}]
        bare.append({"type": "record", "name": name, "fields": fields})

    def chosen(record: dict[str, Any]) -> Any:
        [(field, value)] = record.items()
        return branches[int(field[1:])].convert(value)

    names = {branch.type.name for branch in others}
    is_number = names <= {*INTEGER_DIGITS, *FLOATS}
    common = type_named(functools.reduce(widened, names)) if is_number else _VARIANT
    return Reading(bare, common, chosen)


def _scalar(avro: Mapping[str, Any]) -> tuple[str, Callable[[Any], Any] | None]:
    """Return the name of the type, and the conversion. Avro ignores invalid logical types."""
    name, logical = _NAMES[avro["type"]], avro.get("logicalType")
    if name in INTEGER_DIGITS and logical in _COUNTED:
        kind, unit = _COUNTED[logical]
        return kind, lambda count: iso_time(count, kind, unit)
    match name, logical, avro.get("size"):
        case "bytes", "decimal", _:
            scale = avro.get("scale", 0)
            kind = f"decimal({avro.get('precision')},{scale})"
            return kind if is_type(kind) else "decimal", lambda data: decimal_text(data, scale)
        case "bytes", "big-decimal", None:
            return "decimal", _big_decimal
        case "bytes", "uuid", 16:
            return "uuid", lambda data: str(UUID(bytes=data))
        case "bytes", "duration", 12:  # It may count months, so it is no number of seconds.
            return "text", _period
        case "bytes", _, _:
            return name, spelled
        case "text", "uuid", _:
            return "uuid", None
        case "float32", _, _:
            return name, _shortest
    return "int16" if avro.get("connect.type") in ("int8", "int16") else name, None


def _big_decimal(data: bytes) -> str:
    from fastavro import schemaless_reader

    source = io.BytesIO(data)
    unscaled, scale = (schemaless_reader(source, kind, None) for kind in ("bytes", "int"))
    return decimal_text(unscaled, scale)  # type: ignore[arg-type]


def _period(data: bytes) -> str:
    months, days, milliseconds = struct.unpack("<III", data)
    return f"P{months}M{days}DT{milliseconds // 1000}.{milliseconds % 1000:03}S"


def _shortest(value: float) -> float:
    """Return the number with the fewest digits that is this float of 32 bits."""
    for digits in range(6, 9) if math.isfinite(value) else ():
        short = float(f"{value:.{digits}g}")
        if struct.pack("f", short) == struct.pack("f", value):
            return short
    return float(f"{value:.9g}")
