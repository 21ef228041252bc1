"""Tells whether added partitions explain why some keys are in several partitions."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from pabal._client.producing.partitioners import partitions_for
from pabal._client.settings import PartitionerName
from pabal._keys.placement import HASHES

_MOST_SIZES = 4  # A topic that has grown more often fits too much by chance.
_MOST_TRIED = 1000  # Earlier numbers of partitions.
_MOST_CHANCE = 0.01

_Place = tuple[bytes, int]  # A key, and a partition that has it.


class Growth(NamedTuple):
    """One partitioner, and the numbers of partitions with which it has placed all keys."""

    partitioner: PartitionerName
    partition_counts: list[int]  # Ascending.
    is_certain: bool  # Chance is unlikely to give such a fit.


def growth_in(
    places: list[_Place], partition_count: int, others: Sequence[_Place] = ()
) -> Growth | None:
    """Return the simplest growth up to this number of partitions that explains all places.

    It has to explain the ``others`` too, but only those in an earlier place make it more certain.

    Examples
    --------
    >>> keys = [b"%d" % number for number in range(40)]
    >>> places = [pair for count in (3, 4) for pair in zip(keys, partitions_for(keys, count))]
    >>> growth_in(places, 6)
    Growth(partitioner='java', partition_counts=[3, 4], is_certain=True)
    """
    fits = [(name, _counts(name, [*places, *others], partition_count)) for name in HASHES]
    name, counts = min(fits, key=lambda fit: len(fit[1]) or _MOST_SIZES + 1)
    if not counts:
        return None
    homes = partitions_for([key for key, _ in others], counts[-1], partitioner=name)
    earlier = (place for place, home in zip(others, homes, strict=True) if place[1] != home)
    # How many of the choices that were tried would fit keys that lie anywhere.
    chance = (1 - (1 - 1 / counts[-1]) ** len(counts)) ** len({*places, *earlier})
    chance *= len(HASHES) * partition_count ** len(counts)
    return Growth(name, counts, chance < _MOST_CHANCE)


def _counts(name: PartitionerName, places: list[_Place], partition_count: int) -> list[int]:
    keys, rest = sorted({key for key, _ in places}), set(places)
    counts: list[int] = []
    explained = {
        count: set(zip(keys, partitions_for(keys, count, partitioner=name), strict=True))
        for count in range(partition_count, 0, -1)[:_MOST_TRIED]
    }
    while rest and len(counts) < _MOST_SIZES:
        counts.append(max(explained, key=lambda count: len(rest & explained[count])))
        rest -= explained[counts[-1]]
    return [] if rest else sorted(counts)
