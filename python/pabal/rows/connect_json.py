"""The schemas that Kafka Connect's JsonConverter puts beside a payload.

They say that a number is a date, or that a text in base64 is a decimal. This module turns such
values into those of pabal's change records.
"""

from __future__ import annotations

import base64
from collections.abc import Mapping
from typing import Any

from pabal.rows.column_types import Field, Type, list_of, type_named
from pabal.rows.integer_encodings import DAY, decimal_text, iso_time
from pabal.rows.type_names import is_type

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
# The numbers that Debezium sends for PostgreSQL's infinite timestamps.
_INFINITIES = {9223372036825200000: "infinity", -9223372036832400000: "-infinity"}
_INFINITE_DATES = {2**31 - 1: "infinity", -(2**31): "-infinity"}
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


def type_of(schema: Schema) -> str:
    """Return the name of the type that `column_of` returns."""
    name = schema.get("name", "")
    if name == DECIMAL:
        parameters = schema["parameters"]
        kind = f"decimal({parameters.get('connect.decimal.precision')},{parameters['scale']})"
        return kind if is_type(kind) else "decimal"
    if schema["type"] == "array":
        item = type_of(schema["items"])
        return item if item == "variant" else f"{item}[]"
    return _BY_NAME.get(name) or _BY_TYPE.get(schema["type"], "variant")


def plain_value(value: Any, schema: Schema) -> Any:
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
        infinities = _INFINITE_DATES if _COUNTED[name][0] == "date" else _INFINITIES
        return infinities.get(value) or iso_time(value, *_COUNTED[name])
    if isinstance(value, dict):
        if name == _VARIABLE_DECIMAL:
            return _decimal(value["value"], value["scale"])
        fields, default = fields_of(schema), schema.get("values", {})
        return {key: plain_value(item, fields.get(key) or default) for key, item in value.items()}
    if isinstance(value, list):
        return [plain_value(item, schema.get("items", {})) for item in value]
    return value


def _decimal(encoded: str, scale: int) -> str:
    return decimal_text(base64.b64decode(encoded, validate=True), scale)
