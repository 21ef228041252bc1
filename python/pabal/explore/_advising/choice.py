"""Chooses the number of partitions for a key.

A number meets the goal if the busiest member keeps its headroom, and enough records are on time.
The choice is the smallest number that meets it however the keys are hashed. It has a ceiling,
beyond which records mostly wait for their own key.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field
from functools import cached_property
from statistics import median_low
from typing import Any

from pabal._partitioning.distribution import is_hot_key
from pabal._partitioning.members import GroupPlan, group_of
from pabal.explore._advising.forecast import Forecast, rehashed
from pabal.explore._advising.model import APART, SECOND, Keyed, np, sampled
from pabal.explore._advising.results import Option

_FEWEST_TRIALS, _MOST_TRIALS = 4, 20
_TRIED_RECORDS = 30_000_000  # In all trials of a number together.
_PARTITIONS_PER_BUSY_KEY = 4
_MOST_NULLS = 0.05
_NO_GAIN = 1.1  # A figure within this factor of the best is as good.


@dataclass(frozen=True, eq=False)
class Candidate:
    """A key with rising numbers of partitions. Each figure is computed when it is first needed."""

    forecast: Forecast
    keyed: Keyed
    counts: Sequence[int]
    fewest: int = 1  # A topic cannot lose partitions.
    _options: dict[int, Option] = field(default_factory=dict, init=False)

    @cached_property
    def hashes(self) -> Any:
        """The hash of each record after the growth."""
        return self.forecast.hashes(self.keyed)

    def keyed_in(self, partitions: int) -> Keyed:
        """Return today's records, with hashes that give their partitions in such a topic."""
        return self.forecast.writer.placed(self.keyed, partitions)

    def hashes_in(self, partitions: int) -> Any:
        """Return such hashes for the records after the growth."""
        if self.forecast.writer.function is None:
            return self.hashes
        hashes, sources = self.keyed_in(partitions).hashes, self.forecast.sources
        return hashes if sources is None else hashes[sources]

    @property
    def options(self) -> list[Option]:
        """The figures of each number."""
        return list(map(self.option, self.counts))

    def option(self, partitions: int) -> Option:
        """Return the figures of any number."""
        if partitions not in self._options:
            self._options[partitions] = self._simulate(partitions)
        return self._options[partitions]

    @cached_property
    def pick(self) -> Option:
        """The recommended option."""
        if self.forecast.future.goal.members and not self._safe_count:
            options = list(map(self.option, self._allowed))
            good = _NO_GAIN * median_low(one.load for one in options)  # The lowest is luck.
            return min(options, key=lambda one: (not one.is_enough, one.load > good))
        if self.forecast.writer.function and not self._safe_count:
            return max(map(self.option, self._allowed), key=lambda one: (one.on_time, -one.load))
        return self.option(self._safe_count or self._allowed[-1])

    @cached_property
    def is_robust(self) -> bool:
        """Whether the pick also meets the goal with other hashes and larger numbers."""
        work = self.forecast.future.goal.grown_work
        return bool(self._safe_count) or self._holds(self.pick.partitions, work)

    @cached_property
    def is_attainable(self) -> bool:
        """Whether the goal is met if each key, and each record without one, has a consumer."""
        if self.pick.is_enough or not self.keyed.repeats:
            return True
        future, keyed, hashes = self.forecast.future, self.keyed, self.keyed.hashes.copy()
        hashes[keyed.scattered] = keyed.scattered
        hashes = self.forecast.hashes(Keyed(keyed.columns, hashes, np.arange(0)))
        return future.unshared().judge(hashes, APART, future.goal.grown_work).is_enough

    @cached_property
    def ceiling(self) -> int:
        """The most partitions that are worth having. A harder goal never lowers it."""
        return 1 + round(_PARTITIONS_PER_BUSY_KEY * self.forecast.future.busy_keys(self.hashes))

    @property
    def limit(self) -> int:
        """The number beyond which the longest wait hardly falls."""
        options = [one for one in self.options if one.partitions >= self.pick.partitions]
        good = _NO_GAIN * min(one.grown_wait for one in options)
        return next(one.partitions for one in options if one.grown_wait <= good)

    @property
    def flaws(self) -> tuple[bool, ...]:
        """Whether the key misses the goal, needs luck, or leaves many records without an order."""
        is_sparse = self.keyed.null_count > _MOST_NULLS * len(self.keyed.hashes)
        return not self.pick.is_enough, not self.is_robust, is_sparse or not self.keyed.repeats

    @property
    def cost(self) -> tuple[float, ...]:
        """The partitions, or else the late records; then the records of the most frequent key."""
        price = self.pick.partitions if self.pick.is_enough else 1 - self.pick.on_time
        return price, len(self.keyed.commonest)

    def group(self, partitions: int) -> GroupPlan:
        """Return the members that the goal names, with their load and pace after the growth."""
        future, homes = self.forecast.future, self.hashes_in(partitions) % partitions
        loads, records = (
            np.bincount(homes, weights, partitions).tolist() for weights in (future.weights, None)
        )
        group = group_of(loads, future.goal.members, future.goal.assignor)
        return group.at_pace(future.pace, records)

    def hot_records(self) -> Any:
        """Return the indexes of the hottest key's records, or none if no key is hot."""
        today = self.forecast.today
        own, count = today.heaviest(self.keyed), len(today.times)
        if self.forecast.writer.is_sticky and not self.pick.is_enough:
            own = max(own, self.keyed.scattered, key=today.share_of)
        load, total = round(today.share_of(own) * count), count * today.goal.key_growth
        return own if is_hot_key(load, total, self.pick.partitions) else own[:0]

    @cached_property
    def _allowed(self) -> list[int]:
        """The numbers up to the ceiling, or up to one that gives each key its own partition."""
        future, sample = self.forecast.future, sampled(len(self.hashes))
        keys, codes = np.unique(self.hashes[sample], return_inverse=True)
        weights = np.bincount(codes, future.works(future.goal.work)[sample])
        counts, lowest = [count for count in self.counts if count >= self.fewest], weights.sum()
        # A function may divide a key, and further partitions give a member other keys.
        if self.forecast.writer.function or future.goal.members:
            return counts
        for index, count in enumerate(counts):
            loads = np.bincount(keys % count, weights)
            lowest = min(lowest, loads.max())
            is_unlucky = loads.max() > _NO_GAIN * lowest
            if (count >= self.ceiling and not is_unlucky) or np.count_nonzero(
                loads
            ) == np.count_nonzero(weights):
                return counts[: index + 1]
        return counts

    @cached_property
    def _safe_count(self) -> int | None:
        future = self.forecast.future
        counts = (count for count in self._allowed if count >= future.consumers)
        return next((count for count in counts if self._holds(count, future.padded_work)), None)

    def _holds(self, count: int, work: int) -> bool:
        if self.forecast.writer.function:  # It has no other hashes, and so no luck.
            return self.forecast.future.judge(self.hashes_in(count), count, work).is_enough
        # A multiple only divides each queue, so it cannot be worse, unless members share them.
        is_shared = self.forecast.future.goal.members > 0
        larger = [other for other in self.counts if other > count and (other % count or is_shared)]
        trials = min(_MOST_TRIALS, max(_FEWEST_TRIALS, _TRIED_RECORDS // len(self.hashes)))
        return all(self.option(other).is_enough for other in [count, *larger]) and all(
            self.forecast.future.judge(rehashed(self.hashes, seed), count, work).is_enough
            for seed in range(trials)
        )

    def _simulate(self, partitions: int) -> Option:
        today, future, keyed = self.forecast.today, self.forecast.future, self.keyed_in(partitions)
        grown = future.judge(self.hashes_in(partitions), partitions, future.goal.grown_work)
        found = grown.queues if future is today else today.run(keyed.hashes, partitions)
        counts = np.array(found.record_counts)
        scattered = np.bincount(keyed.hashes[keyed.scattered] % partitions, minlength=partitions)
        return Option(
            key=keyed.columns[0] if len(keyed.columns) == 1 else list(keyed.columns),
            partitions=partitions,
            busy=len(today.times) / found.serial_count,
            busy_at_peak=today.together.peak_count / found.peak_count,
            busy_on_backlog=len(today.times) / found.highest_load,
            longest_wait=(found if today.goal.key_growth > 1 else grown.queues).wait / SECOND,
            grown_wait=grown.queues.grown_wait / SECOND,
            is_enough=grown.is_enough,
            largest_bytes=round((counts * keyed.key_bytes + found.size_bytes).max()),
            null_keys=keyed.null_count,
            order=keyed.order,
            counts=tuple((counts - scattered).tolist()),
            load=grown.load,
            on_time=grown.on_time,
        )
