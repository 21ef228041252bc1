"""Finds out the columns and the key of a topic, from its records, the registry or its source."""

import contextlib
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import chain
from operator import itemgetter
from typing import Any

from pabal import errors
from pabal._protocol.partitions import TopicPartition
from pabal._protocol.records import Record
from pabal._rows import announced_columns
from pabal._rows.column_types import Columns, Type, type_named
from pabal._rows.connect_json import column_of, has_schema, row_schema
from pabal._rows.decoding import is_debezium, is_from_source, table_of
from pabal._rows.json_values import from_json
from pabal._rows.layout import layout_of
from pabal._rows.translation import Translator
from pabal.admin._internal_topics.clients import Clients
lazy from pabal._rows.avro_reading import Reading
lazy from pabal.registry._client import RegistryClient

__all__ = ["TopicTypes", "describe", "outer_records", "records_at_ends"]

# How many offsets to look back in a partition, until one has a value. Markers, tombstones and
# aborted records take offsets too.
_DEPTHS = (8, 128, 2048)
_SAMPLE_RECORDS = 8  # Of each partition.
_MOST_BYTES = 64 << 20
_MALFORMED = (ValueError, LookupError, TypeError, AttributeError)


@dataclass(frozen=True)
class TopicTypes:
    """What is known about the records of a topic."""

    columns: Columns | None = None
    key: Columns | None = None  # In the key's order. A bare key of a known type has the name "".
    needs_translation: bool = False  # They are neither plain JSON nor pabal's changes.
    sample: tuple[Record, ...] = ()  # The newest committed records of each partition.
    is_key_bare: bool = False  # A header names the columns of the key, which is not an object.
    ends: Mapping[int, int] = field(default_factory=dict[int, int])  # Offsets, by partition.
    # A database source of pabal writes it, so all rows are sent again when the key changes.
    is_repaired: bool = False
    # The table and the columns of each change record in the sample, newest first.
    rows: tuple[tuple[str, frozenset[str]], ...] = ()


def describe(
    clients: Clients,
    topic: str,
    registry: str | RegistryClient | None = None,
    before: Mapping[int, int] | None = None,
) -> TopicTypes:
    """Return the types of a topic, which need not exist.

    They come from the newest record that declares them. A topic without values has those of its
    subjects in the registry, or else those that its source has announced, as does the topic of a
    table that was emptied and then altered. With ``before``, only the records below these offsets
    of these partitions count.
    """
    translator = Translator(registry)
    logs, ends = _newest_records(clients, topic, before)
    sample = tuple(record for log in logs for record in (_values(log) or log)[-_SAMPLE_RECORDS:])
    described = []
    for record in sorted(_values(sample), key=_position, reverse=True):
        with contextlib.suppress(*_MALFORMED):
            described.append(_of_record(record, translator))
    found = [types for _, types in sorted(described, key=itemgetter(0))]
    is_repaired = any(one.is_repaired for one in found)
    if not found and registry is not None:
        found += _of_subjects(topic, translator)
    is_unknown = not _values(sample) and not any(one.columns for one in found)
    if is_unknown:
        found += _announced(clients, topic)
    elif is_repaired and _looks_empty(logs, translator):
        # No record shows the columns or the key that a table has got while it was empty.
        announced = _announced(clients, topic)
        found[:0] = [one for one in announced if one.columns and _form(one) != _form(found[0])]
    best = next((one for one in found if one.columns), None)
    key = best.key if best else next((one.key for one in found if one.key), None)
    needs_translation = any(one.needs_translation for one in found)
    is_key_bare = any(one.is_key_bare for one in found)
    columns = best.columns if best else None
    rows = tuple(row for one in found for row in one.rows)
    return TopicTypes(columns, key, needs_translation, sample, is_key_bare, ends, is_repaired, rows)


def _announced(clients: Clients, topic: str) -> list[TopicTypes]:
    if (announced := announced_columns.read(clients, topic)) is None:
        return []
    columns = {name: type_named(kind) for name, kind in announced.columns.items()}
    key = {name: columns[name] for name in announced.key if name in columns} or None
    return [TopicTypes(columns or None, key, announced.format != "json")]


def _looks_empty(logs: Sequence[Sequence[Record]], translator: Translator) -> bool:
    """Return whether the last record of each key is a delete."""
    last = {one.key: one for one in sorted(chain.from_iterable(logs), key=_position)}
    with contextlib.suppress(*_MALFORMED):
        return all(translator(None, one.value, one.headers)[1] is None for one in last.values())
    return False


def _form(types: TopicTypes) -> tuple[dict[str, str], set[str]]:
    return {name: one.kind for name, one in (types.columns or {}).items()}, set(types.key or ())


def _position(record: Record) -> tuple[int, int]:
    return record.timestamp or 0, record.offset


