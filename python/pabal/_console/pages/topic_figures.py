"""The records, bytes and write rates of partitions, as far as the brokers have answered."""

from typing import NamedTuple

from pabal._console.markup.elements import Child
from pabal._console.page_request import Visit
from pabal._console.pages.topic_parts import missing, reasons
from pabal._console.readings import subjects
from pabal._health.offsets import Span
from pabal._protocol.partitions import PartitionState, TopicPartition

__all__ = ["Figures", "Measures", "rate_text", "slow_down"]

_PARTITIONS_PER_SECOND = 3000  # Adding them up takes about a hundredth of a core.


class Figures(NamedTuple):
    """A partition's figures; None for those that are unknown."""

    state: PartitionState
    span: Span | None
    size_bytes: int | None  # Of one replica: the leader, or else the largest.
    rate: float | None  # Offsets per second.

    @property
    def records(self) -> int | None:
        """The most records that it can have."""
        return self.span and self.span.end - self.span.start


class Measures:
    """The last readings of offsets and sizes."""

    def __init__(self, visit: Visit) -> None:
        self._offsets = visit.peek(subjects.offsets)
        self._disks = visit.peek(subjects.disks)
        self._spans = self._offsets.value.spans if self._offsets.value else {}
        self._sizes = self._disks.value.sizes if self._disks.value else {}
        self._rates = visit.peek(subjects.rates).value or {}

    def of(self, topic: str, state: PartitionState) -> Figures:
        """Return what is known about a partition."""
        place = TopicPartition(topic, state.index)
        sizes = self._sizes.get(place, {})
        size = sizes[state.leader] if state.leader in sizes else max(sizes.values(), default=None)
        return Figures(state, self._spans.get(place), size, self._rates.get(place))

    def gaps(self, topic: str | None = None) -> Child:
        """Return why figures of a topic, or of any, are missing."""
        offsets, disks = self._offsets.value, self._disks.value
        unknown = {
            place.partition if topic else f"{place.topic}-{place.partition}": reason
            for place, reason in (offsets.unknown if offsets else {}).items()
            if topic in (None, place.topic)
        }
        # Other replicas give the sizes that a broker does not.
        has_gap = any(
            place not in self._sizes
            for place in (*self._spans, *(offsets.unknown if offsets else ()))
            if topic in (None, place.topic)
        )
        return [
            missing("Offsets", self._offsets),
            reasons("partition", unknown, "No offsets for"),
            missing("Sizes", self._disks),
            reasons("broker", disks.unknown if disks and has_gap else {}, "No sizes from"),
        ]


def slow_down(visit: Visit, partition_count: int) -> None:
    """Render a page with many partitions less often, but before its subjects are dropped."""
    visit.interval = max(visit.interval, min(partition_count / _PARTITIONS_PER_SECOND, 2.5))


def rate_text(rate: float) -> str:
    """Return records per second, which is 0 only for none.

    Examples
    --------
    >>> [rate_text(rate) for rate in (0, 0.01, 2.54, 1234.5)]
    ['0/s', '<0.1/s', '2.5/s', '1,234/s']
    """
    if 0 < rate < 9.95:
        return "<0.1/s" if rate < 0.1 else f"{rate:.1f}/s"
    return f"{rate:,.0f}/s"
