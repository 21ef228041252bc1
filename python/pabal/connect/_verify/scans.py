"""Reads whole copies in batches. Each scan is one statement, and so sees one state of its table."""

import sqlite3
from abc import ABC, abstractmethod
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass
from functools import cached_property
from typing import Any

from pabal._rows.type_names import FLOATS, INTEGER_DIGITS
from pabal.connect._drivers import quoted
from pabal.connect._drivers.mysql import pymysql
from pabal.connect._drivers.sqlite import affinity
from pabal.connect._sinks.database import Database, Table
from pabal.connect._sinks.duckdb import DuckdbSink
from pabal.connect._sinks.mysql import MysqlSink
from pabal.connect._sinks.postgres import PostgresSink
from pabal.connect._sinks.sql import SqlSink
from pabal.connect._sinks.sqlite import SqliteSink
from pabal.connect._sources.log_source import BATCH_BYTES
from pabal.connect._sources.postgres.connection import copy_out
from pabal.connect._verify.copy_format import (
    END_OF_FIELD,
    NULL,
    Columns,
    Lines,
    columns_of,
    escaped,
    unpadded,
)

_MAX_BATCH_ROWS = 1024


@dataclass
class Scanner(ABC):
    """Reads a table of a sink's database."""

    database: Database
    table: Table

    @abstractmethod
    def columns(self, names: Sequence[str]) -> Iterator[Columns]:
        """Yield the values of some columns."""

    @abstractmethod
    def lines(self, kinds: Mapping[str, str]) -> Iterator[Lines]:
        """Yield the lines of some columns, given their types in the source."""

    def has_lines(self, name: str, kind: str, *, is_key: bool) -> bool:
        """Return whether `lines` can have a column. A key has to be spelled as in PostgreSQL."""
        if not is_key:
            return not kind.endswith("[]")
        stored = self._kind(name)
        if kind in INTEGER_DIGITS:
            return stored in INTEGER_DIGITS
        return kind in ("text", "uuid") and stored in (kind, "text")

    def _kind(self, name: str) -> str:
        return self.table.types[name]

    def _select(self, values: Sequence[str]) -> str:
        return f"select {', '.join(values)} from {self.database.quote(*self.table.name)}"


class _Postgres(Scanner):
    def columns(self, names: Sequence[str]) -> Iterator[Columns]:
        types = {name: self._kind(name) for name in names}
        return (columns_of(lines, types) for lines in self.lines(types))

    def lines(self, kinds: Mapping[str, str]) -> Iterator[Lines]:
        query = f"select {', '.join(map(quoted, kinds))} from {quoted(*self.table.name)}"
        return (batch.lines for batch in copy_out(self.database.connection, query) if batch)

    def has_lines(self, name: str, kind: str, *, is_key: bool) -> bool:
        is_alike = self._kind(name) == kind and not (is_key and kind.startswith("json"))
        return is_alike or super().has_lines(name, kind, is_key=is_key)


class _Sqlite(Scanner):
    def columns(self, names: Sequence[str]) -> Iterator[Columns]:
        return scan_sqlite(self.database.connection, self.table.name[0], names)

    def lines(self, kinds: Mapping[str, str]) -> Iterator[Lines]:
        connection, table = self.database.connection, self.table.name[0]
        connection.create_function("_pabal_text", 1, lambda value: unpadded(str(value)))
        fields = [self._field(quoted(table, name), kind) for name, kind in kinds.items()]
        row = _concatenation(fields, f"x'{END_OF_FIELD.hex()}'")
        batches = _select_in_sqlite(connection, table, [f"cast({row} as blob)"])
        return (escaped(rows) for (rows,) in batches)

    @staticmethod
    def _field(column: str, kind: str) -> str:
        text = integer = column
        if kind == "boolean":
            integer = _truth(column)
        elif kind == "bytes":
            text = f"quote({column})"  # Or text could pass for bytes.
        elif kind.startswith("timestamp"):
            is_padded = f"{column} glob '*.*0' or {column} glob '*.*0Z'"
            text = f"case when {is_padded} then _pabal_text({column}) else {column} end"
            text = f"replace(replace({text}, 'T', ' '), 'Z', '+00')"
        # SQLite's own text of a real has only 15 digits.
        return (
            f"case typeof({column}) when 'text' then {text} when 'integer' then {integer} "
            f"when 'null' then x'{NULL.hex()}' when 'real' then _pabal_text({column}) "
            rf"else '\x' || lower(hex({column})) end"
        )

    def _kind(self, name: str) -> str:
        return affinity(self.table.sql_types[name])

    def has_lines(self, name: str, kind: str, *, is_key: bool) -> bool:
        return self._is_utf8 and super().has_lines(name, kind, is_key=is_key)

    @cached_property
    def _is_utf8(self) -> bool:
        return bool(self.database.execute("pragma encoding").fetchall() == [("UTF-8",)])


