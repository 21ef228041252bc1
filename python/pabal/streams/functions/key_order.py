"""Stops a table before an update whose key has an older schema than those that it has read."""

from __future__ import annotations

import contextlib
from dataclasses import dataclass, field
from datetime import datetime

from pabal.rows.connect_json import has_schema
from pabal.rows.json_values import from_json, to_json
from pabal.streams.functions.calls import ChangedTableError
from pabal.streams.functions.context import Context

__all__ = ["KeyOrder"]

_SCHEMA_ID_END = 5  # After a zero byte.


@dataclass
class KeyOrder:
    """The newest record that a program has read from any partition of a table's topic."""

    topic: str
    has_schema_ids: bool  # Otherwise a key with a zero byte at its start may be a number.
    _newest: tuple[datetime, bytes | str] | None = field(default=None, init=False)

    def check(self, record: Context) -> None:
        """Raise a `ChangedTableError` if a newer record of the same key may have been read."""
        if (schema := self.schema_of(record.key or b"")) is None:
            return
        if self._newest is None or record.timestamp >= self._newest[0]:
            self._newest = record.timestamp, schema
        elif schema != self._newest[1]:
            raise ChangedTableError(
                f"the keys of {self.topic} have got another schema, so the updates of a key may "
                "be in two partitions; start the program again, with time=record.timestamp for "
                "this table"
            )

    def schema_of(self, key: bytes) -> bytes | str | None:
        """Return the schema in a key, or its id; None if it has neither."""
        if key.startswith(b"\0"):
            return key[:_SCHEMA_ID_END] if self.has_schema_ids else None
        with contextlib.suppress(ValueError):
            if b'"schema"' in key and has_schema(document := from_json(key)):
                return to_json(document["schema"])
        return None
