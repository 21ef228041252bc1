"""The offsets that a topic holds now, which tell whether a view of its records is still true."""

from typing import NamedTuple

from pabal._client import requests
from pabal._console.source import TIMEOUT
from pabal._console.watch import Reading
from pabal._health.layout import monitor
from pabal._health.offsets import Span, offsets_at
from pabal._protocol.partitions import TopicDescription, TopicPartition

__all__ = ["Extent", "extent_of"]

_WAIT_SECONDS = 1.0  # For a silent leader.


class Extent(NamedTuple):
    """A topic, and the start and end of each partition whose leader has answered."""

    topic: TopicDescription
    spans: dict[int, Span]

    def differs_from(self, other: Extent) -> bool:
        """Return whether records were appended or deleted, as far as both know."""
        added = range(len(other.topic.partitions), len(self.topic.partitions))
        return self.topic.id != other.topic.id or any(
            span != other.spans.get(one, Span(0, 0) if one in added else span)
            for one, span in self.spans.items()
        )


def extent_of(reading: Reading, topic: str) -> Extent:
    """Ask the leaders of a topic."""
    client = monitor(reading.admin, TIMEOUT)
    described = requests.topics.describe(client, topic)
    leaders = {TopicPartition(topic, one.index): one.leader for one in described.partitions}
    spans = offsets_at(client.without_retries(_WAIT_SECONDS), leaders).spans
    return Extent(described, {place.partition: span for place, span in spans.items()})
