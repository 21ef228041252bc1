"""Reads whole tables in batches. Each scan is one statement, and so sees one state of its table."""

from __future__ import annotations

import base64
import sqlite3
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import closing
from typing import Any

from pabal.connect.drivers import quoted
from pabal.connect.drivers.mysql import pymysql
from pabal.connect.drivers.postgres import Connection
from pabal.connect.sinks.database import Database, Table
from pabal.connect.sinks.duckdb import DuckdbSink
from pabal.connect.sinks.mysql import MysqlSink
from pabal.connect.sinks.postgres import PostgresSink
from pabal.connect.sinks.sqlite import SqliteSink
from pabal.connect.sources.log_source import BATCH_BYTES
from pabal.connect.sources.postgres.connection import copy_data, finish, receive, run
from pabal.connect.sources.rows import CopyLines, JsonObject, keys_and_values, to_json
from pabal.rows.json_values import from_json

Columns = Sequence[Sequence[Any]]  # Some rows, as a sequence of values for each column.

_MAX_BATCH_ROWS = 1024


def json_columns(rows: Sequence[Any], columns: Sequence[str]) -> Columns:
    """Return some columns of rows that are JSON objects in bytes."""
    parsed = from_json(b"[%b]" % b",".join(rows))
    return [[row[name] for row in parsed] for name in columns]


def scan_postgres(connection: Connection, query: str) -> Iterator[CopyLines]:
    """Yield the rows of a query."""
    _wait(run(connection, f"copy ({query}) to stdout"))
    has_ended = False
    while not has_ended:
        lines, has_ended = copy_data(connection)
        if lines:
            yield CopyLines(tuple(lines))
        elif not has_ended:
            receive(connection)
    _wait(finish(connection))


def scan_sqlite(
    database: sqlite3.Connection, table: str, columns: Sequence[str]
) -> Iterator[Columns]:
    """Yield the rows of a temporary copy, because a reader can block the writers of SQLite."""
    values = ", ".join(f"+{quoted(table, name)}" for name in columns)  # Without their affinity.
    database.execute("drop table if exists temp._pabal_scan")
    database.execute(f"create temp table _pabal_scan as select {values} from {quoted(table)}")
    with closing(database.execute("select * from temp._pabal_scan")) as cursor:
        yield from _batches(cursor)


def _sqlite_copy(database: Database, table: Table, columns: Sequence[str]) -> Iterator[Columns]:
    return scan_sqlite(database.connection, table.name[0], columns)


def postgres_lines(database: Database, table: Table, names: Sequence[str]) -> Iterator[CopyLines]:
    """Yield the rows of a copy in PostgreSQL."""
    query = f"select {', '.join(map(quoted, names))} from {quoted(*table.name)}"
    return scan_postgres(database.connection, query)


def postgres_columns(lines: Sequence[bytes], types: Mapping[str, str]) -> Columns:
    """Return the values in lines of COPY as a change record has them, but bytes as they are."""
    row = JsonObject([(at, name, to_json(types[name])) for at, name in enumerate(types)])
    columns = json_columns(keys_and_values(CopyLines(tuple(lines)), None, row)[1], list(types))
    return [
        [None if one is None else base64.b64decode(one) for one in values]
        if kind == "bytes"
        else values
        for kind, values in zip(types.values(), columns, strict=True)
    ]


def _postgres_copy(database: Database, table: Table, columns: Sequence[str]) -> Iterator[Columns]:
    types = {name: table.types[name] for name in columns}
    return (postgres_columns(one.lines, types) for one in postgres_lines(database, table, columns))


def _mysql_copy(database: Database, table: Table, columns: Sequence[str]) -> Iterator[Columns]:
    def value(column: str) -> str:
        name, kind = database.quote(column), table.types[column]
        if kind == "float32":  # A FLOAT itself is printed with six digits.
            return f"cast({name} as double)"
        if kind == "int64":  # Also for BIT and ZEROFILL.
            return f"{name} + 0"
        return name if kind in ("bytes", "float64") else f"cast({name} as char)"

    cursor = database.connection.cursor(pymysql().cursors.SSCursor)
    cursor.execute(
        f"select {', '.join(map(value, columns))} from {database.quote(*table.name)}", ()
    )
    return _batches(cursor)


def _duckdb_copy(database: Database, table: Table, columns: Sequence[str]) -> Iterator[Columns]:
    def value(column: str) -> str:
        name, kind = database.quote(column), table.types[column]
        as_text = f"cast({name} as varchar{'[]' * kind.count('[]')})"
        return name if kind.startswith(("bytes", "float")) else as_text

    query = f"select {', '.join(map(value, columns))} from {database.quote(*table.name)}"
    return _batches(database.execute(query))


COPY_SCANS = {
    PostgresSink: _postgres_copy,
    MysqlSink: _mysql_copy,
    SqliteSink: _sqlite_copy,
    DuckdbSink: _duckdb_copy,
}


def _batches(cursor: Any) -> Iterator[Columns]:
    """Yield the rows of a cursor, fewer at a time if they are large."""
    count = 1
    while rows := cursor.fetchmany(count):
        yield list(zip(*rows, strict=True))
        row_bytes = max(len(repr(row)) for row in rows[::64])
        count = min(2 * count, _MAX_BATCH_ROWS, BATCH_BYTES // row_bytes + 1)


def _wait(steps: Iterable[None]) -> None:
    for _ in steps:
        pass
