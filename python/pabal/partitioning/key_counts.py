"""Counts the records of each key, so that every key is serialized and hashed only once."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from numbers import Integral
from typing import Any

from pabal import _core
from pabal._base.arguments import whole
from pabal._base.frame_values import column_items, python_value, text_counts
from pabal._client.partitioners import partitions_for, serialized_keys
from pabal.serializers import Format, Serializer
from pabal.settings import Partitioner, PartitionerName

__all__ = ["Tally", "key_list", "key_text", "tally"]

_LONGEST_TEXT = 40


@dataclass(frozen=True)
class Tally:
    """The keys that differ once serialized, in three lists of the same order.

    Attributes
    ----------
    keys : list
        Each key as it was given if it is a str, bytes or an integer; otherwise as bytes.
    serialized : list
        What the producer would hash.
    counts : list of int
        The number of records.
    topic : str
        The name that a callable partitioner gets.
    """

    keys: list[Any]
    serialized: list[Any]
    counts: list[int]
    topic: str

    def places(self, count: int, partitioner: PartitionerName | Partitioner) -> list[int | None]:
        """Return the partition of each key in a topic with ``count`` partitions."""
        return partitions_for(self.serialized, count, partitioner=partitioner, topic=self.topic)


def tally(keys: Iterable[object], key_serializer: Serializer | Format | None, topic: str) -> Tally:
    """Count the records of each key.

    Examples
    --------
    >>> tally(["AA", None, b"AA"], None, "flights")
    Tally(keys=['AA', None], serialized=[b'AA', None], counts=[2, 1], topic='flights')
    """
    if isinstance(keys, Counter):
        counts = _checked(keys)
        return _merged(counts, serialized_keys(list(counts), key_serializer, topic), topic)
    texts = text_counts(keys)
    given = key_list(keys, key_serializer) if texts is None else list(texts)
    kinds = set(map(type, given)) - {type(None)}
    is_text = all(issubclass(kind, str | bytes) for kind in kinds)
    # Other keys may be unhashable, or equal although their bytes differ, like 1 and 1.0.
    if not is_text and (len(kinds) > 1 or not issubclass(next(iter(kinds)), Integral)):
        counts = Counter(_as_bytes(serialized_keys(given, key_serializer, topic)))
        return Tally(list(counts), list(counts), list(counts.values()), topic)
    counts = Counter(given) if texts is None else texts
    distinct = list(counts)
    data = serialized_keys(distinct, key_serializer, topic)
    if data is distinct and len(kinds) <= 1:
        return Tally(distinct, data, list(counts.values()), topic)
    return _merged(counts, data, topic)


def key_list(keys: Iterable[object], key_serializer: Serializer | Format | None) -> list[Any]:
    """Return one key for each record."""
    if isinstance(keys, Counter):
        return list(_checked(keys).elements())
    if isinstance(keys, Mapping):
        raise TypeError(
            f"keys must be a list, one column or a Counter, not {type(keys).__name__}; "
            "if it has the number of records for each key, pass collections.Counter(keys)"
        )
    given = column_items(keys, "keys", keeps_nan=key_serializer is not None)
    if given and key_serializer is None and all(hasattr(given[0], n) for n in ("key", "offset")):
        raise TypeError("keys must be the keys of the records, such as topic.read().keys")
    return given


def _checked(counts: Counter[Any]) -> Counter[Any]:
    """Return the keys that have records."""
    return +Counter({key: whole(one, f"the count of {key!r}") for key, one in counts.items()})


def _merged(counts: Counter[Any], data: list[Any], topic: str) -> Tally:
    """Return the tally in which keys with the same bytes are one."""
    merged: dict[bytes | None, int] = {}
    first: list[Any] = []
    for (key, count), one in zip(counts.items(), _as_bytes(data), strict=True):
        if one in merged:
            merged[one] += count
        else:
            merged[one] = count
            first.append(key)
    if not set(map(type, first)) <= {str, bytes, int, type(None)}:
        first = list(map(python_value, first))
    return Tally(first, list(merged), list(merged.values()), topic)


def _as_bytes(keys: list[Any]) -> list[bytes | None]:
    return [key if type(key) is bytes else _core.bytes_of(key, "key") for key in keys]


def key_text(key: object) -> str:
    r"""Return a key for a table or a label: short and printable.

    Examples
    --------
    >>> print(*map(key_text, ["AA", b"\x00\xff", "", None, 7]))
    AA \x00\xff (empty) (no key) 7
    """
    if key is None:
        return "(no key)"
    text = key.decode(errors="backslashreplace") if isinstance(key, bytes) else str(key)
    shown = "".join(one if one.isprintable() else ascii(one)[1:-1] for one in text[:_LONGEST_TEXT])
    return f"{shown}…" if len(text) > _LONGEST_TEXT else shown or "(empty)"
