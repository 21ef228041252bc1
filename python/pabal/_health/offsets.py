"""Where the log of each partition starts and ends."""

from collections.abc import Mapping
from dataclasses import dataclass

from pabal._base import real_time
from pabal._client.requests import Client
from pabal._client.requests.offsets import Span, spans
from pabal._health.layout import Layout, monitor
from pabal._protocol.partitions import TopicPartition
lazy from pabal.admin._admin import Admin

__all__ = ["Offsets", "Span", "offsets_at", "read_offsets"]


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
    >>> from pabal._health.layout import read_layout
    >>> producer.send_many("orders", [b"tea", b"coffee"]).result()
    2
    >>> read_offsets(admin, read_layout(admin, 5), 5).spans["orders", 0]
    Span(start=0, end=2)
    """
    return offsets_at(monitor(admin, timeout), layout.leaders)


def offsets_at(client: Client, leaders: Mapping[TopicPartition, int]) -> Offsets:
    """Ask these leaders."""
    results = spans(client, leaders, leaders)
    unknown = {place: str(error) for place, error in results.errors.items()}
    return Offsets(results.found, unknown, real_time.since_1970())
