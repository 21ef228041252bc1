"""Samples a topic's newest keys, so that each partition weighs as much as it is written to."""

from dataclasses import dataclass, replace
from typing import Any, Literal, NamedTuple

from pabal._base import real_time
from pabal._client import requests
from pabal._console.source import Source
from pabal._health.layout import monitor
from pabal._health.offsets import Offsets, offsets_at
from pabal._protocol.partitions import TopicDescription, TopicPartition
from pabal._protocol.records import Record
from pabal.errors import PabalError
from pabal.tables._search.report import Report
from pabal.tables._search.topic_search import Search

__all__ = ["MOST_BYTES", "Sample", "Sighting", "take_sample"]

MOST_BYTES = 64 << 20
_PATIENCE = 4.0  # Seconds for a leader that is silent.
_MOST_MISSED = 0.05  # Of a partition's offsets in the sample's period.


class Sighting(NamedTuple):
    """A record without its value, and with only the header that names its key's schema."""

    key: bytes | None
    partition: int
    offset: int
    timestamp: int
    headers: tuple[tuple[str, bytes | None], ...] = ()


@dataclass(frozen=True)
class Sample:
    """Records, and how they were chosen."""

    records: list[Sighting]
    way: Literal["all", "time", "offsets"]  # "offsets": the same share of each partition.
    is_cut_by_size: bool
    unread: dict[int, str]  # Partitions, each with the reason.
    time: float  # Seconds since 1970.
    read_bytes: int


class _Running(set[Search]):
    """The searches of samples, which the console would otherwise wait for when it closes."""

    def __init__(self, _: Source) -> None:
        super().__init__()

    def close(self) -> None:
        for search in list(self):
            search.cancel()


def take_sample(source: Source, topic: TopicDescription, count: int) -> Sample:
    """Return about ``count`` records: those of the last period, if the timestamps tell which."""
    now = real_time.since_1970()
    records, report = _read(source, topic.name, limit=count)
    is_all, is_cut = report.ending == "end", report.ending == "max_bytes"
    sample = Sample(
        records, "all" if is_all else "time", is_cut, dict(report.problems), now, report.read_bytes
    )
    if is_all or not records or len(topic.partitions) == 1:
        return sample
    leaders = {
        TopicPartition(topic.name, one.index): one.leader
        for one in topic.partitions
        if one.index not in report.problems
    }
    since = min(one.timestamp for one in records)
    with source.new_admin() as admin:
        client = monitor(admin, _PATIENCE)
        offsets = offsets_at(client, leaders)
        firsts = requests.offsets.at(client, leaders, max(since, 0), leaders=leaders).found
    if since >= 0 and _covers_period(report, offsets, firsts):
        return sample
    return _by_offsets(source, topic.name, offsets, sample)


def _covers_period(report: Report, offsets: Offsets, firsts: dict[TopicPartition, int]) -> bool:
    """Equal timestamps, or a late record at a partition's end, hide records of the same period."""
    periods = {
        place.partition: range(first, offsets.spans[place].end)
        for place, first in firsts.items()
        if first >= 0 and place in offsets.spans
    }
    mean = sum(map(len, periods.values())) / max(len(periods), 1)
    return all(
        report.rest.get(partition, -1) - period.start <= _MOST_MISSED * max(len(period), mean)
        for partition, period in periods.items()
    )


def _by_offsets(source: Source, topic: str, offsets: Offsets, unfair: Sample) -> Sample:
    spans = {place.partition: span for place, span in offsets.spans.items()}
    # Half as many if they are large: the size limit would cut off whole partitions.
    count = len(unfair.records) / (2 if unfair.is_cut_by_size else 1)
    share = min(count / max(sum(end - start for start, end in spans.values()), 1), 1)
    starts, passed = {}, 0
    for one, (start, end) in spans.items():  # Rounded as a sum, so that small shares add up.
        starts[one] = end - (round(share * (passed + end - start)) - round(share * passed))
        passed += end - start
    records, report = _read(source, topic, limit=None, order="oldest", start=starts)
    unread = {place.partition: reason for place, reason in offsets.unknown.items()}
    cut_off = [one for one, offset in report.rest.items() if offset < spans[one].end]
    unread |= dict.fromkeys(cut_off, "the records are too large") | dict(report.problems)
    kept = [r for r in records if r.partition not in unread and r.offset < spans[r.partition].end]
    return replace(unfair, records=kept, way="offsets", unread=unfair.unread | unread)


def _sighting(record: Record) -> Sighting:
    headers = tuple(one for one in record.headers if one[0] == "__key_schema_id")
    return Sighting(record.key, record.partition, record.offset, record.timestamp, headers)


def _read(source: Source, topic: str, **options: Any) -> tuple[list[Sighting], Report]:
    search = Search(
        topic=topic, max_bytes=MOST_BYTES, timeout=_PATIENCE, **options, **source.connection
    )
    running = source.kept(_Running)
    running.add(search)
    try:
        records = [_sighting(one) for one in search]
    finally:
        running.discard(search)
    if search.report.ending == "cancelled":
        raise PabalError("the console is closed")
    # A partition that failed on the way would look quieter than it is.
    return [one for one in records if one.partition not in search.report.problems], search.report
