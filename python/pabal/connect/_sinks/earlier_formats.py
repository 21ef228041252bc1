"""The first start of a database sink whose offsets lack ``sent_columns``, as before format 9.

Such a sink merged rows, kept those that Debezium marks as deleted, and left the keys of a user's
table to that table. It is refused if the records at both ends of a topic show that this matters,
and learns the settings that keep its behaviour. Otherwise it goes on like any other sink.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass

from pabal._protocol.records import Record
from pabal._rows.changes import Change, Row
from pabal._rows.decoding import DELETED, is_from_connect, is_marked_delete
from pabal._rows.json_values import from_json, to_text
from pabal.connect._api import ConfigError, Context
from pabal.connect._sinks.database import Table
from pabal.connect._sinks.edits import folded
from pabal.connect._sinks.row_changes import messages_of
from pabal.connect._sinks.row_keys import name_keys

__all__ = ["Upgrade"]

_OFFSETS = 50_000  # At each end of a topic.

_Key = dict[str, str]  # Empty for a row that is appended or rejected.


@dataclass
class _Sample:
    """What the records of a topic show."""

    key: list[str]  # The columns by which the sink has found their rows.
    columns: set[str]
    lacking: str | None  # A column that a row lacks, and an older one has.
    has_deletes: bool
    has_marks: bool
    has_two_spellings: bool
    has_other_keys: bool  # The sink would now find some rows by other values, or stop.


@dataclass(frozen=True, kw_only=True)
class Upgrade:
    """What a sink's settings make it do, and how it finds the key and the columns of a row."""

    context: Context
    replaces_rows: bool
    finds_key: bool
    deletes: bool
    lower_case: bool
    key_of: Callable[[Change, Table], Row]
    selected: Callable[[Row], Row]

    def sent_columns(self, tables: Mapping[str, Table | None]) -> dict[str, set[str]]:
        """Return the columns that each topic has sent to its table, or raise a `ConfigError`."""
        sent = {topic: set[str]() for topic in tables}
        if not (self.replaces_rows or self.finds_key):
            return sent
        samples = {topic: self._sample(topic, table) for topic, table in tables.items() if table}
        if not (reasons := dict(self._advice(samples))):
            return sent | {topic: sample.columns for topic, sample in samples.items()}
        advice = "; ".join(f"set {setting}, or {why}" for setting, why in reasons.items())
        has_several_keys = len({(*one.key,) for one in samples.values()}) > 1
        if has_several_keys and any(setting.startswith("key") for setting in reasons):
            advice += ". A sink has one key, so move the topics with other keys to new sinks"
        raise ConfigError(
            f"{self.context.name} relies on defaults of the earlier pabal with which it first ran. "
            f"To go on from its offsets with the same results, {advice}"
        )

    def _advice(self, samples: Mapping[str, _Sample]) -> Iterator[tuple[str, str]]:
        """Yield each setting that the sink needs, with what would happen without it."""
        has_deletes = any(one.has_deletes for one in samples.values())
        for topic, sample in samples.items():
            by_key = f"key={sample.key}" if sample.key else "key_from='none'"
            if self.replaces_rows and sample.lacking:
                yield "partial_updates=True", f"records of {topic} clear {sample.lacking}"
            if self.finds_key and self.deletes and sample.has_marks:
                setting = by_key if has_deletes else "deletes=False"
                yield setting, f"the rows of {topic} that are marked {DELETED} are deleted"
            if self.finds_key and sample.has_two_spellings:
                yield by_key, f"keys of {topic} that differ only in case or accents are rejected"
            if sample.has_other_keys:
                yield by_key, f"rows are found by the keys of the records of {topic}"

    def _sample(self, topic: str, table: Table) -> _Sample:
        records = self.context._records_at_ends(topic, _OFFSETS)
        messages = list(
            messages_of(records, lambda *_: None, lower_case=self.lower_case, follows_marks=False)
        )
        changes = [change for message in messages for change in message.changes]
        rows = [change for change in changes if change.row is not None]
        before = now = [self._key(row, table) for row in rows]
        if self.finds_key:
            try:
                with_rows = [message for message in messages if message.has_row]
                name_keys(with_rows, table, lambda: self.context._is_compacted(topic))
                now = [self._key(row, table) for row in rows]
            except ValueError:  # The sink would stop at such a key.
                now = []
        keys = now if table.is_ours and now else before
        names = next(([*key] for key in reversed(keys) if key), [])
        keyed = [(row, key) for row, key in zip(rows, keys, strict=True) if key]
        plain = {(*key.values(),) for row, key in keyed if not row.is_of_table}
        spellings = {(*map(folded, key),) for key in plain} if table.loose_among(names) else plain
        return _Sample(
            names,
            *self._columns([row for row, _ in keyed], table),
            has_deletes=len(rows) < len(changes),
            has_marks=_has_marks(records),
            has_two_spellings=len(spellings) < len(plain),
            has_other_keys=not table.is_ours and now != before,
        )

    def _key(self, row: Change, table: Table) -> _Key:
        with suppress(ValueError):
            return {name: to_text(value) for name, value in self.key_of(row, table).items()}
        return {}

    def _columns(self, rows: Sequence[Change], table: Table) -> tuple[set[str], str | None]:
        """Return `_Sample.columns` and `_Sample.lacking`."""
        kept = {name.lower() for name in (*table.required, *table.key)}
        seen, lacking = set[str](), set[str]()
        for row in rows:
            own = {name.lower() for name in (*self.selected(row.row or {}), *row.unchanged)}
            lacking |= seen - own - kept
            seen |= own
        cleared = (name for name in table.types if name.lower() in lacking)
        return {name for name in table.types if name.lower() in seen}, next(cleared, None)


def _has_marks(records: Sequence[Record]) -> bool:
    """Return whether Debezium marks the deleted rows, and sends no tombstones after them."""
    deleted = {one.key for one in records if one.value is None}
    for record in (one for one in records if one.key and one.key not in deleted):
        value, headers = record.value or b"", record.headers
        with suppress(ValueError):  # The sink rejects a malformed record.
            is_marked = DELETED.encode() in value and is_from_connect(from_json(value), headers)
            if is_marked and (not deleted or is_marked_delete(value, headers)):
                return True
    return False
