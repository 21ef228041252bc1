"""Counts the records of each key, so that every key is serialized and hashed only once."""

import sys
import zlib
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from itertools import repeat
from numbers import Integral
from typing import Any, NamedTuple

from pabal import _core
from pabal._base.display import printable
from pabal._client.serializing.frame_values import is_instance, python_value
from pabal._client.serializing.serializers import Format, Serializer
from pabal._client.settings import PartitionerName
from pabal._core import summed
from pabal._partitioning.keys import encoded_keys, key_items

__all__ = [
    "Origin",
    "Sends",
    "Tally",
    "key_text",
    "merged",
    "sends_of_counts",
    "tally",
    "tally_of_counts",
]

_LONGEST_TEXT, _END_LETTERS = 40, 16
_MOST_SENDS = 2_000_000  # For counted keys. Beyond this, a send stands for several records.
# Arrow would count the missing cells of a view as empty ones.
_WITHOUT_VIEWS = {"string_view": "large_string", "binary_view": "large_binary"}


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
    columns : tuple of str
        The names of the key's columns, if it has any.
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
    columns: tuple[str, ...] = field(default=(), repr=False)


def tally(keys: Any, key_serializer: Serializer | Format | None, topic: str) -> Tally:
    """Count the records of each key, given one key for each record.

    Examples
    --------
    >>> tally(["AA", None, b"AA"], None, "flights")
    Tally(keys=['AA', None], serialized=[b'AA', None], counts=[2, 1], topic='flights')
    """
    column, counts = _counted(keys, has_serializer=key_serializer is not None)
    given = _key_list(column, key_serializer)
    each = given if counts is None else None
    kinds = set(map(type, given)) - {type(None)}
    is_text = all(issubclass(kind, str | bytes) for kind in kinds)
    # Other keys may be unhashable, or equal although their bytes differ, like 1 and 1.0.
    is_plain = is_text or (len(kinds) == 1 and issubclass(next(iter(kinds)), Integral))

    def identities(items: list[Any]) -> list[Any]:
        return items if is_plain else _as_bytes(encoded_keys(items, key_serializer, topic))

    def sends() -> Sends:
        items = key_items(keys, key_serializer) if each is None else each
        return Sends(_indexes(identities(items), distinct), repeat(None))

    distinct = sent = identities(given)
    if counts is None:
        distinct, counts = _core.key_counts(sent)
    elif not is_plain and len(distinct := list(dict.fromkeys(sent))) < len(sent):
        counts = summed(_indexes(sent, distinct), counts, len(distinct))
    if not is_plain:
        originals = list(dict(zip(sent, given, strict=True)).values())
        return Tally(distinct, distinct, counts, topic, sends, originals)
    found = Tally(distinct, encoded_keys(distinct, key_serializer, topic), counts, topic, sends)
    is_unique = key_serializer is None and kinds in ({str}, {bytes}, {int})
    return found if is_unique else merged(found)


def _counted(keys: Any, *, has_serializer: bool) -> tuple[Any, list[int] | None]:
    """Return the different cells of a column, in the order of their first rows, and their counts.

    The column's own library counts them, so that most cells never become objects. Where it would
    take different keys for equal, the data is returned as it is, without counts: for objects, for
    the texts that pandas stores itself (it stops at a NUL), and for a serializer's 0.0 and -0.0.
    """
    numbers = "iu" if has_serializer else "iuf"
    if is_instance(keys, "polars", "Series"):
        kind = keys.dtype
        if not (kind.is_nested() or kind.is_object() or (kind.is_float() and has_serializer)):
            polars, rows = sys.modules["polars"], keys.to_frame("key").lazy().with_row_index()
            groups = rows.group_by("key").agg(polars.len(), polars.min("index"))
            found = groups.collect(engine="streaming").sort("index")  # Faster than maintain_order.
            return found["key"], found["len"].to_list()
    elif is_instance(keys, "pyarrow", "Array") or is_instance(keys, "pyarrow", "ChunkedArray"):
        types = sys.modules["pyarrow"].types
        with suppress(NotImplementedError):  # Such as for nested types.
            kind = keys.type.value_type if types.is_dictionary(keys.type) else keys.type
            cells = keys.cast(_WITHOUT_VIEWS.get(str(kind), kind))
            if not (has_serializer and types.is_floating(cells.type)):
                distinct, counts = cells.value_counts().flatten()
                return distinct, counts.to_pylist()
    elif is_instance(keys, "pandas", "Series"):
        kind = keys.dtype
        is_text = getattr(kind, "storage", "") == "pyarrow" and kind.type is str
        is_number = kind.kind in numbers + "bmM" and getattr(kind, "isnative", True)
        if is_text or is_number or kind.name == "category":
            codes, distinct = keys.factorize(use_na_sentinel=False)
            return distinct, sys.modules["numpy"].bincount(codes).tolist()
    elif _is_vector(keys) and keys.dtype.kind in numbers:
        numpy, rising = sys.modules["numpy"], keys[rows := keys.argsort()]
        starts = numpy.flatnonzero(numpy.r_[True, rising[1:] != rising[:-1]])
        order = numpy.minimum.reduceat(rows, starts).argsort()
        distinct, counts = rising[starts[order]], numpy.diff(starts, append=len(keys))[order]
        is_exact = not has_serializer and keys.dtype.kind != "f"
        return distinct.tolist() if is_exact else distinct, counts.tolist()
    return keys, None


def _is_vector(keys: Any) -> bool:
    """Return whether this is an array of NumPy with some cells in one dimension, and no mask."""
    is_array = is_instance(keys, "numpy", "ndarray") and not hasattr(keys, "mask")
    return is_array and keys.shape == (keys.size,) != (0,)


def tally_of_counts(
    pairs: list[tuple[Any, int]], key_serializer: Serializer | Format | None, topic: str
) -> Tally:
    """Return the tally of keys that are already counted."""
    keys, counts = [key for key, count in pairs if count], [count for _, count in pairs if count]
    serialized = encoded_keys(keys, key_serializer, topic)
    return merged(Tally(keys, serialized, counts, topic, partial(sends_of_counts, counts)))


def sends_of_counts(counts: Sequence[int]) -> Sends:
    """Return the records of rows that stand for so many each."""
    step = max(1, -(-sum(counts) // _MOST_SENDS))
    rows, parts = list[int](), list[int]()
    for row, count in enumerate(counts):
        whole, rest = divmod(count, step)
        parts += [step] * whole + [rest] * bool(rest)
        rows += [row] * (len(parts) - len(rows))
    return Sends(rows, repeat(None), counts=parts if step > 1 else None)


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
