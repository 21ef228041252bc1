"""The usual transforms of Kafka Connect and Debezium, for every source and sink."""

from __future__ import annotations

import dataclasses
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

from pabal._protocol.properties import property_text
from pabal.connect._api import ConfigError, Rejected
from pabal.connect._config.kafka_config import KafkaConnectConfig
from pabal.connect._sources.debezium.options import UNWRAPS, AddedField, Unwrap, take_route
from pabal.connect._transforms import ConnectRecord
from pabal._rows import changes
from pabal._rows.changes import Change, Row
from pabal._rows.decoding import decode
from pabal._rows.integer_encodings import iso_time
from pabal._rows.json_values import to_json, to_text
from pabal._rows.layout import KEY

# Alters a change in place. The record is the one that the change came from.
Step = Callable[[Change, ConnectRecord], None]

_NANOSECONDS = {"milliseconds": 10**6, "seconds": 10**9, "microseconds": 10**3, "nanoseconds": 1}
_ISO_FORMAT = re.compile(r"yyyy-MM-dd(( |'T')HH:mm:ss(\.S+)?('Z')?)?|")
_BARE = "\0"  # The only column of a value that is no row.


class KafkaTransforms:
    """The transforms with some ``aliases`` as one, whose result is a change record with its types.

    With ``for_jdbc``, the sink itself follows `routed` and ``keeps_deletes``.

    Attributes
    ----------
    steps : list
        Empty if keys and values stay as they are.
    keeps_deletes : bool
        False if a transform drops deletes and tombstones.
    """

    def __init__(
        self,
        config: KafkaConnectConfig,
        aliases: Sequence[str] | None = None,
        *,
        for_jdbc: bool = False,
    ) -> None:
        self.steps: list[Step] = []
        self.keeps_deletes = True
        self._for_jdbc = for_jdbc
        self._unwrap: Unwrap | None = None
        self._routes: list[tuple[re.Pattern[str], str]] = []
        for alias in config.take_list("transforms") if aliases is None else aliases:
            prefix = f"transforms.{alias}."
            class_name = config.require(f"{prefix}type").strip()
            kind = class_name.rpartition(".")[2]
            if kind in UNWRAPS:
                self._take_unwrap(Unwrap(config, prefix))
            elif kind == "RegexRouter":
                self._routes.append(take_route(config, prefix))
            elif kind in _STEPS:
                self.steps.append(_STEPS[kind](config, prefix))
            else:
                known = ", ".join(["ExtractNewRecordState", "RegexRouter", *_STEPS])
                raise ConfigError(f"transform {alias}: {class_name} is not supported, only {known}")

    def routed(self, topic: str) -> str:
        """Return a topic's name after all routers."""
        for pattern, replacement in self._routes:
            if match := pattern.fullmatch(topic):
                topic = match.expand(replacement)
        return topic

    def __call__(self, record: ConnectRecord) -> ConnectRecord | None:
        try:
            result = self._changed(record) if self.steps or self._unwrap else record
        except (ValueError, OverflowError, RecursionError) as error:
            raise Rejected(None, str(error)) from None
        if result is None or self._for_jdbc or not self._routes:
            return result
        return dataclasses.replace(result, topic=self.routed(record.topic))

    def _changed(self, record: ConnectRecord) -> ConnectRecord | None:
        change = decode(record.key, record.value, record.headers)
        headers, old_key = record.headers, change.key
        if self._unwrap and change.row is None:
            is_event = change.envelope or changes.OPERATION in dict(headers)
            if self._unwrap.deletes == "drop" if is_event else not self._unwrap.keeps_tombstones:
                return None
        if self._unwrap and change.envelope:
            added = {one.name: _from_envelope(change, one) for one in self._unwrap.headers}
            texts = {name: to_text(one).encode() for name, one in added.items() if one is not None}
            headers = changes.with_headers(headers, texts)
        for step in self.steps:
            step(change, record)
        is_new_key = change.key != old_key
        is_unknown = change.key is None or None in change.key_fields().values()
        if change.row is None and is_new_key and is_unknown and not self._for_jdbc:
            raise ValueError("the delete lacks the fields from which a transform makes its key")
        if change.key is not old_key:
            headers = changes.with_headers(headers, {KEY: None})
        key, value, headers = change.encoded(headers)
        if change.row and _BARE in change.row:
            value = None if change.row[_BARE] is None else to_text(change.row[_BARE]).encode()
        if not is_new_key:
            key = record.key
        elif self._for_jdbc:  # A bare number would be read as text.
            key = to_json({"schema": None, "payload": change.key}).encode()
        return dataclasses.replace(record, key=key, value=value, headers=headers)

    def _take_unwrap(self, unwrap: Unwrap) -> None:
        """A `Change` is out of Debezium's envelope anyway, so only the options are left."""
        self._unwrap = None if self._for_jdbc else unwrap
        self.keeps_deletes = unwrap.keeps_tombstones or unwrap.deletes == "none"
        if unwrap.deletes == "rewrite":
            self.steps.append(_mark_deletes)
        self.steps += map(_add_from_envelope, unwrap.fields)


