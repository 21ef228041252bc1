"""Reads partitions in growing windows, forwards or backwards, and merges their matches by time."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from itertools import takewhile

from pabal._core import RecordList, merge_records
from pabal.records import Record
from pabal.search.reader import Reader, Window

_FIRST_WINDOW = 16
_LARGEST_WINDOW = 1 << 20
_ENOUGH_BYTES = 4 << 20  # A window whose matches have this size stops growing.
_RECORD_BYTES = 150  # What a record takes in memory besides its content.


def size_of(record: Record) -> int:
    """Return about how many bytes a record takes."""
    size = _RECORD_BYTES + len(record.key or b"") + len(record.value or b"")
    for name, value in record.headers:
        size += len(name) + len(value or b"")
    return size


@dataclass
class Room:
    """How many more records and bytes a search may return. The last record may exceed the bytes."""

    count: float
    size_bytes: float

    def take(self, size: int, count: int = 1) -> None:
        """Subtract some records."""
        self.count -= count
        self.size_bytes -= size

    def is_full(self) -> bool:
        """Return whether no further record fits."""
        return self.count <= 0 or self.size_bytes <= 0


@dataclass
class _Lane:
    """A partition's unread offsets, and its matches that wait for their turn."""

    partition: int
    start: int
    stop: int
    edge: int | None = None  # The timestamp beside the unread offsets, which gives them their turn.
    window_size: int = _FIRST_WINDOW
    matches: RecordList = field(default_factory=RecordList)


class Merge:
    """The matches in ranges of offsets: by offset within a partition, by timestamp between them."""

    def __init__(
        self, reader: Reader, ranges: Mapping[int, range], room: Room, *, backwards: bool
    ) -> None:
        self._reader = reader
        self._room = room
        self._backwards = backwards
        self._pending = RecordList()  # Merged, but not yet yielded.
        spans = sorted(ranges.items(), reverse=backwards)
        self._lanes = {one: _Lane(one, span.start, span.stop) for one, span in spans if span}
        self._total = sum(map(len, ranges.values()))
        self._windows: dict[int, tuple[int, Window]] = {}  # Being read, with their first offsets.
        self._slack = self._new_slack()

    def __iter__(self) -> Iterator[Record | None]:
        """Yield the matches until the room is full, and None after each poll."""
        for merged in self.lists():
            self._pending = merged
            if not merged:
                yield None
            while merged:
                yield merged.take(1).first()

    def lists(self) -> Iterator[RecordList]:
        """Yield the same in lists, and an empty list after each poll."""
        while not self._room.is_full():
            lanes = sorted(filter(self._has_more, self._lanes.values()), key=self._rank)
            if not lanes:
                return
            if due := list(takewhile(lambda lane: not lane.matches, lanes)):
                yield from self._read(due)
                continue
            unread = ((lane.edge or 0, lane.partition) for lane in lanes if not lane.matches)
            merged = self._take(lanes, next(unread, None), has_sequels=True)
            self._room.take(merged.size_bytes, len(merged))
            yield merged

    def rest(self) -> dict[int, int]:
        """Return the next offset of each partition that may have further matches."""
        rest = {}
        for partition, lane in self._lanes.items():
            if lane.matches and partition not in self._windows:
                rest[partition] = lane.matches.first().offset
            elif lane.start < lane.stop:
                rest[partition] = lane.stop - 1 if self._backwards else lane.start
        pending = self._pending.by_partition().items()
        return rest | {partition: records.first().offset for partition, records in pending}

    def fraction(self) -> float:
        """Return the part of all offsets that was read."""
        unread = sum(max(0, lane.stop - lane.start) for lane in self._lanes.values())
        unread -= sum(window.position - first for first, window in self._windows.values())
        return 1 - unread / self._total if self._total else 1.0

    def _has_more(self, lane: _Lane) -> bool:
        is_readable = lane.partition not in self._reader.problems
        return bool(lane.matches) or (lane.start < lane.stop and is_readable)

    def _rank(self, lane: _Lane) -> tuple[float, int]:
        time = lane.matches.first().timestamp if lane.matches else lane.edge
        sign = -1 if self._backwards else 1
        return -math.inf if time is None else sign * time, sign * lane.partition

    def _take(
        self, lanes: list[_Lane], before: tuple[int, int] | None = None, has_sequels: bool = False
    ) -> RecordList:
        """Remove and return the next matches of these lanes, as far as they fit into the room."""
        lists, room = [lane.matches for lane in lanes], self._room
        limits = room.count, room.size_bytes
        return merge_records(lists, self._backwards, *limits, before, has_sequels)

    def _read(self, lanes: list[_Lane]) -> Iterator[RecordList]:
        """Read the next window of lanes that have no matches left."""
        for lane in lanes:
            size = min(lane.window_size, lane.stop - lane.start)
            first = lane.stop - size if self._backwards else lane.start
            self._windows[lane.partition] = first, Window(lane.partition, first, first + size)
        edges: dict[int, int] = {}
        for sifted, ended in self._reader.read([window for _, window in self._windows.values()]):
            for partition, first_timestamp, last_timestamp, records in sifted:
                if self._backwards:
                    edges.setdefault(partition, first_timestamp)
                else:
                    edges[partition] = last_timestamp
                self._add(self._lanes[partition], records)
            for window in ended:
                self._end(self._lanes[window.partition], edges.get(window.partition))
            if ended and self._slack.is_full():
                self._prune()
            yield RecordList()

    def _add(self, lane: _Lane, records: RecordList) -> None:
        if self._backwards:
            lane.matches, records = records.reversed(), lane.matches
        lane.matches.extend(records)
        room = self._room
        if len(lane.matches) <= room.count and lane.matches.size_bytes <= room.size_bytes:
            return
        # The window shrinks to the matches that can still be returned.
        lane.matches, dropped = self._take([lane]), lane.matches
        _, window = self._windows[lane.partition]
        if dropped and self._backwards:
            self._windows[lane.partition] = dropped.first().offset + 1, window
        elif dropped:
            window.stop = min(window.stop, dropped.first().offset)

    def _end(self, lane: _Lane, edge: int | None) -> None:
        first, window = self._windows.pop(lane.partition)
        if lane.partition in self._reader.problems:
            lane.matches = RecordList()  # Backwards, they would come before newer, unread ones.
            return
        self._slack.take(lane.matches.size_bytes, len(lane.matches))
        if self._backwards:
            lane.stop = first
        else:
            lane.start = window.stop
        lane.start = max(lane.start, self._reader.log_starts.get(lane.partition, 0))
        if edge is not None:
            lane.edge = edge
        if lane.matches.size_bytes < _ENOUGH_BYTES:
            lane.window_size = min(4 * lane.window_size, _LARGEST_WINDOW)

    def _new_slack(self) -> Room:
        """Return what may be added before the next pruning, whose cost grows with the lanes."""
        return Room(max(self._room.count, len(self._lanes)), self._room.size_bytes)

    def _prune(self) -> None:
        """Drop matches that others keep out of the room, or memory would grow with partitions."""
        lanes = [
            lane for one, lane in self._lanes.items() if lane.matches and one not in self._windows
        ]
        self._slack = self._new_slack()
        kept = self._take(lanes).by_partition()
        for lane in lanes:
            if lane.matches:
                dropped = lane.matches.first()
                lane.edge = dropped.timestamp
                if self._backwards:
                    lane.stop = dropped.offset + 1
                else:
                    lane.start = dropped.offset
            lane.matches = kept.get(lane.partition, RecordList())
