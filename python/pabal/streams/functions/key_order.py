"""Stops a table before an update whose key has an older schema than those that it has read."""

from __future__ import annotations

from dataclasses import dataclass, field
from datetime import datetime

from pabal.streams.functions.calls import ChangedTableError
from pabal.streams.functions.context import Context

__all__ = ["KeyOrder", "schema_of"]

_SCHEMA_ID_END = 5  # After a zero byte.


@dataclass
class KeyOrder:
    """The newest record that a program has read from any partition of a table's topic."""

    topic: str
    _newest: tuple[datetime, bytes] | None = field(default=None, init=False)

    def check(self, record: Context) -> None:
        """Raise a `ChangedTableError` if a newer record of the same key may have been read."""
        if not (schema := schema_of(record.key or b"")):
            return
        if self._newest is None or record.timestamp >= self._newest[0]:
            self._newest = record.timestamp, schema
        elif schema != self._newest[1]:
            raise ChangedTableError(
                f"the keys of {self.topic} have got another schema, so the updates of a key may "
                "be in two partitions; start the program again, with time=record.timestamp for "
                "this table"
            )


def schema_of(key: bytes) -> bytes:
    """Return the part of a key that holds its schema or names it; nothing if there is none."""
    if key.startswith(b"\0"):
        return key[:_SCHEMA_ID_END]
    return key.partition(b'"payload":')[0] if key.startswith(b'{"schema":') else b""
