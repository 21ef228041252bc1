"""Which keys fill which partition: the numbers that the drawing of keys shows."""

import heapq
from collections.abc import Sequence
from typing import Any, NamedTuple

from pabal import _core
from pabal._partitioning.lanes import fullest
from pabal._partitioning.skew import skew_of

__all__ = [
    "FEW_BARS",
    "MOST_KEYS",
    "Bar",
    "Filling",
    "KeyPart",
    "RankedKey",
    "Ranking",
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
    row: int = -1  # Its index among all keys, if they were placed.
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


class RankedKey(NamedTuple):
    """A key with its records in all its partitions."""

    part: KeyPart
    partitions: tuple[int, ...]


class Ranking(NamedTuple):
    """The largest keys of all partitions, whether these are drawn or not."""

    keys: tuple[RankedKey, ...]  # The largest first, with every hot key that is known.
    estimated: frozenset[int] = frozenset()  # The partitions that were sampled.
    unread: int = 0  # The records of the fullest partition whose keys are unknown.


class Filling(NamedTuple):
    """All partitions' sizes, and the bars of those that are drawn, from top to bottom."""

    counts: tuple[int, ...]
    bars: tuple[Bar, ...]
    scattered: tuple[KeyPart, ...] = ()  # The largest keys that do not decide a partition.
    scattered_count: int = 0  # The records of all such keys, which are not in `counts`.
    sample_count: int = 0  # The records from which keys are estimated, if any are.
    is_chosen: bool = False  # Whether the user has named the partitions to draw.
    unit: str = ""  # What the numbers measure, if they are weights instead of records.
    ranking: Ranking | None = None  # None if only the keys of the bars are known.
    subject: str = ""  # The topic, the key and the partitioner, in words.

    @property
    def records(self) -> int:
        """The number of records, including the scattered ones."""
        return sum(self.counts) + self.scattered_count

    @property
    def skew(self) -> float:
        """Records of the fullest partition divided by the mean."""
        return skew_of(self.counts, self.scattered_count)


def filling_of(
    columns: Sequence[Sequence[Any]],
    partitions: Sequence[int | None],
    counts: Sequence[Any],
    most_bars: int = FEW_BARS,
) -> Filling:
    """Return the filling for counted keys.

    Parameters
    ----------
    columns : three sequences
        The keys, their serialized forms and their records, with a row for each key in each of its
        partitions.
    partitions : sequence
        The partition of each row; None if its records are scattered.
    counts : sequence of int
        The records of each partition.
    most_bars : int
        The partitions that are drawn if not all fit.
    """
    drawn = sorted(fullest(counts), key=lambda partition: -counts[partition])
    drawn = drawn if len(drawn) == len(counts) else drawn[:most_bars]
    largest = _core.largest(partitions, columns[2], MOST_KEYS)
    *sums, scattered_count = _core.summed(partitions, columns[2], len(counts) + 1)

    def parts(partition: int | None) -> tuple[KeyPart, ...]:
        _, rows = largest.get(partition, (0, []))
        return tuple(KeyPart(*(column[row] for column in columns)) for row in rows)

    bars = tuple(Bar(at, sums[at], parts(at), largest.get(at, (0,))[0]) for at in drawn)
    return Filling(tuple(counts), bars, parts(None), scattered_count)


def filling_from(
    counts: Sequence[int], key_counts: Sequence[int], largest: Sequence[tuple[Any, ...]]
) -> Filling:
    """Return the filling if only the largest keys are known: `KeyPart`s with their partitions."""
    *columns, partitions = zip(*largest, strict=True) if largest else [()] * 4
    known = filling_of(columns, partitions, counts)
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
    """Return the bar of a partition that has exactly these keys, serialized forms and records."""
    largest = heapq.nlargest(MOST_KEYS, entries, key=lambda entry: entry[2])
    records = sum(entry[2] for entry in entries)
    return Bar(partition, records, tuple(KeyPart(*entry) for entry in largest), len(entries))
