"""Recognizes keys that are already counted, so that a count is never hashed as a key."""

from __future__ import annotations

import math
import re
from collections import Counter
from collections.abc import Mapping, Sequence
from numbers import Integral, Real
from typing import Any

from pabal._base.arguments import whole
from pabal._client.serializing.frame_values import is_instance
from pabal._partitioning.keys import key_items
from pabal._rows.frames import library_of

__all__ = ["counts_in"]

RECORDS_OF_SHARES = 1_000_000
# What pandas, Polars, Arrow and DuckDB call the column that they have counted.
_COUNT_NAMES = ("count", "len", "size", "proportion", "count_all", "count_star()")
_LIKE_A_KEY = re.compile(r"(?i:(^|[_ ])(id|key|no|number|code)$)|[a-z](Id|ID|Key)$")
_ROW_LABELS = ("id", "index", "row", "rowid", "row_id", "rownames")
_MOST_GROUPED_ROWS = 10**9  # No frame in memory has more.


def counts_in(data: Any, key: Sequence[str] = ()) -> list[tuple[Any, int]] | None:
    """Return each key with its records, or None if the data has a row for each record.

    ``key`` has the columns that the caller has named as the key.

    Examples
    --------
    >>> counts_in({"big": 0.75, "small": 0.25}), counts_in(["big", "small"])
    ([('big', 750000), ('small', 250000)], None)
    """
    if (found := _columns(data, key)) is None:
        return None
    keys, numbers = found
    if not all(isinstance(one, Integral) or float(one).is_integer() for one in numbers):
        numbers = _of_shares(numbers)
    pairs = zip(keys, map(int, numbers), strict=True)
    return [(one, count) for one, count in pairs if whole(count, f"the count of {one!r}")]


def _columns(data: Any, key: Sequence[str]) -> tuple[list[Any], list[Any]] | None:
    if isinstance(data, Mapping):
        is_counted = isinstance(data, Counter) or all(map(_is_number, data.values()))
        return (list(data), list(data.values())) if is_counted else None
    if is_instance(data, "pandas", "Series"):
        return (key_items(data.index, None), data.tolist()) if _has_counts(data) else None
    if is_instance(data, "pyarrow", "StructArray"):
        if [field.name for field in data.type] == ["values", "counts"]:
            return key_items(data.field(0), None), data.field(1).to_pylist()
    elif library_of(type(data)) in ("pandas", "polars", "pyarrow") and hasattr(data, "shape"):
        return _of_frame(data, key) if hasattr(data, "columns") else None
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


def _of_frame(frame: Any, key: Sequence[str]) -> tuple[list[Any], list[Any]] | None:
    if is_instance(frame, "pandas", "DataFrame") and frame.shape[1] == 1 and not key:
        return _columns(frame.iloc[:, 0], ())
    names = list(getattr(frame, "column_names", frame.columns))
    if not names[1:] or not len(frame):
        return None
    # A query may also select the count first. A "size" there is more likely a part of the key.
    *others, last = sorted(names, key=lambda name: name in _COUNT_NAMES and name != "size")
    is_named = last in _COUNT_NAMES or last == 0  # reset_index() leaves a size without a name.
    if key and not (is_named and set(key) == set(others)):
        return None
    if not all(map(_is_number, key_items(frame[last][:1], None))) or not _is_unique(frame, others):
        return None
    numbers = key_items(frame[last], None)
    if not all(_is_number(one) and one >= 0 for one in numbers):
        return None
    if not is_named:
        if not all(isinstance(one, Integral) for one in numbers) and abs(sum(numbers) - 1) > 1e-6:
            return None
        raise ValueError(
            f"the numbers in {last!r} may be counts, or a part of the key: for counts, rename the "
            f'column to "count", and for a key of several columns, pass key={names}'
        )
    chosen = list(key) or others
    keys = frame.select(chosen) if library_of(type(frame)) == "pyarrow" else frame[chosen]
    return key_items(keys, None), numbers


def _is_unique(frame: Any, names: list[str]) -> bool:
    """Returns whether no two rows are equal in these columns."""
    seen = set[str]()
    for start in range(0, len(frame), 10_000):  # Most frames repeat a row early.
        columns = (key_items(frame[start : start + 10_000][name], None) for name in names)
        seen.update(map(repr, zip(*columns, strict=True)))
        if len(seen) < min(start + 10_000, len(frame)):
            return False
    return True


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


def _of_shares(shares: list[Any]) -> list[int]:
    if not all(0 <= share < math.inf for share in shares):
        raise ValueError("the share of a key must be a number of 0 or more")
    total = math.fsum(shares)
    return [max(round(share / total * RECORDS_OF_SHARES), int(share > 0)) for share in shares]


def _is_number(value: object) -> bool:
    return isinstance(value, Real) and not isinstance(value, bool)
