"""Says what a result is about, so that it can be read without the call that made it."""

from pabal._keys.placement import HASHES, explain
from pabal._partitioning.placing import Placed

__all__ = ["fitting_hash", "subject_of", "subject_text"]

_UNNAMED = "topic"  # The name that a partitioner gets if the user has given none.
_PROBED_KEYS = 2000


def subject_of(placed: Placed, *, has_partitioner: bool = True) -> str:
    """Return the topic, the key, the weight and the partitioner, as far as they have names."""
    return subject_text(
        "" if placed.topic == _UNNAMED and not placed.is_read else placed.topic,
        " + ".join(placed.columns) or ("as in the topic" if placed.is_read else ""),
        placed.unit,
        _partitioner(placed) if has_partitioner else "",
    )


def subject_text(topic: str, key: str, weight: str, partitioner: str) -> str:
    """Return the names that are not empty, each with its label.

    Examples
    --------
    >>> subject_text("orders", "shop", "", "java")
    'topic: orders · key: shop · partitioner: java'
    """
    names = {"topic": topic, "key": key, "weight": weight, "partitioner": partitioner}
    return " · ".join(f"{label}: {name}" for label, name in names.items() if name)


def _partitioner(placed: Placed) -> str:
    if placed.partitioner:
        return placed.partitioner
    # The bytes of fields say nothing about the hash of the records' own keys.
    name, _ = ("", False) if placed.columns else fitting_hash(placed)
    return f"that of the producers{name and f' (fits {name})'}"


def fitting_hash(placed: Placed) -> tuple[str, bool]:
    """Return the hash that explains where a topic has its keys, and whether the topic grew."""
    step = len(placed.serialized) // _PROBED_KEYS + 1
    rows = zip(placed.serialized[::step], placed.partitions[::step], strict=True)
    placement = explain([(key, at or 0) for key, at in rows if key], placed.partition_count)
    if not (rules := placement.rules) or not placement.is_certain:
        return "", False
    names = dict.fromkeys(HASHES[one.partitioner][0] for one in rules if one.partition_count > 1)
    return " and ".join(names), rules[-1].partition_count < placed.partition_count
