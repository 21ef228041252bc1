"""Stops a database sink that began before format 9 where a default would change its results.

Such a sink merged rows, kept those that Debezium marks as deleted, and let a user's table generate
its keys. Its offsets record this. It stops before the first record to which that matters, unless a
setting says what to do.
"""

from collections.abc import Callable, Sequence, Set
from dataclasses import replace
from itertools import groupby

from pabal._protocol.records import TopicPartition
from pabal._rows.changes import Change
from pabal._rows.decoding import DELETED
from pabal._rows.json_values import to_text
from pabal.connect._sinks.database import Database, Table
from pabal.connect._sinks.edits import Edit, Identity, changes_any, missing_fields
from pabal.connect._sinks.row_changes import Message
from pabal.connect._sinks.row_keys import WrongKey

__all__ = ["refuse_clearing", "refuse_keys_for_table", "refuse_marks"]


def refuse_clearing(
    database: Database, table: Table, edits: Sequence[Edit], sent: set[str]
) -> None:
    """Raise `WrongKey` if `clear_missing` would take a value from a row."""
    lacking = {id(edit): names for edit, names in missing_fields(table, edits, sent)}
    if not lacking:
        return
    filled: dict[Identity, set[str]] = {}  # By the earlier edits, which the table has yet to get.
    for edit in edits:
        key = {name: edit.row[name] for name in edit.key}
        own = filled.setdefault(tuple(map(to_text, key.values())), set())
        if names := lacking.get(id(edit)):
            cleared = replace(edit, row=dict.fromkeys(names) | key)
            if own.intersection(names) or changes_any(database, table, [cleared], names):
                raise WrongKey(
                    f"a record would clear {', '.join(names)} in table {table}, but the sink first "
                    "ran with a pabal that kept missing fields; set partial_updates=True to keep "
                    "them, or partial_updates=False to clear them"
                )
        own.update(name for name, value in edit.row.items() if value is not None)


def refuse_keys_for_table(
    changes: Sequence[Change], table: Table, is_compacted: Callable[[], bool | None]
) -> None:
    """Raise `WrongKey` if a record's key would go into a column that the table used to fill."""
    if table.is_ours:
        return
    for change in changes:
        if change.row is None or change.key is None or change.identifying_columns():
            continue
        if set(map(str.lower, table.key)) - set(map(str.lower, change.row)) and is_compacted():
            raise WrongKey(
                f"it is compacted, but the sink first ran with a pabal that let table {table} "
                f"choose its keys; set key_from='none' to keep that, or key={list(table.key)} to "
                "find rows by the records' keys"
            )


def refuse_marks(
    messages: Sequence[Message], superseded: Callable[[TopicPartition, Sequence[int]], Set[int]]
) -> None:
    """Raise `WrongKey` for a row marked as deleted, unless a later record has the same key."""
    newest = {(one.place[:2], one.key_bytes): one for one in messages}
    marked = (one for one in newest.values() if one.is_marked)
    for at, run in groupby(marked, lambda one: one.partition):
        offsets = sorted(one.place[2] for one in run)
        if not superseded(at, offsets) >= set(offsets):
            raise WrongKey(
                f"a record would delete a row that is marked {DELETED}, but the sink first ran "
                "with a pabal that kept such rows; set deletes=True to delete them. To keep them, "
                "set key=[...] to the columns of their key, or deletes=False to skip tombstones too"
            )
