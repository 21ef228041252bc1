"""Stops a table before an update whose key has an older schema, or older types, than it reads."""

import contextlib
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import datetime

from pabal._rows import changes
from pabal._rows.column_types import Type
from pabal._rows.connect_json import has_schema
from pabal._rows.json_values import from_json, to_json
from pabal._rows.layout import layout_of
from pabal.streams._functions.calls import ChangedTableError
from pabal.streams._functions.context import Context

__all__ = ["KeyOrder"]

_SCHEMA_ID_END = 5  # After a zero byte.


@dataclass
class KeyOrder:
    """The newest record that a program has read from any partition of a table's topic."""

    topic: str
    key: Mapping[str, Type]  # As the program reads it.
    has_schema_ids: bool  # Otherwise a key with a zero byte at its start may be a number.
    _newest: tuple[datetime, bytes | str] | None = field(default=None, init=False)

    def check(self, record: Context) -> None:
        """Raise a `ChangedTableError` if a newer record of the same key may have been read."""
        headers = dict(record.headers)
        if changes.is_rekeyed(headers) and any(
            kind.kind != self.key[name].kind for name, kind in self._declared(headers).items()
        ):
            raise self._error()
        if (schema := self.schema_of(record.key or b"")) is None:
            return
        if self._newest is None or record.timestamp >= self._newest[0]:
            self._newest = record.timestamp, schema
        elif schema != self._newest[1]:
            raise self._error()

    def _error(self) -> ChangedTableError:
        return ChangedTableError(
            f"the keys of {self.topic} have got another schema, so the updates of a key may be in "
            "two partitions; start the program again, with time=record.timestamp for this table"
        )

    def spelling_of(self, headers: Mapping[str, bytes | None]) -> tuple[tuple[str, int], ...]:
        """Return what decides a key's bytes, of the types that a database source declares."""
        return tuple((one.kind, one.scale) for one in self._declared(headers).values())

    def _declared(self, headers: Mapping[str, bytes | None]) -> dict[str, Type]:
        types = layout_of(headers.items()).columns if changes.POSITION in headers else {}
        has_all = types.keys() >= self.key.keys()
        return {name: types[name] for name in self.key if has_all}

    def schema_of(self, key: bytes) -> bytes | str | None:
        """Return the schema in a key, or its id; None if it has neither."""
        if key.startswith(b"\0"):
            return key[:_SCHEMA_ID_END] if self.has_schema_ids else None
        with contextlib.suppress(ValueError):
            if b'"schema"' in key and has_schema(document := from_json(key)):
                return to_json(document["schema"])
        return None
