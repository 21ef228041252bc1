"""The tables of database sources, read as the rows that their sinks would get."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, closing
from dataclasses import dataclass
from functools import partial
from itertools import zip_longest
from typing import Any

from pabal.connect.drivers import quoted
from pabal.connect.drivers.postgres import connect
from pabal.connect.sources.log_source import LogSource, TableId
from pabal.connect.sources.mysql import MysqlSource
from pabal.connect.sources.mysql.snapshot import MysqlSnapshot
from pabal.connect.sources.postgres import PostgresSource
from pabal.connect.sources.rows import Batch, CopyLines, Encoder, Table, Transaction
from pabal.connect.sources.sqlite import SqliteSource
from pabal.connect.verify.scans import Columns, json_columns, scan_postgres, scan_sqlite
from pabal.rows.changes import Change
from pabal.rows.decoding import decode

SOURCES = (PostgresSource, MysqlSource, SqliteSource)

_ROW_FILTER = """
    min(to_jsonb(p) ->> 'rowfilter') from pg_publication_tables p
    where pubname = %s and schemaname = %s and tablename = %s
"""
_NO_TRANSACTION = Transaction("", 0, {})


@dataclass(frozen=True)
class Original:
    """A table, with the columns, types and key of its records."""

    name: str
    topic: str
    types: Mapping[str, str]
    key: Sequence[str]
    scan: Callable[[Sequence[str]], Iterator[Columns]]  # Reads these columns of all rows.
    # The same as lines of COPY, if a copy in PostgreSQL with the same types has the same lines.
    lines: Callable[[Sequence[str]], Iterator[CopyLines]] | None = None


def find_originals(source: LogSource | SqliteSource) -> list[Original]:
    """Return the tables that an open source selects now. They can be read until it is closed."""
    if isinstance(source, SqliteSource):
        scan = partial(scan_sqlite, source._database)
        return [
            Original(one.name, source._topic(one.name), one.types, one.key, partial(scan, one.name))
            for one in source._find_tables(is_first=False)
        ]
    source._offset = {"tables": []}  # As after its first start, one bad table stops only itself.
    return [_original(source, each, table) for each, table in source._find_tables().items()]


def _original(source: LogSource, table_id: TableId, table: Table) -> Original:
    encoder = source._encoder(table)
    (sample,) = _changes(encoder, [[None] for _ in table.columns])
    names = [column.name for column in table.columns if column.name in sample.logged_row()]

    def scan(columns: Sequence[str]) -> Iterator[Columns]:
        for batch in _batches(source, table_id, table):
            if source.format == "row":
                yield json_columns(encoder.snapshot(batch, _NO_TRANSACTION)[1], columns)
            else:
                rows = [change.logged_row() for change in _changes(encoder, batch)]
                yield [[row[name] for row in rows] for name in columns]

    types = {name: sample.types.get(name, "any") for name in names}
    key = [name for name in names if name in sample.key_fields()]
    is_respelled = any(column.declared == "json" for column in table.columns)  # Copies have jsonb.
    lines = None
    if isinstance(source, PostgresSource) and source.format == "row" and not is_respelled:
        lines = partial(_postgres_lines, source, table_id)
    return Original(str(table), encoder.topic, types, key, scan, lines)


def _changes(encoder: Encoder, batch: Batch) -> list[Change]:
    keys, values, headers = encoder.snapshot(batch, _NO_TRANSACTION)
    named = [(name, _encoded(value)) for name, value in headers or ()]
    pairs = zip_longest(keys or (), values)
    return [decode(_encoded(key), _encoded(value), named) for key, value in pairs]


def _encoded(data: Any) -> Any:
    return data.encode() if isinstance(data, str) else data


def _postgres_lines(
    source: PostgresSource, oid: TableId, columns: Sequence[str]
) -> Iterator[CopyLines]:
    (listing,) = (one for one in source._catalog.listings(source._publication) if one.oid == oid)
    row_filter = source._catalog.value(
        _ROW_FILTER, source._publication, listing.schema, listing.name
    )
    name = ("" if listing.is_partitioned else "only ") + quoted(listing.schema, listing.name)
    query = f"select {', '.join(map(quoted, columns))} from {name}"
    with closing(connect(source.dsn)) as connection:
        yield from scan_postgres(connection, f"{query} where {row_filter or 'true'}")


def _batches(source: LogSource, table_id: TableId, table: Table) -> Iterator[Batch]:
    if isinstance(source, PostgresSource):
        yield from _postgres_lines(source, table_id, [column.name for column in table.columns])
        return
    with ExitStack() as stack:
        snapshot = MysqlSnapshot(source.dsn, {table_id: table}, stack)
        if snapshot.tables[table_id].columns != table.columns:
            raise RuntimeError(f"table {table} was altered meanwhile")
        yield from filter(None, snapshot.read(table_id))
