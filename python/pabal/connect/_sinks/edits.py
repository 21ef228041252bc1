"""Applies many edits of one table with few statements."""

from __future__ import annotations

import unicodedata
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import groupby

from pabal.connect._sinks.database import Database, Rows, Table
from pabal.connect._sinks.values import converted, reader
from pabal._rows.changes import Row
from pabal._rows.json_values import to_text
from pabal._rows.type_names import INTEGER_DIGITS

_OF_BYTES = ("bytes", "any")
_MAX_INCOMPLETE = 10_000

Identity = tuple[str | None, ...]  # The values of a key, as texts.


@dataclass(slots=True)
class Edit:
    """A row to write or to delete, with the names of its table's columns."""

    row: Row
    key: tuple[str, ...]  # Without a key, the row is added, or one equal row is deleted.
    types: Mapping[str, str]  # The declared types.
    is_delete: bool = False
    is_plain: bool = False  # Not a change record, which would have its documents within strings.
    unchanged: Sequence[str] = ()  # The columns that an update has left out.
    is_exact: bool = True  # Otherwise the table's collation decides which keys are equal.

    @property
    def null_key_columns(self) -> tuple[str, ...]:
        """The columns of the key that are null."""
        if None not in map(self.row.get, self.key):  # The usual case, for speed.
            return ()
        return tuple(column for column in self.key if self.row[column] is None)


def read_as_declared(table: Table, edits: Sequence[Edit], types: Mapping[str, str]) -> None:
    """Replace the strings that a column would take for something else than their declared type."""
    for (own, is_plain), group in groupby(edits, lambda edit: (edit.types, edit.is_plain)):
        run, declared = list(group), {**own, **types}
        for column, kind in table.types.items():
            is_count = kind == "duration" and declared.get(column) in INTEGER_DIGITS
            if is_count and any(edit.row.get(column) for edit in run):
                raise ValueError(
                    f"column {column} is a duration, but the record declares an integer of "
                    "an unknown unit; for Debezium, set interval.handling.mode to string"
                )
            inferred = "variant" if is_plain and table.is_ours and kind == "json" else ""
            is_bits = table.sql_types[column].startswith("bit(") and kind == "int64"
            if kind == "bytes" and table.is_ours and declared.get(column, "any") not in _OF_BYTES:
                for edit in run:  # The column has had another type at its source.
                    if not isinstance(value := edit.row.get(column), str | None):
                        edit.row = edit.row | {column: to_text(value)}
            if read := reader(declared.get(column, inferred), "any" if is_bits else kind):
                for edit in run:
                    if isinstance(value := edit.row.get(column), str):
                        (value,) = converted([value], column, declared.get(column, kind), read)
                        edit.row = edit.row | {column: value}


def clear_missing(table: Table, edits: Sequence[Edit], sent: set[str]) -> None:
    """Let rows replace whole rows: give them null in the columns that only others have had."""
    for edit, names in missing_fields(table, edits, sent):
        edit.row = dict.fromkeys(names) | edit.row


def missing_fields(
    table: Table, edits: Sequence[Edit], sent: set[str]
) -> Iterator[tuple[Edit, list[str]]]:
    """Yield the edits that lack columns which others have had, each with those columns.

    ``sent`` gets the columns of these edits. All other columns of the table are its user's.
    """
    rows = [edit for edit in edits if edit.key and not edit.is_delete]
    sent.update(*(edit.row for edit in rows))
    sent.intersection_update(table.types)
    for edit in rows:
        if not edit.row.keys() >= sent:
            kept = {name.lower() for name in (*edit.unchanged, *table.required)}
            yield edit, sorted(name for name in sent - edit.row.keys() if name.lower() not in kept)


def changes_any(
    database: Database, table: Table, edits: Sequence[Edit], columns: Sequence[str]
) -> bool:
    """Return whether an edit gives an existing row another value in one of some columns."""

    def has(row: Row, names: Sequence[str]) -> bool:
        return database.has(table, names, *_values(database, table, names, [row]))

    for edit in edits:
        others = [name for name in columns if name in edit.row and name not in edit.key]
        if others and edit.key and has(edit.row, edit.key):
            nulls = [name for name in others if edit.row[name] is None]
            table = replace(table, null_key_columns=nulls)
            if not has(edit.row, [*edit.key, *others]):
                return True
    return False


def apply(
    database: Database, table: Table, edits: Sequence[Edit], mode: str, incomplete: set[Identity]
) -> None:
    """Leave the table as if the edits were applied one by one.

    The statements run in another order, so a constraint may fail that single edits would meet.
    ``incomplete`` has the keys of rows that were created by an update with unchanged columns.
    """
    for (key, is_exact), group in groupby(edits, lambda edit: (edit.key, edit.is_exact)):
        if not key:
            _apply_without_key(database, table, list(group))
        elif is_exact or not table.loose_among(key):
            _apply_with_key(database, table, group, mode, incomplete)
        else:
            for run in _runs_of_one_spelling(group):
                _apply_with_key(database, replace(table, loose=()), run, mode, incomplete)


