"""The tables and triggers that `SqliteSource` adds to a database.

A row of ``_pabal_changes`` is one change. Its columns ``v0``, ``v1``... have no type, so they hold
the values exactly; a row of ``_pabal_layouts`` gives them names and an owner. The rows of a
snapshot are changes too, between a ``begin`` and an ``end``.

A connector's oldest layout has the ``schema_version`` at which its tables were last followed. The
column ``checksum`` belongs to `LastColumns`.
"""

import json
import sqlite3
from collections.abc import Collection, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import asdict, dataclass, field, fields, replace
from typing import Any, NamedTuple

from pabal.connect._drivers import quoted
from pabal.connect._sources.sqlite.catalog import SqliteTable
from pabal.connect._sources.sqlite.last_columns import LastColumns
from pabal.connect._sources.sqlite.triggers import CONFLICT_INDEX, NOW, Triggers

BUSY_MILLISECONDS = 5000
BEGIN, END = "begin", "end"  # Their first value is the id of a request, or 0.
RECHECK = -1  # In place of that id, it begins a snapshot that may find nothing to repair.
_START = "start"  # The operation of a connector's first change.
_PAGE_ROWS = 500
_CREATE_LAYOUTS = """create table if not exists _pabal_layouts (
    id integer primary key autoincrement, connector text not null, layout text not null,
    schema_version, checksum)"""
_CREATE_CHANGES = f"""create table if not exists _pabal_changes (
    id integer primary key autoincrement, layout integer not null, operation text not null,
    time integer default ({NOW}), {{slots}})"""
_OWN = "layout in (select id from _pabal_layouts where connector = ?)"


@dataclass
class Layout:
    """A table as it was when its triggers were created."""

    table: str
    types: dict[str, str]  # Empty for the layout of the first change, which has no table.
    key: list[str]
    definition: str = ""  # Earlier versions of pabal stored none of the fields from here on.
    destination: str = ""  # The setting that names the topic.
    # The triggers before these have seen all deletes of the table, with the same key.
    keeps_rows: bool = field(default=False, compare=False)

    @classmethod
    def from_json(cls, text: str) -> Layout:
        """Return a stored layout, without the fields that only other versions know."""
        stored = json.loads(text)
        return cls(**{one.name: stored[one.name] for one in fields(cls) if one.name in stored})


class Change(NamedTuple):
    """A row of ``_pabal_changes``."""

    id: int
    layout: int
    operation: str
    time: int
    values: list[Any]


