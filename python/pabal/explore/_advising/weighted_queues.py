"""The queues of the model for records that take different times, which the core does not run."""

from typing import Any

from pabal._base.libraries import library

__all__ = ["WeightedQueues"]

np = library("numpy", "numpy pyarrow")


class WeightedQueues:
    """Records in the order of their arrival, each with the partition that is its home."""

    def __init__(self, times: Any, homes: Any, partitions: int) -> None:
        # NumPy sorts small integers in linear time.
        self._order = homes.astype(np.min_scalar_type(partitions)).argsort(kind="stable")
        self._firsts = np.flatnonzero(np.diff(homes[self._order].astype(np.int64), prepend=-1))
        self._gaps = np.diff(times[self._order], prepend=0)

    def waits(self, works: Any) -> Any:
        """Return for each record the time from its arrival to the end of its work.

        This is Lindley's recursion as a running minimum. The partitions follow each other in one
        queue, with gaps in which it empties.
        """
        own, firsts = works[self._order], self._firsts
        totals = np.add.reduceat(own, firsts)
        # A gap of more than a partition's whole work changes nothing, and could overflow the sums.
        gaps = np.minimum(self._gaps, totals.repeat(np.diff(firsts, append=len(own))))
        gaps[firsts] = np.roll(totals, 1)
        balance = (np.roll(own, 1) - gaps).cumsum()
        waits = np.empty_like(own)
        waits[self._order] = balance - np.minimum.accumulate(balance) + own
        return waits

    def busiest_loads(self, weights: Any, windows: Any) -> Any:
        """Return the weight of each window's busiest partition, given each record's window."""
        own = windows[self._order]
        begins = np.diff(own, prepend=-1) != 0
        begins[self._firsts] = True
        starts, loads = np.flatnonzero(begins), np.zeros(windows[-1] + 1)
        np.maximum.at(loads, own[starts], np.add.reduceat(weights[self._order], starts))
        return loads
