"""Lets a write follow the schemas that a registry has for its topic, and carry those of a copy."""

from collections.abc import Collection, Mapping
from contextlib import suppress
from functools import partial
from typing import Any
from uuid import UUID

from pabal._client.serializing.serializers import Serializer
from pabal._rows.registry_formats import PARTS, Part, has_schema_id
from pabal.tables._reading.decoding import parsed
from pabal.tables._search.schema_use import names_a_schema
lazy from pabal.registry._client import (
    RegistryClient,
    RegistryError,
    RegistryUnavailableError,
    client_of,
    latest_schema,
    urls_of,
)
lazy from pabal.registry._schemas.carrying import carried
lazy from pabal.registry._schemas.typed_json import SchemaWriter

__all__ = ["Registry", "TopicSchemas"]

type Registry = str | RegistryClient

_LOOK_UP_SECONDS = 2.0


class TopicSchemas:
    """The schemas of the topic that one write goes to.

    The caller has ``chosen`` the bytes of some parts. While the registry is down, JSON is written
    only if the newest record, which is read with ``login``, names no schema.
    """

    def __init__(
        self,
        topic: str,
        registry: Registry | None = None,
        chosen: Collection[str] = (),
        login: Mapping[str, Any] | None = None,
    ) -> None:
        self.chosen = chosen
        self.has_registry = registry is not None
        self._topic = topic
        self._registry = registry
        self._ids: dict[tuple[object, Part, int | UUID], int | None] = {}
        self._writers: dict[int, SchemaWriter] = {}
        self._serializers: dict[Part, Serializer] = {}
        if registry is None:
            return
        client = client_of(registry, _LOOK_UP_SECONDS)
        try:
            for part in (part for part in PARTS if part not in chosen):
                if (schema := latest_schema(client, f"{topic}-{part}")) and schema.id is not None:
                    self._serializers[part] = partial(self._fit, part, schema.id)
        except RegistryError, RegistryUnavailableError:
            if login is None or names_a_schema(topic, login):
                raise

    def serializer(self, part: Part) -> Serializer | None:
        """Return what writes the keys or values by their latest schema; None if they have none."""
        return self._serializers.get(part)

    def _fit(self, part: Part, schema_id: int, data: object) -> bytes | None:
        if data is None:
            return None
        if isinstance(data, bytes) and has_schema_id(data):  # The caller has encoded it.
            # Where any bytes are a value, they may start like an id by chance.
            is_own = data[1:5] == schema_id.to_bytes(4, "big")
            if is_own or not self._writer(schema_id).takes_bytes:
                return data
        return self.encoded(part, schema_id, data)

    def _writer(self, schema_id: int) -> SchemaWriter:
        if schema_id not in self._writers:
            assert self._registry is not None
            self._writers[schema_id] = SchemaWriter(client_of(self._registry), schema_id)
        return self._writers[schema_id]

    def encoded(self, part: Part, schema_id: int, data: object) -> bytes:
        """Return a key or value in the schema with this id, or raise a `ValueError`."""
        writer = self._writer(schema_id)
        try:
            return (
                _of_text(writer, data) if isinstance(data, (str, bytes)) else writer.of_data(data)
            )
        except ValueError as error:
            raise ValueError(
                f"it does not fit schema {schema_id} of the registry ({error}); "
                f'{part}_serializer= chooses another schema, or a format such as "json"'
            ) from error

    def is_foreign(self, source: Registry) -> bool:
        """Return whether the ids of a registry mean nothing to the readers of this topic."""
        return source != self._registry and urls_of(source) != urls_of(self._registry)

    def own_id(self, source: Registry, topic: str, part: Part, schema_id: int | UUID) -> int | None:
        """Return this registry's id for a schema of ``source``; None if that has no such schema."""
        if (source, part, schema_id) not in self._ids:
            self._ids[source, part, schema_id] = self._carried(source, topic, part, schema_id)
        return self._ids[source, part, schema_id]

    def _carried(self, source: Registry, topic: str, part: Part, old: int | UUID) -> int | None:
        if isinstance(old, int) and not self.is_foreign(source):
            return old
        try:
            (client := client_of(source)).schema(old)
        except RegistryError as error:
            if error.status != 404:
                raise
            return None
        if self._registry is None:
            raise ValueError(
                f"its {part} names a schema, but no schema registry is known for {self._topic}: "
                f'pass registry= for that topic, or {part}_serializer="json" to write()'
            )
        subjects = f"{topic}-{part}", f"{self._topic}-{part}"
        try:
            return carried(old, client, client_of(self._registry), *subjects)
        except RegistryError as error:
            raise ValueError(f"the registry refuses the schema of its {part}: {error}") from error


def _of_text(writer: SchemaWriter, data: str | bytes) -> bytes:
    """Text is the JSON of a row, as in a shell, or else a plain value."""
    if isinstance(data, bytes) and writer.takes_bytes:
        return writer.of_data(data)
    text = data.decode() if isinstance(data, bytes) else data
    if text.lstrip().startswith("{") and not writer.takes_text:
        return writer.of_json(text)
    with suppress(ValueError):
        return writer.of_data(text)
    return writer.of_data(parsed(text))