class ChangeLog:
    """The changes of one connector. Except for `discard_before`, writing needs a `transaction`.

    Attributes
    ----------
    layouts : dict of int to Layout
        By their numbers, oldest first; as of the last transaction.
    """

    def __init__(self, database: sqlite3.Connection, connector: str) -> None:
        self.layouts: dict[int, Layout] = {}
        self._database = database
        self._connector = connector
        self._last_columns = LastColumns(database)

    def last_id(self) -> int:
        """Return the id of the newest change, of any connector."""
        return int(self._query("select coalesce(max(id), 0) from _pabal_changes")[0][0])

    def schema_version(self) -> int:
        """Return the number that each change of the database's schema increases."""
        return int(self._query("pragma schema_version")[0][0])

    def between(self, after: int, last: int) -> Iterator[Change]:
        """Yield changes, without holding a lock while the caller works."""
        select = f"select * from _pabal_changes where id > ? and id <= ? and {_OWN} order by id"
        while rows := self._query(f"{select} limit {_PAGE_ROWS}", after, last, self._connector):
            for after, layout, operation, time, *values in rows:
                yield Change(after, layout, operation, time, values)

    def has(self, change_id: object, time: object) -> bool:
        """Return whether a change is there. Its time tells it from one in a restored file."""
        where = f"id = ? and time = coalesce(?, time) and {_OWN}"
        select = f"select 1 from _pabal_changes where {where}"
        return bool(self._query(select, change_id, time, self._connector))

    def discard_before(self, change_id: int) -> bool:
        """Delete older changes. Return False if that would have to wait for a lock.

        After a change of the schema they stay, because `follow` has to count them.
        """
        self._query("pragma busy_timeout = 0")
        try:
            with self.locked():
                if self.schema_version() == self._followed_version():
                    self._last_columns.update_checksums(change_id)
                    delete = f"delete from _pabal_changes where id < ? and {_OWN}"
                    self._query(delete, change_id, self._connector)
        except sqlite3.OperationalError as error:
            if "locked" not in str(error):
                raise
            return False
        finally:
            self._query(f"pragma busy_timeout = {BUSY_MILLISECONDS}")
        return True

    @contextmanager
    def transaction(self) -> Iterator[None]:
        """Keep all writers out, with the tables in place and the layouts loaded."""
        with self.locked():
            self.prepare()
            yield

    @contextmanager
    def locked(self) -> Iterator[None]:
        """Like `transaction`, for a caller that calls `prepare` itself."""
        with self._database:
            self._query("begin immediate")
            yield

    def prepare(self, tables: Iterable[SqliteTable] = ()) -> None:
        """Create what is missing, and load the layouts.

        A new log has room for the rows of ``tables`` from the start, because SQLite parses its
        whole schema again for each column that is added.
        """
        slots = max((Triggers(table, 0).slots for table in tables), key=len, default=["v0"])
        self._query(_CREATE_LAYOUTS)
        self._widen("_pabal_layouts", ["schema_version", "checksum"])  # That of an earlier version.
        self._query(_CREATE_CHANGES.format(slots=", ".join(slots)))
        self._query(CONFLICT_INDEX)
        select = "select id, layout from _pabal_layouts where connector = ? order by id"
        rows = self._query(select, self._connector)
        self.layouts = {number: Layout.from_json(text) for number, text in rows}

    def rewind(self) -> None:
        """Start anew, unless all changes since the start are still there."""
        first = f"select operation from _pabal_changes where {_OWN} order by id limit 1"
        if self._query(first, self._connector) != [(_START,)]:
            self._forget()
            self._mark(self._add(Layout("", {}, [])), _START)

    def remove(self) -> None:
        """Drop the triggers and changes, and the tables if no other connector uses them."""
        self._forget()
        if not self._query("select 1 from _pabal_layouts"):
            self._query("drop table _pabal_changes")
            self._query("drop table _pabal_layouts")

    def follow(self, tables: Collection[SqliteTable], destination: str) -> dict[int, SqliteTable]:
        """Have triggers on just these tables, and return them by the numbers of their layouts.

        A table whose triggers may have missed something gets new ones, and a snapshot.
        """
        known, version = set(self.layouts), self._followed_version()
        # It takes two statements to end up with the same definition.
        may_be_undone = version is not None and self.schema_version() - version not in (0, 1)
        for table in tables:  # First, because each new column has all triggers parsed again.
            self._widen("_pabal_changes", Triggers(table, 0).slots)
        followed = {self._follow(table, destination): table for table in tables}
        for number in self.layouts.keys() - followed.keys():
            self._drop_triggers(number)
        for number in self._last_columns.follow(followed, known if may_be_undone else ()):
            self._log_rows(number, followed[number], RECHECK, 0)
        self._store_followed_version()
        return followed

    def log_snapshot(self, number: int, table: SqliteTable, request: int = 0) -> None:
        """Add all rows of a table, whose layout has this ``number``."""
        self._log_rows(number, table, request, request)

    def log_request(self, number: int | None, request: int) -> None:
        """Add the end of a request that gets no snapshot, for a layout or for none."""
        self._mark(number or min(self.layouts), END, request)

    def _query(self, statement: str, *parameters: object) -> list[Any]:
        return self._database.execute(statement, parameters).fetchall()

    def _log_rows(self, number: int, table: SqliteTable, begin: int, end: int) -> None:
        self._mark(number, BEGIN, begin)
        self._query(Triggers(table, number).snapshot())
        self._mark(number, END, end)

    def _followed_version(self) -> int | None:
        select = "select schema_version from _pabal_layouts where id = ?"
        rows = self._query(select, min(self.layouts))
        return rows[0][0] if rows else None

    def _store_followed_version(self) -> None:
        version = self.schema_version()
        if version != self._followed_version():
            update = "update _pabal_layouts set schema_version = ? where id = ?"
            self._query(update, version, min(self.layouts))

    def _follow(self, table: SqliteTable, destination: str) -> int:
        layout = Layout(table.name, table.types, table.key, table.definition, destination)
        old = max((n for n, one in self.layouts.items() if one.table == table.name), default=0)
        layout.keeps_rows = bool(old) and self._sees_all_rows(old, table)
        if layout.keeps_rows and layout == self.layouts[old]:
            return old
        number = self._add(layout)
        for statement in Triggers(table, number).definitions().values():
            self._query(statement)
        if not self._is_of_earlier_version(old, table):
            self.log_snapshot(number, table)
        return number

    def _is_of_earlier_version(self, number: int, table: SqliteTable) -> bool:
        """Return whether an earlier version of pabal has followed the table as it is."""
        select = "select 1 from sqlite_master where tbl_name = ? and name glob ?"
        is_same = self.layouts.get(number) == Layout(table.name, table.types, table.key)
        return is_same and bool(self._query(select, table.name, _trigger_names(number)))

    def _sees_all_rows(self, number: int, table: SqliteTable) -> bool:
        """Return whether the triggers of a layout are right, except perhaps for their columns."""
        layout, triggers = self.layouts[number], self._triggers(number)
        if not triggers or layout.key != table.key:
            return False
        # The newest trigger fires first, and RAISE(IGNORE) in one skips all that follow.
        newest = self._query(
            "select name from sqlite_master where type = 'trigger' and tbl_name = ? collate nocase "
            "and (name glob ? or name not glob '_pabal_*') order by rowid desc limit 1",
            table.name,
            _trigger_names(number),
        )
        expected = Triggers(replace(table, types=layout.types), number).definitions()
        return triggers == expected and newest[0][0] in triggers

    def _triggers(self, number: int) -> dict[str, str]:
        select = "select name, sql from sqlite_master where type = 'trigger' and name glob ?"
        return dict(self._query(select, _trigger_names(number)))

    def _drop_triggers(self, number: int) -> None:
        for name in self._triggers(number):
            self._query(f"drop trigger {quoted(name)}")

    def _forget(self) -> None:
        while self.layouts:
            self._drop_triggers(self.layouts.popitem()[0])
        self._query(f"delete from _pabal_changes where {_OWN}", self._connector)
        self._query("delete from _pabal_layouts where connector = ?", self._connector)

    def _add(self, layout: Layout) -> int:
        insert = "insert into _pabal_layouts (connector, layout) values (?, ?)"
        self._query(insert, self._connector, json.dumps(asdict(layout)))
        number: int = self._query("select last_insert_rowid()")[0][0]
        self.layouts[number] = layout
        return number

    def _widen(self, table: str, columns: Iterable[str]) -> None:
        present = set(self._query("select name from pragma_table_info(?)", table))
        for column in columns:
            if (column,) not in present:
                self._query(f"alter table {table} add column {column}")

    def _mark(self, number: int, operation: str, request: int = 0) -> None:
        insert = "insert into _pabal_changes (layout, operation, v0) values (?, ?, ?)"
        self._query(insert, number, operation, request)


def _trigger_names(layout: int) -> str:
    return f"_pabal_{layout}_*"
