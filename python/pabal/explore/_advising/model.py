"""A consumer group as a queue for each member, as `pace` describes. Times are whole microseconds.

Unless the goal names the members, each partition has its own. A member takes the same time for each
record unless records have weights. Multiplying the records of each key is the same as multiplying
the work.
"""

from dataclasses import dataclass, replace
from functools import cached_property
from typing import Any, NamedTuple

from pabal import _core
from pabal._base.libraries import library
from pabal._partitioning.members import readers
from pabal._partitioning.pace import Pace
from pabal.explore._advising.results import Columns
from pabal.explore._advising.weighted_queues import WeightedQueues

np = library("numpy", "numpy pyarrow")

SECOND = 1_000_000
APART = 99_991  # With so many partitions, hardly any busy keys share one.
_SEARCHED_AT_ONCE = 4096
_SAMPLED = 100_000
_STRETCHES, _SAMPLED_PER_STRETCH = 300, 512
_FEWEST_AT_PEAK = 50  # With fewer records in a window, no key could keep several consumers busy.


class Goal(NamedTuple):
    """What the consumers have to achieve."""

    work: int
    max_wait: int
    growth: float  # Multiplies the records of each key.
    key_growth: int = 1  # Multiplies the keys.
    on_time: float = 1
    headroom: float = 0
    bandwidth: float = float("inf")  # Bytes per second of a partition.
    members: int = 0  # 0 if each partition has its own.
    assignor: str = "range"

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

    @cached_property
    def commonest(self) -> Any:
        """The indexes of the records with the most frequent key."""
        placed = self.hashes[np.setdiff1d(sampled(len(self.hashes)), self.scattered)]
        keys, counts = np.unique(placed, return_counts=True)
        return np.flatnonzero(self.hashes == keys[counts.argmax()]) if len(keys) else keys


class _Outcome(NamedTuple):
    """The core's ``QueueOutcome``, and then the load of the busiest member."""

    record_counts: list[int]
    size_bytes: list[int]
    grown_wait: int  # The longest wait with the work that is tried.
    wait: int  # The longest wait with today's work.
    peak_count: float  # From here on, each record counts with its weight.
    serial_count: float
    highest_load: float = 0


class Judgement(NamedTuple):
    """How one placement of the keys compares with the goal. `Option` describes the fields."""

    queues: _Outcome
    load: float
    on_time: float
    is_enough: bool


