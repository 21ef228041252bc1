"""`MysqlSource`: the way from the binary log to records.

Besides the fields of `LogSource`, an offset has ``gtids``, the transactions that are sent in full,
and ``transaction``, the one that ``row`` counts in. Reading always starts at the beginning of a
transaction, because its rows cannot be read without the table maps before them.
``prepared`` has the id of each undecided XA transaction, and the ``gtids`` before it: its rows are
sent when it commits, so they are read again from there.
"""

from __future__ import annotations

import functools
import itertools
import secrets
from collections.abc import Generator, Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, closing, suppress
from dataclasses import dataclass

from pabal._base import real_time
from pabal.connect._api import ConfigError, require
from pabal.connect._config.kafka_config import KafkaConnectConfig
from pabal.connect._sources.database_source import Items, LogOffset, Snapshot
from pabal.connect._sources.debezium.config import mysql_settings
from pabal.connect._sources.log_source import WAIT, LogLost, LogSource
from pabal.connect._sources.mysql import binlog, catalog, charsets, transactions
from pabal.connect._sources.mysql.cascades import Cascades, Reached
from pabal.connect._sources.mysql.catalog import Name, Storage
from pabal.connect._sources.mysql.connection import Connection, Denied
from pabal.connect._sources.mysql.gtids import MariadbPosition, MysqlPosition, Position
from pabal.connect._sources.mysql.logging_rules import LoggingRules
from pabal.connect._sources.mysql.snapshot import MysqlSnapshot
from pabal.connect._sources.mysql.statements import Effect
from pabal.connect._sources.mysql.table_map import Dialect, TableMap, table_name
from pabal.connect._sources.mysql.values import Reader, Unreadable
from pabal.connect._sources.rows import Table, TableId, Transaction
from pabal.connect._sources.snapshot_schedule import Postponed

