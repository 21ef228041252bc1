"""The checks before a start that read records: how keys are partitioned, and if state is left."""

from __future__ import annotations

import logging
from collections.abc import Iterable, Iterator, Mapping

from pabal import _core
from pabal._client.consuming.consumer import read_visible
from pabal._client.producing.partitioners import partition_for
from pabal._protocol.partitions import TopicPartition
from pabal.errors import PabalError
from pabal.streams._live.clients import Clients

_SAMPLED_PARTITIONS = 8
_SAMPLED_RECORDS = 16
_SMALL_FETCHES = {"max_partition_fetch_bytes": 1 << 16}
_NEW_SOURCES = (
    "%s has no committed offsets in %s, but adds to the state of its earlier runs; to start over, "
    "run `pabal streams reset`, give the program another id, or mark a test with fresh=True"
)

_log = logging.getLogger("pabal.streams")


class UnsuitableTopicError(PabalError):
    """A topic is missing, or its partitions or records do not suit the program."""

    __module__ = "pabal.streams"


def check_hashes(clients: Clients, plan: _core.Plan, counts: Mapping[str, int]) -> None:
    """Refuse a source whose newest records are not where Kafka's default hash puts their keys.

    ``counts`` has the numbers of partitions of the topics that exist.
    """

    def right_partition(record: _core.Record) -> int:
        key: bytes | None = record.key
        return record.partition if key is None else partition_for(key, counts[record.topic])

    names = [one.name for one in plan.topics if one.kind == "source" and one.needs_default_hash]
    ends = _ends(clients, (name for name in names if counts[name] > 1))
    ranges = {at: range(max(0, end - _SAMPLED_RECORDS), end) for at, end in ends.items()}
    if not ranges:
        return
    with clients.consumer(isolation_level="read_uncommitted", **_SMALL_FETCHES) as consumer:
        sample = consumer.read(ranges, timeout=clients.timeout)
        record = next((one for one in sample if right_partition(one) != one.partition), None)
    if record is not None:
        key = record.key[:80].decode(errors="backslashreplace")
        raise UnsuitableTopicError(
            f"{record.topic} is not partitioned by Kafka's default hash: the key {key!r} is in "
            f"partition {record.partition}, not in {right_partition(record)}, so it would not meet "
            "its other records. Produce with the murmur2 partitioner (in librdkafka and "
            "confluent-kafka, partitioner=murmur2_random), or read the topic with repartition=True"
        )


def check_positions(clients: Clients, plan: _core.Plan, counts: Mapping[str, int]) -> None:
    """Refuse committed state whose positions are gone: its records would be counted again.

    If only the positions in the sources are gone, as after their deletion, log a warning.
    """
    names = [one.name for one in plan.topics if one.kind == "changelog" and one.name in counts]
    if not names:
        return

    def has_positions() -> bool:
        # The first commit of a member may reach the changelogs before it reaches the group.
        return bool(clients.admin.list_group_offsets(plan.id) or clients.member_count(plan.id))

    if committed := {topic for topic, _ in clients.admin.list_group_offsets(plan.id)}:
        sources = {topic.name for topic in plan.topics if topic.kind == "source"}
        if committed.isdisjoint(sources):
            _log.warning(_NEW_SOURCES, plan.id, ", ".join(sorted(sources)))
        return
    # Without transactions, a crash before the first commit leaves the same traces.
    is_exact = clients.settings["processing_guarantee"] == "exactly_once_v2"
    if not is_exact or clients.member_count(plan.id) or not (filled := _ends(clients, names)):
        return
    with clients.consumer(**_SMALL_FETCHES) as consumer:
        consumer.assign(filled)
        record = next(read_visible(consumer, timeout=clients.timeout), None)
    if record is not None and not has_positions():
        raise UnsuitableTopicError(
            f"{record.topic} has state, but the group {plan.id} has no committed offsets: they "
            "have expired or were deleted, so records would be counted twice. Start over with "
            "`pabal streams reset`, or set the offsets with `pabal group reset`"
        )


def read_entries(clients: Clients, changelog: str) -> Iterator[tuple[bytes, bool]]:
    """Yield the key of each committed record of a changelog, and whether it has a value."""
    with clients.consumer() as consumer:
        consumer.assign(clients.admin.list_offsets(changelog))
        for record in read_visible(consumer, timeout=clients.timeout):
            yield record.key, record.value is not None


def _ends(clients: Clients, topics: Iterable[str]) -> dict[TopicPartition, int]:
    """The end offsets of some of each topic's partitions that have had records."""
    ends: dict[TopicPartition, int] = {}
    for topic in topics:
        filled = [(at, end) for at, end in clients.admin.list_offsets(topic).items() if end]
        ends |= filled[:_SAMPLED_PARTITIONS]
    return ends
