"""Orders a table's updates by their time if the schema of its keys has changed.

The schema, or its id, is part of a key's bytes, and those choose the partition. After a change, the
old records of a key may therefore be in another partition than the new ones, and be read later.
"""

from __future__ import annotations

from dataclasses import replace

from pabal import errors
from pabal.descriptions import TopicPartition
from pabal.internal_topics.clients import Clients
from pabal.streams.expressions.functions import record
from pabal.streams.functions.key_order import KeyOrder, schema_of
from pabal.streams.steps import Step

__all__ = ["ordered_across_key_schemas"]

_SAMPLE_OFFSETS = 8  # At each end of a partition. Some may be the markers of transactions.


def ordered_across_key_schemas(step: Step, clients: Clients) -> Step:
    """Return a table's source with ``time=`` if its keys need that, or else on guard for it."""
    options = step.options
    is_in_log_order = step.kind == "source" and options["is_table"] and options["time"] is None
    if not is_in_log_order or not options["key"]:
        return step
    partitions = _partitions(clients, options["topic"])
    if len(partitions) <= 1:
        return step
    if len(_key_schemas(clients, partitions)) > 1:
        return replace(step, options={**options, "time": record.timestamp})
    guarded = replace(options["translator"], key_order=KeyOrder(options["topic"]))
    return replace(step, options={**options, "translator": guarded})


def _partitions(clients: Clients, topic: str) -> list[TopicPartition]:
    try:
        count = len(clients.admin.describe_topic(topic).partitions)
    except errors.UnknownTopicOrPartitionError:
        return []
    return [TopicPartition(topic, index) for index in range(count)]


def _key_schemas(clients: Clients, partitions: list[TopicPartition]) -> set[bytes]:
    """Return the schemas of the oldest and the newest keys."""
    with clients.consumer(fetch_max_wait_ms=10) as consumer:
        starts, ends = consumer.beginning_offsets(*partitions), consumer.end_offsets(*partitions)
        logs = {at: range(starts[at], ends[at]) for at in partitions if starts[at] < ends[at]}
        if not logs:
            return set()
        oldest = {at: log[:_SAMPLE_OFFSETS] for at, log in logs.items()}
        newest = {at: log[-_SAMPLE_OFFSETS:] for at, log in logs.items()}
        return {
            schema_of(one.key)
            for ranges in (oldest, newest)
            for one in consumer.read(ranges, timeout=clients.timeout)
            if one.key is not None
        }
