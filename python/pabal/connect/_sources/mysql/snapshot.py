"""The copy of tables in a transaction whose position in the binary log is known."""

from __future__ import annotations

import ipaddress
from collections.abc import Callable, Collection, Generator, Iterator, Mapping, Sequence
from contextlib import ExitStack, closing
from typing import Any

from pabal._base import real_time
from pabal.connect._api import ConfigError
from pabal.connect._drivers import quoted
from pabal.connect._drivers.mysql import pymysql
from pabal.connect._sources.ddl_priority import giving_way
from pabal.connect._sources.log_source import BATCH_BYTES
from pabal.connect._sources.mysql import catalog, locks, values
from pabal.connect._sources.mysql.connection import Connection, error_code
from pabal.connect._sources.rows import Column, Row, Table, TableId, Transaction
from pabal.connect._sources.snapshot_schedule import ALTERED, Postponed

_REBUILT = 1412  # The error for a table that is newer than the snapshot.
# Each gives the text that the log gives for the same value.
_TO_TEXT: dict[str, Callable[[Any], str | None]] = {
    "boolean": lambda data: "f" if data == b"\0" else "t",
    "bytes": values.bytes_text,
    "float32": lambda text: values.float32_text(float(text)),
    "float64": lambda text: repr(float(text)),
    "date": values.unless_zero,
    "timestamp": values.unless_zero,
    "timestamptz": lambda text: values.unless_zero(f"{text}+00"),
}


class MysqlSnapshot:
    """A `Snapshot`, which locks a table only while reading it. ``stack`` closes its connections.

    It raises `Postponed` if writers would have to wait for more than ``patience`` seconds. The
    tables in ``without_transactions`` are read as they are now, not as they were at the position.
    """

    def __init__(
        self,
        dsn: str,
        tables: Mapping[TableId, Table],
        stack: ExitStack,
        *,
        patience: float = 1.0,
        without_transactions: Collection[TableId] = (),
    ) -> None:
        connection = self._connection = stack.enter_context(closing(Connection(dsn)))
        self._current = stack.enter_context(closing(Connection(dsn)))  # Outside of the snapshot.
        self._without_transactions = without_transactions
        names = [quoted(table.schema, table.name) for table in tables.values()]
        connection.query("set session transaction isolation level repeatable read")
        limit = "max_statement_time" if connection.is_mariadb else "max_execution_time"
        connection.query(f"set {limit} = 0, lock_wait_timeout = 1")
        position = locks.begin(dsn, connection, names, patience)
        if position is None:
            raise Postponed("the end of the transactions that write to the tables")
        details = {"server_id": 0, "file": "", "pos": 0, "row": 0}
        self.transaction = Transaction(position, int(real_time.since_1970() * 1e6), details)
        self.tables: Mapping[TableId, Table] = {
            each: catalog.describe(self._current, table.schema, table.name)
            for each, table in tables.items()
        }

    def read(self, table: TableId) -> Generator[Sequence[Row] | None, None, None]:
        described = self.tables[table]
        name = quoted(described.schema, described.name)
        self._lock(described, name)
        query = f"{', '.join(map(_expression, described.columns))} from {name}"
        if table in self._without_transactions:  # Writers wait until the server has the result.
            yield from self._batches(described, f"select sql_buffer_result {query}")
            self._connection.query("rollback to unlocked")
            return
        current, kill = self._current, f"kill {self._connection.id}"
        with giving_way(lambda: locks.is_awaited(current, name), lambda: current.query(kill)):
            yield from self._batches(described, f"select {query}")
            self._connection.query("rollback to unlocked")

    def _lock(self, table: Table, name: str) -> None:
        """Keep a table from being altered, unless that has happened already."""
        self._connection.query("savepoint unlocked")
        try:
            self._connection.query(f"select 1 from {name} limit 1")
        except pymysql().MySQLError as error:
            if error_code(error) in locks.GAVE_UP:
                raise Postponed("a lock that another session holds") from None
            if error_code(error) in (_REBUILT, *catalog.MISSING):
                raise Postponed(ALTERED) from None
            raise
        if catalog.describe(self._current, table.schema, table.name) != table:
            raise Postponed(ALTERED)

    def _batches(self, table: Table, query: str) -> Iterator[Sequence[Row]]:
        converters = list(map(_converter, table.columns))
        batch, size = [], 0
        try:
            for row in self._connection.rows(query):
                batch.append(row)
                size += len(row) + sum(map(len, filter(None, row)))
                if size >= BATCH_BYTES:
                    yield list(map(_texts, converters, zip(*batch)))
                    batch, size = [], 0
        except UnicodeDecodeError as error:
            part = error.object[max(error.start - 20, 0) : error.end + 20]
            raise ConfigError(
                f"table {table} has text that is not Unicode, near {part!r}: correct that row"
            ) from None
        if batch:
            yield list(map(_texts, converters, zip(*batch)))


def _converter(column: Column) -> Callable[[Any], str | None]:
    return _address if column.declared == "inet6" else _TO_TEXT.get(column.type, _text)


def _expression(column: Column) -> str:
    name = quoted(column.name)
    if column.type.startswith("float"):
        return f"cast({name} as double)"  # A FLOAT itself is printed with six digits.
    if column.declared == "vector":
        return f"cast({name} as binary)"  # PyMySQL would decode it as text.
    return f"{name} + 0" if column.type.startswith(("int", "decimal")) else name  # No ZEROFILL.


def _texts(convert: Callable[[Any], str | None], fetched: Sequence[Any]) -> Row:
    return [None if value is None else convert(value) for value in fetched]


def _address(text: str) -> str:
    return str(ipaddress.ip_address(text))


def _text(value: str | bytes) -> str:
    return value if isinstance(value, str) else values.bytes_text(value)
