"""The records of one partition: when each was sent, and which were acknowledged and lost."""

from bisect import bisect_right
from collections.abc import Iterator
from itertools import batched
from operator import attrgetter
from typing import NamedTuple

__all__ = ["Run", "Writes"]

_MOST_RUNS = 1024  # Beyond that, the older runs are merged in pairs.
_END = attrgetter("end")


class Run(NamedTuple):
    """Records between two offsets, evenly spread from a first to a last time.

    The markers of transactions take offsets too, so a merged run may have fewer records.
    """

    begin: int
    end: int
    records: int
    first: float
    last: float

    def within(self, begin: int, end: int) -> Run:
        """Return the part between two offsets, which has to overlap this run."""
        if begin <= self.begin and end >= self.end:
            return self
        length = self.end - self.begin
        low, high = max(begin - self.begin, 0), min(end - self.begin, length)
        pace = (self.last - self.first) / (length - 1)
        return Run(
            self.begin + low,
            self.begin + high,
            self.records * high // length - self.records * low // length,
            self.first + pace * low,
            self.first + pace * (high - 1),
        )


class Writes:
    """What was written to a partition.

    Attributes
    ----------
    start : int
        The log end offset at the beginning of the timeline, as far as it is known.
    epoch : int
        The latest leader epoch.
    """

    def __init__(self) -> None:
        self.start, self.epoch = 0, -1
        self._runs: list[Run] = []
        self._epoch_starts: dict[int, int] = {}
        self._acknowledged: dict[int, list[Run]] = {}  # By leader epoch.

    @property
    def end(self) -> int:
        """The offset after the last known record."""
        return self._runs[-1].end if self._runs else self.start

    @property
    def is_unused(self) -> bool:
        """Whether nothing was written to it in the timeline."""
        return not self._runs

    def note_reached(self, offset: int) -> None:
        """Note that the log has this length. Before the first write, that tells its `start`."""
        if not self._runs:
            self.start = max(self.start, offset)

    def note_epoch(self, epoch: int, start: int) -> None:
        """Note where a leader epoch starts."""
        self._epoch_starts[epoch] = start
        self.epoch = max(self.epoch, epoch)

    def append(self, run: Run) -> bool:
        """Add records, and return True, unless a producer has only repeated them."""
        if not self._runs:
            self.start = run.begin
        elif run.begin < self.end:
            return False
        _add(self._runs, run)
        return True

    def truncate(self, offset: int) -> None:
        """Remove the records from an offset on."""
        self._runs = list(self.runs(self.start, offset))
        self.start = min(self.start, offset)

    def runs(self, begin: int, end: int) -> Iterator[Run]:
        """Yield the records between two offsets that were written in the timeline."""
        for index in range(bisect_right(self._runs, begin, key=_END), len(self._runs)):
            if (run := self._runs[index]).begin >= end or begin >= end:
                return
            yield run.within(begin, end)

    def older(self, begin: int, end: int) -> int:
        """Return the number of the other records between these offsets."""
        return max(min(end, self.start) - begin, 0)

    def count(self, begin: int, end: int) -> int:
        """Return the number of all records between two offsets."""
        return self.older(begin, end) + sum(run.records for run in self.runs(begin, end))

    def acknowledge(self, epoch: int, run: Run) -> None:
        """Note records that the leader of an epoch has acknowledged."""
        runs = self._acknowledged.setdefault(epoch, [])
        if not runs or not runs[-1].begin <= run.begin < runs[-1].end:  # Not a repeated batch.
            _add(runs, run)

    def lost(self) -> Iterator[Run]:
        """Yield the acknowledged records that lie beyond the start of a later epoch."""
        for epoch, runs in self._acknowledged.items():
            later = [start for other, start in self._epoch_starts.items() if other > epoch]
            if (kept := min(later, default=None)) is not None:
                yield from (run.within(kept, run.end) for run in runs if run.end > kept)


def _add(runs: list[Run], run: Run) -> None:
    runs.append(run)
    if len(runs) > _MOST_RUNS:
        older = slice(_MOST_RUNS // 2)
        runs[older] = [
            Run(
                min(one.begin, other.begin),
                max(one.end, other.end),
                one.records + other.records,
                min(one.first, other.first),
                max(one.last, other.last),
            )
            for one, other in batched(runs[older], 2, strict=True)
        ]
