"""Orders a table's updates by their time if the schema of its keys has changed.

The schema, or its id, is part of a key's bytes, and so is the way in which its types spell a value.
These bytes choose the partition. After a change, the old records of a key may therefore be in
another partition than the new ones, and be read later.
"""

from __future__ import annotations

import logging
from dataclasses import replace

from pabal import errors
from pabal.internal_topics.clients import Clients
from pabal.rows.topic_types import outer_records
from pabal.schemas.schema_ids import registry_of
from pabal.streams.expressions.functions import record
from pabal.streams.functions.key_order import KeyOrder
from pabal.streams.steps import Step

__all__ = ["ordered_across_key_schemas"]

_SAMPLE_OFFSETS = 8  # At each end of a partition. Some may be the markers of transactions.
_NOT_ORDERED = (
    "the keys of %s have several schemas, so a table with everywhere=True may keep an outdated "
    "row; read it without that option"
)

_log = logging.getLogger("pabal.streams")


def ordered_across_key_schemas(step: Step, clients: Clients) -> Step:
    """Return a table's source with ``time=`` if its keys need that, or else on guard for it."""
    options = step.options
    is_in_log_order = step.kind == "source" and options["is_table"] and options["time"] is None
    if not is_in_log_order or not options["key"]:
        return step
    partitions = range(_partition_count(clients, options["topic"]))
    if len(partitions) <= 1:
        return step
    translation = options["translator"]
    deserializer = translation.key_deserializer
    registry = translation.registry if deserializer is None else registry_of(deserializer)
    key = {field.name: field.type for field in options["key"]}
    order = KeyOrder(options["topic"], key, has_schema_ids=registry is not None)
    sample = list(outer_records(clients, options["topic"], partitions, _SAMPLE_OFFSETS))
    schemas = {order.schema_of(one.key) for one in sample if one.key is not None}
    # A transform may change the types of the rows, but not those that their deletes declare.
    rows = (dict(one.headers) for one in sample if one.value is not None)
    if len(schemas) > 1 or len({*map(order.spelling_of, rows)} - {()}) > 1:
        if options["is_global"]:
            _log.warning(_NOT_ORDERED, options["topic"])
        return replace(step, options={**options, "time": record.timestamp})
    return replace(step, options={**options, "translator": replace(translation, key_order=order)})


def _partition_count(clients: Clients, topic: str) -> int:
    try:
        return len(clients.admin.describe_topic(topic).partitions)
    except errors.UnknownTopicOrPartitionError:
        return 0