def from_table(settings: Mapping[str, object]) -> KafkaTransforms:
    """Return the transform that a table in pabal's own files describes.

    Examples
    --------
    >>> rename = from_table({"type": "ReplaceField$Value", "renames": "cups:count"})
    >>> rename(ConnectRecord("orders", b'{"cups":2}')).value
    b'{"count":2}'
    """
    alias = str(settings.get("type"))
    leaves = _leaves(settings, f"transforms.{alias}.", ".")
    config = KafkaConnectConfig({name: property_text(name, value) for name, value in leaves})
    transform = KafkaTransforms(config, [alias])
    config.refuse_the_rest()
    return transform


def _leaves(fields: Mapping[str, Any], path: str, delimiter: str) -> Iterator[tuple[str, Any]]:
    for name, value in fields.items():
        if isinstance(value, Mapping):
            yield from _leaves(value, path + name + delimiter, delimiter)
        else:
            yield path + name, value


def _map_rows(change: Change, function: Callable[[Row], Row]) -> None:
    """Replace the new and the old row, and what is declared of their columns."""
    change.row = change.row and function(change.row)
    change.before = change.before and function(change.before)
    change.unchanged = list(function(dict.fromkeys(change.unchanged)))
    of_key = {name: change.types[name] for name in change.key_fields() if name in change.types}
    types = function(dict(change.types))
    if change.row is not None:
        present = {*change.row, *change.unchanged}
        types = {name: kind for name, kind in types.items() if name in present}
    change.types = types | {name: kind for name, kind in of_key.items() if name not in types}


def _set(change: Change, name: str, value: object, kind: str | None = None) -> None:
    if change.row is not None:
        change.row[name] = value
        change.unchanged = [other for other in change.unchanged if other != name]
        if kind:
            change.types = {**change.types, name: kind}
        elif name in change.types:
            change.types = {other: one for other, one in change.types.items() if other != name}


def _mark_deletes(change: Change, record: ConnectRecord) -> None:
    if change.envelope:
        is_delete, change.row = change.row is None, dict(change.logged_row())
        _set(change, "__deleted", to_json(is_delete))


def _from_envelope(change: Change, added: AddedField) -> object:
    envelope = change.envelope or {}
    return (envelope["source"] if added.in_source else envelope).get(added.field)


def _add_from_envelope(added: AddedField) -> Step:
    def step(change: Change, record: ConnectRecord) -> None:
        if change.envelope:
            _set(change, added.name, _from_envelope(change, added))

    return step


def _replace_field(config: KafkaConnectConfig, prefix: str) -> Step:
    exclude = config.take_list(f"{prefix}exclude") + config.take_list(f"{prefix}blacklist")
    include = config.take_list(f"{prefix}include") + config.take_list(f"{prefix}whitelist")
    pairs = [item.split(":") for item in config.take_list(f"{prefix}renames")]
    if any(len(pair) != 2 for pair in pairs):
        raise ConfigError(f"invalid {prefix}renames: expected old:new, separated by commas")
    renames = dict(pairs)
    is_key = config.require(f"{prefix}type").strip().endswith("$Key")

    def replaced(fields: Row) -> Row:
        kept = (name for name in fields if name not in exclude and (not include or name in include))
        return {renames.get(name, name): fields[name] for name in kept}

    def step(change: Change, record: ConnectRecord) -> None:
        if not is_key:
            _map_rows(change, replaced)
        elif isinstance(change.key, dict):
            of_key = {name: change.types[name] for name in change.key if name in change.types}
            change.key, change.types = replaced(change.key), {**change.types, **replaced(of_key)}

    return step


