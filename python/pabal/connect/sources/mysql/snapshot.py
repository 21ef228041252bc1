"""The copy of tables in a transaction whose position in the binary log is known."""

from __future__ import annotations

import ipaddress
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, closing
from typing import Any

from pabal import real_time
from pabal.connect.api import ConfigError
from pabal.connect.drivers import quoted
from pabal.connect.sources.log_source import BATCH_BYTES, TableId
from pabal.connect.sources.mysql import catalog, values
from pabal.connect.sources.mysql.connection import Connection
from pabal.connect.sources.rows import Column, Row, Table, Transaction

_BEGIN = "start transaction with consistent snapshot, read only"
# Each gives the text that the log gives for the same value.
_TO_TEXT: dict[str, Callable[[Any], str | None]] = {
    "boolean": lambda data: "f" if data == b"\0" else "t",
    "bytes": values.bytes_text,
    "float32": lambda text: values.float32_text(float(text)),
    "float64": lambda text: repr(float(text)),
    "date": values.valid_date,
    "timestamp": values.valid_date,
    "timestamptz": lambda text: values.valid_date(f"{text}+00"),
}


class MysqlSnapshot:
    """A `Snapshot` of InnoDB. ``stack`` closes its connection."""

    def __init__(self, dsn: str, tables: Mapping[TableId, Table], stack: ExitStack) -> None:
        connection = self._connection = stack.enter_context(closing(Connection(dsn)))
        names = [quoted(table.schema, table.name) for table in tables.values()]
        connection.query("set session transaction isolation level repeatable read")
        limit = "max_statement_time" if connection.is_mariadb else "max_execution_time"
        connection.query(f"set {limit} = 0")
        position = self._begin_without_lock() if connection.is_mariadb else None
        if position is None:
            position = self._begin_with_lock(dsn, names)
        for name in names:  # Keeps the table from being altered.
            connection.query(f"select 1 from {name} limit 1")
        details = {"server_id": 0, "file": "", "pos": 0, "row": 0}
        self.transaction = Transaction(position, int(real_time.since_1970() * 1e6), details)
        self.tables: Mapping[TableId, Table] = {
            each: catalog.describe(connection, table.schema, table.name)
            for each, table in tables.items()
        }

    def read(self, table: TableId) -> Iterator[Sequence[Row] | None]:
        columns = self.tables[table].columns
        name = quoted(self.tables[table].schema, self.tables[table].name)
        query = f"select {', '.join(map(_expression, columns))} from {name}"
        batch, size = [], 0
        for row in self._connection.rows(query):
            batch.append(row)
            size += len(row) + sum(map(len, filter(None, row)))
            if size >= BATCH_BYTES:
                yield list(map(_texts, columns, zip(*batch)))
                batch, size = [], 0
        if batch:
            yield list(map(_texts, columns, zip(*batch)))

    def _begin_without_lock(self) -> str | None:
        """Return the position; None if the log's file has an event above max_allowed_packet."""
        query, literal = self._connection.query, self._connection.literal
        query(_BEGIN)
        (_, file), (_, place) = sorted(query("show status like 'binlog_snapshot_%'"))
        position: str | None = query(f"select binlog_gtid_pos({literal(file)}, {place})")[0][0]
        return position

    def _begin_with_lock(self, dsn: str, names: list[str]) -> str:
        """Return the position. Writers wait meanwhile, so it is the end of the log."""
        with closing(Connection(dsn)) as locker:
            try:
                if names:
                    locker.query("lock tables " + ", ".join(f"{name} read" for name in names))
            except ConfigError:  # The user may have the privilege RELOAD instead.
                locker.query("flush tables with read lock")
            self._connection.query(_BEGIN)
            return locker.log_end()


def _expression(column: Column) -> str:
    name = quoted(column.name)
    if column.type.startswith("float"):
        return f"cast({name} as double)"  # A FLOAT itself is printed with six digits.
    if column.declared == "vector":
        return f"cast({name} as binary)"  # PyMySQL would decode it as text.
    return f"{name} + 0" if column.type.startswith(("int", "decimal")) else name  # No ZEROFILL.


def _texts(column: Column, fetched: Sequence[Any]) -> Row:
    convert = _address if column.declared == "inet6" else _TO_TEXT.get(column.type, _text)
    return [None if value is None else convert(value) for value in fetched]


def _address(text: str) -> str:
    return str(ipaddress.ip_address(text))


def _text(value: str | bytes) -> str:
    return value if isinstance(value, str) else values.bytes_text(value)
