"""Where the log of each partition starts and ends."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, NamedTuple

from pabal import real_time
from pabal.arguments import LOG_END, LOG_START
from pabal.descriptions import TopicPartition
from pabal.health.layout import Layout, brokers_of

if TYPE_CHECKING:
    from pabal.admin import Admin
    from pabal.admin_batches import Brokers

__all__ = ["Offsets", "Span", "offsets_at", "read_offsets"]


class Span(NamedTuple):
    """The log start offset and the high watermark. There are at most ``end - start`` records."""

    start: int
    end: int


@dataclass(frozen=True)
class Offsets:
    """The offsets of partitions at one moment.

    Attributes
    ----------
    spans : dict of TopicPartition to Span
        The partitions whose leaders have answered.
    unknown : dict of TopicPartition to str
        The reason for each of the others.
    time : float
        Seconds since 1970.
    """

    spans: dict[TopicPartition, Span]
    unknown: dict[TopicPartition, str]
    time: float


def read_offsets(admin: Admin, layout: Layout, timeout: float) -> Offsets:
    """Ask the leaders of all partitions, and wait ``timeout`` seconds for one that is silent.

    Examples
    --------
    >>> from pabal.health.layout import read_layout
    >>> producer.send_many("orders", [b"tea", b"coffee"]).result()
    2
    >>> read_offsets(admin, read_layout(admin, 5), 5).spans["orders", 0]
    Span(start=0, end=2)
    """
    return offsets_at(brokers_of(admin, timeout), layout.leaders)


def offsets_at(brokers: Brokers, leaders: Mapping[TopicPartition, int]) -> Offsets:
    """Ask these leaders. Starts are read first, so that none lies beyond its end."""
    starts, failures = brokers.offsets(leaders, LOG_START)
    ends, later = brokers.offsets({place: leaders[place] for place in starts}, LOG_END)
    return Offsets(
        {place: Span(min(starts[place], end), end) for place, end in ends.items()},
        {place: str(error) for place, error in (failures | later).items()},
        real_time.since_1970(),
    )
