"""`PostgresSource`: the slot, the publication, and the way from the log to records.

An offset has these fields besides those of `LogSource`:

- ``system``: the identifier of the database cluster.
- ``commit`` and ``time``: the last transaction that was read, which ``row`` counts in. The LSNs of
  rows cannot serve, because they repeat.
- ``lsn``: every transaction that commits before it is sent. The slot is acknowledged up to here.

PostgreSQL does not record who owns a slot. So the connector claims the name before it creates the
slot, or when it takes one over, and drops only a slot that it has claimed.
"""

from __future__ import annotations

import math
import re
import zlib
from collections.abc import Generator, Mapping, Sequence
from contextlib import ExitStack, closing
from dataclasses import dataclass

from pabal._base import real_time
from pabal.connect._api import ConfigError, require
from pabal.connect._config.kafka_config import KafkaConnectConfig
from pabal.connect._drivers.postgres import connect
from pabal.connect._sources.copier import Route
from pabal.connect._sources.database_source import Items, LogOffset, Snapshot, check_pattern
from pabal.connect._sources.debezium.config import postgres_settings
from pabal.connect._sources.debezium.encoder import logical_message
from pabal.connect._sources.log_source import RESNAPSHOT, LogLost, LogSource
from pabal.connect._sources.postgres import pgoutput
from pabal.connect._sources.postgres.catalog import LOG_END, Catalog, Slot
from pabal.connect._sources.postgres.pgoutput import format_lsn, parse_lsn
from pabal.connect._sources.postgres.publisher import Publisher
from pabal.connect._sources.postgres.snapshot import PostgresSnapshot
from pabal.connect._sources.postgres.stream import Stream
from pabal.connect._sources.postgres.table_listing import Listing
from pabal.connect._sources.rows import (
    HeaderList,
    Message,
    Row,
    Table,
    TableId,
    Transaction,
    topic_name,
)
from pabal._rows import changes

_RELEASE_TIMEOUT = 2.0  # Seconds for the server to notice that a slot's last reader has left.
_INVALIDATIONS = {
    "wal_removed": "which grew beyond max_slot_wal_keep_size",
    "idle_timeout": "because it was not read for longer than idle_replication_slot_timeout",
    "rows_removed": "because the primary removed rows that it needs; turn hot_standby_feedback on",
    "wal_level_insufficient": "because the wal_level of the primary was not logical",
}
_QUIET_WAIT = 3.0  # Seconds that the server may take before the status says what for.
_NO_OUTBOX_NAMED = "(?!)"  # It matches nothing, but differs from a user's None.
_ROW_CHANGES = {pgoutput.INSERT, pgoutput.UPDATE, pgoutput.DELETE}