def _runs_of_one_spelling(edits: Iterable[Edit]) -> Iterator[list[Edit]]:
    """Split edits where a key returns with other case, accents or spaces, to keep their order."""
    run: list[Edit] = []
    spellings: dict[Identity, list[str]] = {}
    for edit in edits:
        texts = [to_text(edit.row[column]) for column in edit.key]
        if spellings.setdefault(folded := tuple(map(_folded, texts)), texts) != texts:
            yield run
            run, spellings = [], {folded: texts}
        run.append(edit)
    yield run


def _folded(text: str) -> str:
    if not text.isascii():
        letters = unicodedata.normalize("NFKD", text)
        text = "".join(one for one in letters if not unicodedata.combining(one))
    return text.casefold().rstrip(" ")


def _apply_with_key(
    database: Database, table: Table, edits: Iterable[Edit], mode: str, incomplete: set[Identity]
) -> None:
    by_nulls: dict[tuple[str, ...], list[Edit]] = {}
    for edit in edits:
        by_nulls.setdefault(edit.null_key_columns, []).append(edit)
    for nulls, run in by_nulls.items():
        part = replace(table, null_key_columns=nulls)
        if mode == "insert":
            _apply_in_order(database, part, run)
        else:
            _apply_net_effect(database, part, run, mode, incomplete)


def _apply_net_effect(
    database: Database, table: Table, edits: Sequence[Edit], mode: str, incomplete: set[Identity]
) -> None:
    key = edits[0].key
    deleted, written = _net_effect(database, table, key, edits)
    for columns, rows in _grouped(database, table, deleted.values()):
        database.delete(table, columns, rows)
    unchanged = {column for edit in edits for column in edit.unchanged}
    if (unchanged or incomplete) and mode == "upsert":
        partial = {at: row for at, row in written.items() if not unchanged <= row.keys()}
        incomplete.difference_update(deleted, written.keys() - partial.keys())
        keys = _values(database, table, key, list(partial.values()))
        for identity, values in zip(partial, keys, strict=True):
            if len(incomplete) < _MAX_INCOMPLETE and not database.has(table, key, values):
                incomplete.add(identity)
    write = database.update if mode == "update" else database.upsert
    for columns, rows in _grouped(database, table, written.values()):
        write(table, columns, rows, key)


def _apply_without_key(database: Database, table: Table, edits: Sequence[Edit]) -> None:
    if not any(edit.is_delete for edit in edits):
        for columns, rows in _grouped(database, table, (edit.row for edit in edits)):
            database.insert(table, columns, rows)
        return
    for _, group in groupby(edits, lambda edit: edit.row.keys()):
        run = list(group)
        ((columns, rows),) = _grouped(database, table, (edit.row for edit in run))
        added: dict[str, list[Sequence[object]]] = {}
        deleted = []
        for edit, row in zip(run, rows, strict=True):
            equal = added.setdefault(repr(row), [])
            if not edit.is_delete:
                equal.append(row)
            elif equal:  # A delete cancels only an earlier row.
                equal.pop()
            else:
                deleted.append(row)
        database.delete_equal(table, columns, deleted)
        if kept := [row for equal in added.values() for row in equal]:
            database.insert(table, columns, kept)


def _apply_in_order(database: Database, table: Table, edits: Iterable[Edit]) -> None:
    for is_delete, run in groupby(edits, lambda edit: edit.is_delete):
        for columns, rows in _grouped(database, table, (edit.row for edit in run)):
            if is_delete:
                database.delete(table, columns, rows)
            else:
                database.insert(table, columns, rows)


def _net_effect(
    database: Database, table: Table, key: Sequence[str], edits: Sequence[Edit]
) -> tuple[dict[Identity, Row], dict[Identity, Row]]:
    """Return the keys to delete, and the rows to write after that: one for each key."""
    deleted: dict[Identity, Row] = {}
    written: dict[Identity, Row] = {}
    for edit, values in zip(
        edits, _values(database, table, key, [edit.row for edit in edits]), strict=True
    ):
        identity: Identity = tuple(map(str, values))  # A tombstone's key "7" is that of the row 7.
        if table.null_key_columns:
            identity = tuple(None if value is None else str(value) for value in values)
        if edit.is_delete:
            deleted[identity] = edit.row
            written.pop(identity, None)
        elif identity in written:
            written[identity] = written[identity] | edit.row
        else:
            written[identity] = edit.row
    return deleted, written


def _grouped(
    database: Database, table: Table, rows: Iterable[Row]
) -> Iterator[tuple[list[str], Rows]]:
    """Yield the columns and the converted values of rows that have the same fields."""
    groups: dict[frozenset[str], list[Row]] = {}
    for row in rows:
        groups.setdefault(frozenset(row), []).append(row)
    for fields, group in groups.items():
        columns = [name for name in table.types if name in fields and name not in table.generated]
        if not columns:
            raise ValueError(f"the record has no value for any column of table {table}")
        yield columns, _values(database, table, columns, group)


def _values(database: Database, table: Table, columns: Sequence[str], rows: Sequence[Row]) -> Rows:
    by_column = []
    for name in columns:
        convert = database.converter(table.types[name], sql_type := table.sql_types[name])
        by_column.append(converted([row[name] for row in rows], name, sql_type.lower(), convert))
    return list(zip(*by_column, strict=True))
