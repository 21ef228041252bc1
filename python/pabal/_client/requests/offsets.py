"""Finds offsets in the logs of partitions, and deletes the records before them."""

from collections.abc import Iterable, Mapping
from functools import cache
from operator import itemgetter
from typing import NamedTuple

from pabal._base.arguments import LOG_END, LOG_START, MAX_TIMESTAMP
from pabal._client.requests import topics
from pabal._client.requests.client import Client
from pabal._client.requests.results import Message, Results
from pabal._client.requests.routes import LEADER, ask_leaders, of_partition
from pabal._client.requests.sending import Api
from pabal._client.topic_changes import Audience, Truncated
from pabal._protocol.partitions import TopicPartition

__all__ = ["Span", "at", "delete_records", "of_topic", "spans"]

_LIST = Api("ListOffsets", "listing offsets", "0.11", "DESCRIBE", LEADER, 2, explain=of_partition)
_DELETE = Api("DeleteRecords", "deleting records", "0.11", "DELETE", LEADER, explain=of_partition)
# Older brokers would take these special timestamps for times before 1970.
_LIST_SPECIAL = {
    timestamp: _LIST._replace(feature=feature, release=release, lowest_version=version)
    for timestamp, feature, release, version in (
        (MAX_TIMESTAMP, "the offset of the max timestamp", "3.0", 7),
        (-4, "the earliest local offset", "3.5", 8),
        (-5, "the latest tiered offset", "3.9", 9),
        (-6, "the earliest offset pending upload", "4.2", 11),
    )
}


class Span(NamedTuple):
    """The log start offset and the high watermark. There are at most ``end - start`` records."""

    start: int
    end: int


def at(
    client: Client,
    partitions: Iterable[TopicPartition],
    timestamp: int,
    *,
    committed: bool = False,
    leaders: Mapping[TopicPartition, int] | None = None,
) -> Results[TopicPartition, int]:
    """Return the first offset at or after a time, or -1; or `LOG_START` or `LOG_END`.

    With ``committed``, the end is the last stable offset.
    """

    @cache  # Topics share their partitions' numbers.
    def part(index: int) -> Message:
        return {"partitionIndex": index, "timestamp": timestamp}

    def request(led: dict[str, list[int]]) -> Message:
        return {
            "replicaId": -1,
            "isolationLevel": int(committed),
            "topics": [{"name": name, "partitions": [*map(part, led[name])]} for name in led],
        }

    api = _LIST_SPECIAL.get(timestamp, _LIST)
    return ask_leaders(client, api, partitions, request, leaders).map(itemgetter("offset"))


def of_topic(
    client: Client, topic: str, timestamp: int, indexes: Iterable[int] | None = None
) -> dict[int, int]:
    """Return the same for these partitions of one topic, or for all, in their order."""
    client = client.within()
    if indexes is None:
        indexes = range(len(topics.describe(client, topic).partitions))
    found = at(client, [TopicPartition(topic, one) for one in indexes], timestamp).all()
    return {index: offset for (_, index), offset in sorted(found.items())}


def spans(
    client: Client,
    partitions: Iterable[TopicPartition],
    leaders: Mapping[TopicPartition, int] | None = None,
) -> Results[TopicPartition, Span]:
    """Return where each log starts and ends. Starts are read first, so none lies beyond its end."""
    starts = at(client, partitions, LOG_START, leaders=leaders)
    ends = at(client, starts.found, LOG_END, leaders=starts.brokers)
    ends.errors = starts.errors | ends.errors  # The first ones may have caused the others.
    return ends.map_items(lambda one, end: Span(min(starts.found[one], end), end))


def delete_records(
    client: Client, before: Mapping[TopicPartition, int]
) -> Results[TopicPartition, int]:
    """Delete the records before each offset or `LOG_END`, and return the new log start offsets."""

    def part(name: str, index: int) -> Message:
        return {"partitionIndex": index, "offset": before[TopicPartition(name, index)]}

    def request(led: dict[str, list[int]]) -> Message:
        return {"topics": [{"name": t, "partitions": [part(t, i) for i in led[t]]} for t in led]}

    results: Results[TopicPartition, int]
    results = ask_leaders(client, _DELETE, before, request).map(itemgetter("lowWatermark"))
    for name in {topic for topic, _ in results.found}:
        if audience := Audience.of(client.servers, name):
            starts = {index: at for (topic, index), at in results.found.items() if topic == name}
            audience.tell(Truncated(name, starts))
    return results
