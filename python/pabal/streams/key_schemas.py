"""Looks after a source whose topic has the same key with different bytes.

A key's bytes include its schema or the schema's id, and the way in which its writer spells it. They
choose the partition, so the old records of a key may be in another partition than the new ones, and
be read later. After a change of the schema, a table therefore orders its updates by their time. Two
spellings are refused instead, because other writers' timestamps may be times of events.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from pabal import errors
from pabal.records import Record
from pabal.rows.changes import POSITION
from pabal.rows.key_spellings import has_two_spellings
from pabal.rows.layout import KEY_COLUMNS
from pabal.rows.topic_types import outer_records
from pabal.schemas.schema_ids import registry_of
from pabal.streams.class_losses import hasty
from pabal.streams.expressions.functions import record
from pabal.streams.functions.key_order import KeyOrder
from pabal.streams.live.clients import Clients
from pabal.streams.steps import Step

__all__ = ["ordered_across_key_schemas"]

_SAMPLE_OFFSETS = 8  # At each end of a partition. Some may be the markers of transactions.
_OWN_HEADERS = {POSITION, KEY_COLUMNS}
_NOT_ORDERED = (
    "the keys of {} have several schemas or spellings, so a table with everywhere=True may keep an "
    "outdated row; read it without that option"
)
_NO_MATCH = (
    "{0} has a key that is spelled otherwise than those of the other side of its join; read {0} "
    "with key=, and start over with `pabal streams reset`"
)
_TWO_SPELLINGS = 'the keys of {} have two spellings, such as 1 and {{"id":1}}, '
_OUTDATED_ROW = _TWO_SPELLINGS + (
    "which are in different partitions, so its table may keep an outdated row; give the table "
    "time=record.timestamp"
)
_TWO_KEYS = _TWO_SPELLINGS + (
    "so results may have two rows for one key; pass key= with the key's columns to compare their "
    "values, or key=bytes if they are different keys. If a stream has added to the program's "
    "state, also run `pabal streams reset`"
)


def ordered_across_key_schemas(step: Step, clients: Clients, *, is_key_used: bool) -> Step:
    """Return a table's source with ``time=`` if its keys need that, or else on guard for it."""
    options = step.options
    if step.kind != "source" or not (options["is_table"] or is_key_used):
        return step
    if not options["key"]:
        return step if options["is_key_declared"] else _comparing_bytes(step, clients)
    topic = options["topic"]
    is_in_log_order = options["is_table"] and options["time"] is None
    if not is_in_log_order or _partition_count(clients, topic) <= 1:
        return step
    translation = options["translator"]
    deserializer = translation.key_deserializer
    registry = translation.registry if deserializer is None else registry_of(deserializer)
    key = {field.name: field.type for field in options["key"]}
    order = KeyOrder(topic, key, has_schema_ids=registry is not None)
    sample = _sample(clients, topic)
    schemas = {order.schema_of(one.key) for one in sample if one.key is not None}
    # A transform may change the types of the rows, but not those that their deletes declare.
    rows = (dict(one.headers) for one in sample if one.value is not None)
    if len(schemas) > 1 or len({*map(order.spelling_of, rows)} - {()}) > 1:
        if options["is_global"]:
            raise ValueError(_NOT_ORDERED.format(topic))
        return replace(step, options={**options, "time": record.timestamp})
    step = replace(step, options={**options, "translator": replace(translation, key_order=order)})
    return _watching(step, sample, _NOT_ORDERED if options["is_global"] else _OUTDATED_ROW)


def _comparing_bytes(source: Step, clients: Clients) -> Step:
    sample: list[Record] = []
    with hasty(clients) as readers:
        sample = _sample(readers, source.options["topic"])
    return _watching(source, sample, _TWO_KEYS)


def _watching(source: Step, sample: Sequence[Record], template: str) -> Step:
    """Refuse a sample whose keys have two spellings, and have the source stop at a second one."""
    # When pabal's sources and programs respell a key, they delete the old spelling.
    if sample and all(_OWN_HEADERS & dict(one.headers).keys() for one in sample):
        return source
    keys, topic = [one.key for one in sample if one.key], source.options["topic"]
    if has_two_spellings(keys):
        raise ValueError(template.format(topic))
    example = keys[0] if keys else source.options.get("example_key", b"")
    error = (_NO_MATCH if example and not keys else template).format(topic)
    watch = {"needs_one_spelling": True, "spelling_error": error, "example_key": example}
    return replace(source, options={**source.options, **watch})


def _sample(clients: Clients, topic: str) -> list[Record]:
    partitions = range(_partition_count(clients, topic))
    return list(outer_records(clients, topic, partitions, _SAMPLE_OFFSETS)) if partitions else []


def _partition_count(clients: Clients, topic: str) -> int:
    try:
        return len(clients.admin.describe_topic(topic).partitions)
    except errors.UnknownTopicOrPartitionError:
        return 0
