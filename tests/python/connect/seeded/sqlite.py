"""What is special about SQLite: its files, its catalog, and its statements."""

import itertools
import sqlite3
from contextlib import closing
from pathlib import Path
from tempfile import TemporaryDirectory
from types import MappingProxyType
from typing import Self

from python.connect.seeded.application import INTEGER, TEXT, Application, Table
from python.connect.seeded.generator import Author, Statements, action
from python.connect.seeded.script import Step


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
    kinds = MappingProxyType({"integer": INTEGER, "bigint": INTEGER, "varchar": TEXT, "text": TEXT})
    sends_generated_columns = True
    columns_query = r"""
        select t.name, c.name, lower(rtrim(c.type, '(0123456789, )')), pk > 0, hidden > 0
        from sqlite_master t, pragma_table_xinfo(t.name) c
        where t.type = 'table' and t.name not glob '_pabal_*' and t.name not glob 'sqlite_*'
        order by t.name, cid
    """

    def connector_settings(self, database: str) -> dict[str, object]:
        return {"class": "sqlite", "path": database}

    def topic_of(self, table: str) -> str:
        return f"source.{table}"

    def session_settings(self, lock_timeout: int) -> list[str]:
        settings = [f"busy_timeout = {lock_timeout * 1000}", "synchronous = off"]
        return [f"pragma {setting}" for setting in (*settings, "foreign_keys = on")]

    def rehearse(self, step: Step) -> bool:
        """After a refused `begin`, a savepoint would open a transaction of its own."""
        is_stray = step.text.startswith("savepoint") and step.actor not in self.in_transaction
        if not step.text.startswith("insert or replace"):
            return not is_stray and super().rehearse(step)
        # SQLite lets this break a table's reference to itself, unless the table has triggers.
        orphans = self._orphans(step.actor)
        return super().rehearse(step) and self._orphans(step.actor) <= orphans

    def _orphans(self, session: str) -> int:
        try:
            return len(self.query("pragma foreign_key_check", session))
        except sqlite3.OperationalError:  # A parent has lost its key.
            return 0

    def drop_database(self, name: str) -> None:
        Path(name).unlink()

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
        yield from self.transaction_body(
            self.add_column, self.drop_column, self.rename_column, self.rebuild, self.swap_tables
        )
        yield self.either("commit", "commit", "rollback")

    @action(1)
    def truncate(self, table: Table) -> Statements:
        yield f"delete from {table.name}"

    @action(1)
    def replace_rows(self, table: Table) -> Statements:
        yield f"pragma recursive_triggers = {self.either('on', 'off', 'off')}"
        for insert in self.insert(table):
            yield insert.replace("or ignore", "or replace", 1)
        for update in self.random.choice([self.update, self.move])(table):
            yield update.replace("update", "update or replace", 1)

    def _add(self, table: Table, name: str, type_: str) -> str:
        """The manual says that the source misses a column that returns with the same text."""
        added = super()._add(table, name, type_)
        return f"{added} constraint added{self.random.randrange(10**6)} null"

    @action(1)
    def add_foreign_key(self, table: Table) -> Statements:
        parent = self.random.choice(self.application.tables(self.session))
        key = [column for column in parent.columns if column.is_key]
        if len(key) == 1:
            name, target = self.new_column_name(table), key[0].name
            rule = f"on update cascade on delete {self.either('cascade', 'set null')}"
            reference = f"references {parent.name} {rule}"
            yield f"alter table {table.name} add {name} {key[0].type} {reference}"
            yield f"update {table.name} set {name} = (select min({target}) from {parent.name})"
            yield from self.random.choice([self.move, self.delete])(parent)

    @action(1)
    def add_trigger(self, table: Table) -> Statements:
        """It changes its own table again, as a trigger for ``updated_at`` does."""
        name, event = f"own{self.random.randrange(3)}", self.either("insert", "update", "delete")
        (body,) = self.random.choice([self.update, self.update, self.delete])(table)
        yield f"drop trigger if exists {name}"
        yield f"create trigger {name} after {event} on {table.name} begin {body}; end"
        yield from self.change_rows(table)

    @action(1)
    def constrain(self, table: Table) -> Statements:
        term = self.either("{}", "{} collate nocase", "length({})").format(self.column(table).name)
        condition = self.either("", f" where {self.condition(table)}")
        yield "drop index if exists single"
        yield f"create unique index single on {table.name} ({term}){condition}"
        yield from self.replace_rows(table)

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
