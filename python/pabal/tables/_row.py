"""A decoded record, and the names of its columns."""

from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from pabal.tables._row_headers import RowHeaders

__all__ = ["METADATA", "Row", "has_row", "name_beside"]

METADATA = ("partition", "offset", "timestamp", "key")


class _Decoded:
    """Holds what a copy needs to keep a row's format and its partition.

    That is its `pabal.tables._reading.decoding.Original`, its `Source`, and the key that it had
    then. They are no fields of `Row`, or they would become columns in a frame made of rows.
    """

    __slots__ = ("_original", "_read_key", "_source")
    headers: RowHeaders

    def _keep(self, original: object) -> None:
        self._original = self.headers._original = original

    def _note_source(self, source: object, key: object) -> None:
        self._source, self._read_key = source, key


@dataclass(slots=True)
class Row(_Decoded):
    """A record with its key and value decoded. ``row["name"]`` is a field of the value.

    Attributes
    ----------
    topic, partition, offset, timestamp
        As in `pabal.Record`.
    key : object
        Text if it is text, and otherwise bytes or None.
    value : object
        Parsed if it is JSON or has a schema, and otherwise like the key. None is a tombstone.
    headers : RowHeaders
        The (name, value) pairs. ``row.headers["name"]`` is the value of one.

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
    headers: RowHeaders = field(default_factory=RowHeaders, repr=False)

    def __getitem__(self, name: str) -> Any:
        if not isinstance(name, str):
            raise TypeError("a row is not a sequence: use row.key, row.value or row['field']")
        if name not in self:
            place = f"{self.topic}-{self.partition} at offset {self.offset}"
            hint = f"; use row.{name}" if hasattr(self, name) else ""
            raise KeyError(f"the record in {place} has no field {name!r}{hint}")
        return self.value[name]

    def __reduce__(self) -> tuple[type, tuple[object, ...]]:
        # A pickle must not hold what the caller has removed from the row.
        headers = RowHeaders(self.headers)
        if original := getattr(self, "_original", None) or getattr(self.headers, "_original", None):
            headers._original = original.within(self)
        place = self.topic, self.partition, self.offset
        return type(self), (*place, self.timestamp, self.key, self.value, headers)

    def __contains__(self, name: str) -> bool:
        return isinstance(self.value, dict) and name in self.value

    if not TYPE_CHECKING:  # Type checkers should still report the mistake.

        def __getattr__(self, name: str) -> object:
            if name.startswith("_") or hasattr(Row, name):
                return object.__getattribute__(self, name)  # Raises Python's error.
            way = "; it has key, value, partition, offset, timestamp and headers"
            if name in self:
                way = f"; write row[{name!r}]"
            elif hasattr(self.value, name):
                way = f"; write row.value.{name}"
            raise AttributeError(f"'Row' object has no attribute {name!r}{way}", name=name)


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
