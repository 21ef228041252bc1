"""Reads counted keys that are not a table, such as a dict or the result of ``value_counts()``."""

import math
import re
from collections import Counter
from collections.abc import Callable, Mapping
from decimal import Decimal
from numbers import Integral, Real
from typing import Any

from pabal._client.serializing.frame_values import is_instance
from pabal._partitioning.keys import key_items

__all__ = ["counts_in", "record_counts"]

RECORDS_OF_SHARES = 1_000_000
_LIKE_A_KEY = re.compile(r"(?i:(^|[_ ])(id|key|no|number|code)$)|[a-z](Id|ID|Key)$")
_ROW_LABELS = ("id", "index", "row", "rowid", "row_id", "rownames")
_MOST_GROUPED_ROWS = 10**9  # No frame in memory has more.


def counts_in(data: Any) -> list[tuple[Any, int]] | None:
    """Return each key with its records, or None if the data has an item for each record.

    Examples
    --------
    >>> counts_in({"big": 0.75, "small": 0.25}), counts_in(["big", "small"])
    ([('big', 750000), ('small', 250000)], None)
    """
    if (found := _columns(data)) is None:
        return None
    keys, numbers = found
    counts = record_counts(numbers, lambda row: f"the count of {keys[row]!r}")
    return list(zip(keys, counts, strict=True))


def record_counts(numbers: list[Any], name_of: Callable[[int], str]) -> list[int]:
    """Return counts or shares as numbers of records. A missing one counts as 0."""
    if set(map(type, numbers)) == {int} and min(numbers) >= 0 and float(max(numbers)) < math.inf:
        return numbers
    numbers = [0 if one is None else one for one in numbers]
    for row, one in enumerate(numbers):
        if not (isinstance(one, Real | Decimal) and 0 <= float(one) < math.inf):
            raise ValueError(f"{name_of(row)} must be a number of 0 or more, not {one!r}")
    if all(isinstance(one, Integral) or float(one).is_integer() for one in numbers):
        return list(map(int, numbers))
    total = math.fsum(shares := list(map(float, numbers)))
    return [max(round(share / total * RECORDS_OF_SHARES), int(share > 0)) for share in shares]


def _columns(data: Any) -> tuple[list[Any], list[Any]] | None:
    if isinstance(data, Mapping):
        kinds = set(map(type, data.values()))
        is_counted = isinstance(data, Counter) or all(map(_is_of_numbers, kinds))
        return (list(data), list(data.values())) if is_counted else None
    if is_instance(data, "pandas", "Series"):
        return (key_items(data.index, None), data.tolist()) if _has_counts(data) else None
    if is_instance(data, "pyarrow", "StructArray"):
        if [field.name for field in data.type] == ["values", "counts"]:
            return key_items(data.field(0), None), data.field(1).to_pylist()
    elif _is_result_of_unique(data):
        return key_items(data[0], None), data[1].tolist()
    elif _looks_most_common(data):
        raise ValueError(
            "these pairs may be keys with their counts, or keys of two parts: for counts, pass "
            "dict(pairs), and for keys, pass collections.Counter(pairs)"
        )
    return None


def _has_counts(series: Any) -> bool:
    """``value_counts()`` names its result, and ``groupby().size()`` only the index."""
    index = series.index
    if series.dtype.kind not in "iuf" or not index.is_unique:
        return False
    if series.name in ("count", "proportion"):
        return True
    if not all(index.names) and (index.dtype.kind in "iu" or series.name is not None):
        return False
    if series.name is None:
        return bool(series.dtype.kind != "f" or index.dtype.kind != "M")
    if index.dtype.kind == "M":
        return False  # A column of a time series.
    if _is_key_column(series):
        return False
    raise ValueError(
        f"the numbers in {series.name!r} may be keys, or the counts of each "
        f"{' and '.join(map(str, index.names))}: for counts, pass its .to_dict(), and for keys, "
        "its .to_numpy()"
    )


def _is_key_column(series: Any) -> bool:
    """A name does not settle it: ``groupby("shop_id").order_id.count()`` has that of a key too."""
    if (series < 0).any():
        return True
    if not _LIKE_A_KEY.search(str(series.name)):
        return False
    is_by_row = str(series.index.name).lower() in _ROW_LABELS
    return bool(is_by_row or series.astype(float).sum() > _MOST_GROUPED_ROWS)


def _is_result_of_unique(data: Any) -> bool:
    """Returns whether this is what NumPy's ``unique(return_counts=True)`` returns."""
    if not isinstance(data, tuple) or len(data) != 2:
        return False
    are_arrays = all(is_instance(one, "numpy", "ndarray") for one in data)
    return are_arrays and data[1].dtype.name == "int64" and len(data[0]) == len(data[1])


def _looks_most_common(data: Any) -> bool:
    if not isinstance(data, list) or not data[1:2]:
        return False
    if not all(type(one) is tuple and len(one) == 2 and type(one[1]) is int for one in data):
        return False
    counts = [count for _, count in data]
    is_falling = counts[0] > counts[-1] > 0 and counts == sorted(counts, reverse=True)
    return is_falling and len({repr(key) for key, _ in data}) == len(data)


def _is_of_numbers(kind: type) -> bool:
    return kind is not bool and issubclass(kind, Real)
