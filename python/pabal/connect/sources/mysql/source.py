"""`MysqlSource`: the way from the binary log to records.

Besides the fields of `LogSource`, an offset has ``gtids``, the transactions that are sent in full,
and ``transaction``, the one that ``row`` counts in. Reading always starts at the beginning of a
transaction, because its rows cannot be read without the table maps before them.
``prepared`` has the id of each undecided XA transaction, and the ``gtids`` before it: its rows are
sent when it commits, so they are read again from there.
"""

from __future__ import annotations

import functools
import secrets
from collections.abc import Generator, Iterator, Mapping, Sequence
from contextlib import ExitStack, closing, suppress
from dataclasses import dataclass

from pabal.connect.api import ConfigError, require
from pabal.connect.kafka_config import KafkaConnectConfig
from pabal.connect.sources.debezium.config import mysql_settings
from pabal.connect.sources.log_source import (
    RESNAPSHOT,
    Items,
    LogOffset,
    LogSource,
    Snapshot,
    TableId,
)
from pabal.connect.sources.mysql import binlog, catalog, charsets, transactions
from pabal.connect.sources.mysql.connection import Connection
from pabal.connect.sources.mysql.gtids import MariadbPosition, MysqlPosition, Position
from pabal.connect.sources.mysql.snapshot import MysqlSnapshot
from pabal.connect.sources.mysql.statements import Effect
from pabal.connect.sources.mysql.table_map import Dialect, TableMap, table_name
from pabal.connect.sources.mysql.values import Reader
from pabal.connect.sources.rows import Table, Transaction

# MariaDB lacks the last one, and always has GTIDs.
_REQUIRED = {
    "log_bin": "ON",
    "binlog_format": "ROW",
    "binlog_row_image": "FULL",
    "binlog_row_metadata": "FULL",
    "gtid_mode": "ON",
}
_CACHED_TABLE_MAPS = 4096


