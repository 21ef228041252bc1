"""Values over time and distributions of delays, in bounded memory."""

import math
import operator
from collections import Counter
from collections.abc import Callable
from copy import copy
from itertools import accumulate, batched
from typing import NamedTuple, Self

__all__ = ["Delays", "Series", "Steps"]

_SHORTEST_STEP = 0.1  # Seconds.
_MOST_STEPS = 4096
_SHORTEST_DELAY = 1e-4
_BUCKET_WIDTH = math.log(1.02)  # So a percentile is right within 1%.
_MOST_PARTS = 8  # For the distribution of a batch whose records were sent within one step.


class Steps(NamedTuple):
    """The steps into which a duration is cut."""

    width: float
    total: int

    @classmethod
    def of(cls, duration: float) -> Self:
        """Return the shortest steps of which there are not too many."""
        width = _SHORTEST_STEP
        while duration / width >= _MOST_STEPS:
            width *= 2
        return cls(width, int(duration / width) + 1)


class Series:
    """A sum, or another combination, of the values in each step. The steps grow with the time."""

    def __init__(self, combine: Callable[[float, float], float] = operator.add) -> None:
        self.width = _SHORTEST_STEP
        self._combine = combine
        self._values: list[float] = []

    def __copy__(self) -> Series:
        other = Series(self._combine)
        other.width, other._values = self.width, self._values.copy()
        return other

    def add(self, time: float, value: float) -> None:
        """Combine a value with those of its step."""
        while (index := max(int(time / self.width), 0)) >= _MOST_STEPS:
            self._widen()
        values = self._values
        if index >= len(values):
            values += [0] * (index + 1 - len(values))
        values[index] = self._combine(values[index], value)

    def values(self, steps: Steps) -> list[float]:
        """Return the value of each step; 0 where there is none."""
        own = copy(self)
        while own.width < steps.width:
            own._widen()
        return (own._values + [0] * steps.total)[: steps.total]

    def sums(self, steps: Steps) -> list[float]:
        """Return the sum of all values until the end of each step."""
        return list(accumulate(self.values(steps)))

    def _widen(self) -> None:
        self.width *= 2
        pairs = batched([*self._values, *[0] * (len(self._values) % 2)], 2, strict=True)
        self._values = [self._combine(*pair) for pair in pairs]


class Delays:
    """The delays of records.

    Attributes
    ----------
    longest : Series
        The longest delay of the records that were sent in each step.
    """

    def __init__(self) -> None:
        self.longest = Series(max)
        self._buckets = Counter[int]()
        self._longest = 0.0

    def __copy__(self) -> Delays:
        other = Delays()
        other.longest, other._buckets = copy(self.longest), self._buckets.copy()
        other._longest = self._longest
        return other

    def add(self, count: int, sent: tuple[float, float], done: tuple[float, float]) -> None:
        """Add records that were sent, and were done, evenly between a first and a last time."""
        if count == 1:  # The usual case with many requests, in which the cost matters.
            self._add_alike(1, sent[0], done[0] - sent[0], done[0] - sent[0])
            return
        span = sent[1] - sent[0]
        first, growth = done[0] - sent[0], done[1] - done[0] - span
        is_alike = abs(growth) <= first * _BUCKET_WIDTH
        parts = min(
            count, 1 + int(2 * span / self.longest.width) + (0 if is_alike else _MOST_PARTS)
        )
        for part in range(parts):
            begin, end = count * part // parts, count * (part + 1) // parts
            share, middle = (at / (count - 1 or 1) for at in (begin, (begin + end - 1) / 2))
            delays = first + growth * share, first + growth * middle
            self._add_alike(end - begin, sent[0] + span * share, *delays)

    def summary(self) -> tuple[float | None, float | None, float | None]:
        """Return the median, the 99th percentile and the longest delay."""
        if not self._buckets:
            return None, None, None
        return self._percentile(0.5), self._percentile(0.99), self._longest

    def _add_alike(self, count: int, sent: float, longest: float, typical: float) -> None:
        longest = max(longest, _SHORTEST_DELAY)
        self.longest.add(sent, longest)
        self._longest = max(self._longest, longest)
        self._buckets[round(math.log(max(typical, _SHORTEST_DELAY)) / _BUCKET_WIDTH)] += count

    def _percentile(self, share: float) -> float:
        buckets, wanted = sorted(self._buckets), share * self._buckets.total()
        counts = accumulate(self._buckets[bucket] for bucket in buckets)
        found = next(one for one, count in zip(buckets, counts, strict=True) if count >= wanted)
        return min(math.exp(found * _BUCKET_WIDTH), self._longest)
