"""Follows how full all partitions are, and which keys fill the fullest."""

from collections.abc import Mapping, Sequence
from contextlib import suppress

from pabal import errors
from pabal._client import requests
from pabal._client.requests import Client
from pabal._partitioning.filling import FEW_BARS, Bar, Filling
from pabal._partitioning.key_sample import KeySample
from pabal._partitioning.lanes import Lane
from pabal._protocol.partitions import TopicDescription, TopicPartition

__all__ = ["Loads", "steady_order"]

# A partition passes another one only with so many times its records, and so many more.
_CLEAR_FACTOR, _CLEAR_RECORDS = 1.5, 20
_TOP_FACTOR = 1.2  # The fullest one needs less to take the first row.


class Loads:
    """What was last known of each partition. One thread uses it.

    Attributes
    ----------
    spans : dict of int to range
        The committed offsets. It is replaced, never changed.
    order : list of int
        The partitions, about the fullest first.
    key_starts : dict of int to int
        Where the logs ended when the key of the user's rows was last changed.
    """

    def __init__(self) -> None:
        self.spans: Mapping[int, range] = {}
        self.order: list[int] = []
        self._sample = KeySample()
        self._answered: set[int] = set()
        self._key: str | None = None
        self.key_starts: dict[int, int] = {}

    def read(self, client: Client, topic: TopicDescription) -> None:
        """Look up the offsets of all partitions that have a leader."""
        spans = {state.index: self.spans.get(state.index, range(0)) for state in topic.partitions}
        leaders = {
            TopicPartition(topic.name, state.index): state.leader
            for state in topic.partitions
            if state.leader >= 0
        }
        with suppress(errors.KafkaError):
            found = requests.offsets.spans(client, leaders, leaders).found
            spans |= {index: range(*span) for (_, index), span in found.items()}
            self._answered |= {index for _, index in found}
        self.spans = spans
        self.order = steady_order(self.order, [len(span) for span in spans.values()])

    def note(self, lanes: Sequence[Lane]) -> None:
        """Take the offsets of these lanes, which were read later."""
        self.spans = dict(self.spans) | {
            lane.partition: range(lane.leader.start or 0, lane.high_watermark)
            for lane in lanes
            if lane.leader and lane.high_watermark is not None
        }

    def note_key(self, key: str) -> None:
        """Let a `filling` leave out the records from before a change of the key."""
        if self._key not in (None, key):
            self.key_starts = {index: span.stop for index, span in self.spans.items()}
            self._sample = KeySample()
        self._key = key

    def filling(
        self,
        client: Client,
        topic: TopicDescription,
        chosen: Sequence[int] | None,
        *,
        shrinks: bool,
    ) -> Filling:
        """Return the keys of the chosen partitions, or else of the fullest.

        If the topic ``shrinks`` by compaction, records that were counted may be gone.
        """
        drawn = [at for at in self.order if at in chosen] if chosen else self.order[:FEW_BARS]
        spans = {
            index: span[max(0, self.key_starts.get(index, 0) - span.start) :]
            for index, span in self.spans.items()
        }
        with suppress(errors.KafkaError):
            self._sample.read(client, topic, {index: spans[index] for index in drawn})
        bars = tuple(self._bar(index, spans[index], shrinks=shrinks) for index in drawn)
        counts = {index: len(span) for index, span in spans.items()}
        counts |= {bar.partition: bar.records for bar in bars}
        return Filling(tuple(counts.values()), bars, sample_count=self._sample.size(bars))

    def _bar(self, partition: int, span: range, *, shrinks: bool) -> Bar:
        if not span:
            return Bar(partition, 0, key_count=0, is_read=partition in self._answered)
        bar = self._sample.bar(partition, span, len(span))
        return bar._replace(is_exact=False) if shrinks else bar


def steady_order(before: Sequence[int], counts: Sequence[int]) -> list[int]:
    """Return the partitions by size. Of those that are about as full, none changes its row.

    Examples
    --------
    >>> steady_order([], [5, 9, 7]), steady_order([1, 2, 0], [30, 25, 90])
    ([1, 2, 0], [2, 1, 0])
    """
    if not before:
        return sorted(range(len(counts)), key=lambda index: -counts[index])
    order: list[int] = []
    for index in [*before, *range(len(before), len(counts))]:
        # Only the rows that can be drawn are compared, which keeps many partitions cheap.
        passed = (
            row
            for row, other in enumerate(order[: 2 * FEW_BARS])
            if counts[index] > _CLEAR_FACTOR * counts[other] + _CLEAR_RECORDS
            or (counts[index] and not counts[other] and len(order) >= FEW_BARS)
        )
        order.insert(next(passed, len(order)), index)
    fullest = max(order, key=counts.__getitem__)
    if counts[fullest] > _TOP_FACTOR * counts[order[0]] + _CLEAR_RECORDS:
        order.insert(0, order.pop(order.index(fullest)))
    return order
