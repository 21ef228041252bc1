"""What SQLite and DuckDB have in common: they cannot alter a key, so its table is made again."""

from abc import abstractmethod
from collections.abc import Mapping, Sequence
from dataclasses import replace

from pabal.connect._sinks.database import Database, Table

_KEPT = "_pabal_kept"


class EmbeddedDatabase(Database):
    """A database whose transactions can drop and create tables, and have no rival writer."""

    @abstractmethod
    def attachments(self, table: Table) -> list[str]:
        """Return the statements that create the indexes and triggers of a table."""

    def change_key(self, table: Table, key: Mapping[str, str]) -> bool:
        with self.transaction():
            if is_empty := self.is_empty(table):
                table = replace(table, has_nullable_key=False)
                self._recreate(table, self.key_types(key), list(key), {})
        return is_empty

    def make_key_nullable(self, table: Table) -> None:
        with self.transaction():
            self._recreate(replace(table, has_nullable_key=True), {}, table.key, {})

    def widen_key(self, table: Table, column: str, sql_type: str, value: str) -> None:
        """Give a column of the key a wider type. ``value`` is the SQL that converts it."""
        with self.transaction():
            self._recreate(table, {column: sql_type}, table.key, {column: value})

    def _recreate(
        self, table: Table, changed: dict[str, str], key: Sequence[str], values: Mapping[str, str]
    ) -> None:
        name, attachments = self.quote(*table.name), self.attachments(table)
        self.execute(f"CREATE TEMPORARY TABLE {_KEPT} AS SELECT * FROM {name}")
        self.execute(f"DROP TABLE {name}")
        constraint = "UNIQUE" if table.has_nullable_key else "PRIMARY KEY"
        self.create_marked(table.name, table.sql_types | changed, key, constraint)
        selected = ", ".join(values.get(column, self.quote(column)) for column in table.types)
        columns = self.listed(table.types)
        self.execute(f"INSERT INTO {name} ({columns}) SELECT {selected} FROM {_KEPT}")
        self.execute(f"DROP TABLE {_KEPT}")
        for statement in attachments:
            self.execute(statement)