def _value_to_key(config: KafkaConnectConfig, prefix: str) -> Step:
    config.require(f"{prefix}fields")
    names = config.take_list(f"{prefix}fields")

    def step(change: Change, record: ConnectRecord) -> None:
        if left_out := set(names).intersection(change.unchanged):
            raise ValueError(f"ValueToKey needs {min(left_out)}, which the update left out")
        change.key = {name: change.logged_row().get(name) for name in names}

    return step


def _extract_key(config: KafkaConnectConfig, prefix: str) -> Step:
    name = config.require(f"{prefix}field")

    def step(change: Change, record: ConnectRecord) -> None:
        change.key = change.key_fields().get(name)
        if change.layout.is_table:
            change.layout = dataclasses.replace(change.layout, is_table=False)

    return step


def _extract_value(config: KafkaConnectConfig, prefix: str) -> Step:
    name = config.require(f"{prefix}field")

    def step(change: Change, record: ConnectRecord) -> None:
        if change.row is None or (change.envelope and name == "after"):
            return
        if name not in change.row:
            raise ValueError(f"ExtractField needs {name}, which the value lacks")
        value = change.row[name]
        change.row = value if isinstance(value, dict) else {_BARE: value}
        change.types, change.unchanged, change.before = {}, (), None

    return step


def _insert_field(config: KafkaConnectConfig, prefix: str) -> Step:
    # A name may end in a mark for "required" or "optional".
    topic, partition, offset, timestamp, static = (
        config.take(f"{prefix}{what}.field", "").rstrip("!?")
        for what in ("topic", "partition", "offset", "timestamp", "static")
    )
    constant = config.take(f"{prefix}static.value")

    def step(change: Change, record: ConnectRecord) -> None:
        fields = {topic: record.topic, partition: record.partition, offset: record.offset}
        for name, value in (*fields.items(), (static, constant)):
            if name:
                _set(change, name, value)
        if timestamp and record.timestamp is not None:
            _set(change, timestamp, iso_time(record.timestamp, "timestamp", 10**6), "timestamp")

    return step


def _convert_timestamp(config: KafkaConnectConfig, prefix: str) -> Step:
    name = config.require(f"{prefix}field")
    kind = config.take_choice(f"{prefix}target.type", "Timestamp", "Date").lower()
    unit = _NANOSECONDS[config.take_choice(f"{prefix}unix.precision", *_NANOSECONDS)]
    if not _ISO_FORMAT.fullmatch(config.take(f"{prefix}format", "")):
        raise ConfigError(f"{prefix}format is not supported: use one like yyyy-MM-dd HH:mm:ss")

    def step(change: Change, record: ConnectRecord) -> None:
        for row in (change.row, change.before):
            if row and name in row:
                row[name] = iso_time(row[name], kind, unit) if type(row[name]) is int else row[name]
                change.types = {**change.types, name: kind}

    return step


def _flatten(config: KafkaConnectConfig, prefix: str) -> Step:
    delimiter = config.take(f"{prefix}delimiter", ".")

    def flat(fields: Row) -> Row:
        leaves = list(_leaves(fields, "", delimiter))
        if len(row := dict(leaves)) < len(leaves):
            raise ValueError(f"Flatten gives two fields one name: set another {prefix}delimiter")
        return row

    def step(change: Change, record: ConnectRecord) -> None:
        _map_rows(change, flat)

    return step


_STEPS: dict[str, Callable[[KafkaConnectConfig, str], Step]] = {
    "ExtractField$Key": _extract_key,
    "ExtractField$Value": _extract_value,
    "Flatten$Value": _flatten,
    "InsertField$Value": _insert_field,
    "ReplaceField$Key": _replace_field,
    "ReplaceField$Value": _replace_field,
    "TimestampConverter$Value": _convert_timestamp,
    "ValueToKey": _value_to_key,
}
