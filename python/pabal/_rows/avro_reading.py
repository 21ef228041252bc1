"""Reads the Avro of any producer as JSON data, spelled as in change records, with its types."""

import functools
import json
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any
from uuid import UUID

from pabal import _core
from pabal._rows import changes
from pabal._rows.avro import from_avro, own_name
from pabal._rows.avro_plan import AvroPlan
from pabal._rows.changes import Headers
from pabal._rows.column_types import Type
from pabal._rows.decoding import restore_variants
from pabal._rows.json_values import from_json, to_text
from pabal._rows.layout import layout_of
from pabal.registry import _client as registry_client
from pabal.registry._client import RegistryClient, RegistryError
from pabal.registry._schemas.avro_bytes import as_plain_avro
from pabal.registry._schemas.avro_objects import ParsedAvro
from pabal.registry._schemas.schema_ids import Field as Side
from pabal.registry._schemas.schema_ids import registry_of
from pabal.registry._schemas.serializers import AvroExtension

__all__ = ["AvroReader", "Reading"]


@dataclass
class Reading:
    """How the values of one Avro schema are read."""

    schema: Any  # As fastavro has parsed it.
    type: Type
    json: _core.AvroJson
    connect_schema: dict[str, Any] | None = None  # Of Debezium, which has its own logical types.
    payload_schema: Any = None  # For fastavro, with the underlying values of those types.

    @functools.cached_property
    def payload(self) -> ParsedAvro:
        """The reader of `payload_schema`."""
        return ParsedAvro(self.payload_schema)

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
        except OSError, RegistryError:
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

    def reading_of(self, schema_id: int | UUID) -> Reading:
        """Return the reading of an Avro schema in the registry."""
        registry = registry_of(self)
        assert registry is not None
        schema = registry.schema(schema_id)
        return self.prepare(schema.text, registry.imports(schema.references))

    def prepare(self, schema: Any, imports: Mapping[str, str]) -> Reading:
        plan = AvroPlan(parsed := super().prepare(schema, imports).schema)
        if '"io.debezium.' not in schema:
            return Reading(parsed, plan.type, plan.json)
        avro = json.loads(schema, object_hook=_as_in_payload)
        payload = super().prepare(avro, imports).schema
        return Reading(parsed, plan.type, plan.json, from_avro(avro, {}), payload)

    def decode(self, written: Reading, data: bytes) -> tuple[Any, Reading]:
        if written.connect_schema:
            return super().decode(written.payload, data), written
        plain = as_plain_avro(written.schema, data, self._have_length)
        return from_json(written.json.of_value(plain)), written


def latest_schema(registry: RegistryClient, subject: str) -> Any:
    """Return the latest schema of a subject; None if it has none in Avro."""
    schema = registry_client.latest_schema(registry, subject)
    return schema if schema and schema.schema_type == "AVRO" else None


def _as_in_payload(node: dict[str, Any]) -> dict[str, Any]:
    names = {"name": own_name(node)} if "name" in node else {}
    return {key: node[key] for key in node if key != "logicalType"} | names
