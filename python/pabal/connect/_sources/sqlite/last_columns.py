"""Notices that the last column of a table was dropped and added again.

That leaves no trace in the schema, so the column's values are compared with those in the
`ChangeLog`. In ``_pabal_layouts``, the layout of a table without a key also has the ``checksum`` of
its last column as it was before the logged changes.
"""

import sqlite3
from collections.abc import Collection, Mapping
from typing import Any, NamedTuple

from pabal.connect._drivers import quoted
from pabal.connect._sources.sqlite.catalog import SqliteTable, last_addable_column

_MAX_ID = 2**63 - 1


class _Column(NamedTuple):
    """A last column that could be added again."""

    layout: int
    table: SqliteTable
    name: str
    default: object

    @property
    def slot(self) -> str:
        """The column of ``_pabal_changes`` that has its values."""
        return f"v{list(self.table.types).index(self.name)}"


class LastColumns:
    """The last columns of one connector's tables. Each call needs the log's transaction."""

    def __init__(self, database: sqlite3.Connection) -> None:
        self._database = database
        self._keyless: dict[int, _Column] = {}  # By layout.

    def follow(self, tables: Mapping[int, SqliteTable], doubted: Collection[int]) -> list[int]:
        """Watch the tables of these layouts. Return the ``doubted`` that may have lost values."""
        columns = [
            _Column(layout, table, *last)
            for layout, table in tables.items()
            if layout in doubted or not table.key
            if (last := last_addable_column(self._database, table.name))
        ]
        self._keyless = {column.layout: column for column in columns if not column.table.key}
        suspects: list[int] = []
        for column in columns:
            is_suspect = column.layout in doubted and self._may_have_lost_values(column)
            if not column.table.key and (is_suspect or not self._has_checksum(column)):
                # Such a table cannot always be repaired, so the checksum has to differ too.
                is_suspect &= self._renew_checksum(column)
            if is_suspect:
                suspects.append(column.layout)
        return suspects

    def update_checksums(self, before: int) -> None:
        """Add the changes before an id, which are about to be deleted."""
        if self._keyless:
            changed = self._query("select distinct layout from _pabal_changes where id < ?", before)
            for layout in self._keyless.keys() & {one for (one,) in changed}:
                update = "update _pabal_layouts set checksum = checksum + ? where id = ?"
                self._query(update, self._logged_checksum(self._keyless[layout], before), layout)

    def _query(self, statement: str, *parameters: object) -> list[Any]:
        return self._database.execute(statement, parameters).fetchall()

    def _may_have_lost_values(self, column: _Column) -> bool:
        """Return whether a column may have been dropped and added again.

        Each value other than the default has then been written since, so the table cannot have more
        of them than the log.
        """
        table, default = column.table, column.default
        rows = f"select 1 from {quoted(table.name)} where {quoted(column.name)} collate binary"
        if table.key and not self._query(f"{rows} is ? limit 1", default):
            return False  # Either nothing has happened, or the log replaces each row.
        ((logged,),) = self._query(
            "select count(*) from _pabal_changes where layout = ? and operation in "
            f"('insert', 'update') and {column.slot} is not ?",
            column.layout,
            default,
        )
        return not self._query(f"{rows} is not ? limit 1 offset ?", default, logged)

    def _has_checksum(self, column: _Column) -> bool:
        select = "select 1 from _pabal_layouts where id = ? and checksum is not null"
        return bool(self._query(select, column.layout))

    def _renew_checksum(self, column: _Column) -> bool:
        """Store the checksum that follows from table and log, and return whether it has changed."""
        weight, table = _weight(quoted(column.name)), quoted(column.table.name)
        ((now,),) = self._query(f"select coalesce(sum({weight}), 0) from {table}", column.default)
        checksum = now - self._logged_checksum(column)
        update = "update _pabal_layouts set checksum = ? where id = ? and checksum is not ?"
        return self._database.execute(update, (checksum, column.layout, checksum)).rowcount > 0

    def _logged_checksum(self, column: _Column, before: int = _MAX_ID) -> int:
        """Return what the logged changes, or those before an id, add to the checksum."""
        sign = "case operation when 'insert' then 1 when 'delete' then -1 end"
        weight = _weight(column.slot)
        select = f"select sum({sign} * {weight}) from _pabal_changes where layout = ? and id < ?"
        return self._query(select, column.default, column.layout, before)[0][0] or 0


def _weight(value: str) -> str:
    """Return the SQL for what a value adds to a checksum. Its parameter is the column's default.

    Nulls count apart, because triggers log them while the column is missing.
    """
    is_default = f"{value} collate binary is ?"
    return f"case when {is_default} then 0 when {value} is null then 1 << 31 else 1 end"
