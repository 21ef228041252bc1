"""Which keys fill which partition: the numbers that the drawing of keys shows."""

from __future__ import annotations

import heapq
from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple

from pabal.partitioning.lanes import fullest
from pabal.partitioning.skew import skew_of

__all__ = [
    "FEW_BARS",
    "MOST_KEYS",
    "Bar",
    "Filling",
    "KeyPart",
    "amount_text",
    "bar_of",
    "filling_from",
    "filling_of",
]

MOST_KEYS = 8  # The most that a bar names.
FEW_BARS = 12  # Drawn of a topic whose partitions do not all fit.


class KeyPart(NamedTuple):
    """The records that one key has in one partition."""

    key: Any  # As the user gave it.
    serialized: bytes | str | None
    records: int
    move: str = ""  # Where it goes or comes from when partitions are added, in words.


class Bar(NamedTuple):
    """A partition with its largest keys."""

    partition: int
    records: int
    keys: tuple[KeyPart, ...] = ()  # The largest first.
    key_count: int | None = None  # None if the keys are estimated from a sample.
    is_exact: bool = True  # Otherwise `records` is an upper bound.
    is_read: bool = True  # Otherwise nothing is known of its keys.
    moving: int = 0  # The records whose key moves when partitions are added.
    reader: str = ""  # The member of a group that reads it; empty if no group is drawn.
    progress: str = ""  # The group's position and lag in words.
    lag: int = 0


class Filling(NamedTuple):
    """All partitions' sizes, and the bars of those that are drawn, from top to bottom."""

    counts: tuple[int, ...]
    bars: tuple[Bar, ...]
    scattered: tuple[KeyPart, ...] = ()  # The largest keys that do not decide a partition.
    scattered_count: int = 0  # The records of all such keys, which are not in `counts`.
    sample_count: int = 0  # The records from which keys are estimated, if any are.
    is_chosen: bool = False  # Whether the user has named the partitions to draw.
    unit: str = ""  # What the numbers measure, if they are weights instead of records.

    @property
    def records(self) -> int:
        """The number of records, including the scattered ones."""
        return sum(self.counts) + self.scattered_count

    @property
    def skew(self) -> float:
        """Records of the fullest partition divided by the mean."""
        return skew_of(self.counts, self.scattered_count)


def filling_of(
    entries: Iterable[tuple[Any, Any, Any]],
    partitions: Sequence[int | None],
    counts: Sequence[Any],
    most_bars: int = FEW_BARS,
) -> Filling:
    """Return the filling for counted keys.

    Parameters
    ----------
    entries : iterable
        The key, its serialized form and its records, once for each partition that it is in.
    partitions : sequence
        The partition of each entry; None if its records are scattered.
    counts : sequence of int
        The records of each partition.
    most_bars : int
        The partitions that are drawn if not all fit.
    """
    drawn = sorted(fullest(counts), key=lambda partition: -counts[partition])
    drawn = drawn if len(drawn) == len(counts) else drawn[:most_bars]
    own: dict[int | None, list[tuple[Any, Any, int]]] = {index: [] for index in [*drawn, None]}
    for entry, partition in zip(entries, partitions, strict=True):
        if partition in own:
            own[partition].append(entry)
    scattered = bar_of(-1, own[None])
    bars = tuple(bar_of(index, own[index]) for index in drawn)
    return Filling(tuple(counts), bars, scattered.keys, scattered.records)


def filling_from(
    counts: Sequence[int], key_counts: Sequence[int], largest: Sequence[tuple[Any, Any, int, int]]
) -> Filling:
    """Return the filling if only the largest keys are known: entries with their partitions."""
    known = filling_of([entry[:3] for entry in largest], [entry[3] for entry in largest], counts)
    bars = (
        bar._replace(records=counts[bar.partition], key_count=key_counts[bar.partition])
        for bar in known.bars
    )
    return known._replace(bars=tuple(bars))


def amount_text(amount: float) -> str:
    """Return a number of records, or a weight.

    Examples
    --------
    >>> amount_text(12_000), amount_text(1234.5678), amount_text(0.123456)
    ('12,000', '1,235', '0.123')
    """
    return f"{amount:,.0f}" if amount >= 100 else f"{amount:.3g}"


def bar_of(partition: int, entries: Sequence[tuple[Any, Any, int]]) -> Bar:
    """Return the bar of a partition that has exactly these entries of `filling_of`."""
    largest = heapq.nlargest(MOST_KEYS, entries, key=lambda entry: entry[2])
    records = sum(entry[2] for entry in entries)
    return Bar(partition, records, tuple(KeyPart(*entry) for entry in largest), len(entries))
