"""When a partition or a key counts as hot."""

from collections.abc import Sequence

__all__ = ["HOT", "MOST_HOT_KEYS", "is_hot_key", "skew_of"]

# A partition with this multiple of the mean is drawn as hot.
HOT = 1.5
MOST_HOT_KEYS = 100


def is_hot_key(records: float, total: float, partitions: int) -> bool:
    """Return whether a key has more than a partition's even share, kept between 1% and 25%.

    Without these bounds, no key would be hot in one partition, and every key in very many.
    """
    return records > 1 and records * min(max(partitions, 4), MOST_HOT_KEYS) > total


def skew_of(counts: Sequence[float], scattered: int = 0) -> float:
    """Divide the largest count by the mean. ``scattered`` further records are spread evenly."""
    records = sum(counts) + scattered
    return (max(counts) * len(counts) + scattered) / records if records else 1.0
