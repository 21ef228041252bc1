"""Counts the records of each key, so that every key is serialized and hashed only once."""

from __future__ import annotations

import zlib
from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from numbers import Integral
from typing import Any

from pabal import _core
from pabal._base.arguments import TopicName, text, whole
from pabal._base.frame_values import python_value, text_counts
from pabal._client.partitioners import partitions_for
from pabal.display import printable
from pabal.partitioning.keys import encoded_keys, key_items
from pabal.rows.frames import library_of
from pabal.serializers import Format, Serializer
from pabal.settings import Partitioner, PartitionerName

__all__ = ["Tally", "key_list", "key_text", "tally"]

_LONGEST_TEXT, _END_LETTERS = 40, 16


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


def tally(
    keys: Iterable[object], key_serializer: Serializer | Format | None, topic: TopicName
) -> Tally:
    """Count the records of each key.

    Examples
    --------
    >>> tally(["AA", None, b"AA"], None, "flights")
    Tally(keys=['AA', None], serialized=[b'AA', None], counts=[2, 1], topic='flights')
    """
    topic = text(topic, "topic")
    if (pairs := _counted(keys)) is not None:
        data = encoded_keys([key for key, _ in pairs], key_serializer, topic)
        return _merged(pairs, data, topic)
    texts = text_counts(keys)
    given = key_list(keys, key_serializer) if texts is None else list(texts)
    kinds = set(map(type, given)) - {type(None)}
    is_text = all(issubclass(kind, str | bytes) for kind in kinds)
    # Other keys may be unhashable, or equal although their bytes differ, like 1 and 1.0.
    if not is_text and (len(kinds) > 1 or not issubclass(next(iter(kinds)), Integral)):
        counts: Counter[Any] = Counter(_as_bytes(encoded_keys(given, key_serializer, topic)))
        return Tally(list(counts), list(counts), list(counts.values()), topic)
    counts = Counter(given) if texts is None else texts
    distinct = list(counts)
    data = encoded_keys(distinct, key_serializer, topic)
    if data is distinct and len(kinds) <= 1:
        return Tally(distinct, data, list(counts.values()), topic)
    return _merged(counts.items(), data, topic)


def key_list(keys: Iterable[object], key_serializer: Serializer | Format | None) -> list[Any]:
    """Return one key for each record."""
    if (pairs := _counted(keys)) is not None:
        return [key for key, count in pairs for _ in range(count)]
    if isinstance(keys, Mapping):
        raise TypeError(
            f"keys must be a list, one column or a Counter, not {type(keys).__name__}; "
            "if it has the number of records for each key, pass collections.Counter(keys)"
        )
    given = key_items(keys, key_serializer)
    if given and key_serializer is None and all(hasattr(given[0], n) for n in ("key", "offset")):
        raise TypeError("keys must be the keys of the records, such as topic.read().keys")
    return given


def _counted(keys: Any) -> list[tuple[Any, int]] | None:
    """Return each key with its records, for a Counter or the result of ``value_counts()``."""
    library = library_of(type(keys))
    if isinstance(keys, Counter):
        distinct, counts = list(keys), list(keys.values())
    elif library == "polars" and getattr(keys, "columns", [])[1:] == ["count"]:
        distinct, counts = key_items(keys[:, 0], None), keys["count"].to_list()
    elif library == "pandas" and type(keys).__name__ == "Series" and _has_counts(keys):
        distinct, counts = key_items(keys.index, None), keys.tolist()
    else:
        return None
    pairs = zip(distinct, counts, strict=True)
    return [(key, int(count)) for key, count in pairs if whole(count, f"the count of {key!r}")]


def _has_counts(series: Any) -> bool:
    """``value_counts()`` names its result, and ``groupby().size()`` only the index."""
    is_size = series.name is None and all(series.index.names)
    return series.dtype.kind in "iu" and (series.name == "count" or is_size)


def _merged(pairs: Iterable[tuple[Any, int]], data: list[Any], topic: str) -> Tally:
    """Return the tally in which keys with the same bytes are one."""
    merged: dict[bytes | None, int] = {}
    first: list[Any] = []
    for (key, count), one in zip(pairs, _as_bytes(data), strict=True):
        if one in merged:
            merged[one] += count
        else:
            merged[one] = count
            first.append(one if isinstance(key, dict) else key)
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
    if len(text) > _LONGEST_TEXT:  # The checksum tells apart keys that differ in the middle.
        checksum = zlib.crc32(text.encode(errors="replace")) & 0xFFFFFF
        text = f"{text[:_END_LETTERS]}…{checksum:06x}…{text[-_END_LETTERS:]}"
    return printable(text) or "(empty)"
