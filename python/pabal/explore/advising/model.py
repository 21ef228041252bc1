"""A consumer group as a queue for each partition. Times are whole microseconds.

Each partition has one consumer, which takes the same time for each record. Growth multiplies the
records of each key, which is the same as multiplying the work.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import cached_property
from typing import Any, NamedTuple

from pabal import _core
from pabal._base.libraries import library
from pabal.explore.advising.results import Columns, Option

np = library("numpy", '"pabal[frames]"')

SECOND = 1_000_000
_SEARCHED_AT_ONCE = 4096
_FEWEST_AT_PEAK = 50  # With fewer records in a window, no key could keep several consumers busy.


class Goal(NamedTuple):
    """What the consumers have to achieve."""

    work: int
    max_wait: int
    growth: float

    @property
    def grown_work(self) -> int:
        """The work for a record and for those that the growth adds to it."""
        return round(self.work * self.growth)


@dataclass(frozen=True, eq=False)
class Keyed:
    """The records under one key, in the order of their arrival."""

    columns: Columns
    hashes: Any  # A record's partition is its hash modulo the number of partitions.
    scattered: Any  # The indexes of the records whose hash stands for the producer's own choice.
    null_count: int = 0
    key_bytes: float = 0  # The mean.
    repeats: bool = True  # Otherwise hardly any records share a key, and so an order.
    order: str = ""
    breaks_order: bool = False


class _Outcome(NamedTuple):
    """The core's ``QueueOutcome``."""

    record_counts: list[int]
    size_bytes: list[int]
    longest_wait: int
    grown_wait: int
    peak_count: int
    serial_count: int


@dataclass(frozen=True, eq=False)
class Model:
    """Records in the order of their arrival, and the goal."""

    times: Any
    sizes: Any
    goal: Goal

    @property
    def span(self) -> int:
        """The time from the first arrival to the last."""
        return int(self.times[-1] - self.times[0])

    @property
    def duration(self) -> float:
        """The span at the pace of the middle 98% of the records, which ignores stray times."""
        cut = len(self.times) // 100
        return min(self.span, int(self.times[-1 - cut] - self.times[cut]) / 0.98)

    @cached_property
    def step(self) -> int:
        """The unit to which the times appear to be rounded; 0 if it is too fine to matter."""
        gaps = np.diff(self.times)
        step = int(gaps.min(where=gaps > 0, initial=self.span))
        return step if step >= self.goal.max_wait and not gaps.all() else 0

    def has_periods(self, count: int) -> bool:
        """Return whether records arrive in so many separate periods of ``max_wait``."""
        at = 0
        for _ in range(count - 1):
            at = self.times.searchsorted(self.times[at] + self.goal.max_wait)
            if at == len(self.times):
                return False
        return True

    @cached_property
    def window(self) -> int:
        """The time within which records count as arriving together."""
        spans = self.times[_FEWEST_AT_PEAK:] - self.times[:-_FEWEST_AT_PEAK]
        return max(self.goal.max_wait, int(spans.min()) if len(spans) else self.span + 1)

    @cached_property
    def together(self) -> _Outcome:
        """What happens if all records go to one partition."""
        return self._run(np.zeros(len(self.times), np.uint32), 1, self.goal.work)

    def grown(self) -> Model:
        """Return the model after the growth."""
        return Model(self.times, self.sizes, Goal(self.goal.grown_work, self.goal.max_wait, 1))

    def only(self, chosen: Any) -> Model:
        """Return the model of some of the records."""
        times, sizes = (np.ascontiguousarray(array[chosen]) for array in (self.times, self.sizes))
        return Model(times, sizes, self.goal)

    def option(self, keyed: Keyed, partitions: int) -> Option:
        """Return the figures of a choice."""
        found = (
            self._run(keyed.hashes, partitions, self.goal.work) if partitions > 1 else self.together
        )
        counts, largest = np.array(found.record_counts), max(found.record_counts)
        scattered = np.bincount(keyed.hashes[keyed.scattered] % partitions, minlength=partitions)
        # Short data can end before a consumer that is too slow has fallen far behind.
        keeps_up = largest * self.goal.grown_work <= self.duration
        return Option(
            key=list(keyed.columns) if keyed.columns[1:] else keyed.columns[0],
            partitions=partitions,
            busy=len(self.times) / found.serial_count,
            busy_at_peak=self.together.peak_count / found.peak_count,
            busy_on_backlog=len(self.times) / largest,
            longest_wait=found.longest_wait / SECOND,
            grown_wait=found.grown_wait / SECOND,
            is_enough=keeps_up and found.grown_wait <= self.goal.max_wait,
            largest_bytes=round((counts * keyed.key_bytes + found.size_bytes).max()),
            null_keys=keyed.null_count,
            order=keyed.order,
            counts=tuple((counts - scattered).tolist()),
        )

    def waits(self, hashes: Any, partitions: int, work: int) -> Any:
        """Return for each record the time from its arrival to the end of its work."""
        waits = np.empty_like(self.times)
        self._run(hashes, partitions, work, waits)
        return waits

    def peak(self, hashes: Any, partitions: int, work: int) -> tuple[slice, int]:
        """Return the records that arrive while the longest queue builds up, and its partition."""
        waits = self.waits(hashes, partitions, work)
        last = int(waits.argmax())
        partition, first = int(hashes[last] % partitions), 0
        for end in range(last + 1, 0, -_SEARCHED_AT_ONCE):
            at = slice(max(0, end - _SEARCHED_AT_ONCE), end)
            finds_empty = (waits[at] == work) & (hashes[at] % partitions == partition)
            if finds_empty.any():
                first = end - 1 - int(finds_empty[::-1].argmax())
                break
        start, stop = self.times.searchsorted([self.times[first], self.times[last] + 1]).tolist()
        return slice(start, stop), partition

    def _run(self, hashes: Any, partitions: int, work: int, waits: Any = None) -> _Outcome:
        waits = np.empty(0, np.int64) if waits is None else waits
        pace = work, self.goal.grown_work, self.window
        return _Outcome(*_core.run_queues(self.times, hashes, self.sizes, partitions, *pace, waits))
