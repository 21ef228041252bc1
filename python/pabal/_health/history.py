"""An hour of the lag of all groups, in bounded memory."""

from array import array
from collections.abc import Hashable, Mapping
from dataclasses import dataclass
from math import isnan, nan
from typing import NamedTuple

__all__ = ["KEPT_SECONDS", "LagHistory", "LagPoint"]

KEPT_SECONDS = 3600.0
# Up to each age, one sample is kept for every so many seconds: at most 330 in all.
_STEPS = ((120.0, 1.0), (600.0, 5.0), (KEPT_SECONDS, 30.0))
_LARGEST = 2**63 - 1

Figures = tuple[int | None, float | None]  # Records and seconds.


class LagPoint(NamedTuple):
    """The lag of a group at a time in seconds since 1970. None stands for unknown."""

    time: float
    records: int | None
    seconds: float | None


class _Sample(NamedTuple):
    time: float
    columns: dict[Hashable, int]  # Shared with the previous sample while the groups are the same.
    records: array[int]
    seconds: array[float]


@dataclass(frozen=True)
class LagHistory:
    """Samples of the lag, which take 12 bytes for each group, and thin out with their age.

    Examples
    --------
    >>> LagHistory().after(100.0, {"kitchen": (7, 1.5)}).of("kitchen")
    [LagPoint(time=100.0, records=7, seconds=1.5)]
    """

    samples: tuple[_Sample, ...] = ()

    def after(self, time: float, lags: Mapping[Hashable, Figures]) -> LagHistory:
        """Return the history with the records and seconds of each group at a later time."""
        columns = {name: column for column, name in enumerate(lags)}
        if self.samples and self.samples[-1].columns == columns:
            columns = self.samples[-1].columns
        records = array("q", (-1 if n is None else min(n, _LARGEST) for n, _ in lags.values()))
        seconds = array("f", (nan if age is None else age for _, age in lags.values()))
        kept: dict[tuple[float, float], _Sample] = {}
        for sample in (*self.samples, _Sample(time, columns, records, seconds)):
            step = next((step for age, step in _STEPS if 0 <= time - sample.time <= age), None)
            if step:
                kept[step, sample.time // step] = sample
        return LagHistory(tuple(kept.values()))

    def of(self, group: Hashable, since: float = 0.0) -> list[LagPoint]:
        """Return the points of a group, the oldest first."""
        return [
            LagPoint(
                time,
                None if records[column] < 0 else records[column],
                None if isnan(seconds[column]) else seconds[column],
            )
            for time, columns, records, seconds in self.samples
            if time >= since and (column := columns.get(group)) is not None
        ]
