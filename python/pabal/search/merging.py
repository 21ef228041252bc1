"""Reads partitions in growing windows, forwards or backwards, and merges their matches by time."""

from __future__ import annotations

import heapq
import math
from collections import deque
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from itertools import repeat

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

    def take(self, size: int) -> None:
        """Subtract one record."""
        self.count -= 1
        self.size_bytes -= size

    def is_full(self) -> bool:
        """Return whether no further record fits."""
        return self.count <= 0 or self.size_bytes <= 0


@dataclass
class _Lane:
    """A partition's unread offsets, and its matches that wait for their turn, with their sizes."""

    partition: int
    start: int
    stop: int
    rank: float = -math.inf  # The place of the unread offsets in the order, judged by their edge.
    window_size: int = _FIRST_WINDOW
    matches: deque[tuple[Record, int]] = field(default_factory=deque)
    size_bytes: int = 0


class Merge:
    """The matches in ranges of offsets: by offset within a partition, by timestamp between them."""

    def __init__(
        self, reader: Reader, ranges: Mapping[int, range], room: Room, *, backwards: bool
    ) -> None:
        self._reader = reader
        self._room = room
        self._backwards = backwards
        self._sign = -1 if backwards else 1
        spans = sorted(ranges.items(), reverse=backwards)
        self._lanes = {one: _Lane(one, span.start, span.stop) for one, span in spans if span}
        self._total = sum(map(len, ranges.values()))
        self._windows: dict[int, tuple[int, Window]] = {}  # Being read, with their first offsets.
        self._slack = self._new_slack()

    def __iter__(self) -> Iterator[Record | None]:
        """Yield the matches until the room is full, and None after each poll."""
        heap = [self._place(lane) for lane in self._lanes.values()]
        while heap and not self._room.is_full():
            lanes = []
            while heap and not self._lanes[heap[0][2]].matches:
                lanes.append(self._lanes[heapq.heappop(heap)[2]])
            if lanes:
                yield from self._read(lanes)
            else:
                lanes = [self._lanes[heapq.heappop(heap)[2]]]
                record, size = lanes[0].matches.popleft()
                lanes[0].size_bytes -= size
                self._room.take(size)
                yield record
            for lane in lanes:
                is_readable = lane.partition not in self._reader.problems
                if lane.matches or (lane.start < lane.stop and is_readable):
                    heapq.heappush(heap, self._place(lane))

    def rest(self) -> dict[int, int]:
        """Return the next offset of each partition that may have further matches."""
        rest = {}
        for partition, lane in self._lanes.items():
            if lane.matches and partition not in self._windows:
                rest[partition] = lane.matches[0][0].offset
            elif lane.start < lane.stop:
                rest[partition] = lane.stop - 1 if self._backwards else lane.start
        return rest

    def fraction(self) -> float:
        """Return the part of all offsets that was read."""
        unread = sum(max(0, lane.stop - lane.start) for lane in self._lanes.values())
        unread -= sum(window.position - first for first, window in self._windows.values())
        return 1 - unread / self._total if self._total else 1.0

    def _place(self, lane: _Lane) -> tuple[float, int, int]:
        rank = self._sign * lane.matches[0][0].timestamp if lane.matches else lane.rank
        return rank, self._sign * lane.partition, lane.partition

    def _read(self, lanes: list[_Lane]) -> Iterator[None]:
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
            yield None

    def _add(self, lane: _Lane, records: list[Record]) -> None:
        matches = [(record, size_of(record)) for record in records]
        (lane.matches.extendleft if self._backwards else lane.matches.extend)(matches)
        lane.size_bytes += sum(size for _, size in matches)
        first, window = self._windows[lane.partition]
        while lane.matches and (
            len(lane.matches) > self._room.count
            or lane.size_bytes - lane.matches[-1][1] >= self._room.size_bytes
        ):
            # The window shrinks to the matches that can still be returned.
            record, size = lane.matches.pop()
            lane.size_bytes -= size
            if self._backwards:
                first = record.offset + 1
            else:
                window.stop = min(window.stop, record.offset)
        self._windows[lane.partition] = first, window

    def _end(self, lane: _Lane, edge: int | None) -> None:
        first, window = self._windows.pop(lane.partition)
        if lane.partition in self._reader.problems:
            lane.matches.clear()  # Backwards, they would come before newer ones that are unread.
            lane.size_bytes = 0
            return
        self._slack.count -= len(lane.matches)
        self._slack.size_bytes -= lane.size_bytes
        if self._backwards:
            lane.stop = first
        else:
            lane.start = window.stop
        lane.start = max(lane.start, self._reader.log_starts.get(lane.partition, 0))
        if edge is not None:
            lane.rank = self._sign * edge
        if lane.size_bytes < _ENOUGH_BYTES:
            lane.window_size = min(4 * lane.window_size, _LARGEST_WINDOW)

    def _new_slack(self) -> Room:
        """Return what may be added before the next pruning, whose cost grows with the lanes."""
        return Room(max(self._room.count, len(self._lanes)), self._room.size_bytes)

    def _prune(self) -> None:
        """Drop matches that others keep out of the room, or memory would grow with partitions."""
        lanes = [
            lane for one, lane in self._lanes.items() if lane.matches and one not in self._windows
        ]
        room = Room(self._room.count, self._room.size_bytes)
        self._slack = self._new_slack()
        kept = dict.fromkeys(self._lanes, 0)
        for (_, size), lane in heapq.merge(
            *(zip(lane.matches, repeat(lane)) for lane in lanes),
            key=lambda entry: self._sign * entry[0][0].timestamp,
        ):
            if room.is_full():
                break
            room.take(size)
            kept[lane.partition] += 1
        for lane in lanes:
            while len(lane.matches) > kept[lane.partition]:
                record, size = lane.matches.pop()
                lane.size_bytes -= size
                lane.rank = self._sign * record.timestamp
                if self._backwards:
                    lane.stop = record.offset + 1
                else:
                    lane.start = record.offset