@dataclass(frozen=True, eq=False)
class Model:
    """Records in the order of their arrival, and the goal."""

    times: Any
    sizes: Any
    goal: Goal
    given_rate: float | None = None
    weights: Any = None  # The work of each record as a multiple of the goal's, if they differ.

    @property
    def span(self) -> int:
        """The time from the first arrival to the last."""
        return int(self.times[-1] - self.times[0])

    @property
    def duration(self) -> float:
        """The span at the pace of the middle 98% of the records, which ignores stray times."""
        if self.given_rate:
            return len(self.times) * SECOND / self.given_rate
        cut = len(self.times) // 100
        return max(1, min(self.span, int(self.times[-1 - cut] - self.times[cut]) / 0.98))

    @property
    def rate(self) -> float:
        """The mean records per second, with busier keys."""
        return len(self.times) * self.goal.growth * SECOND / self.duration

    @cached_property
    def transfer(self) -> float:
        """The mean time that a partition needs for a record's bytes."""
        return float(self.sizes.mean()) * SECOND / self.goal.bandwidth

    @property
    def padded_work(self) -> int:
        """The time for a record's work or else its bytes, with the growth and the headroom."""
        goal = self.goal
        return round(max(goal.work, self.transfer) * goal.growth / (1 - goal.headroom))

    @property
    def consumers(self) -> float:
        """The consumers that perfectly even traffic would need."""
        return len(self.times) * self.padded_work / self.duration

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
        return self.run(np.zeros(len(self.times), np.uint32), 1)

    def grown(self) -> Model:
        """Return the model after the growth."""
        goal = self.goal._replace(work=self.goal.grown_work, growth=1, key_growth=1)
        return replace(self, goal=goal, given_rate=None)

    def unshared(self) -> Model:
        """Return the model in which each partition has its own member."""
        return replace(self, goal=self.goal._replace(members=0))

    @property
    def pace(self) -> Pace:
        """The mean work and the mean rate, with busier keys."""
        return Pace(self.goal.work / SECOND, self.rate)

    def queues_of(self, hashes: Any, partitions: int) -> tuple[Any, int]:
        """Return numbers whose remainder is each record's member, and the number of members."""
        goal = self.goal
        if not 0 < goal.members < partitions:
            return hashes, partitions
        members = np.array(readers(goal.assignor, partitions, goal.members), np.uint32)
        return members[hashes % partitions], goal.members

    def only(self, chosen: Any) -> Model:
        """Return the model of some of the records."""
        times, sizes = (np.ascontiguousarray(array[chosen]) for array in (self.times, self.sizes))
        weights = None if self.weights is None else self.weights[chosen]
        return Model(times, sizes, self.goal, None, weights)

    def works(self, work: int) -> Any:
        """Return the work of each record, given that of an average one."""
        if self.weights is None:
            return np.broadcast_to(work, len(self.times))
        return (self.weights * work).round().astype(np.int64)

    def share_of(self, records: Any) -> float:
        """Return the share of all work that the records with these indexes have."""
        load = len(records) if self.weights is None else float(self.weights[records].sum())
        return load / len(self.times)

    def heaviest(self, keyed: Keyed) -> Any:
        """Return the indexes of the records of the key with the most work."""
        if self.weights is None or not len(keyed.commonest):
            return keyed.commonest
        hashes, weights = (np.delete(one, keyed.scattered) for one in (keyed.hashes, self.weights))
        keys, codes = np.unique(hashes, return_inverse=True)
        return np.flatnonzero(keyed.hashes == keys[np.bincount(codes, weights).argmax()])

    def judge(self, hashes: Any, partitions: int, work: int) -> Judgement:
        """Compare the load after the growth, and the waits with this work, with the goal."""
        goal, waits, on_time = self.goal, self._scratch, 1.0
        queues = self.run(hashes, partitions, work, waits)
        if queues.grown_wait > goal.max_wait:
            on_time = int(np.count_nonzero(waits <= goal.max_wait)) / len(waits)
        transfer = max(queues.size_bytes) * goal.growth * SECOND / goal.bandwidth
        usage = self.pace.usage(queues.highest_load / len(self.times))
        load = max(usage, transfer / self.duration)
        is_enough = load <= 1 - goal.headroom and on_time >= goal.on_time
        return Judgement(queues, load, on_time, is_enough)

    def busy_keys(self, hashes: Any) -> float:
        """Return how many consumers the keys could use at a peak, apart from the busiest key.

        A stretch of records has its own time and ``max_wait`` to be done, and a key can use only
        one consumer. The peak is the hardest stretch of any length that has to be on time.
        """
        peaks = []
        for length, records, time in self._stretches:
            keys = np.sort(hashes[records]).astype(np.int64)
            firsts = np.flatnonzero(np.diff(keys, prepend=-1))
            shares = np.zeros(keys.shape)
            sums = np.diff(firsts, append=keys.size)
            if self.weights is not None:
                weights = np.take_along_axis(self.weights[records], hashes[records].argsort(), 1)
                sums = np.add.reduceat(weights.ravel(), firsts)
            shares.flat[firsts] = sums / keys.shape[1]
            loads = np.minimum(1, shares * length * self.padded_work / time)
            peaks.append(np.quantile(loads.sum(axis=1) - loads.max(axis=1), self.goal.on_time))
        return float(max(peaks))

    def waits(self, hashes: Any, partitions: int, work: int) -> Any:
        """Return for each record the time from its arrival to the end of its work."""
        waits = np.empty_like(self.times)
        self.run(hashes, partitions, work, waits)
        return waits

    def peak(self, hashes: Any, partitions: int, work: int) -> tuple[slice, int]:
        """Return the records that arrive while the longest queue builds up, and its index."""
        waits = self.waits(hashes, partitions, work)
        hashes, partitions = self.queues_of(hashes, partitions)
        last, works = int(waits.argmax()), self.works(work)
        partition, first = int(hashes[last] % partitions), 0
        for end in range(last + 1, 0, -_SEARCHED_AT_ONCE):
            at = slice(max(0, end - _SEARCHED_AT_ONCE), end)
            finds_empty = (waits[at] == works[at]) & (hashes[at] % partitions == partition)
            if finds_empty.any():
                first = end - 1 - int(finds_empty[::-1].argmax())
                break
        start, stop = self.times.searchsorted([self.times[first], self.times[last] + 1]).tolist()
        return slice(start, stop), partition

    def run(self, hashes: Any, partitions: int, work: int = 0, waits: Any = None) -> _Outcome:
        """Run the queues with today's work, and with ``work``, by default the grown one."""
        homes, count = self.queues_of(hashes, partitions)
        found = self._run(homes, count, work, waits)
        if count == partitions:
            return found
        counts, sizes = (
            np.bincount(hashes % partitions, numbers, partitions).astype(int).tolist()
            for numbers in (None, self.sizes)
        )
        return found._replace(record_counts=counts, size_bytes=sizes)

    def _run(self, hashes: Any, partitions: int, work: int, waits: Any) -> _Outcome:
        waits = np.empty(0, np.int64) if waits is None else waits
        pace = work or self.goal.grown_work, self.goal.work, self.window
        found = _Outcome(
            *_core.run_queues(self.times, hashes, self.sizes, partitions, *pace, waits)
        )
        if self.weights is None:
            return found._replace(highest_load=max(found.record_counts))
        queues = WeightedQueues(self.times, hashes % partitions, partitions)
        tried, today = (queues.waits(self.works(one)) for one in pace[:2])
        waits[:] = tried[: len(waits)]
        busiest = queues.busiest_loads(self.weights, self._windows)
        return found._replace(
            grown_wait=int(tried.max()),
            wait=int(today.max()),
            peak_count=float(busiest.max()),
            serial_count=float(busiest.sum()),
            highest_load=float(np.bincount(hashes % partitions, self.weights).max()),
        )

    @cached_property
    def _windows(self) -> Any:
        """The window of each record. One begins with the first record after the previous one."""
        ends, at = self.times.searchsorted(self.times + self.window), 0
        begins = np.zeros(len(self.times), bool)
        while (at := ends[at]) < len(ends):
            begins[at] = True
        return begins.cumsum()

    @cached_property
    def _scratch(self) -> Any:
        return np.empty_like(self.times)

    @cached_property
    def _stretches(self) -> list[tuple[int, Any, Any]]:
        """For each length: sampled records of some stretches, with the densest, and their times."""
        count = len(self.times)
        found = [(count, sampled(count)[None], self.duration)]
        for length in (4**power for power in range(1, (count.bit_length() + 1) // 2)):
            spans = self.times[length - 1 :] - self.times[: 1 - length]
            starts = np.r_[spans.argmin(), np.linspace(0, count - length, _STRETCHES, dtype=int)]
            records = starts[:, None] + sampled(length, _SAMPLED_PER_STRETCH)
            found.append((length, records, spans[starts, None] + self.goal.max_wait))
        return found


def sampled(count: int, most: int = _SAMPLED) -> Any:
    """Return all indexes of a short array, or else random ones, which are the same in each run."""
    return np.arange(count) if count <= most else np.random.RandomState(0).randint(count, size=most)
