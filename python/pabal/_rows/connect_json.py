"""The schemas that Kafka Connect's JsonConverter puts beside a payload.

They say that a number is a date, or that a text in base64 is a decimal. This module turns such
values into those of pabal's change records.
"""

from __future__ import annotations

import base64
from collections.abc import Mapping
from typing import Any

from pabal._rows.column_types import Field, Type, list_of, type_named
from pabal._rows.integer_encodings import DAY, decimal_text, iso_time
from pabal._rows.type_names import is_type

Schema = Mapping[str, Any]

DECIMAL = "org.apache.kafka.connect.data.Decimal"
_VARIABLE_DECIMAL = "io.debezium.data.VariableScaleDecimal"
# Times that are counted from 1970 or from midnight: their type, and the nanoseconds of their unit.
_COUNTED = {
    "org.apache.kafka.connect.data.Date": ("date", DAY),
    "org.apache.kafka.connect.data.Time": ("time", 10**6),
    "org.apache.kafka.connect.data.Timestamp": ("timestamp", 10**6),
    "io.debezium.time.Date": ("date", DAY),
    "io.debezium.time.Time": ("time", 10**6),
    "io.debezium.time.MicroTime": ("time", 10**3),
    "io.debezium.time.NanoTime": ("time", 1),
    "io.debezium.time.Timestamp": ("timestamp", 10**6),
    "io.debezium.time.MicroTimestamp": ("timestamp", 10**3),
    "io.debezium.time.NanoTimestamp": ("timestamp", 1),
}
# With time.precision.mode=isostring. These end in Z, although they have no time zone. They stay
# text unless a reader `reads_iso`, because the tables of sinks and programs are keyed by that text.
ISO_PREFIX = "io.debezium.time.Iso"
_ISO = {ISO_PREFIX + kind: kind.lower() for kind in ("Date", "Time", "Timestamp")}
# What Debezium sends for PostgreSQL's infinity and -infinity, by the unit; None for ISO 8601.
# The pairs differ between its versions.
_ENDS = 9223372036825200000, -9223372036832400000  # Those of PostgreSQL's JDBC driver.
_LONG_ENDS = 2**63 - 1, -(2**63)
_INFINITIES: dict[int | None, list[tuple[object, object]]] = {
    1: [_ENDS, _LONG_ENDS],
    10**3: [_ENDS, _LONG_ENDS],
    10**6: [_ENDS, (9223372036825200, -9223372036832400)],
    DAY: [
        (2**31 - 1, -(2**31)),
        (-2147472692, -2147472691),
        (2146033979, -2147472691),
        (-622191234, -625821272),  # In a snapshot.
    ],
    None: [
        ("-5877611-06-21Z", "-5877611-06-22Z"),
        ("+5877611-06-21Z", "-5877611-06-22Z"),
        ("+292278994-08-16Z", "+292269055-12-02Z"),  # In a snapshot.
        ("+294247-01-10T04:00:25.2Z", "-290308-12-21T19:59:27.6Z"),
        ("+292278994-08-16T23:00:00Z", "-292275055-05-16T23:00:00Z"),
    ],
}
DEBEZIUM_FIELDS = frozenset({"after", "source", "op"})  # These identify its envelope.
UNAVAILABLE = "__debezium_unavailable_value"  # Stands for a large value that has not changed.
UNAVAILABLE_NUMBERS = list(UNAVAILABLE.encode())  # The same for an array of integers or times.
# The encodings that the core reads; see cpp/columns/envelope_reader.h.
_SHORTCUTS = (DECIMAL, _VARIABLE_DECIMAL, "date", "time", "timestamp", "iso")
_BY_NAME = {
    **{name: kind for name, (kind, _) in _COUNTED.items()},
    _VARIABLE_DECIMAL: "decimal",
    "io.debezium.time.ZonedTimestamp": "timestamptz",
    "io.debezium.data.Json": "json",
    "io.debezium.data.Uuid": "uuid",
}
_BY_TYPE = {
    **{kind: kind for kind in ("boolean", "bytes", "int16", "int32", "int64")},
    "int8": "int16",
    "float": "float32",
    "double": "float64",
    "string": "text",
}


def has_schema(document: object) -> bool:
    """Return whether a document is JsonConverter's envelope of schema and payload."""
    if not isinstance(document, dict) or document.keys() != {"schema", "payload"}:
        return False
    schema = document["schema"]
    return schema is None or isinstance(schema, dict) and "type" in schema


def fields_of(schema: Schema) -> dict[str, Schema]:
    """Return the schemas of a struct's fields by their names."""
    return {str(field["field"]): field for field in schema.get("fields", ())}


