"""Follows a table whose key changes at its source.

A source of pabal then deletes all rows by their old key, and sends them again with the new one.
Partitions are not read in step, so a row with a new key waits until the deletes have emptied the
table, and the records that still come with an older key are superseded.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import NamedTuple

from pabal.connect.sinks.offset_table import Stored
from pabal.rows.changes import POSITION, Change
from pabal.rows.json_values import from_json
from pabal.rows.type_names import FLOATS, INTEGER_DIGITS, precision_and_scale

Key = Mapping[str, str]  # The types of its columns; empty if the table has no key.
_NUMBERS = {*INTEGER_DIGITS, *FLOATS}
_MOMENTS = {"date", "timestamp", "timestamptz"}


class KeyAt(NamedTuple):
    """The key of a row, and the timestamp of its record."""

    key: Key
    timestamp: int


@dataclass
class KeyHistory:
    """The key of the newest row that a table has got."""

    newest: KeyAt | None

    @classmethod
    def of(cls, offsets: Iterable[Stored]) -> KeyHistory:
        """Return what the offsets of a table's partitions say."""
        known = [
            KeyAt(from_json(one.key_types, "key_types"), one.key_timestamp or 0)
            for one in offsets
            if one.key_types
        ]
        return cls(max(known, key=lambda one: one.timestamp, default=None))

    def differs(self, key: Key) -> bool:
        """Return whether a key is another one than that of the newest row."""
        if self.newest is None or (old := self.newest.key) == key:
            return False
        return old.keys() != key.keys() or any(_is_respelled(old[one], key[one]) for one in key)

    def supersedes(self, change: KeyAt, is_row: bool) -> bool:
        """Return whether a row has a former key, or a delete one that no row of the table has."""
        return self.differs(change.key) and (not is_row or self.is_older(change.timestamp))

    def is_older(self, timestamp: int) -> bool:
        """Return whether a record was sent before the newest row."""
        return self.newest is not None and timestamp < self.newest.timestamp


def key_of(change: Change) -> Key:
    """Return the columns of a change's key with their types."""
    return {
        name: change.types.get(name) or ("int64" if isinstance(value, int | float) else "text")
        for name, value in change.key_fields().items()
    }


def is_from_pabal(change: Change, headers: Iterable[tuple[str, object]]) -> bool:
    """Return whether a change comes from a source that sends all rows again with a new key."""
    if change.envelope:
        return bool(change.envelope["source"].get("version") == "pabal")
    is_of_table = any(name == POSITION for name, _ in headers)
    return is_of_table and not change.has_named_key


def _is_respelled(old: str, new: str) -> bool:
    """Return whether every value is other JSON after this change of its type."""
    if "any" in (old, new):
        return False
    first, second = precision_and_scale(old), precision_and_scale(new)
    if first and second:
        return first[1] != second[1]
    return (old in _NUMBERS) != (new in _NUMBERS) or (old != new and {old, new} <= _MOMENTS)