@dataclass(kw_only=True)
class PostgresSource(LogSource):
    """Sends the rows of tables in PostgreSQL 14 or newer, and then each change, exactly once.

    Parameters
    ----------
    dsn : str
        A URL or a connection string of libpq. The role needs the attribute REPLICATION.
    tables : sequence of str
        Names such as ``orders`` or ``sales.orders``, without quotes. By default, all tables. The
        tables that inherit from a named one are sent too, each to its own topic.
    table_pattern, column_pattern : str, optional
        Regular expressions that select ``schema.table`` and ``schema.table.column``.
    topic_prefix : str, optional
        Topics are named ``prefix.schema.table``. The default is the connector's name.
    snapshot : bool
        Whether to send the rows that exist at the first start.
    repair : bool, optional
        Whether a table gets a new snapshot after DDL has changed its rows. Otherwise the source
        only warns. The default is the value of ``snapshot``.
    resnapshot : bool
        Whether to copy all tables again if the log is lost, instead of failing.
    format : {"row", "debezium"}
        With "row", a record's value is the row itself. With "debezium", it is Debezium's envelope.
    debezium : mapping
        Debezium's settings that shape its records, e.g. ``{"decimal.handling.mode": "string"}``.
    slot, publication : str, optional
        The names of the replication slot and the publication. Both default to ``pabal_`` followed
        by the connector's name.
    alter_publication : bool
        Whether to create the publication and add tables to it, which only their owner may do.
    snapshot_connections : int
        The most connections that copy one large table.
    outbox_pattern : str or None
        The prefixes of ``pg_logical_emit_message`` that become records of the topic of that name.
        Every role may call that function. The default matches no prefix, and so does None or "".

    Examples
    --------
    >>> PostgresSource("postgresql:///shop", tables=["orders"]).tables
    ['orders']
    """

    slot: str | None = None
    publication: str | None = None
    alter_publication: bool = True
    snapshot_connections: int = 4
    outbox_pattern: str | None = _NO_OUTBOX_NAMED

    def __post_init__(self) -> None:
        require("psycopg", "psycopg[binary]")
        super().__post_init__()
        check_pattern("outbox_pattern", self.outbox_pattern)
        if self.slot is not None and not re.fullmatch("[a-z0-9_]{1,63}", self.slot):
            raise ConfigError(f"invalid slot {self.slot!r}: use up to 63 of a-z, 0-9 and _")
        if self.snapshot_connections < 1:
            raise ConfigError("snapshot_connections must be 1 or more")
        self._resources = ExitStack()
        self._stream: Stream | None = None
        self._slot_asked_at = math.inf  # While a slot is being created.
        self._had_outbox = False  # See `_wait_for_outbox`.
        self._held_message: str | None = None  # Its prefix.
        self._last_seen: dict[TableId, Table] = {}
        self._was_sent: dict[TableId, bool] = {}  # Of the unlogged tables, before this start.

    @classmethod
    def from_kafka_connect(cls, config: KafkaConnectConfig) -> dict[str, object]:
        return postgres_settings(config)

    def open(self) -> None:
        connection = self._resources.enter_context(closing(connect(self.dsn)))
        # Just long enough for autovacuum to give way, which it does after deadlock_timeout.
        connection.execute("set lock_timeout = '1500ms'")
        self._catalog = Catalog(connection)
        if connection.info.server_version < 14_0000:
            raise ConfigError("the server is too old: PostgresSource needs PostgreSQL 14 or newer")
        if (level := self._catalog.value("current_setting('wal_level')")) != "logical":
            raise ConfigError(
                f"wal_level is {level}: run ALTER SYSTEM SET wal_level = logical, "
                "and restart PostgreSQL"
            )
        self._system = self._catalog.value("system_identifier::text from pg_control_system()")
        self._slot = self.slot or _default_name(self.context.name)
        self._claim = f"slot {self._slot} of system {self._system}"
        self._publication = self.publication or _default_name(self.context.name)
        self._publisher = Publisher(
            self._catalog,
            self._publication,
            may_alter=self.alter_publication,
            is_own=self.publication is None,
        )

    def close(self) -> None:
        if self._stream:
            self._stream.close()
        self._resources.close()

    def check(self) -> Sequence[str]:
        with closing(self):
            self.open()
            Stream(self.dsn).close()
            slot, publication = self._find_slot(), self._has_publication()
            return [
                *self._plan(),
                f"uses replication slot {self._slot}, if it is this connector's"
                if slot
                else f"creates replication slot {self._slot}",
                f"{'uses' if publication else 'creates'} publication {self._publication}",
                *(f"warning: {one}" for one in self._disk_warnings()),
            ]

    def status(self) -> Mapping[str, object]:
        facts: dict[str, object] = {"slot": self._slot}
        warnings = self._disk_warnings()
        if slot := self._catalog.slot(self._slot):
            facts["held_log_bytes"] = slot.held_bytes
            if slot.invalidation_reason:
                warnings.append(f"slot {self._slot} has lost its log; {RESNAPSHOT}")
            elif not slot.is_active and (mebibytes := slot.held_bytes >> 20):
                rounded = 1 << mebibytes.bit_length() - 1  # Each new text is logged.
                warnings.append(
                    f"slot {self._slot} is not read, and holds over {rounded} MiB of log"
                )
        if self._offset:
            facts["lag_bytes"] = max(0, parse_lsn(self._log_end()) - self._offset["lsn"])
        if self._stream and self._stream.silent_seconds > _QUIET_WAIT:
            facts["waiting_for"] = f"PostgreSQL to send the log of slot {self._slot}"
        if real_time.monotonic() > self._slot_asked_at + _QUIET_WAIT:
            writer = self._catalog.oldest_writer() or "the creation of a replication slot"
            facts["waiting_for"] = f"{writer}, to take a snapshot"
        status = self._status(facts | {"warning": "; ".join(warnings)})
        if self._held_message is not None:
            status["problems"] = {
                "its outbox": f"it has met a logical message for {self._held_message!r}, which it "
                "no longer sends by default: set outbox_pattern to the topics that every role of "
                'the database may write to, or to None ("" in a file)'
            }
        return status

    def has_reached(self, end: str) -> bool:
        return self._held_message is not None or super().has_reached(end)

    def _read_gathered(self, offset: LogOffset | None) -> Items:
        # A subclass with its own `read` expects single records.
        self._gathers = type(self).read is LogSource.read
        return self.read(offset)

    def committed(self, offset: LogOffset) -> None:
        if self._stream:
            self._stream.acknowledge(offset["lsn"])

    def release(self) -> None:
        """Drop the slot, which holds the log, and the publication unless the settings name it."""
        with closing(self):
            self.open()
            if self._is_slot_foreign():
                self.context._warn(
                    f"slot {self._slot} is kept: it was not created by this connector"
                )
                return
            self._drop_slot()
            self.context.claims.discard(self._claim)
            if not self._publisher.remove():
                self.context._warn("the publication is kept: only its owner may drop it")

    def _disk_warnings(self) -> list[str]:
        if self._catalog.value("current_setting('max_slot_wal_keep_size')") != "-1":
            return []
        return [
            (
                f"slot {self._slot} can fill the database's disk while the connector does not run: "
                "set max_slot_wal_keep_size"
            )
        ]

    def _log_end(self) -> str:
        return str(self._catalog.value(f"({LOG_END})::text"))

    def _includes(self, offset: LogOffset, position: str) -> bool:
        return bool(offset["lsn"] >= parse_lsn(position))

    def _is_before(self, transaction: str, snapshot: str) -> bool:
        return parse_lsn(transaction) < parse_lsn(snapshot)

    def _origin(self, table: Table) -> dict[str, object]:
        database = self._catalog.connection.info.dbname
        return {
            "connector": "postgresql",
            "db": database,
            "schema": table.schema,
            "table": table.name,
        }

    # Tables and the publication.

    def _find_tables(self) -> Mapping[TableId, Table]:
        publisher = self._publisher
        listings = publisher.look()
        if not self.alter_publication and not self.tables:
            listings = [listing for listing in listings if listing.is_published]
        schema = self._catalog.value("current_schema()")
        if not self._offset:
            self._refuse_other_relations(listings, schema)
        selected = self._select(((one.schema, one.name) for one in listings), schema)
        implied = self._implied_heirs(listings, selected, schema)
        selected |= implied
        self._selected = [one for one in listings if (one.schema, one.name) in selected]
        usable = []
        for listing in self._selected:
            name = f"{listing.schema}.{listing.name}"
            is_followed = listing.oid in self._offset.get("tables", ())
            if not (listing.is_logged or self.tables or self._has_copies(listing)):
                self.context._warn(f"table {name} is left out, because it is not logged")
            elif obstacle := publisher.obstacle(listing, is_followed=is_followed):
                if (listing.schema, listing.name) in implied:  # It does not stop a first start.
                    self._problems[name] = f"table {name} inherits from a named one, but {obstacle}"
                else:
                    self._refuse_table(name, f"table {name} {obstacle}")
            else:
                usable.append(listing)
        if self._repairs and (reason := publisher.omission(self._options.skipped)):
            self._refuse_table(f"publication {self._publication}", reason)
        tables = self._catalog.tables(usable)
        self._last_seen |= tables
        return tables

    def _implied_heirs(
        self, listings: Sequence[Listing], selected: set[tuple[str, str]], schema: str
    ) -> set[tuple[str, str]]:
        """Return the tables that are only selected because they inherit from one in ``tables``."""
        heirs, implied = self._catalog.heirs(), set[tuple[str, str]]()
        listed = {(one.schema, one.name): one for one in listings}
        parents = [listed[name] for name in sorted(selected) if listed[name].oid in heirs]
        for parent in parents:
            is_named = parent.schema == schema and parent.name in self.tables
            if is_named or f"{parent.schema}.{parent.name}" in self.tables:
                implied.update(listed.keys() & heirs[parent.oid])
        sent = selected | implied
        for parent in parents:
            left_out = [one for one in heirs[parent.oid] if one not in sent]
            names = self._listed([".".join(one) for one in left_out or heirs[parent.oid]])
            fate = "are left out" if left_out else "are sent to topics of their own"
            self.context._warn(
                f"the topic of table {parent.schema}.{parent.name} lacks the rows of the tables "
                f"that inherit from it, which {fate}: {names}"
            )
        return implied - selected

    def _has_copies(self, listing: Listing) -> bool:
        if listing.oid not in self._was_sent:
            topics = map(self._topic, self._catalog.tables([listing]).values())
            self._was_sent[listing.oid] = not all(map(self.context._topics.is_empty, topics))
        return self._was_sent[listing.oid] or listing.oid in self._last_seen

    def _refuse_other_relations(self, listings: Sequence[Listing], schema: str) -> None:
        """Say why a name in ``tables`` is none of the tables, if it exists."""
        known = {f"{one.schema}.{one.name}" for one in listings}
        for wanted in self.tables:
            names = [wanted, f"{schema}.{wanted}"]
            if known.isdisjoint(names) and self._catalog.has_relation(names):
                raise ConfigError(
                    f"{wanted} has no changes of its own in the log: for a partition name its "
                    "table, and poll a view or a foreign table with TableSource"
                )

    def _prepare_tables(self) -> Mapping[TableId, Table]:
        if "tables" in self._offset and not self._has_publication():
            raise LogLost(f"publication {self._publication} was dropped")
        self._publisher.add_generated_columns()
        tables = self._find_tables()
        if not self._offset:
            # Without a snapshot, a slot that an administrator has prepared says where to start.
            prepared = not self.snapshot and self._has_publication() and self._find_slot()
            if prepared and not prepared.invalidation_reason:
                self._offset = self._offset_at(prepared.confirmed)
            else:
                self._drop_slot()
        self._publisher.withdraw_harmed(self._selected)
        return self._find_tables() if self._publisher.publish(tables) else tables

    def _has_publication(self) -> bool:
        return self._publisher.exists()

    # The slot and the offset.

    def _find_slot(self) -> Slot | None:
        slot = self._catalog.slot(self._slot)
        if slot and not slot.is_suitable:
            raise ConfigError(
                f"replication slot {self._slot} belongs to another database or plugin: "
                "choose another name for the slot"
            )
        return slot

    def _await_release(self) -> None:
        real_time.is_true_by(
            real_time.monotonic() + _RELEASE_TIMEOUT,
            lambda: not ((slot := self._find_slot()) and slot.is_active),
        )

    def _is_slot_foreign(self) -> bool:
        return self._find_slot() is not None and self._claim not in self.context.claims

    def _drop_slot(self) -> None:
        if self._is_slot_foreign():
            raise ConfigError(
                f"replication slot {self._slot} was not created by this connector, or another "
                "program has used it since: choose another name for the slot or, if its changes "
                f"are not needed any more, run SELECT pg_drop_replication_slot('{self._slot}')"
            )
        self._await_release()
        if self._find_slot():
            self._catalog.value("pg_drop_replication_slot(%s)", self._slot)

    def _create_slot(self, exporter: Stream) -> Generator[None, None, tuple[int, str]]:
        from psycopg.errors import DuplicateObject

        self.context.claims.add(self._claim)
        try:
            return (yield from exporter.create_slot(self._slot))
        except DuplicateObject:  # Another program was faster.
            self.context.claims.discard(self._claim)
            raise

    def _intact_slot(self) -> Slot:
        slot = self._find_slot()
        if slot is None:
            raise LogLost(
                f"replication slot {self._slot} does not exist any more, so changes may be lost: "
                "it was dropped, or the database failed over or was restored"
            )
        if reason := slot.invalidation_reason:
            cause = _INVALIDATIONS.get(reason, reason)
            raise LogLost(f"replication slot {self._slot} has lost its log, {cause}")
        return slot

    def _offset_at(self, lsn: int) -> LogOffset:
        return {
            "system": self._system,
            "lsn": lsn,
            "commit": lsn,
            "time": None,
            "row": 0,
            "record": 0,
            "had_outbox": self._had_outbox,
        }

    def _resume(self, offset: LogOffset) -> LogOffset:
        if not isinstance(offset, dict) or not isinstance(offset.get("lsn"), int):
            raise ConfigError(
                f'invalid offset {offset!r}: expected e.g. {{"lsn": 24023128}}; if another '
                f"connector of this name has left it, {RESNAPSHOT}"
            )
        if offset.get("system", self._system) != self._system:
            raise ConfigError(
                f"the offset belongs to database system {offset['system']}, but this is "
                f"{self._system}: correct the dsn, or {RESNAPSHOT}"
            )
        # Up to format 9, a source had an outbox by default, and its offsets lack this field.
        had_outbox = offset.get("had_outbox", "system" in offset)
        self._had_outbox = had_outbox and self.outbox_pattern == _NO_OUTBOX_NAMED
        if "ts_usec" in offset:  # Debezium wrote it.
            if offset.get("snapshot") and not offset.get("last_snapshot_record"):
                return {}
            offset = {"lsn": max(offset.get("lsn_commit", 0), self._intact_slot().confirmed)}
        self._intact_slot()
        if not self._has_publication():
            raise LogLost(f"publication {self._publication} was dropped")
        offset = self._offset_at(offset["lsn"]) | offset | {"had_outbox": self._had_outbox}
        end = parse_lsn(self._log_end())
        if offset["commit"] > end or (offset["time"] and offset["commit"] == end):
            raise _diverged(offset)
        if "tables" in offset and "shapes" not in offset:  # Shapes would show that it has left.
            published = {one.oid for one in self._publisher.look() if one.is_published}
            offset["tables"] = [oid for oid in offset["tables"] if oid in published]
        return offset

    def _open_snapshot(
        self, tables: Mapping[TableId, Table], stack: ExitStack
    ) -> Generator[None, None, Snapshot]:
        is_first = not self._offset
        with closing(Stream(self.dsn)) as exporter:
            creation = self._create_slot(exporter) if is_first else exporter.create_slot(None)
            self._slot_asked_at = real_time.monotonic()
            try:
                lsn, name = yield from creation
            finally:
                self._slot_asked_at = math.inf
            snapshot = PostgresSnapshot(self.dsn, lsn, self._catalog, stack)
            snapshot.attach(name, self._publication, tables, self.snapshot_connections)
        if is_first:
            self._offset = self._offset_at(lsn)
        return snapshot

    # The log.

    def _follow(self) -> Items:
        offset = self._offset
        self._await_release()
        yield None  # Commits the offset, which must not be acknowledged on the new connection.
        with closing(Stream(self.dsn)) as self._stream:
            if self._intact_slot().lacks_failover:
                yield from self._stream.enable_failover(self._slot)
            yield from self._stream.start(self._slot, self._publication, offset["commit"])
            # PostgreSQL starts at the slot's position if that is later, and does not say so.
            confirmed = self._intact_slot().confirmed
            if confirmed > offset["lsn"]:
                self.context.claims.discard(self._claim)
                raise ConfigError(
                    f"replication slot {self._slot} is at {format_lsn(confirmed)}, after the "
                    f"offset {format_lsn(offset['lsn'])}, so changes are lost: it was created "
                    f"anew, or another program has read it; {RESNAPSHOT}"
                )
            self.context.claims.add(self._claim)
            offset["lsn"] = max(offset["commit"], confirmed)
            yield from self._decode(self._stream)

    def _decode(self, stream: Stream) -> Items:
        offset, copier = self._offset, self._copier
        # Unless the slot has passed it, the last transaction comes again. That proves that the
        # database still has the history that the topics have.
        expects_repeat = offset["time"] is not None and offset["lsn"] == offset["commit"]
        tables: dict[int, Table] = {}
        routes: dict[bytes, Route] = {}  # They hold until the next turn or description.
        transaction: Transaction | None = None
        was_sent = False  # The last row.
        described = 0  # The table of the last message, if that was its description.
        row = 0
        checks_turn = True  # While records are gathered, one look at the clock serves a batch.
        for message in stream.messages():
            if checks_turn and transaction is None and not expects_repeat:
                checks_turn = not self._gathers
                if self._is_turn_due():
                    yield from self._flush()
                    yield from copier.take_turn()
                    routes.clear()
            if not message:
                checks_turn = True
                yield from self._flush()
                if message is None:
                    yield None
                continue
            kind = message[0] if message[0] == pgoutput.KEEPALIVE else message[pgoutput.KIND]
            if kind in _ROW_CHANGES and transaction:
                if (route := routes.get(message[pgoutput.TABLE])) is None:
                    oid = pgoutput.table_oid(message)
                    route = routes[message[pgoutput.TABLE]] = copier.route(oid, tables[oid])
                table, encoder, held, needs_whole_rows = route
                was_sent, described = encoder is not None and held is None, 0
                if encoder:
                    before, after, unchanged = pgoutput.change(message)
                    if unchanged and after and (before or needs_whole_rows):
                        yield from self._flush()  # The query may wait for a lock.
                        oid = pgoutput.table_oid(message)
                        unchanged = self._complete(oid, table, before or after, after, unchanged)
                    messages = encoder.change(before, after, transaction, unchanged)
                    if held is None:
                        yield from self._records(row, encoder.topic, messages)
                    else:
                        held.add(transaction.position, messages)
                row += 1
            elif kind == pgoutput.BEGIN:
                lsn, time, xid = pgoutput.begin(message)
                if expects_repeat:
                    if (lsn, time) != (offset["commit"], offset["time"]):
                        raise _diverged(offset)
                    expects_repeat = False
                else:
                    offset["lsn"] = offset["commit"] = lsn
                    offset["time"], offset["row"], offset["record"] = time, 0, 0
                transaction, row = Transaction(format_lsn(lsn), time, {"txId": xid, "lsn": lsn}), 0
            elif kind == pgoutput.COMMIT:
                offset["lsn"], offset["row"], transaction = pgoutput.commit(message), row, None
                # Records carry the offset, but a server that never rests sends few keepalives.
                if (self._awaited or not was_sent) and self._is_report_due():
                    yield from self._flush()
                    yield self._report()
            elif kind == pgoutput.KEEPALIVE:
                lsn, wants_reply = pgoutput.keepalive(message)
                if wants_reply:
                    stream.acknowledge()
                if transaction is None:
                    if expects_repeat and lsn > offset["commit"]:
                        raise _diverged(offset)
                    offset["lsn"] = max(offset["lsn"], lsn)
                    if self._is_report_due():
                        yield from self._flush()
                        yield self._report()
            elif kind == pgoutput.RELATION:
                relation = pgoutput.relation(message)
                oid = relation.oid
                routes.clear()
                tables[oid] = self._catalog.table_of(relation, self._last_seen.get(oid))
                # A partition follows its root. It may have come and gone between two searches.
                root = next((one for one in self._selected if one.oid == described), None)
                if root and root.is_partitioned and oid not in root.family:
                    self._mark_stale(described, "has had another partition")
                described = oid
            elif kind == pgoutput.MESSAGE and transaction:
                prefix, content = pgoutput.logical_message(message)
                if self._had_outbox and row >= offset["row"]:
                    yield from self._wait_for_outbox(stream, prefix)
                if prefix and re.fullmatch(self.outbox_pattern or "", prefix):
                    topic, record = self._outbox(prefix, content, transaction)
                    yield from self._records(row, topic, [record])
                row += 1
            elif kind == pgoutput.TRUNCATE:
                described = 0
                for oid in pgoutput.truncated(message):
                    self._mark_stale(oid, "was truncated")

    def _wait_for_outbox(self, stream: Stream, prefix: str) -> Items:
        """Stay before a message until the source is started with an ``outbox_pattern``.

        A source that had the default outbox may rely on it, so it must neither send nor skip one.
        """
        yield from self._flush()
        self._held_message = prefix
        try:
            while True:
                yield None
                stream.acknowledge()
                self.context.stopping.wait(0.1)
        finally:
            self._held_message = None

    def _complete(
        self, oid: int, table: Table, before: Row, after: Row, unchanged: list[int]
    ) -> list[int]:
        """Fill in the large values that an update leaves out; return what is still missing.

        A sink lacks them if the key has changed, or during a repair. If the table has newer values
        by now, the changes that wrote them follow. The old key finds a change not yet visible.
        """
        from psycopg import DataError, ProgrammingError, sql
        from psycopg.errors import LockNotAvailable

        def has_key_of(row: Row) -> sql.Composable:
            return sql.SQL(" and ").join(
                sql.SQL("{} = {}").format(sql.Identifier(column.name), value)
                for column, value in zip(table.columns, row, strict=True)
                if column.name in table.key
            )

        names = (sql.Identifier(table.columns[index].name) for index in unchanged)
        query = sql.SQL("select {values} from {table} where {new} or {old} order by {new} desc")
        try:
            values = self._catalog.connection.execute(
                query.format(
                    values=sql.SQL(", ").join(name + sql.SQL("::text") for name in names),
                    table=sql.Identifier(table.schema, table.name),
                    new=has_key_of(after),
                    old=has_key_of(before),
                )
            ).fetchone()
        except (ProgrammingError, DataError, LockNotAvailable):
            self._mark_stale(oid, "was altered before a large value could be read")
            values = None
        if values is None:
            return unchanged
        for index, value in zip(unchanged, values, strict=True):
            after[index] = value
        return []

    def _outbox(self, prefix: str, content: bytes, transaction: Transaction) -> tuple[str, Message]:
        if self.format == "debezium":
            server, origin = (
                self.topic_prefix or self.context.name,
                self._origin(Table("", "", (), ())),
            )
            return logical_message(server, origin, prefix, content, transaction)
        headers: HeaderList = [
            (changes.POSITION, transaction.position),
            (changes.TIME, str(transaction.time // 1000)),
        ]
        return topic_name(prefix), (None, content, headers)


def _default_name(connector: str) -> str:
    legal = re.sub("[^a-z0-9_]", "_", connector.lower())[:48]
    suffix = "" if legal == connector else f"_{zlib.crc32(connector.encode()):08x}"
    return f"pabal_{legal}{suffix}"


def _diverged(offset: LogOffset) -> LogLost:
    return LogLost(
        f"the database lacks the changes up to {format_lsn(offset['commit'])}, which were sent: it "
        "was restored from a backup, or failed over to a standby that was behind"
    )
