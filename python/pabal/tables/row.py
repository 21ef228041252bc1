"""Decoded records, and lists of them that display as tables."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Any, SupportsIndex, overload

from pabal._base.guesses import guiding
from pabal._base.plurals import counted
from pabal.display import html_table, text_table
from pabal.records import time_text
from pabal.rows.json_values import to_json

__all__ = ["METADATA", "Row", "Rows", "has_row", "name_beside"]

METADATA = ("partition", "offset", "timestamp", "key")

_ROWS_AT_EACH_END = 15
_CELL_LETTERS = 60


@dataclass(slots=True)
class Row:
    """A record with its key and value decoded. ``row["name"]`` is a field of the value.

    Attributes
    ----------
    topic, partition, offset, timestamp, headers
        As in `pabal.Record`.
    key : object
        Text if it is text, and otherwise bytes or None.
    value : object
        Parsed if it is JSON or has a schema, and otherwise like the key. None is a tombstone.

    Examples
    --------
    >>> row = Row("orders", 0, 7, 1000, "ann", {"cups": 2})
    >>> row.key, row["cups"]
    ('ann', 2)
    """

    topic: str
    partition: int
    offset: int
    timestamp: int
    key: Any
    value: Any
    headers: list[tuple[str, bytes | None]] = field(default_factory=list, repr=False)

    def __getitem__(self, name: str) -> Any:
        if not isinstance(name, str):
            raise TypeError("a row is not a sequence: use row.key, row.value or row['field']")
        if name not in self:
            place = f"{self.topic}-{self.partition} at offset {self.offset}"
            hint = f"; use row.{name}" if hasattr(self, name) else ""
            raise KeyError(f"the record in {place} has no field {name!r}{hint}")
        return self.value[name]

    def __contains__(self, name: str) -> bool:
        return isinstance(self.value, dict) and name in self.value


@guiding()
class Rows(list[Row]):
    """A list of `Row` that displays as a table, with a column for each field.

    Examples
    --------
    >>> Rows([Row("orders", 0, 7, 1000, "ann", {"cups": 2})])
    partition  offset  timestamp                 key  cups
    0          7       1970-01-01 00:00:01.000Z  ann  2
    (1 record)
    """

    @property
    def keys(self) -> list[Any]:
        """The key of each record."""
        return [row.key for row in self]

    @property
    def values(self) -> list[Any]:
        """The value of each record."""
        return [row.value for row in self]

    @overload
    def __getitem__(self, index: SupportsIndex, /) -> Row: ...
    @overload
    def __getitem__(self, index: slice, /) -> Rows: ...
    def __getitem__(self, index: SupportsIndex | slice, /) -> Row | Rows:
        if isinstance(index, slice):
            return Rows(super().__getitem__(index))
        if not hasattr(index, "__index__"):
            raise TypeError(f"rows are a list; for a field, write [row[{index!r}] for row in rows]")
        return super().__getitem__(index)

    def __contains__(self, row: object, /) -> bool:
        return has_row(self, row)

    def __repr__(self) -> str:
        table = text_table(*self._cells(), capitals=False)
        return f"{table}\n({counted(len(self), 'record', commas=True)})"

    def _repr_html_(self) -> str:
        return html_table(counted(len(self), "record", commas=True), *self._cells())

    def _cells(self) -> tuple[list[str], list[list[str]]]:
        is_cut = len(self) > 2 * _ROWS_AT_EACH_END
        shown = self[:_ROWS_AT_EACH_END] + self[-_ROWS_AT_EACH_END:] if is_cut else self
        names = list({name: 0 for row in shown if _has_fields(row) for name in row.value})
        own = METADATA if all(map(_has_fields, shown)) else (*METADATA, "value")
        lines = []
        for row in shown:
            value = "" if _has_fields(row) else row.value
            cells = [row.partition, row.offset, time_text(row.timestamp), row.key, value]
            fields = [row.value[name] if name in row else "" for name in names]
            lines.append([_cell(one) for one in (*cells[: len(own)], *fields)])
        headings = [*(name_beside(name, map(str, names)) for name in own), *map(str, names)]
        if is_cut:
            lines.insert(_ROWS_AT_EACH_END, ["…"] * len(headings))
        return headings, lines


def has_row(rows: Iterable[Row], row: object) -> bool:
    """Whether ``row`` is among the rows. It refuses a bare value, which no row would equal.

    Examples
    --------
    >>> has_row([], "tea")
    Traceback (most recent call last):
    TypeError: a topic holds rows: use x in topic.read().values, or count(key=x)
    """
    if not isinstance(row, Row):
        raise TypeError("a topic holds rows: use x in topic.read().values, or count(key=x)")
    return row in iter(rows)


def name_beside(name: str, fields: Iterable[str]) -> str:
    """Return a name for a column of the record that no field has, even in SQL, which ignores case.

    Examples
    --------
    >>> name_beside("key", ["id"]), name_beside("key", ["Key", "_key"])
    ('key', '__key')
    """
    taken = {one.lower() for one in fields}
    while name in taken:
        name = f"_{name}"
    return name


def _has_fields(row: Row) -> bool:
    return isinstance(row.value, dict) and bool(row.value)


def _cell(value: object) -> str:
    is_json = value is None or isinstance(value, dict | list | bool | float)
    text = to_json(value, unknown=str) if is_json else str(value)
    text = text.encode(errors="backslashreplace").decode()  # JSON can hold half a surrogate pair.
    return f"{text[:_CELL_LETTERS]}…" if len(text) > _CELL_LETTERS else text
