"""Orders a table's updates by their time if the schema of its keys has changed.

The schema, or its id, is part of a key's bytes, and those choose the partition. After a change, the
old records of a key may therefore be in another partition than the new ones, and be read later.
"""

from __future__ import annotations

import contextlib
from dataclasses import replace

from pabal import errors
from pabal.descriptions import TopicPartition
from pabal.internal_topics.clients import Clients
from pabal.rows.connect_json import has_schema
from pabal.rows.json_values import from_json, to_json
from pabal.streams.expressions.functions import record
from pabal.streams.steps import Step

__all__ = ["ordered_across_key_schemas"]

_SAMPLE_OFFSETS = 8  # At each end of a partition. Some may be the markers of transactions.
_SCHEMA_ID_END = 5  # After a zero byte.


def ordered_across_key_schemas(step: Step, clients: Clients) -> Step:
    """Return a step as it is, but a table's source with ``time=`` if its keys need that."""
    options = step.options
    may_need_time = (
        step.kind == "source"
        and options["is_table"]
        and options["time"] is None
        and options["key"]
        and options["translation"] == "all"
    )
    if not may_need_time or len(_key_schemas(clients, options["topic"])) <= 1:
        return step
    return replace(step, options={**options, "time": record.timestamp})


def _key_schemas(clients: Clients, topic: str) -> set[bytes | str | None]:
    """Return the schemas of the oldest and the newest keys, if the topic has several partitions."""
    try:
        count = len(clients.admin.describe_topic(topic).partitions)
    except errors.UnknownTopicOrPartitionError:
        return set()
    if count == 1:
        return set()
    partitions = [TopicPartition(topic, index) for index in range(count)]
    with clients.consumer(fetch_max_wait_ms=10) as consumer:
        starts, ends = consumer.beginning_offsets(*partitions), consumer.end_offsets(*partitions)
        logs = {at: range(starts[at], ends[at]) for at in partitions if starts[at] < ends[at]}
        if not logs:
            return set()
        oldest = {at: log[:_SAMPLE_OFFSETS] for at, log in logs.items()}
        newest = {at: log[-_SAMPLE_OFFSETS:] for at, log in logs.items()}
        return {
            _schema_of(one.key)
            for ranges in (oldest, newest)
            for one in consumer.read(ranges, timeout=clients.timeout)
            if one.key is not None
        }


def _schema_of(key: bytes) -> bytes | str | None:
    if key.startswith(b"\0"):
        return key[:_SCHEMA_ID_END]
    with contextlib.suppress(ValueError):
        if has_schema(document := from_json(key)):
            return to_json(document["schema"])
    return None
