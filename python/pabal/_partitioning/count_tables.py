"""Decides whether the rows of a table are records, or keys with their counts.

A table is counts if it has nothing but its key and a column with one of the `COUNT_NAMES`. In any
other table a row is a record. The other checks here only refuse.
"""

from collections.abc import Callable, Mapping, Sequence
from decimal import Decimal
from itertools import chain
from numbers import Real
from typing import Any, NamedTuple

from pabal._client.serializing.frame_values import is_instance
from pabal._partitioning.counted_keys import record_counts
from pabal._partitioning.keys import key_items
from pabal._rows.frames import library_of

__all__ = ["COUNT_NAMES", "Counts", "Table", "check_whole_key", "counts_of", "table_of"]

COUNT_NAMES = ("count", "len", "proportion")  # As pandas and Polars name them.
# Other calls of pandas, Arrow and DuckDB name their counts so, but a file also has a size.
_DOUBTFUL_NAMES = ("size", "0", "count_all", "count_star()")
_ROWS_AT_ONCE = 10_000


class Table(NamedTuple):
    """A frame, dicts or a dict of columns, which can be read without NumPy and pyarrow."""

    names: list[str]
    length: int
    cells: Callable[[str, slice], list[Any]]

    def column(self, name: str) -> list[Any]:
        """Return all cells of a column."""
        return self.cells(name, slice(None))

    def keys(self, names: Sequence[str]) -> list[Any]:
        """Return the key of each row. That of several columns is a dict."""
        first, *others = map(self.column, names)
        if not others:
            return first
        return [dict(zip(names, row, strict=True)) for row in zip(first, *others, strict=True)]


class Counts(NamedTuple):
    """The columns that are the key, and the number of records that each row stands for."""

    key: tuple[str, ...]
    records: list[int]


def table_of(data: Any) -> Table | None:
    """Return the data as a table, or None if it is not one that lies in memory."""
    if isinstance(data, list | tuple) and _are_dicts(data):
        names = [name for name in dict.fromkeys(chain(*data)) if isinstance(name, str)]
        return Table(names, len(data), lambda name, at: [row.get(name) for row in data[at]])
    columns = _columns_of(data)
    if not columns:
        return None
    length = len(next(iter(columns.values())))
    return Table(list(columns), length, lambda name, at: key_items(columns[name][at], None))


def _are_dicts(rows: Sequence[object]) -> bool:
    if not rows or not isinstance(rows[0], Mapping):
        return False
    return all(issubclass(kind, Mapping) for kind in set(map(type, rows)))


def _columns_of(data: Any) -> dict[str, Any]:
    if is_instance(data, "pandas", "DataFrame"):
        columns = {str(name): column.array for name, column in data.items()}
        # Grouping leaves the key in the index.
        levels = filter(None, data.index.names) if columns.keys() & COUNT_NAMES else ()
        return {str(name): data.index.get_level_values(name) for name in levels} | columns
    if library_of(type(data)) in ("polars", "pyarrow") and hasattr(type(data), "shape"):
        names = getattr(data, "column_names", None) or getattr(data, "columns", ())
        return {name: data[name] for name in names}
    if isinstance(data, Mapping) and all(isinstance(one, list) for one in data.values()):
        return {str(name): column for name, column in data.items()}
    return {}


def counts_of(table: Table, key: Sequence[str]) -> Counts | None:
    """Return the counts of a table, or None if each of its rows is a record.

    Without ``key``, the columns beside the count are the key.

    Examples
    --------
    >>> counts_of(table_of([{"shop": "big", "len": 9}, {"shop": "small", "len": 1}]), [])
    Counts(key=('shop',), records=[9, 1])
    """
    others = [name for name in table.names if name not in key]
    if len(table.names) < 2 or not table.length:
        return None
    counted = [name for name in others if name in COUNT_NAMES and _has_numbers(table, name)]
    if not counted:
        is_doubtful = key and len(others) == 1 and others[0] in _DOUBTFUL_NAMES
        if is_doubtful and _may_be_counts(table, others[0], table.names):
            raise _open_weight(others[0])
        return None
    name, rest = counted[0], tuple(one for one in table.names if one != counted[0])
    if key and set(key) != set(rest):
        if set(key) <= set(rest):  # Otherwise the key's own error says more.
            raise _open_weight(name)
        return None
    if not key:
        check_whole_key(table, rest)
    records = record_counts(table.column(name), lambda row: f"{name!r} in row {row + 1:,}")
    return Counts(tuple(key) or rest, records)


def check_whole_key(table: Table, names: Sequence[str]) -> None:
    """Refuse to take these columns together for the key, if one may rather measure the others."""
    for name in reversed(names) if names[1:] else ():
        if _may_be_counts(table, name, names):
            others = [one for one in names if one != name]
            raise ValueError(
                f"the numbers in {name!r} may be counts, or a part of the key: for counts, pass "
                f"key={others} and weight={name!r}, and for a key of several columns, pass "
                f"key={list(names)}"
            )


def _open_weight(name: str) -> ValueError:
    return ValueError(
        f"the column {name!r} may say how many records a row stands for: pass weight={name!r} to "
        "weigh the rows by it, or weight=1 if each row is one record. A table of counts has "
        "nothing but its key and a column 'count'"
    )


def _has_numbers(table: Table, name: str) -> bool:
    first = table.cells(name, slice(1))
    cells = table.column(name) if first == [None] else first
    cell = next((one for one in cells if one is not None), None)
    return isinstance(cell, Real | Decimal) and not isinstance(cell, bool)


def _may_be_counts(table: Table, name: str, names: Sequence[str]) -> bool:
    """Return whether a column has only amounts, and no two rows are equal in the others."""
    if table.length < 2 or not _has_numbers(table, name):
        return False
    seen = set[str]()
    for start in range(0, table.length, _ROWS_AT_ONCE):  # Most tables repeat a row early.
        at = slice(start, min(start + _ROWS_AT_ONCE, table.length))
        columns = (table.cells(other, at) for other in names if other != name)
        seen.update(map(repr, zip(*columns, strict=True)))
        if len(seen) < at.stop:
            return False
    return all(isinstance(one, Real | Decimal) and float(one) >= 0 for one in table.column(name))
