"""Debezium's EventRouter, which makes an event of each row that is added to an outbox table."""

from __future__ import annotations

import base64
import contextlib
import json
from typing import Any

from pabal.connect._api import ConfigError
from pabal.connect._config.kafka_config import KafkaConnectConfig
from pabal.connect._sources.debezium.options import take_route
from pabal.connect._transforms import ConnectRecord
from pabal._rows.json_values import to_json

_DEFAULT_ROUTE = {"regex": "(?<routedByValue>.*)", "replacement": "outbox.event.${routedByValue}"}
_SCALARS = {str: "string", int: "int64", float: "double", bool: "boolean"}


class EventRouter:
    """A transform of envelopes without schemas. Its settings start with ``prefix``."""

    def __init__(self, config: KafkaConnectConfig, prefix: str, with_schema: set[str]) -> None:
        self._with_schema = with_schema  # Of "key" and "value".
        self._converters = {
            side: config.values.get(f"{side}.converter", "").strip().rpartition(".")[2]
            for side in ("key", "value")
        }
        route = {f"{prefix}route.topic.{name}": value for name, value in _DEFAULT_ROUTE.items()}
        given = KafkaConnectConfig(
            {name: config.take(name, value) for name, value in route.items()}
        )
        self._regex, self._replacement = take_route(given, f"{prefix}route.topic.")
        self._topic = config.take(f"{prefix}route.by.field", "aggregatetype")
        old_key = config.take(f"{prefix}table.field.event.payload.id", "aggregateid")
        self._key = config.take(f"{prefix}table.field.event.key", old_key)
        self._payload = config.take(f"{prefix}table.field.event.payload", "payload")
        self._expands = config.take_flag(f"{prefix}table.expand.json.payload", False)
        self._tombstones = config.take_flag(f"{prefix}route.tombstone.on.empty.payload", False)
        config.ignore(f"{prefix}table.field.event.type")  # Debezium ignores it, too.
        # For each place, the names there and their columns.
        self._placed = {
            "header": {"id": config.take(f"{prefix}table.field.event.id", "id")},
            "envelope": {},
        }
        setting = f"{prefix}table.fields.additional.placement"
        for entry in config.take_list(setting):
            column, _, rest = entry.partition(":")
            place, _, name = rest.partition(":")
            if place not in self._placed:
                raise ConfigError(f"{setting} cannot place {entry}: use header or envelope")
            self._placed[place][name or column] = column

    def __call__(self, record: ConnectRecord) -> ConnectRecord | None:
        envelope = record.json()
        if envelope is None or envelope["op"] not in ("c", "r"):
            return None

        def field(column: str) -> Any:
            if column not in envelope["after"]:
                raise ConfigError(
                    f"EventRouter: the table of {record.topic} has no column {column}"
                )
            return envelope["after"][column]

        def placed(place: str) -> dict[str, Any]:
            return {name: field(column) for name, column in self._placed[place].items()}

        topic, value = str(field(self._topic)), field(self._payload)
        is_tombstone = self._tombstones and not value
        if self._expands and isinstance(value, str):
            with contextlib.suppress(ValueError):  # Other text stays as it is.
                value = json.loads(value)
        if added := placed("envelope"):
            value = {"payload": value, **added}
        match = self._regex.fullmatch(topic)
        return record.replace(
            topic=match.expand(self._replacement) if match else topic,
            key=self._converted("key", field(self._key)),
            value=None if is_tombstone else self._converted("value", value),
            headers=placed("header"),
        )

    def _converted(self, side: str, value: Any) -> object:
        if value is None or self._converters[side] == "StringConverter":
            return value
        if self._converters[side] == "ByteArrayConverter":
            return base64.b64decode(value, validate=True)
        if side in self._with_schema and type(value) in _SCALARS:  # The worker describes the rest.
            return {"schema": {"type": _SCALARS[type(value)], "optional": True}, "payload": value}
        return to_json(value)
