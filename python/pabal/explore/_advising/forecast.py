"""The traffic after the growth, by which a choice is judged."""

from dataclasses import dataclass, replace
from typing import Any

from pabal.explore._advising.arrivals import random_times
from pabal.explore._advising.hashing import Writer
from pabal.explore._advising.model import SECOND, Keyed, Model, np

_DRAWS = 100_000
_MOST_COPIED = 20_000_000
_DAY = 86_400 * SECOND


@dataclass(frozen=True, eq=False)
class Forecast:
    """The records of today, and those that the growth makes of them."""

    writer: Writer
    today: Model
    future: Model
    sources: Any = None  # For each future record, the index of the record that it repeats.
    copies: Any = None  # Which copy of that record's key it has; 0 is the key itself.

    def hashes(self, keyed: Keyed) -> Any:
        """Return the hash of each future record."""
        if self.future is self.today:
            return keyed.hashes
        hashes, copies = keyed.hashes[self.sources], self.copies
        if self.writer.arrivals.rate:
            # Keys that a sample has once stand for those that it lacks (Good and Turing).
            keys, counts = np.unique(keyed.hashes, return_counts=True)
            copies = np.where(counts[keys.searchsorted(hashes)] == 1, np.arange(_DRAWS), copies)
        hashes = np.where(copies, rehashed(hashes, copies), hashes)
        scattered = np.isin(self.sources, keyed.scattered)
        hashes[scattered] = self.writer.own_choices(self.future.only(scattered))
        return hashes


def forecast_of(writer: Writer, today: Model) -> Forecast:
    """Return the forecast. Busier keys need no further records, because they multiply the work."""
    factor = today.goal.key_growth
    if rate := writer.arrivals.rate and writer.arrivals.rate * factor:
        chance, times = np.random.RandomState(1), random_times(_DRAWS, rate)
        # The rows are already shuffled. Drawing each equally often keeps chance from adding skew.
        sources = chance.permutation(_DRAWS) % len(today.times)
        copies = chance.randint(factor, size=_DRAWS)
    elif factor > 1:
        times, sources, copies = _overlaid_days(today.times, factor)
    else:
        return Forecast(writer, today, today)
    future = replace(today.only(sources), times=times, given_rate=rate)
    return Forecast(writer, today, future, sources, copies)


def rehashed(hashes: Any, seeds: Any) -> Any:
    """Return the hashes that the keys might have under other names."""
    factors = np.random.RandomState(2).randint(2**32, size=np.max(seeds) + 1, dtype=np.uint32)
    mixed = hashes * (factors | 1)[seeds]
    mixed >>= 8  # The low bits of a product mix badly.
    return mixed


def _overlaid_days(times: Any, factor: int) -> tuple[Any, Any, Any]:
    """Lay so many days over each other: their daily peaks add up, but one key's bursts do not."""
    days = (np.diff(times // _DAY, prepend=0) > 0).cumsum()
    repeats = -(-factor // max(1, int(days[-1])))
    if (repeats - 1) * len(times) > _MOST_COPIED:
        raise ValueError(
            f"new_keys would copy these {len(times):,} records {repeats:,} times: "
            "pass fewer rows, a smaller growth, or rate="
        )
    days, copies = np.divmod(days * repeats + np.arange(repeats)[:, None], factor)
    overlaid = (days * _DAY + times % _DAY).ravel()
    order = overlaid.argsort(kind="stable")
    return overlaid[order], order % len(times), copies.ravel()[order]
