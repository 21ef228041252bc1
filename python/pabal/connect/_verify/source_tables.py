"""The tables of database sources, read as the rows that their sinks would get."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, closing
from dataclasses import dataclass, field
from functools import partial
from itertools import zip_longest
from typing import NamedTuple

from pabal._rows.changes import Change
from pabal._rows.decoding import decode
from pabal.connect._config.definition import Definition
from pabal.connect._sources.database_source import Snapshot
from pabal.connect._sources.log_source import LogSource
from pabal.connect._sources.mysql.snapshot import MysqlSnapshot
from pabal.connect._sources.mysql.source import MysqlSource
from pabal.connect._sources.postgres.snapshot import PostgresSnapshot
from pabal.connect._sources.postgres.source import PostgresSource
from pabal.connect._sources.rows import Batch, Encoder, Table, TableId, Transaction
from pabal.connect._sources.snapshot_schedule import ALTERED, Postponed
from pabal.connect._sources.sqlite.source import SqliteSource
from pabal.connect._transforms import encoded, header_list
from pabal.connect._verify.copy_format import PADDED, Columns, Lines, json_columns, lines_of
from pabal.connect._verify.scans import scan_sqlite

_NO_TRANSACTION = Transaction("", 0, {})


@dataclass(frozen=True)
class Original:
    """A table, with the columns, types and key of its records.

    Its scans raise `Postponed` if the table is locked or was altered, or to give way to DDL.
    """

    name: str
    topic: str
    types: Mapping[str, str]
    key: Sequence[str]
    scan: Callable[[Sequence[str]], Iterator[Columns]] = field(compare=False)  # Of these columns.
    lines: Callable[[], Iterator[Lines]] | None = field(default=None, compare=False)


class Originals(NamedTuple):
    """The tables that a source copies, and why it leaves others out."""

    tables: list[Original]
    problems: Mapping[str, str]


def find_originals(definition: Definition, stack: ExitStack) -> Originals:
    """Return the tables that a source selects now. They can be read until ``stack`` is closed."""
    if not isinstance(definition.connector, PostgresSource | MysqlSource | SqliteSource):
        return Originals([], {})
    source = stack.enter_context(closing(definition.instance()))
    source.open()
    return _in_sqlite(source) if isinstance(source, SqliteSource) else _in_server(source)


def _in_sqlite(source: SqliteSource) -> Originals:
    scan = partial(scan_sqlite, source._database)
    originals = [
        Original(one.name, source._topic(one.name), one.types, one.key, partial(scan, one.name))
        for one in source._find_tables(is_first=False)
    ]
    return Originals(originals, source._problems)


def _in_server(source: LogSource) -> Originals:
    source._offset = {"tables": []}  # As after its first start, one bad table stops only itself.
    tables = dict(source._find_tables())
    for listing in source._selected if isinstance(source, PostgresSource) else ():
        if not listing.is_published and (table := tables.pop(listing.oid, None)):
            source._problems[str(table)] = "the source has not begun to copy it"
    originals = [_original(source, each, table) for each, table in tables.items()]
    return Originals(originals, source._problems)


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

    def lines() -> Iterator[Lines]:
        kinds = [column.type for column in table.columns]
        return (lines_of(batch, kinds) for batch in _batches(source, table_id, table))

    types = {name: sample.types.get(name, "any") for name in names}
    key = [name for name in names if name in sample.key_fields()]
    has_lines = source.format == "row" and len(names) == len(table.columns)
    if isinstance(source, MysqlSource):  # A repair needs keys as the records spell them.
        has_lines &= not any(types[name].startswith(PADDED) for name in key)
    return Original(str(table), encoder.topic, types, key, scan, lines if has_lines else None)


def _changes(encoder: Encoder, batch: Batch) -> list[Change]:
    keys, values, headers = encoder.snapshot(batch, _NO_TRANSACTION)
    named = header_list(headers)
    pairs = zip_longest(keys or (), values)
    return [decode(encoded(key), encoded(value), named) for key, value in pairs]


def _batches(source: LogSource, table_id: TableId, table: Table) -> Iterator[Batch]:
    with ExitStack() as stack:
        snapshot = _snapshot(source, table_id, table, stack)
        if snapshot.tables.get(table_id) != table:
            raise Postponed(ALTERED)
        yield from filter(None, stack.enter_context(closing(snapshot.read(table_id))))


def _snapshot(source: LogSource, table_id: TableId, table: Table, stack: ExitStack) -> Snapshot:
    """Return a snapshot without a position in the log, which would take a slot or a lock."""
    if isinstance(source, PostgresSource):
        catalog = source._catalog
        exported = PostgresSnapshot(source.dsn, 0, catalog, stack)
        with catalog.connection.transaction():
            name = catalog.value("pg_export_snapshot()")
            exported.attach(name, source._publication, [table_id], max_connections=1)
        return exported
    assert isinstance(source, MysqlSource)
    storage = source._selected[table.schema, table.name]
    plain = [] if storage.has_transactions else [table_id]
    snapshot = MysqlSnapshot(source.dsn, {}, stack, without_transactions=plain)
    snapshot.tables = {table_id: table}  # Reading it checks that it is still so.
    return snapshot
