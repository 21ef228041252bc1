"""Reads partitions in growing windows, forwards or backwards, and merges their matches by time."""

import math
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from heapq import heappop, heappush

from pabal._core import RecordList, merge_records
from pabal._protocol.records import Record
from pabal.tables._search.reader import Reader, Window

_FIRST_WINDOW = 16
_LARGEST_WINDOW = 1 << 20
_ENOUGH_BYTES = 4 << 20  # A window whose matches have this size stops growing.
_RECORD_BYTES = 150  # What a record takes in memory besides its content.
_FEW_LANES = 16  # So many are merged together in any case, since timestamps need not ascend.

_Rank = tuple[float, int]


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
    window_start: int = 0  # The offset at which the reader has begun its last window.
    last_time: int = 0  # Of the last match of its last window.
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
        self._turns: list[tuple[_Rank, _Lane]] = []  # A heap, without the lanes that are in use.
        self._total = sum(map(len, ranges.values()))
        self._unread_count = self._total  # Offsets, including those of `_windows`.
        self._passed_in_ended = reader.passed_count  # Its part that is not of `_windows`.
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
        self._queue(self._lanes.values())
        while not self._room.is_full() and (first := self._front()):
            if first.matches:
                lanes = self._next_to_merge()
                rival = self._front()
                before = (self._time(rival) or 0, rival.partition) if rival else None
                merged = self._take(lanes, before, has_sequels=True)
                self._room.take(merged.size_bytes, len(merged))
                yield merged
            else:
                lanes = []
                while (lane := self._front()) and not lane.matches:
                    lanes.append(heappop(self._turns)[1])
                yield from self._read(lanes)
            self._queue(lanes)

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
        passed = self._reader.passed_count - self._passed_in_ended if self._windows else 0
        return 1 - (self._unread_count - passed) / self._total if self._total else 1.0

    def _has_more(self, lane: _Lane) -> bool:
        is_readable = lane.partition not in self._reader.problems
        return bool(lane.matches) or (lane.start < lane.stop and is_readable)

    def _time(self, lane: _Lane) -> int | None:
        return lane.matches.first().timestamp if lane.matches else lane.edge

    def _rank(self, time: int | None, partition: int) -> _Rank:
        sign = -1 if self._backwards else 1
        return -math.inf if time is None else sign * time, sign * partition

    def _queue(self, lanes: Iterable[_Lane]) -> None:
        for lane in filter(self._has_more, lanes):
            heappush(self._turns, (self._rank(self._time(lane), lane.partition), lane))

    def _front(self) -> _Lane | None:
        """Return the lane whose turn is next."""
        while self._turns and not self._has_more(self._turns[0][1]):
            heappop(self._turns)
        return self._turns[0][1] if self._turns else None

    def _next_to_merge(self) -> list[_Lane]:
        """Remove and return the lanes that may have a turn before one of them runs out."""
        lanes: list[_Lane] = []
        end: _Rank = math.inf, 0
        while (lane := self._front()) and lane.matches:
            if len(lanes) >= _FEW_LANES and self._turns[0][0] > end:
                break
            lanes.append(heappop(self._turns)[1])
            end = min(end, self._rank(lane.last_time, lane.partition))
        return lanes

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
            lane.window_start = first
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
        self._passed_in_ended += window.position - lane.window_start
        if lane.partition in self._reader.problems:
            lane.matches = RecordList()  # Backwards, they would come before newer, unread ones.
            return
        self._slack.take(lane.matches.size_bytes, len(lane.matches))
        start, stop = (lane.start, first) if self._backwards else (window.stop, lane.stop)
        self._leave_unread(lane, max(start, self._reader.log_starts.get(lane.partition, 0)), stop)
        if lane.matches:
            lane.last_time = lane.matches.last().timestamp
        if edge is not None:
            lane.edge = edge
        if lane.matches.size_bytes < _ENOUGH_BYTES:
            lane.window_size = min(4 * lane.window_size, _LARGEST_WINDOW)

    def _leave_unread(self, lane: _Lane, start: int, stop: int) -> None:
        self._unread_count += len(range(start, stop)) - len(range(lane.start, lane.stop))
        lane.start, lane.stop = start, stop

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
                    self._leave_unread(lane, lane.start, dropped.offset + 1)
                else:
                    self._leave_unread(lane, dropped.offset, lane.stop)
            lane.matches = kept.get(lane.partition, RecordList())
