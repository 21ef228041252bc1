"""The fields that a topic's schemas have, whether or not a record has a value for them."""

import json
from contextlib import suppress
from functools import cached_property
from typing import Any
from uuid import UUID

from pabal._rows.column_types import Type
from pabal._rows.protobuf_types import message_type
from pabal._rows.registry_formats import Decoder
from pabal.registry._client import RegistryError, RegistryUnavailableError, latest_schema
from pabal.tables._search.field_paths import Path
lazy from pabal._rows.avro_reading import AvroReader


class KnownFields:
    """Knows the types that the records have declared, and the latest schema of the subject."""

    def __init__(self, decoder: Decoder | None, subject: str) -> None:
        self._decoder = decoder
        self._subject = subject
        self._types: set[Type] = set()
        self._json_schemas: dict[int | UUID, Any] = {}

    def add_type(self, declared: Type) -> None:
        """Note the type of a record's value."""
        self._types.add(declared)

    def add_json_schema(self, schema_id: int | UUID) -> None:
        """Note a record's JSON Schema, whose optional properties the record does not show."""
        if self._decoder and schema_id not in self._json_schemas:
            text = self._decoder.registry.schema(schema_id).text
            self._json_schemas[schema_id] = json.loads(text)

    def __call__(self, path: Path) -> bool:
        """Return whether a schema has this field."""
        schemas = [*self._types, *self._json_schemas.values()]
        return any(_has(schema, path) for schema in schemas) or _has(self._latest, path)

    @cached_property
    def _latest(self) -> Any:
        # A filter on JSON needs no registry, and the user may have the right to look up ids only.
        with suppress(RegistryError, RegistryUnavailableError, ImportError, ValueError):
            if not self._decoder or not (
                latest := latest_schema(registry := self._decoder.registry, self._subject)
            ):
                return None
            if latest.schema_type == "JSON":
                return json.loads(latest.text)
            if latest.schema_type == "AVRO":
                reading = AvroReader(registry=registry, subject=self._subject).latest(self._subject)
                return reading and reading.type
            if latest.id is not None:  # An empty message of the file's first type.
                empty: Any = self._decoder.deserialize(latest.id, _framed(latest.id) + b"\0", 5)
                return message_type(empty.DESCRIPTOR)
        return None


def _framed(schema_id: int) -> bytes:
    return b"\0" + schema_id.to_bytes(4)


def _has(schema: Any, path: Path) -> bool:
    if not isinstance(schema, Type):
        return _in_json_schema(schema, path, schema)
    for step in path:
        if isinstance(step, int) and schema.kind == "list":
            schema = schema.item
        elif step in schema.columns:
            schema = schema.columns[step]
        else:
            return False
    return True


def _in_json_schema(part: Any, path: Path, whole: Any, followed: tuple[str, ...] = ()) -> bool:
    """Return whether a part of a schema has a field. ``followed`` ends circles of references."""
    if not path or not isinstance(part, dict):
        return not path and part is not None
    step = path[0]
    inner = part.get("items") if isinstance(step, int) else part.get("properties", {}).get(step)
    if _in_json_schema(inner, path[1:], whole):
        return True
    choices = [one for joint in ("allOf", "anyOf", "oneOf") for one in part.get(joint, ())]
    if (reference := str(part.get("$ref"))).startswith("#") and reference not in followed:
        target = whole
        for name in reference.split("/")[1:]:
            target = target.get(name) if isinstance(target, dict) else None
        choices.append(target)
    return any(_in_json_schema(one, path, whole, (*followed, reference)) for one in choices)
