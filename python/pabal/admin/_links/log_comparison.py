"""Compares the records of a partition in two clusters, while both may compact and delete."""

from collections.abc import Callable, Collection, Iterator
from dataclasses import dataclass, field
from hashlib import blake2b

from pabal._base.arguments import LOG_END, LOG_START
from pabal._base.plurals import counted
from pabal._client import requests
from pabal._protocol.partitions import TopicPartition
from pabal._protocol.records import Record
from pabal.admin._links.session import Session
from pabal.admin._links.truncation import Cut, read

__all__ = ["LogComparison", "pairs"]

Pair = tuple[Record | None, Record | None]

_MOST_KEYS = 500_000  # That wait for a second look. They take about 50 MB.
_PROGRESS_RECORDS = 10_000


def pairs(source: Iterator[Record], here: Iterator[Record]) -> Iterator[tuple[int, Pair]]:
    """Join two logs by offset. A side that lacks an offset has None."""
    theirs, ours = next(source, None), next(here, None)
    while theirs is not None or ours is not None:
        if theirs is not None and (ours is None or theirs.offset < ours.offset):
            yield theirs.offset, (theirs, None)
            theirs = next(source, None)
        elif ours is not None and (theirs is None or ours.offset < theirs.offset):
            yield ours.offset, (None, ours)
            ours = next(here, None)
        elif ours is not None:
            yield ours.offset, (theirs, ours)
            theirs, ours = next(source, None), next(here, None)


@dataclass
class _Tally:
    """How often a kind of difference was found, and where first."""

    count: int = 0
    first: int = 0

    def add(self, offset: int) -> None:
        self.first = min(self.first, offset) if self.count else offset
        self.count += 1


@dataclass
class LogComparison:
    """Compares what a consumer of committed records reads, and the open transactions.

    Attributes
    ----------
    is_compacted : bool
        Whether a record may be missing because a later one has its key. Then the last value of each
        key must agree.
    progress : callable
        Is told the offset that the comparison has reached.
    """

    source: Session
    here: Session
    partition: TopicPartition
    offsets: Cut
    is_compacted: bool
    progress: Callable[[int], None]
    record_count: int = 0
    _tallies: dict[tuple[str, str], _Tally] = field(default_factory=dict)

    def differences(self, *, stable: int) -> list[str]:
        """Describe each kind of difference. No transaction is open before the offset ``stable``."""
        start, end = self.offsets
        stable = max(start, min(end, stable))
        while start < stable:
            start, keys = self._compare(Cut(start, stable), is_committed=True)
            if keys:
                self._compare_last_values(keys)
        while stable < end:
            stable, _ = self._compare(Cut(stable, end), is_committed=False)
        return [
            f"{counted(one.count, noun, commas=True)} {what}, the first at offset {one.first}"
            for (noun, what), one in self._tallies.items()
        ]

    def _both(self, which: int) -> list[int]:
        """The log start offsets, or the last stable offsets."""
        return [
            requests.offsets.at(side.admin, [self.partition], which, committed=True).one()
            for side in (self.source, self.here)
        ]

    def _add(self, noun: str, what: str, offset: int) -> None:
        self._tallies.setdefault((noun, what), _Tally()).add(offset)

    def _compare(self, cut: Cut, *, is_committed: bool) -> tuple[int, set[bytes]]:
        """Return where to go on, and the keys whose last records only one side has."""
        keys: set[bytes] = set()
        start = 0  # Retention may overtake the reading on one side.
        is_start_known = False
        logs = (
            read(side, self.partition, cut, is_committed=is_committed)
            for side in (self.source, self.here)
        )
        for offset, (theirs, ours) in pairs(*logs):
            if len(keys) >= _MOST_KEYS:
                return offset, keys
            self.record_count += 1
            if self.record_count % _PROGRESS_RECORDS == 0:
                self.progress(offset)
            if theirs is not None and ours is not None:
                is_start_known = False
                if _content(theirs) != _content(ours):
                    self._add("record", "with other contents here", offset)
                if keys and ours.key is not None:
                    keys.discard(_digest(ours.key))
            elif self.is_compacted:
                lone = ours if theirs is None else theirs
                if lone is not None and lone.key is not None:
                    keys.add(_digest(lone.key))
            else:
                if not is_start_known:
                    start, is_start_known = max(self._both(LOG_START)), True
                if offset >= start:
                    self._add("record", "only here" if theirs is None else "missing here", offset)
        return cut.end, keys

    def _compare_last_values(self, keys: Collection[bytes]) -> None:
        """Read both logs to their present ends, where a later record may have replaced a key."""
        theirs, ours = (
            {
                key: (one.offset, one.value is not None)
                for one in read(side, self.partition, Cut(self.offsets.start, end))
                if one.key is not None and (key := _digest(one.key)) in keys
            }
            for side, end in zip((self.source, self.here), self._both(LOG_END), strict=True)
        )
        start = max(self._both(LOG_START))
        for key in keys:
            last = [side.get(key, (-1, False)) for side in (theirs, ours)]
            # Compaction removes a tombstone in the end, so it counts as no record.
            there, here = (at if is_live and at >= start else None for at, is_live in last)
            if there != here and (offset := max(last)[0]) < self.offsets.end:
                if here is None:
                    self._add("key", "missing here", offset)
                elif there is None:
                    self._add("key", "only here", offset)
                else:
                    self._add("key", "with another last value here", offset)


def _content(record: Record) -> tuple[object, ...]:
    return record.key, record.value, record.timestamp, record.headers


def _digest(key: bytes) -> bytes:
    return blake2b(key, digest_size=16).digest()
