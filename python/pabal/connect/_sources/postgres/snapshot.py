"""The copy of tables in the snapshot that a replication slot has exported."""

from __future__ import annotations

from collections import deque
from collections.abc import Collection, Generator, Iterator, Mapping, Sequence
from contextlib import ExitStack, closing

from pabal._base import real_time
from pabal.connect._drivers import quoted
from pabal.connect._drivers.postgres import Connection, connect
from pabal.connect._sources.ddl_priority import giving_way
from pabal.connect._sources.postgres.catalog import Catalog
from pabal.connect._sources.postgres.connection import copy_out, run
from pabal.connect._sources.postgres.pgoutput import format_lsn
from pabal.connect._sources.postgres.table_listing import Listing
from pabal.connect._sources.rows import CopyLines, Table, TableId, Transaction
from pabal.connect._sources.schema_checksums import Shape
from pabal.connect._sources.snapshot_schedule import ALTERED, Postponed

PAGES_PER_CONNECTION = 1 << 17  # A further connection is used for each GiB of a table.
_PAGES = "pg_relation_size(%s::oid) / current_setting('block_size')::int"
_FILTER = """
    pg_get_expr(prqual, prrelid) from pg_publication_rel join pg_publication p on p.oid = prpubid
    where prrelid = %s::oid and pubname = %s
"""
_IS_AWAITED = """exists (
    select from pg_locks join pg_database d on d.oid = database
    where not granted and mode = 'AccessExclusiveLock' and relation = any(%s::oid[])
        and datname = current_database())
"""
_END = "count(pg_terminate_backend(pid)) from unnest(%s::int[]) as pid"


class PostgresSnapshot:
    """A `Snapshot` that is read by COPY. ``stack`` closes its connections.

    It locks a table only while reading it, and gives way to DDL. ``current`` is the catalog outside
    of the snapshot.
    """

    def __init__(self, dsn: str, lsn: int, current: Catalog, stack: ExitStack) -> None:
        now = int(real_time.since_1970() * 1e6)
        self.transaction = Transaction(format_lsn(lsn), now, {"txId": None, "lsn": lsn})
        self.tables: Mapping[TableId, Table] = {}
        self._dsn = dsn
        self._stack = stack
        self._connections: list[Connection] = []
        self._listings: dict[TableId, Listing] = {}
        self._pids: list[int] = []  # Of the connections' processes.
        self._current = current

    def attach(
        self, name: str, publication: str, oids: Collection[TableId], max_connections: int
    ) -> None:
        """Enter the exported snapshot ``name``."""
        self._catalog = catalog = Catalog(self._join(name))
        self._listings = {one.oid: one for one in catalog.listings(publication) if one.oid in oids}
        self.tables = catalog.tables(self._listings.values())
        self._publication = publication
        self._max_connections = max_connections
        self._name = catalog.value("pg_export_snapshot()")  # Outlives the slot's connection.

    def read(self, table: TableId) -> Generator[CopyLines | None, None, None]:
        listing, connections = self._listings[table], self._connections[:1]
        yield from self._lock(connections[0], listing)
        # A table that was rewritten looks empty in an older snapshot.
        if not listing.is_published or self._has_changed(listing):
            raise Postponed(ALTERED)
        pages = self._catalog.value(_PAGES, table)
        for number in range(1, min(pages // PAGES_PER_CONNECTION + 1, self._max_connections)):
            if number == len(self._connections):
                self._join(self._name)
            connections.append(self._connections[number])
            yield from self._lock(connections[-1], listing)
        ask = self._current.value
        with giving_way(lambda: ask(_IS_AWAITED, listing.family), lambda: ask(_END, self._pids)):
            yield from self._lines(listing, connections, pages)
            for connection in connections:
                connection.execute("rollback to unlocked; release unlocked")

    def _has_changed(self, listing: Listing) -> bool:
        family = self._current.listings(self._publication, listing.family)
        tables = self._current.tables(one for one in family if one.oid == listing.oid)
        now, then = tables.get(listing.oid), self.tables[listing.oid]
        return now is None or Shape.of(now, "") != Shape.of(then, "")

    def _lines(
        self, listing: Listing, connections: Sequence[Connection], pages: int
    ) -> Iterator[CopyLines | None]:
        names = [quoted(column.name) for column in self.tables[listing.oid].columns]
        query = f"select {', '.join(names)} from {_from(listing)}"
        row_filter = "true"
        if listing.has_filter:
            row_filter = self._catalog.value(_FILTER, listing.oid, self._publication)
        share = pages // len(connections) + 1
        readers: deque[Iterator[CopyLines | None]] = deque()
        for number, connection in enumerate(connections):
            where = f"({row_filter})"
            if len(connections) > 1:
                first = number * share
                where += f" and ctid >= '({first},0)' and ctid < '({first + share},0)'"
            readers.append(copy_out(connection, f"{query} where {where}"))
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
        # Shorter than deadlock_timeout, so that a deadlock never ends the application's DDL.
        connection.execute("set lock_timeout = '200ms'")
        self._connections.append(connection)
        self._pids.append(Catalog(connection).value("pg_backend_pid()"))
        return connection

    @staticmethod
    def _lock(connection: Connection, listing: Listing) -> Generator[None, None, None]:
        from psycopg import errors

        try:
            yield from run(connection, f"savepoint unlocked; select from {_from(listing)} limit 0")
        except errors.LockNotAvailable:
            raise Postponed("a lock that another transaction holds") from None
        except (errors.UndefinedTable, errors.InvalidSchemaName):
            raise Postponed(ALTERED) from None


def _from(listing: Listing) -> str:
    return ("" if listing.is_partitioned else "only ") + quoted(listing.schema, listing.name)