class _Mysql(Scanner):
    def columns(self, names: Sequence[str]) -> Iterator[Columns]:
        return self._run(list(map(self._value, names)))

    def lines(self, kinds: Mapping[str, str]) -> Iterator[Lines]:
        fields = ", ".join(
            f"coalesce(cast({self._field(name, kind)} as binary), x'{NULL.hex()}')"
            for name, kind in kinds.items()
        )
        for (rows,) in self._run([f"concat_ws(x'{END_OF_FIELD.hex()}', {fields})"]):
            if None in rows:
                raise ValueError(f"a row of {self.table} is larger than max_allowed_packet")
            yield escaped(rows)

    def _field(self, name: str, kind: str) -> str:
        column, stored = self.database.quote(name), self._kind(name)
        if stored == "bytes":
            return rf"concat('\\x', lower(hex({column})))"
        if stored == "timestamp":
            text = f"trim(trailing '.' from trim(trailing '0' from cast({column} as datetime(6))))"
            return f"concat({text}, '+00')" if kind == "timestamptz" else text
        is_truth = kind == "boolean" and stored == "int64"
        return _truth(self._value(name)) if is_truth else self._value(name)

    def _value(self, name: str) -> str:
        column, kind = self.database.quote(name), self._kind(name)
        if kind == "float32":  # A FLOAT itself is printed with six digits.
            return f"cast({column} as double)"
        if kind == "int64":  # Also for BIT and ZEROFILL.
            return f"{column} + 0"
        return column if kind in ("bytes", "float64") else f"cast({column} as char)"

    def _run(self, values: Sequence[str]) -> Iterator[Columns]:
        cursor = self.database.connection.cursor(pymysql().cursors.SSCursor)
        cursor.execute(self._select(values), ())
        return _batches(cursor)


class _Duckdb(Scanner):
    def columns(self, names: Sequence[str]) -> Iterator[Columns]:
        def value(name: str) -> str:
            kind = self._kind(name)
            as_text = f"cast({quoted(name)} as varchar{'[]' * kind.count('[]')})"
            return quoted(name) if kind.startswith(("bytes", "float")) else as_text

        return _batches(self.database.execute(self._select(list(map(value, names)))))

    def lines(self, kinds: Mapping[str, str]) -> Iterator[Lines]:
        null, separator = (rf"'\x{one.hex()}'::blob" for one in (NULL, END_OF_FIELD))
        fields = [f"coalesce(encode({self._field(name)}), {null})" for name in kinds]
        cursor = self.database.execute(self._select([_concatenation(fields, separator)]))
        return (escaped(rows) for (rows,) in _batches(cursor))

    def _field(self, name: str) -> str:
        text, stored = f"cast({quoted(name)} as varchar)", self._kind(name)
        if stored == "bytes":
            return rf"'\x' || lower(hex({quoted(name)}))"
        if stored in FLOATS:
            return f"regexp_replace({text}, '[.]0$', '')"
        return f"left({text}, 1)" if stored == "boolean" else text


SCANNERS: dict[type[SqlSink], type[Scanner]] = {
    PostgresSink: _Postgres,
    MysqlSink: _Mysql,
    SqliteSink: _Sqlite,
    DuckdbSink: _Duckdb,
}


def scan_sqlite(
    database: sqlite3.Connection, table: str, columns: Sequence[str]
) -> Iterator[Columns]:
    """Yield the values of some columns of a table."""
    values = [f"+{quoted(table, name)}" for name in columns]  # Without their affinity.
    return _select_in_sqlite(database, table, values)


def _select_in_sqlite(
    database: sqlite3.Connection, table: str, values: Sequence[str]
) -> Iterator[Columns]:
    query = f"select {', '.join(values)} from {quoted(table)}"
    if database.execute("pragma journal_mode").fetchall() != [("wal",)]:  # Readers block writers.
        database.execute("drop table if exists temp._pabal_scan")
        database.execute(f"create temp table _pabal_scan as {query}")
        query = "select * from temp._pabal_scan"
    with closing(database.execute(query)) as cursor:
        yield from _batches(cursor)


def _concatenation(fields: Sequence[str], separator: str) -> str:
    """Join the halves of the fields, because an expression may be only 1000 levels deep."""
    if len(fields) == 1:
        return fields[0]
    half = len(fields) // 2
    first, second = (_concatenation(one, separator) for one in (fields[:half], fields[half:]))
    return f"({first} || {separator} || {second})"


def _truth(integer: str) -> str:
    return f"case {integer} when 1 then 't' when 0 then 'f' else cast({integer} as char) end"


def _batches(cursor: Any) -> Iterator[Columns]:
    """Yield the rows of a cursor, fewer at a time if they are large."""
    count = 1
    while rows := cursor.fetchmany(count):
        yield list(zip(*rows, strict=True))
        row_bytes = max(len(repr(row)) for row in rows[::64])
        count = min(2 * count, _MAX_BATCH_ROWS, BATCH_BYTES // row_bytes + 1)
