"""What a function can know about the record that it handles."""

from __future__ import annotations

from datetime import datetime
from typing import Any, NoReturn

from pabal._protocol.record_codec import Cursor
from pabal._rows.column_types import hidden
lazy from pabal import _core
lazy from pabal._base.duration import Duration

__all__ = ["RECORD_COLUMNS", "Context", "RecordColumns"]

RECORD_COLUMNS = tuple(map(hidden, ("key", "timestamp", "topic", "partition", "offset", "headers")))


class RecordColumns(dict[str, list[Any]]):
    """The columns of a batch by name, each converted when a function first reads it."""

    def __init__(self, frame: _core.Frame) -> None:
        self._frame = frame

    def __missing__(self, name: str) -> list[Any]:
        values = self[name] = self._frame.column(name)
        return values


class Context:
    """The record behind a row. In ``process``, also the key's timers.

    A function gets it if its second parameter is annotated with this class. A row that has no
    record of its own, such as the result of a window, has no topic, partition and offset.

    Examples
    --------
    >>> def place(line: str, context: Context) -> str:
    ...     return f"{context.topic}-{context.partition} at offset {context.offset}: {line}"
    """

    __slots__ = ("_columns", "_row")

    def __init__(self, columns: RecordColumns, row: int | None) -> None:
        self._columns = columns
        self._row = row

    def _read(self, name: str) -> Any:
        return None if self._row is None else self._columns[name][self._row]

    @property
    def key(self) -> Any:
        """The record's key, as bytes or None.

        In ``process``, the value that the rows are grouped by, or a tuple of several.
        """
        return self._read(hidden("key"))

    @property
    def timestamp(self) -> datetime:
        """The event time of the record, in UTC. In ``on_time``, the time of the timer."""
        timestamp: datetime = self._read(hidden("timestamp"))
        return timestamp

    @property
    def topic(self) -> str | None:
        """The topic of the record."""
        topic: str | None = self._read(hidden("topic"))
        return topic

    @property
    def partition(self) -> int | None:
        """The partition of the record."""
        partition: int | None = self._read(hidden("partition"))
        return partition

    @property
    def offset(self) -> int | None:
        """The offset of the record."""
        offset: int | None = self._read(hidden("offset"))
        return offset

    @property
    def headers(self) -> list[tuple[str, bytes | None]]:
        """The headers of the record, as pairs of a name and a value."""
        return _headers(self._read(hidden("headers")) or b"\0")

    def call_at(self, time: datetime) -> None:
        """Have ``on_time`` called when event time reaches ``time``. Only in ``process``.

        A key may have many timers, but only one for each time.
        """
        _only_in_process("call_at")

    def call_later(self, delay: Duration) -> None:
        """Have ``on_time`` called this long after `time`. Only in ``process``."""
        _only_in_process("call_later")

    def cancel(self, time: datetime | None = None) -> None:
        """Remove the key's timer for ``time``, or all its timers. Only in ``process``."""
        _only_in_process("cancel")

    def forget(self) -> None:
        """Remove the key's object and timers when this call returns. Only in ``process``."""
        _only_in_process("forget")


def _only_in_process(method: str) -> NoReturn:
    raise RuntimeError(f"context.{method}() needs a key: use it in group_by(...).process(...)")


def _headers(data: bytes) -> list[tuple[str, bytes | None]]:
    """Decode headers as a record batch has them."""
    cursor = Cursor(data)

    def field() -> bytes | None:
        return cursor.optional_bytes(cursor.varint())

    return [((field() or b"").decode(errors="replace"), field()) for _ in range(cursor.varint())]
