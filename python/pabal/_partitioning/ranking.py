"""The largest keys of all partitions, from which the sentences of a picture are made."""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from itertools import repeat
from typing import Any

from pabal import _core
from pabal._partitioning.filling import Bar, KeyPart, RankedKey, Ranking
from pabal._partitioning.skew import MOST_HOT_KEYS

__all__ = ["ranking_of", "ranking_of_bars"]

_RANKED = MOST_HOT_KEYS + 2  # The missing and the empty key may be left out.


def ranking_of(
    columns: Sequence[Sequence[Any]], partitions: Sequence[int | None], *, may_split: bool
) -> Ranking:
    """Return the ranking of all keys. The first two arguments are those of `filling_of`."""
    rows: Iterable[int] = range(len(partitions))
    if not may_split:
        _, rows = _core.largest(repeat(0), columns[2], _RANKED).get(0, (0, []))
    parts = ((KeyPart(*(column[row] for column in columns)), partitions[row]) for row in rows)
    return Ranking(_ranked((part, index) for part, index in parts if index is not None))


def ranking_of_bars(bars: Sequence[Bar], counts: Sequence[int]) -> Ranking:
    """Return the ranking of the keys that bars name. ``counts`` has the size of each partition."""
    read = {bar.partition for bar in bars if bar.is_read}
    return Ranking(
        _ranked((part, bar.partition) for bar in bars for part in bar.keys),
        frozenset(bar.partition for bar in bars if bar.key_count is None),
        max((count for index, count in enumerate(counts) if index not in read), default=0),
    )


def _ranked(parts: Iterable[tuple[KeyPart, int]]) -> tuple[RankedKey, ...]:
    places = defaultdict[Any, list[tuple[KeyPart, int]]](list)
    for part, index in parts:
        if part.serialized is not None:
            places[part.serialized].append((part, index))
    totals = {key: sum(part.records for part, _ in own) for key, own in places.items()}
    return tuple(
        RankedKey(
            places[key][0][0]._replace(records=totals[key]),
            tuple(index for _, index in places[key]),
        )
        for key in sorted(totals, key=totals.__getitem__, reverse=True)[:_RANKED]
    )
