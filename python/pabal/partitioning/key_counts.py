"""Counts the records of each key, so that every key is serialized and hashed only once."""

from __future__ import annotations

import zlib
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import repeat
from numbers import Integral
from typing import Any, NamedTuple

from pabal import _core
from pabal._base.frame_values import python_value, text_counts
from pabal.display import printable
from pabal.partitioning.keys import encoded_keys, key_items
from pabal.serializers import Format, Serializer
from pabal.settings import PartitionerName

__all__ = ["Origin", "Sends", "Tally", "key_text", "merged", "summed", "tally", "tally_of_counts"]

_LONGEST_TEXT, _END_LETTERS = 40, 16
_MOST_SENDS = 2_000_000  # For counted keys. Beyond this, a send stands for several records.


class Sends(NamedTuple):
    """The records in the order in which a producer gets them."""

    rows: Sequence[int]  # Each record's row in the tally.
    values: Iterable[bytes | None]
    measures: Mapping[str, Sequence[float]] = {}  # Like a tally's, but for each record.
    counts: Sequence[int] | None = None  # The records that each stands for, if not one.


class Origin(NamedTuple):
    """The topic from which keys were read."""

    partition_count: int
    partitioner: PartitionerName  # The likeliest.
    homes: list[int]  # The partition of each row.
    is_sampled: bool
    has_own_keys: bool = True  # Otherwise the keys are made of fields of the values.


@dataclass(frozen=True)
class Tally:
    """Keys with their records, in lists of the same order.

    There is a row for each key that differs once serialized. A key that was read from a topic has a
    row for each of its partitions.

    Attributes
    ----------
    keys : list
        Each key as it was given if it is a str, bytes or an integer; otherwise as bytes. A key that
        was read with a schema is JSON.
    serialized : list
        What the producer would hash.
    counts : list of int
        The number of records.
    topic : str
        The name that a callable partitioner gets.
    sends : callable
        Returns the single records.
    originals : list or None
        What the serializer was given, where `keys` lacks it.
    measures : dict of str to list
        The ``"weight"`` and the ``"size"`` of each row's records, if they were asked for.
    unit : str
        What the weights measure; empty without them.
    """

    keys: list[Any]
    serialized: list[Any]
    counts: list[int]
    topic: str
    sends: Callable[[], Sends] = field(compare=False, repr=False)
    originals: list[Any] | None = field(default=None, compare=False, repr=False)
    measures: Mapping[str, list[float]] = field(default_factory=dict, repr=False)
    unit: str = field(default="", repr=False)
    origin: Origin | None = field(default=None, repr=False)


def tally(keys: Any, key_serializer: Serializer | Format | None, topic: str) -> Tally:
    """Count the records of each key, given one key for each record.

    Examples
    --------
    >>> tally(["AA", None, b"AA"], None, "flights")
    Tally(keys=['AA', None], serialized=[b'AA', None], counts=[2, 1], topic='flights')
    """
    texts = text_counts(keys)
    given = _key_list(keys, key_serializer) if texts is None else list(texts)
    kinds = set(map(type, given)) - {type(None)}
    is_text = all(issubclass(kind, str | bytes) for kind in kinds)
    # Other keys may be unhashable, or equal although their bytes differ, like 1 and 1.0.
    if not is_text and (len(kinds) > 1 or not issubclass(next(iter(kinds)), Integral)):
        sent = _as_bytes(encoded_keys(given, key_serializer, topic))
        counts: Counter[Any] = Counter(sent)
        distinct = list(counts)

        def sends_of_bytes() -> Sends:
            return Sends(_indexes(sent, distinct), repeat(None))

        originals = list(dict(zip(sent, given, strict=True)).values())
        return Tally(distinct, distinct, list(counts.values()), topic, sends_of_bytes, originals)
    counts = Counter(given) if texts is None else texts
    distinct = list(counts)
    data = encoded_keys(distinct, key_serializer, topic)

    def sends() -> Sends:
        each = given if texts is None else key_items(keys, None)
        return Sends(_indexes(each, distinct), repeat(None))

    if data is distinct and len(kinds) <= 1:
        return Tally(distinct, data, list(counts.values()), topic, sends)
    return merged(Tally(distinct, data, list(counts.values()), topic, sends))


def tally_of_counts(
    pairs: list[tuple[Any, int]], key_serializer: Serializer | Format | None, topic: str
) -> Tally:
    """Return the tally of keys that are already counted."""
    keys, counts = [key for key, _ in pairs], [count for _, count in pairs]

    def sends() -> Sends:
        step = -(-sum(counts) // _MOST_SENDS)
        rows, parts = list[int](), list[int]()
        for row, count in enumerate(counts):
            whole, rest = divmod(count, step)
            parts += [step] * whole + [rest] * bool(rest)
            rows += [row] * (len(parts) - len(rows))
        return Sends(rows, repeat(None), counts=parts if step > 1 else None)

    return merged(Tally(keys, encoded_keys(keys, key_serializer, topic), counts, topic, sends))


def merged(found: Tally) -> Tally:
    """Return the tally in which keys with the same bytes are one."""
    data, keys, counts = _as_bytes(found.serialized), found.keys, found.counts
    measures, sends = found.measures, found.sends
    if len(distinct := list(dict.fromkeys(data))) < len(data):
        rows = _indexes(data, distinct)
        firsts = dict(zip(reversed(data), reversed(keys), strict=True))
        keys, counts = [firsts[one] for one in distinct], summed(rows, counts, len(distinct))
        measures = {name: summed(rows, own, len(distinct)) for name, own in measures.items()}

        def sends() -> Sends:
            each = found.sends()
            return each._replace(rows=[rows[row] for row in each.rows])

    if set(map(type, keys)) <= {str, bytes, int, type(None)}:
        return Tally(keys, distinct, counts, found.topic, sends, None, measures)
    pairs = zip(keys, distinct, strict=True)
    plain = [one if isinstance(key, dict) else python_value(key) for key, one in pairs]
    return Tally(plain, distinct, counts, found.topic, sends, keys, measures)


def summed(rows: Iterable[int], numbers: Iterable[Any], row_count: int) -> list[Any]:
    """Return the sum of the numbers for each row.

    Examples
    --------
    >>> summed([0, 2, 0], [5, 6, 7], 3)
    [12, 0, 6]
    """
    sums = [0] * row_count
    for row, number in zip(rows, numbers, strict=False):
        sums[row] += number
    return sums


def _key_list(keys: Any, key_serializer: Serializer | Format | None) -> list[Any]:
    given = key_items(keys, key_serializer)
    if given and key_serializer is None and all(hasattr(given[0], n) for n in ("key", "offset")):
        raise TypeError("pass the topic, or the keys of the records, such as topic.read().keys")
    return given


def _indexes(items: Iterable[Any], distinct: Sequence[Any]) -> list[int]:
    return list(map(dict(zip(distinct, range(len(distinct)), strict=True)).__getitem__, items))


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