def _of_record(record: Record, translator: Translator) -> tuple[bool, TopicTypes]:
    """Return whether its types may be outdated, as in a repair's delete, and the types."""
    value, columns, is_foreign = _document(record, "value", translator)
    key, key_types, is_foreign_key = _document(record, "key", translator)
    headers, layout = dict(record.headers), layout_of(record.headers)
    if layout.is_complete:
        columns = dict(layout.columns)
    # A schema that was inferred from Debezium's envelope does not know the types of the row.
    if columns and ("" in columns or (is_debezium(value) and "after" in columns)):
        columns = None
    names = list(layout.key) if layout.is_table else []
    is_key_bare = bool(names) and not (isinstance(key, dict) and list(key) == names)
    names = names or list(key if isinstance(key, dict) else ())
    if names and columns and columns.keys() >= set(names):
        key_types = {name: columns[name] for name in names}
    is_translated = is_foreign or is_foreign_key or is_debezium(value)
    is_repaired = is_from_source(value, headers)
    row = value.get("after") or value.get("before") if is_debezium(value) else layout.listed
    rows = ((table_of(value, headers), frozenset[str](row)),) if row else ()
    types = TopicTypes(columns, key_types, is_translated, (), is_key_bare, {}, is_repaired, rows)
    return is_repaired and is_debezium(value) and value["op"] == "d", types


def _document(
    record: Record, side: Any, translator: Translator
) -> tuple[Any, Columns | None, bool]:
    """Return a key or value, the types in its schema, and whether it has a schema."""
    if (data := getattr(record, side)) is None:
        return None, None, False
    if translator.has_schema(data, record.headers, side):
        if read := translator.unless_avro(data, record.headers, side):
            return read[0], _fields(read[1]) if read[1] else None, True
        document, reading = translator.avro(data, record.headers, side)
        return document, _of_avro(reading), True
    if side == "value" and data[:1] == b"\0" and len(data) >= 5:
        return None, None, True  # Its translation will ask for a registry.
    try:
        document = from_json(data)
    except ValueError:
        return None, None, False
    if has_schema(document):
        return document["payload"], _of_connect(document["schema"] or {}), True
    return document, None, False


def _of_subjects(topic: str, translator: Translator) -> list[TopicTypes]:
    value, key = (translator.avro.latest(f"{topic}-{side}") for side in ("value", "key"))
    if value is None:
        return []
    columns = _of_avro(value)
    key_types = _of_avro(key) if key else None
    return [TopicTypes(None if "" in (columns or ()) else columns, key_types, True)]


def _of_avro(reading: Reading) -> Columns | None:
    return _of_connect(reading.connect_schema) if reading.connect_schema else _fields(reading.type)


def _of_connect(schema: Mapping[str, Any]) -> Columns | None:
    row = row_schema(schema)
    return _fields(column_of(row)) if row else None


def _fields(row: Type) -> Columns:
    return row.columns if row.kind == "structure" else {"": row}


def _newest_records(
    clients: Clients, topic: str, before: Mapping[int, int] | None
) -> tuple[list[list[Record]], dict[int, int]]:
    """Return the newest records of each partition, and its end offset."""
    try:
        count = len(clients.admin.describe_topic(topic).partitions)
    except errors.UnknownTopicOrPartitionError:
        return [], {}
    partitions = [TopicPartition(topic, index) for index in range(count)]
    found: dict[TopicPartition, list[Record]] = {partition: [] for partition in partitions}
    bytes_left = _MOST_BYTES
    with clients.consumer(fetch_max_wait_ms=10) as consumer:
        starts, ends = consumer.beginning_offsets(*partitions), consumer.end_offsets(*partitions)
        log_ends = {at.partition: end for at, end in ends.items()}
        if before is not None:
            ends = {at: before.get(at.partition, 0) for at in partitions}
        for depth in _DEPTHS:
            unread = {at for at in partitions if starts[at] < ends[at] and not _values(found[at])}
            if not unread or bytes_left <= 0:
                break
            ranges = {at: range(max(starts[at], ends[at] - depth), ends[at]) for at in unread}
            for record in consumer.read(ranges, timeout=clients.timeout):
                found[TopicPartition(topic, record.partition)].append(record)
                if (bytes_left := bytes_left - len(record.value or b"")) <= 0:
                    break
            ends |= {at: offsets.start for at, offsets in ranges.items()}
    return [sorted(log, key=lambda one: one.offset) for log in found.values()], log_ends


def records_at_ends(clients: Clients, topic: str, count: int) -> Iterator[Record]:
    """Yield the records at about ``count`` offsets at each end of a topic, which need not exist."""
    with contextlib.suppress(errors.UnknownTopicOrPartitionError):
        partitions = range(len(clients.admin.describe_topic(topic).partitions))
        yield from outer_records(clients, topic, partitions, count // len(partitions) + 1)


def outer_records(
    clients: Clients, topic: str, partitions: Iterable[int], count: int
) -> Iterator[Record]:
    """Yield the records at the oldest and the newest ``count`` offsets of some partitions."""
    named = [TopicPartition(topic, index) for index in partitions]
    with clients.consumer(fetch_max_wait_ms=10) as consumer:
        starts, ends = consumer.beginning_offsets(*named), consumer.end_offsets(*named)
        logs = {at: range(starts[at], ends[at]) for at in named}
        oldest = {at: log[:count] for at, log in logs.items() if log}
        newest = {at: log[count:][-count:] for at, log in logs.items() if log[count:]}
        for ranges in filter(None, (oldest, newest)):
            bytes_left = _MOST_BYTES
            for record in consumer.read(ranges, timeout=clients.timeout):
                yield record
                if (bytes_left := bytes_left - len(record.value or b"")) <= 0:
                    break


def _values(records: Sequence[Record]) -> list[Record]:
    return [record for record in records if record.value is not None]
