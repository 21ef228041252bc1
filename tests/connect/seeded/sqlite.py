"""What is special about SQLite: its files, its catalog, and its statements."""

from __future__ import annotations

import itertools
import re
import sqlite3
from contextlib import closing
from pathlib import Path
from tempfile import TemporaryDirectory

from typing_extensions import Self

from connect.seeded.application import Application, Table
from connect.seeded.author import Author, Statements, action
from connect.seeded.script import Step


class Sqlite:
    """A folder of databases, which stands in for a `Server`."""

    def __enter__(self) -> Self:
        self._folder = TemporaryDirectory()
        self._numbers = itertools.count(1)
        return self

    def __exit__(self, *_: object) -> None:
        self._folder.cleanup()

    def create_database(self) -> str:
        path = f"{self._folder.name}/{next(self._numbers)}.db"
        with closing(self.connect(path)) as connection:
            connection.execute("pragma journal_mode = wal")
        return path

    def connect(self, database: str) -> sqlite3.Connection:
        return sqlite3.connect(database, isolation_level=None)


class SqliteApplication(Application):
    sends_generated_columns = True
    columns_query = r"""
        select t.name, c.name, lower(rtrim(c.type, '(0123456789, )')), pk > 0, hidden > 0
        from sqlite_master t, pragma_table_xinfo(t.name) c
        where t.type = 'table' and t.name not glob '_pabal_*' and t.name not glob 'sqlite_*'
        order by t.name, cid
    """

    def connector_settings(self, database: str) -> dict[str, object]:
        return {"class": "sqlite", "path": database}

    def session_settings(self, lock_timeout: int) -> list[str]:
        settings = [f"busy_timeout = {lock_timeout * 1000}", "synchronous = off"]
        settings += ["foreign_keys = on", "recursive_triggers = on"]
        return [f"pragma {setting}" for setting in settings]

    def drop_database(self, name: str) -> None:
        Path(name).unlink()

    def execute(self, step: Step) -> None:
        """SQLite drops no column that a trigger uses, so the manual says to drop the source's."""
        if not (match := re.match(r"alter table (\w+) drop column", step.text)):
            super().execute(step)
            return
        triggers = "select name from sqlite_master where type = 'trigger' and tbl_name = ?"
        self.query("begin immediate", step.actor)
        with self._sessions[step.actor] as connection:  # Commits, or rolls back.
            for (name,) in connection.execute(triggers, [match[1]]).fetchall():
                connection.execute(f"drop trigger {name}")
            super().execute(step)

    def excuses(self) -> dict[str, str]:
        return {}


class SqliteAuthor(Author):
    insert_form = "insert or ignore into {} {}"

    def large_text(self) -> str:
        return f"'x' || hex(zeroblob({self.random.randint(5000, 9000)}))"

    def create(self, name: str) -> Statements:
        key = self.either("id", "id", "id", "id, a", "")
        kind = self.either("", " without rowid") if key else ""
        yield f"create table {name} ({self.definition()}{key and f', primary key ({key})'}){kind}"

    @action(5)
    def transaction(self, _: Table) -> Statements:
        yield "begin immediate"
        yield from self.transaction_body(self.add_column, self.rename_column, self.rebuild)
        yield self.either("commit", "commit", "rollback")

    @action(1)
    def truncate(self, table: Table) -> Statements:
        yield f"delete from {table.name}"

    @action(1)
    def replace_rows(self, table: Table) -> Statements:
        for insert in self.insert(table):
            yield insert.replace("or ignore", "or replace", 1)

    @action(0.7)
    def add_generated_column(self, table: Table) -> Statements:
        base = self.column(table, "integer").name
        yield f"alter table {table.name} add {self.new_column_name(table)} bigint as ({base} * 2)"

    @action(0.5)
    def rewrite(self, _: Table) -> Statements:
        yield "vacuum"

    @action(2)
    def rebuild(self, table: Table) -> Statements:
        """This is how SQLite changes keys and types."""
        columns = ", ".join(f"{column.name} {column.type} not null" for column in table.columns)
        key = self.either("", f", primary key ({self.new_key(table)})")
        yield f"create table spare ({columns}{key})"
        yield f"insert or ignore into spare select * from {table.name}"
        yield f"drop table {table.name}"
        yield f"alter table spare rename to {table.name}"
