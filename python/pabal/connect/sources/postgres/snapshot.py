"""The copy of tables in the snapshot that a replication slot has exported."""

from __future__ import annotations

import re
from collections import deque
from collections.abc import Collection, Generator, Iterator, Mapping, Sequence
from contextlib import ExitStack, closing
from typing import cast

from pabal import real_time
from pabal.connect.sources.log_source import BATCH_BYTES, TableId
from pabal.connect.sources.postgres.catalog import Catalog, Listing
from pabal.connect.sources.postgres.connection import (
    Connection,
    connect,
    finish,
    receive,
    run,
)
from pabal.connect.sources.postgres.pgoutput import format_lsn
from pabal.connect.sources.rows import Row, Table, Transaction, quoted

PAGES_PER_CONNECTION = 1 << 17  # A further connection is used for each GiB of a table.
_PAGES = "pg_relation_size(%s::oid) / current_setting('block_size')::int"
_REWRITTEN = """
    min(relname::text) from pg_class
    where oid = any(%s::oid[]) and relkind = 'r' and relfilenode <> pg_relation_filenode(oid)
"""
_ESCAPE = re.compile(r"\\(.)")
_ESCAPED = dict(zip("bfnrtv\\", "\b\f\n\r\t\v\\", strict=True))


class PostgresSnapshot:
    """A `Snapshot` that is read by COPY. ``stack`` closes its connections."""

    def __init__(self, dsn: str, lsn: int, stack: ExitStack) -> None:
        now = int(real_time.since_1970() * 1e6)
        self.transaction = Transaction(format_lsn(lsn), now, {"txId": None, "lsn": lsn})
        self.tables: Mapping[TableId, Table] = {}
        self._dsn = dsn
        self._stack = stack
        self._connections: list[Connection] = []
        self._listings: dict[TableId, Listing] = {}
        self._pages: dict[TableId, int] = {}

    def attach(
        self, name: str, publication: str, oids: Collection[TableId], max_connections: int
    ) -> Generator[None, None, None]:
        """Enter the exported snapshot ``name``, and keep its tables from being altered."""
        catalog = Catalog(self._join(name))
        self._listings = {one.oid: one for one in catalog.listings(publication) if one.oid in oids}
        self.tables = catalog.tables(self._listings.values())
        yield from self._lock(catalog.connection)
        # A table that was rewritten looks empty in an older snapshot.
        if rewritten := catalog.value(_REWRITTEN, list(self.tables)):
            raise RuntimeError(f"table {rewritten} was rewritten while its snapshot began")
        self._pages = {oid: catalog.value(_PAGES, oid) for oid in self.tables}
        further = max(self._pages.values(), default=0) // PAGES_PER_CONNECTION
        for _ in range(min(further, max_connections - 1)):
            yield from self._lock(self._join(name))

    def read(self, table: TableId) -> Iterator[Sequence[Row] | None]:
        listing, pages = self._listings[table], self._pages[table]
        names = [quoted(column.name) for column in self.tables[table].columns]
        query = f"select {', '.join(names)} from {_from(listing)}"
        connections = self._connections[: pages // PAGES_PER_CONNECTION + 1]
        share = pages // len(connections) + 1
        readers: deque[Iterator[Sequence[Row] | None]] = deque()
        for number, connection in enumerate(connections):
            where = f"({listing.row_filter or 'true'})"
            if len(connections) > 1:
                first = number * share
                where += f" and ctid >= '({first},0)' and ctid < '({first + share},0)'"
            readers.append(_copy(connection, f"{query} where {where}", len(names)))
        while readers:
            try:
                yield next(readers[0])
                readers.rotate()
            except StopIteration:
                readers.popleft()

    def _join(self, name: str) -> Connection:
        connection = self._stack.enter_context(closing(connect(self._dsn)))
        connection.execute("begin isolation level repeatable read read only")
        connection.execute(f"set transaction snapshot '{name}'".encode())
        # An ALTER TABLE that waits for the first connection would block the others for ever.
        connection.execute("set lock_timeout = '10s'")
        self._connections.append(connection)
        return connection

    def _lock(self, connection: Connection) -> Generator[None, None, None]:
        for listing in self._listings.values():
            yield from run(connection, f"select from {_from(listing)} limit 0")


def _from(listing: Listing) -> str:
    return ("" if listing.is_partitioned else "only ") + quoted(listing.schema, listing.name)


def _copy(connection: Connection, query: str, width: int) -> Iterator[Sequence[Row] | None]:
    yield from run(connection, f"copy ({query}) to stdout")
    next_line = connection.pgconn.get_copy_data
    lines = bytearray()
    while True:
        size, line = next_line(1)
        if size > 0:
            lines += line
            if len(lines) >= BATCH_BYTES:
                yield _columns(lines.decode(), width)
                lines.clear()
        elif size < 0:
            break
        elif not receive(connection):
            yield None
    yield from finish(connection)
    if lines:
        yield _columns(lines.decode(), width)


def _columns(lines: str, width: int) -> list[Row]:
    values = lines[:-1].replace("\n", "\t").split("\t")
    return [_unescaped(values[index::width]) for index in range(width)]


def _unescaped(column: list[str]) -> Row:
    if "\\" not in "".join(column):
        return cast(Row, column)
    return [None if text == "\\N" else _unescape(text) if "\\" in text else text for text in column]


def _unescape(text: str) -> str:
    return _ESCAPE.sub(lambda match: _ESCAPED[match[1]], text)