@dataclass(kw_only=True)
class MysqlSource(LogSource):
    """Sends the rows of tables in MySQL or MariaDB, and then each change, exactly once.

    Parameters
    ----------
    dsn : str
        ``mysql://user:password@host:port/database``, with the optional parameters ``ssl-mode``,
        ``ssl-ca``, ``ssl-cert``, ``ssl-key`` and ``socket``.
    tables : sequence of str
        Names such as ``orders`` or ``shop.orders``. By default, all tables of the dsn's database,
        or of the server if it names none.
    table_pattern, column_pattern, topic_prefix, snapshot, repair, format, debezium
        As for `PostgresSource`, with the database in place of the schema.
    server_id : int, optional
        The id of this reader among the server's replicas. By default it is random.

    Examples
    --------
    >>> MysqlSource("mysql://reader@db/shop", tables=["orders"]).tables
    ['orders']
    """

    server_id: int | None = None

    def __post_init__(self) -> None:
        require("pymysql", "PyMySQL[rsa]")
        super().__post_init__()
        if self.server_id is not None and not 0 < self.server_id < 2**32:
            raise ConfigError(f"server_id must be between 1 and {2**32 - 1}")
        self._resources = ExitStack()
        self._tables: dict[TableId, Table] = {}  # As they were when they were found.

    @classmethod
    def from_kafka_connect(cls, config: KafkaConnectConfig) -> dict[str, object]:
        return mysql_settings(config)

    def open(self) -> None:
        self._connection = self._resources.enter_context(closing(Connection(self.dsn)))
        query = f"show global variables where variable_name in {tuple(_REQUIRED)}"
        actual = dict(self._connection.query(query))
        if "binlog_row_metadata" not in actual:
            raise ConfigError("the server is too old: MysqlSource needs MySQL 8 or MariaDB 10.5")
        wrong = [f"{k}='{_REQUIRED[k]}' (is {v})" for k, v in actual.items() if v != _REQUIRED[k]]
        if wrong:
            raise ConfigError(f"the server needs the settings {', '.join(wrong)}")
        connection = self._connection
        sets = charsets.by_collation(connection)
        self._dialect = Dialect(sets, connection.is_mariadb, connection.version)

    def close(self) -> None:
        self._resources.close()

    def check(self) -> Sequence[str]:
        with closing(self):
            self.open()
            with closing(Connection(self.dsn)) as stream:  # Fails without the privilege.
                next(filter(None, stream.events(self._position(self._log_end()), _random_id())))
            return [*self._plan(), *(f"warning: {warning}" for warning in self._warnings)]

    def status(self) -> Mapping[str, object]:
        return self._status({"gtids": self._offset.get("gtids", ""), "log_end": self._log_end()})

    def _position(self, text: str) -> Position:
        try:
            return (MariadbPosition if self._connection.is_mariadb else MysqlPosition)(text)
        except ValueError:
            raise ConfigError(f"GTIDs {text} do not fit this kind of server") from None

    def _log_end(self) -> str:
        return self._connection.log_end()

    def _includes(self, offset: LogOffset, position: str) -> bool:
        return self._position(offset["gtids"]).includes(position)

    def _is_before(self, transaction: str, snapshot: str) -> bool:
        return self._position(snapshot).includes(transaction)

    def _origin(self, table: Table) -> dict[str, object]:
        connector = "mariadb" if self._connection.is_mariadb else "mysql"
        return {"connector": connector, "db": table.schema, "table": table.name}

    def _find_tables(self) -> Mapping[TableId, Table]:
        connection, old = self._connection, self._tables
        names = catalog.table_names(connection)
        if connection.database and not self.tables and not self.table_pattern:
            names = [pair for pair in names if pair[0] == connection.database]
        self._tables = {
            ".".join(pair): old.get(".".join(pair)) or catalog.describe(connection, *pair)
            for pair in sorted(self._select(names, connection.database))
        }
        if new := self._tables.keys() - old.keys():
            for name in sorted(catalog.cascading(connection) & new):
                self._warn(f"a foreign key changes {name}, and the binary log lacks those changes")
        return self._tables

    def _resume(self, offset: LogOffset) -> LogOffset:
        if not isinstance(offset, dict) or not isinstance(offset.get("gtids"), str):
            raise ConfigError(f'invalid offset {offset!r}: expected e.g. {{"gtids": "0-1-100"}}')
        if "file" in offset:  # Debezium wrote it.
            if offset.get("snapshot"):
                return {}
            offset = {"gtids": offset["gtids"]}
        offset = {"transaction": "", "row": 0, "record": 0} | offset
        sent, end = self._position(f"{offset['gtids']},{offset['transaction']}"), self._log_end()
        if not self._position(end).includes(str(sent)):
            raise ConfigError(
                f"the database is at {end or 'its beginning'}, but the changes up to {sent} were "
                f"sent: it was restored, or failed over to a replica that is behind; {RESNAPSHOT}"
            )
        return offset

    def _open_snapshot(
        self, tables: Mapping[TableId, Table], stack: ExitStack
    ) -> Generator[None, None, Snapshot]:
        yield None  # The snapshot may have to wait for a lock.
        snapshot = MysqlSnapshot(self.dsn, tables, stack)
        self._offset = self._offset or self._resume({"gtids": snapshot.transaction.position})
        return snapshot

    def _follow(self) -> Items:
        offset, position = self._offset, self._position(self._offset["gtids"])
        table_of = functools.lru_cache(_CACHED_TABLE_MAPS)(self._table_of)
        # After a fail-over, other transactions may come before the one that is sent in part.
        started = {offset["transaction"]: (offset["row"], offset["record"])}
        transaction, row = Transaction("", 0, {}), 0
        with closing(self._events()) as events:
            for event in events:
                match event:
                    case Transaction(gtid):
                        transaction, row, offset["transaction"] = event, 0, gtid
                        offset["row"], offset["record"] = started.get(gtid, (0, 0))
                    case binlog.Rows() if self._copier.follows(each := _id_of(event.table_map)):
                        table_map = table_of(event.table_map)
                        _, encoder, held, _ = self._copier.route(each, table_map.table)
                        for before, after in event.changes(table_map) if encoder else ():
                            assert encoder
                            messages = encoder.change(before, after, transaction)
                            if held is None:
                                yield from self._records(row, encoder.topic, messages)
                                row += 1
                            else:
                                held.add(transaction.position, messages)
                    case binlog.Statement():
                        self._notice(event)
                    case binlog.Gap(reason):
                        raise ConfigError(f"{reason}; {RESNAPSHOT}")
                    case binlog.End():
                        if event.prepares or event.decides:
                            self._note_prepared(event)
                        position.add(transaction.position)
                        offset.update(gtids=str(position), transaction="", row=0, record=0)
                if not offset["transaction"] and self._is_turn_due():
                    yield from self._copier.take_turn()
                if self._is_report_due():
                    yield self._report()
                if event is None:
                    yield None

    def _events(self) -> Generator[binlog.Event | None, None, None]:
        """Yield what was committed after the offset."""
        if prepared := self._offset.get("prepared"):
            _, start = prepared[0]
            read, sent = self._position(start), self._position(self._offset["gtids"])
            with suppress(ConfigError):  # If that part is purged, the commit counts as a gap.
                yield from transactions.unsent(self._events_after(start), read, sent)
            self._offset.pop("prepared", None)
        yield from self._events_after(self._offset["gtids"])

    def _events_after(self, gtids: str) -> Iterator[binlog.Event | None]:
        with closing(Connection(self.dsn)) as stream:
            events = stream.events(self._position(gtids), self.server_id or _random_id())
            yield from transactions.committed(binlog.parse(events))

    def _note_prepared(self, end: binlog.End) -> None:
        prepared = [each for each in self._offset.pop("prepared", ()) if each[0] != end.decides]
        if end.prepares:
            prepared.append([end.prepares, self._offset["gtids"]])
        if prepared:
            self._offset["prepared"] = prepared

    def _table_of(self, data: bytes) -> TableMap:
        reader = Reader(data)
        current = catalog.describe(self._connection, *table_name(reader))
        return TableMap(reader, current, self._dialect, self._warn)

    def _notice(self, statement: binlog.Statement) -> None:
        """Have the tables repaired that a statement changes without their rows in the log."""
        effect = Effect(statement)
        for each, table in list(self._tables.items()):
            if effect.changes(table):
                del self._tables[each]
                self._mark_stale(each, f"was changed by {effect.verb}")


@functools.lru_cache(_CACHED_TABLE_MAPS)
def _id_of(table_map: bytes) -> str:
    return ".".join(table_name(Reader(table_map)))


def _random_id() -> int:
    return 2**31 + secrets.randbelow(2**31)
