"""Chooses offsets of a large topic, so that each partition keeps its weight."""

import math


def offset_count(ranges: dict[int, range]) -> int:
    """Return the number of offsets in all partitions."""
    return sum(map(len, ranges.values()))


def newest_share(ranges: dict[int, range], count: int) -> dict[int, range]:
    """Return about ``count`` offsets: the same share of each partition, from its end.

    Examples
    --------
    >>> newest_share({0: range(30), 1: range(10)}, 4)
    {0: range(27, 30), 1: range(9, 10)}
    """
    share = min(1, max(1, count) / max(1, offset_count(ranges)))
    return {index: span[-math.ceil(len(span) * share) :] for index, span in ranges.items()}