def row_schema(schema: Schema) -> Schema:
    """Return the schema of the row in Debezium's envelope, and any other as it is."""
    fields = fields_of(schema)
    return fields["after"] if fields.keys() >= DEBEZIUM_FIELDS else schema


def field_types(schema: Schema, reads_iso: bool = False) -> dict[str, str]:
    """Return the `type_of` each field of a struct."""
    return {name: type_of(field, reads_iso) for name, field in fields_of(schema).items()}


def logical_columns(schema: Schema) -> list[tuple[str, int, int]] | None:
    """Return name, encoding and scale of each field that `plain_value` changes, for the core.

    Returns None if such a value is within a struct or a map.
    """
    found = []
    for column, field in (fields_of(schema) or {"": schema.get("values", {})}).items():
        item = field
        while "items" in item:
            item = item["items"]
        name = item.get("name", "")
        encoding, scale = _COUNTED.get(name) or ("iso" if name in _ISO else name, 0)
        if name == DECIMAL:
            scale = int(item["parameters"]["scale"])
        if name in (*_COUNTED, *_ISO, DECIMAL, _VARIABLE_DECIMAL):
            if not column or abs(scale) > DAY:
                return None
            found.append((column, _SHORTCUTS.index(encoding), scale))
        elif item and logical_columns(item) != []:
            return None
    return found


def column_of(schema: Schema) -> Type:
    """Return the type of a column for values of this schema.

    Examples
    --------
    >>> day = {"type": "int32", "name": "io.debezium.time.Date"}
    >>> column_of({"type": "array", "items": day}).name
    'date[]'
    """
    if schema["type"] == "array":
        return list_of(column_of(schema["items"]))
    if schema["type"] == "struct" and schema.get("name") != _VARIABLE_DECIMAL:
        fields = fields_of(schema)
        return Type("structure", tuple(Field(name, column_of(fields[name])) for name in fields))
    return type_named(type_of(schema))


def type_of(schema: Schema, reads_iso: bool = False) -> str:
    """Return the name of the type that `column_of` returns."""
    name = schema.get("name", "")
    if name == DECIMAL:
        parameters = schema["parameters"]
        kind = f"decimal({parameters.get('connect.decimal.precision')},{parameters['scale']})"
        return kind if is_type(kind) else "decimal"
    if schema["type"] == "array":
        item = type_of(schema["items"], reads_iso)
        return item if item == "variant" else f"{item}[]"
    if reads_iso and name in _ISO:
        return _ISO[name]
    return _BY_NAME.get(name) or _BY_TYPE.get(schema["type"], "variant")


def plain_value(value: Any, schema: Schema, reads_iso: bool = False) -> Any:
    """Return ``value`` with decimals as exact text and times as ISO 8601.

    Examples
    --------
    >>> plain_value("Mg==", {"name": DECIMAL, "parameters": {"scale": "2"}})
    '0.50'
    """
    name = schema.get("name")
    if name == DECIMAL and isinstance(value, str):  # With decimal.format=NUMERIC it is a number.
        return _decimal(value, int(schema["parameters"]["scale"]))
    if name in _COUNTED and isinstance(value, int):
        return _infinity(value, _COUNTED[name][1]) or iso_time(value, *_COUNTED[name])
    if reads_iso and name in _ISO and isinstance(value, str):
        return _local_time(value)
    if isinstance(value, dict):
        if name == _VARIABLE_DECIMAL:
            return _decimal(value["value"], value["scale"])
        fields, default = fields_of(schema), schema.get("values", {})
        return {
            key: plain_value(item, fields.get(key) or default, reads_iso)
            for key, item in value.items()
        }
    if isinstance(value, list) and value != UNAVAILABLE_NUMBERS:
        return [plain_value(item, schema.get("items", {}), reads_iso) for item in value]
    return value


def with_iso_times(value: Any, wanted: Type) -> Any:
    """Return ``value`` with Debezium's ISO texts as times where ``wanted`` has no time zone."""
    if isinstance(value, dict) and wanted.kind == "structure":
        present = (field for field in wanted.fields if field.name in value)
        return value | {
            field.name: with_iso_times(value[field.name], field.type) for field in present
        }
    if isinstance(value, list) and wanted.kind == "list":
        return [with_iso_times(item, wanted.item) for item in value]
    is_local = wanted.kind in ("date", "time") or wanted.form == "local"
    return _local_time(value) if is_local and isinstance(value, str) else value


def _local_time(text: str) -> str:
    return _infinity(text, None) or text.removesuffix("Z")


def _infinity(value: object, unit: int | None) -> str | None:
    for ends in _INFINITIES[unit]:
        if value in ends:
            return "infinity" if value == ends[0] else "-infinity"
    return None


def _decimal(encoded: str, scale: int) -> str:
    return decimal_text(base64.b64decode(encoded, validate=True), scale)