_CACHED_TABLE_MAPS = 4096
_PATIENCE = 0.05, 1.0  # Seconds that writers may wait for a snapshot: at first, and at most.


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
    table_pattern, column_pattern, topic_prefix, snapshot, repair, resnapshot, format, debezium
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
        self._selected: dict[Name, Storage] = {}
        self._descriptions: dict[Name, Table] = {}  # Each until the log has DDL for it.
        self._cascades = Cascades()
        self._patience = _PATIENCE[0]
        self._waiting_for = ""

    @classmethod
    def from_kafka_connect(cls, config: KafkaConnectConfig) -> dict[str, object]:
        return mysql_settings(config)

    def open(self) -> None:
        self._connection = self._resources.enter_context(closing(Connection(self.dsn)))
        connection = self._connection
        if obstacle := LoggingRules(connection).obstacle:
            raise ConfigError(obstacle)
        sets = charsets.by_collation(connection)
        self._dialect = Dialect(sets, connection.is_mariadb, connection.version)

    def close(self) -> None:
        self._resources.close()

    def check(self) -> Sequence[str]:
        with closing(self):
            self.open()
            with closing(Connection(self.dsn)) as stream:  # Fails without the privilege.
                next(filter(None, stream.events(self._position(self._log_end()), _random_id())))
            return self._plan()

    def status(self) -> Mapping[str, object]:
        facts: dict[str, object] = {"gtids": self._offset.get("gtids", "")}
        if self._waiting_for:
            facts["waiting_for"] = self._waiting_for
        return self._status(facts | {"log_end": self._log_end()})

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
        connection, rules = self._connection, LoggingRules(self._connection)
        if not self._offset:  # A lost part of the log may have had DDL.
            self._descriptions, self._cascades = {}, Cascades()
        is_all = not self.tables and not self.table_pattern
        stored = catalog.storages(connection, connection.database if is_all else "")
        names = [
            name
            for name, storage in stored.items()
            if storage.is_table or name[1] in self.tables or _id(name) in self.tables
        ]
        selected = sorted(self._select(names, connection.database))
        self._selected = {name: stored[name] for name in selected}
        known = {name: table for name, table in self._descriptions.items() if table.columns}
        self._descriptions = {
            name: known.get(name) or catalog.describe(connection, *name) for name in selected
        }
        self._logs_cascades = rules.logs_cascades
        self._load_cascades()
        for warning in rules.warnings:
            self.context._warn(warning)
        tables: dict[TableId, Table] = {}
        for name, table in list(self._descriptions.items()):
            obstacle = rules.obstacle or rules.obstacle_of(name[0]) or stored[name].obstacle(table)
            if not obstacle and name in self._cascades.hidden:
                obstacle = f"the user may not read all of it: {_grant(name)}"
            if obstacle:
                self._refuse_table(str(table), f"table {table} cannot be followed: {obstacle}")
                del self._descriptions[name]  # A GRANT may show more of it.
            elif table.columns:
                tables[_id(name)] = table
        return tables

    def _load_cascades(self) -> None:
        self._cascades.load(self._connection, self._selected)
        for name in self._cascades.hidden:
            if name not in self._selected and not self._logs_cascades:
                self.context._warn(
                    f"foreign keys of {_id(name)} may change the rows that refer to it without "
                    f"notice, because the user cannot see them: {_grant(name)}"
                )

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
            raise LogLost(
                f"the database is at {end or 'its beginning'}, but the changes up to {sent} were "
                "sent: it was restored, or failed over to a replica that is behind"
            )
        return offset

    def _open_snapshot(
        self, tables: Mapping[TableId, Table], stack: ExitStack
    ) -> Generator[None, None, Snapshot]:
        names = {(table.schema, table.name): each for each, table in tables.items()}
        plain = [
            each
            for name, each in names.items()
            if name in self._selected and not self._selected[name].has_transactions
        ]
        while True:
            yield None
            try:
                with ExitStack() as attempt:
                    snapshot = MysqlSnapshot(
                        self.dsn,
                        tables,
                        attempt,
                        patience=self._patience,
                        without_transactions=plain,
                    )
                    stack.enter_context(attempt.pop_all())
                break
            except Postponed as reason:
                self._patience = min(self._patience * 1.5, _PATIENCE[1])
                if self._offset:  # The copier tries again.
                    raise
                self._waiting_for = f"{reason}, to take the first snapshot"
                deadline = real_time.monotonic() + 10 * self._patience
                while real_time.monotonic() < deadline:
                    self.context.stopping.wait(WAIT)
                    yield None
        self._patience, self._waiting_for = _PATIENCE[0], ""
        self._descriptions.update({name: snapshot.tables[each] for name, each in names.items()})
        self._offset = self._offset or self._resume({"gtids": snapshot.transaction.position})
        return snapshot

    def _follow(self) -> Items:
        offset, position = self._offset, self._position(self._offset["gtids"])
        self._name_of = functools.lru_cache(_CACHED_TABLE_MAPS)(self._read_name)
        self._table_map = functools.lru_cache(_CACHED_TABLE_MAPS)(self._read_table_map)
        # After a fail-over, other transactions may come before the one that is sent in part.
        started = {offset["transaction"]: (offset["row"], offset["record"])}
        transaction = Transaction("", 0, {})
        with closing(self._events()) as events:
            for event in itertools.chain([None], events):  # The copier has the first turn.
                match event:
                    case Transaction(gtid):
                        transaction, self._row, offset["transaction"] = event, 0, gtid
                        offset["row"], offset["record"] = started.get(gtid, (0, 0))
                    case binlog.Rows():
                        yield from self._changes(event, transaction)
                    case binlog.Statement():
                        self._notice(event)
                    case binlog.Gap(reason):
                        for name in self._selected:
                            self._mark_stale(_id(name), f"may have changed, as {reason}")
                    case binlog.End():
                        if event.prepares or event.decides:
                            self._note_prepared(event)
                        position.add(transaction.position)
                        offset.update(gtids=str(position), transaction="", row=0, record=0)
                if not offset["transaction"]:
                    if self._is_turn_due():
                        yield from self._copier.take_turn()
                    if self._is_report_due():
                        yield self._report()
                if event is None:
                    yield None

    def _changes(self, rows: binlog.Rows, transaction: Transaction) -> Items:
        """Yield the records for some rows. What the log lacks of their effects is repaired."""
        name = self._name_of(rows.table_map)
        try:
            if name in self._cascades.parents and not self._logs_cascades:
                self._follow_cascades(name, rows)
            if not self._copier.follows(_id(name)):
                return
            table_map = self._table_map(rows.table_map)
            _, encoder, held, _ = self._copier.route(_id(name), table_map.table)
            if encoder is None:
                return
            for before, after in rows.changes(table_map):
                messages = encoder.change(before, after, transaction)
                if held is None:
                    yield from self._records(self._row, encoder.topic, messages)
                    self._row += 1
                else:
                    held.add(transaction.position, messages)
        except (Unreadable, UnicodeDecodeError) as error:
            self._mark_stale(_id(name), f"has rows in the log that cannot be read ({error})")
            self._mark_children(name, self._cascades.reachable(name))

    def _follow_cascades(self, parent: Name, rows: binlog.Rows) -> None:
        if rows.are_deleted:
            self._mark_children(parent, self._cascades.reached(parent, None))
        elif not rows.are_inserted and (watched := self._cascades.watched_columns(parent)):
            table_map = self._table_map(rows.table_map)
            names = [column.name.lower() for column in table_map.table.columns]
            indexes = [index for index, name in enumerate(names) if name in watched]
            updated = frozenset(
                names[index]
                for before, after in rows.changes(table_map)
                for index in indexes
                if before and after and before[index] != after[index]
            )
            self._mark_children(parent, self._cascades.reached(parent, updated))

    def _mark_children(self, parent: Name, reached: Iterable[Reached]) -> None:
        reason = f"may have been changed by a cascade from {_id(parent)}"
        for child, columns in reached:
            if self._copier.follows(_id(child)):
                keeps_rows = columns is not None and columns.isdisjoint(self._key(child))
                self._mark_stale(_id(child), reason, keeps_rows=keeps_rows)

    def _key(self, name: Name) -> list[str]:
        """Return the columns of a table's key, in lower case."""
        table = self._descriptions.get(name) or catalog.describe(self._connection, *name)
        return [column.lower() for column in table.key]

    def _notice(self, statement: binlog.Statement) -> None:
        """Have the tables repaired that a statement may have changed."""
        effect, cascades = Effect(statement), self._cascades
        names = [*self._selected, *cascades.parents]
        for name in names:
            if effect.changes(*name):
                keeps_rows = effect.is_plain and effect.words.isdisjoint(self._key(name))
                reason = f"may have been changed by {effect.verb}"
                self._mark_stale(_id(name), reason, keeps_rows=keeps_rows)
                # The catalog is ahead of the log, so it may lack a way that a cascade has taken.
                if not (self._logs_cascades or effect.keeps_foreign_keys):
                    self._mark_children(name, cascades.reachable(name))
        if redefined := [name for name in names if effect.redefines(*name)]:
            for name in redefined:
                self._descriptions.pop(name, None)
                cascades.forget(name)
            self._load_cascades()
            self._table_map.cache_clear()

    def _events(self) -> Generator[binlog.Event | None, None, None]:
        """Yield what was committed after the offset."""
        if prepared := self._offset.get("prepared"):
            _, start = prepared[0]
            read, sent = self._position(start), self._position(self._offset["gtids"])
            with suppress(LogLost):  # If that part is purged, the commit counts as a gap.
                yield from transactions.unsent(self._events_after(start), read, sent)
            self._offset.pop("prepared", None)
        yield from self._events_after(self._offset["gtids"])

    def _events_after(self, gtids: str) -> Iterator[binlog.Event | None]:
        with closing(Connection(self.dsn)) as stream:
            events = stream.events(self._position(gtids), self.server_id or _random_id())
            yield from transactions.committed(
                binlog.parse(events), ignores_accents=self._dialect.ignores_accents
            )

    def _note_prepared(self, end: binlog.End) -> None:
        prepared = [each for each in self._offset.pop("prepared", ()) if each[0] != end.decides]
        if end.prepares:
            prepared.append([end.prepares, self._offset["gtids"]])
        if prepared:
            self._offset["prepared"] = prepared

    def _read_name(self, table_map: bytes) -> Name:
        """Return the table of some rows, and warn if only a missing privilege leaves it out."""
        name = table_name(Reader(table_map))
        is_all = not self.tables and not self.table_pattern
        if is_all and name[0] == self._connection.database and name not in self._selected:
            try:
                catalog.definition(self._connection, *name)
            except Denied:
                self.context._warn(
                    f"table {_id(name)} is left out, as the user cannot see it: {_grant(name)}"
                )
        return name

    def _read_table_map(self, data: bytes) -> TableMap:
        reader = Reader(data)
        current = catalog.describe(self._connection, *table_name(reader))
        return TableMap(reader, current, self._dialect)


def _id(name: Name) -> str:
    return ".".join(name)


def _grant(name: Name) -> str:
    return f"GRANT SELECT ON {catalog.backquoted(*name)}"


def _random_id() -> int:
    return 2**31 + secrets.randbelow(2**31)
