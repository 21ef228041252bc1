"""Converters between the JSON that connectors read and write, and the formats of topics.

A source may give a schema as Kafka's JsonConverter does, in ``{"schema": ..., "payload": ...}``.
Otherwise `GrowingSchema` makes one from the types of its columns and the values seen so far.
"""

from __future__ import annotations

import contextlib
import json
from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Any

from pabal.connect._api import Rejected
from pabal.connect._config.error import TopicRefused
from pabal.connect._transforms import ConnectRecord
from pabal.registry._client import RegistryClient, RegistryError
from pabal.registry._schemas.serializers import AvroSerializer
from pabal._rows import changes
from pabal._rows.avro import UnfitSchema, avro_value, reading_also, to_avro
from pabal._rows.avro_reading import AvroReader, latest_schema
from pabal._rows.json_values import from_json, to_json
from pabal._rows.layout import layout_of
from pabal._rows.schema_making import GrowingSchema

_ENVELOPE = {"schema", "payload"}
_INCOMPATIBLE, _INVALID = 409, 422  # Statuses of the registry.


@dataclass
class _Subject:
    """A schema, and the writer for one of its versions."""

    schema: GrowingSchema
    version: int = -1
    write: Callable[[Any], bytes | None] = bytes


class Encoder:
    """A transform that writes the keys or the values of a source with a schema."""

    def __init__(
        self, side: str, converter: str, registry: RegistryClient | None, *, is_text: bool
    ) -> None:
        self._is_text = is_text
        self._side = side
        self._is_avro = converter == "avro"
        self._registry = registry
        self._subjects: dict[object, _Subject] = {}  # By topic, columns and a table's key.
        self._given: dict[str, tuple[object, AvroSerializer]] = {}  # The last schema by topic.

    def __call__(self, record: ConnectRecord) -> ConnectRecord:
        data = getattr(record, self._side)
        if data is None or (not self._is_avro and data.startswith(b'{"schema":{"type":')):
            return record
        try:
            document = self._document(data)
            if not isinstance(document, dict) or document.keys() != _ENVELOPE:
                data = self._with_own_schema(record, document)
            elif self._is_avro:
                data = self._with_given_schema(record.topic, **document)
        except UnfitSchema as error:
            raise TopicRefused(str(error)) from None
        except RegistryError as error:
            if error.status not in (_INCOMPATIBLE, _INVALID):
                raise
            raise TopicRefused(
                f"the registry refuses the new schema of {record.topic}-{self._side}: {error}; "
                "set the subject's compatibility to BACKWARD or NONE"
            ) from None
        except (ValueError, TypeError, OverflowError, RecursionError) as error:
            raise Rejected(None, f"the {self._side} does not fit a schema: {error}") from None
        return replace(record, **{self._side: data})

    def _document(self, data: bytes) -> Any:
        """Return a JSON object or array, and all other data as text."""
        if not self._is_text and data.lstrip()[:1] in (b"{", b"["):
            with contextlib.suppress(ValueError):
                return from_json(data)
        try:
            return data.decode()
        except UnicodeDecodeError:
            raise Rejected(None, f"the {self._side} is neither JSON nor UTF-8 text") from None

    def _with_own_schema(self, record: ConnectRecord, document: Any) -> bytes | None:
        topic, headers = record.topic, dict(record.headers)
        header = headers.get(changes.COLUMNS)
        columns = dict(layout_of(record.headers).listed)
        # A table's key must not keep the fields of an earlier one, as a schema that grows would.
        is_table_key = self._side == "key" and header and isinstance(document, dict)
        layout = topic, header, tuple(document) if is_table_key else ()
        if layout not in self._subjects:
            self._subjects[layout] = self._subject(topic, columns)
        if self._side == "value" and changes.UNCHANGED in headers and isinstance(document, dict):
            document = dict.fromkeys(columns) | document  # The schema keeps all columns.
        try:
            return self._write(topic, self._subjects[layout], document)
        except UnfitSchema:
            if self._is_avro or not columns:
                raise
        # JsonConverter has no unions for values such as infinity, but a schema in each record.
        del self._subjects[layout]
        kept = {key: kind for key, kind in columns.items() if self._holds(kind, document.get(key))}
        return self._write(topic, self._subject(topic, kept), document)

    def _holds(self, kind: str, value: object) -> bool:
        schema = GrowingSchema(self._side, {"": kind}, is_avro=False)
        with contextlib.suppress(UnfitSchema):
            schema.fit({"": value})
            return bool(schema.connect())
        return False

    def _subject(self, topic: str, columns: dict[str, str]) -> _Subject:
        latest = self._latest(topic) if self._is_avro and columns else None
        return _Subject(GrowingSchema(self._side, columns, is_avro=self._is_avro, latest=latest))

    def _latest(self, topic: str) -> Any:
        found = self._registry and latest_schema(self._registry, f"{topic}-{self._side}")
        return json.loads(found.text) if found else None

    def _write(self, topic: str, subject: _Subject, document: object) -> bytes | None:
        datum = subject.schema.fit(document)
        if subject.version != subject.schema.version:
            if self._is_avro:
                subject.write = self._serializer(topic, subject.schema.avro())
            else:
                head = f'{{"schema":{to_json(subject.schema.connect())},"payload":'
                subject.write = lambda payload: f"{head}{to_json(payload)}}}".encode()
            subject.version = subject.schema.version
        return subject.write(datum)

    def _with_given_schema(self, topic: str, schema: Any, payload: object) -> bytes | None:
        if topic not in self._given or self._given[topic][0] != schema:
            avro = to_avro({**schema, "optional": False}, self._side, set())
            self._given[topic] = schema, self._serializer(topic, self._accepted(topic, avro))
        return self._given[topic][1](avro_value(payload, schema))

    def _accepted(self, topic: str, avro: object) -> object:
        """Return the schema itself if the registry takes it, or else one that reads the latest."""
        assert self._registry is not None
        try:
            self._registry.register(f"{topic}-{self._side}", json.dumps(avro))
        except RegistryError as error:
            if error.status != _INCOMPATIBLE or not (latest := self._latest(topic)):
                raise
            return reading_also(avro, latest)
        return avro

    def _serializer(self, topic: str, avro: object) -> AvroSerializer:
        subject = f"{topic}-{self._side}"
        return AvroSerializer(json.dumps(avro), registry=self._registry, subject=subject)


class AvroDecoder:
    """A transform that turns Avro keys or values into JSON for a sink, and declares their types."""

    def __init__(self, side: str, registry: str | RegistryClient | None) -> None:
        self._side: Any = side
        self._reader = AvroReader(registry=registry)

    def __call__(self, record: ConnectRecord) -> ConnectRecord:
        if (data := getattr(record, self._side)) is None:
            return record
        try:
            data, headers = self._reader.as_json(data, record.headers, self._side)
        except ValueError as error:
            raise Rejected(None, str(error)) from None
        changed: dict[str, Any] = {self._side: data, "headers": headers}
        return replace(record, **changed)
