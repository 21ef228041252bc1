"""What the sources share that copy tables once and then follow the database's log.

The first snapshot is taken at the position where the log is then followed, so there is neither a
gap nor an overlap. `Copier` takes that one and all later ones.
"""

from __future__ import annotations

import re
from abc import abstractmethod
from collections.abc import Generator, Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, closing
from dataclasses import KW_ONLY, dataclass, field
from typing import Any, Literal, Protocol

from pabal import real_time
from pabal.connect.api import ConfigError, Offset, Part, Source, SourceItem, SourceRecord
from pabal.connect.kafka_config import KafkaConnectConfig, suggestion
from pabal.connect.sources.copier import Copier
from pabal.connect.sources.debezium.encoder import DebeziumEncoder
from pabal.connect.sources.debezium.options import Options
from pabal.connect.sources.rows import (
    Batch,
    Encoder,
    Message,
    Row,
    RowEncoder,
    Table,
    Transaction,
    topic_name,
)
from pabal.connect.sources.rows import TableId as TableId
from pabal.rows import changes

LogOffset = dict[str, Any]
Items = Generator[SourceItem[LogOffset], None, None]

WAIT = 0.1  # Seconds that a source waits for the database before it yields to the worker.
BATCH_BYTES = 128 << 10  # Of the rows in one batch of a snapshot.
RESNAPSHOT = "copy the tables again with --resnapshot, or by resetting the connector's offsets"
_LINGER = 0.02  # Seconds. Without it, each small transaction would get a commit of its own.
_IDLE_OFFSET_INTERVAL = 1.0  # Seconds between two offsets that have no records.


class Snapshot(Protocol):
    """Some tables as they were at one position of the log."""

    transaction: Transaction
    tables: Mapping[TableId, Table]

    def read(self, table: TableId) -> Iterator[Batch | None]:
        """Yield batches of rows, or None while the database is silent.

        It raises `Postponed` if the table is locked or was altered since, or to give way to DDL.
        """
        ...


@dataclass
class LogSource(Source[LogOffset]):
    """The base of `PostgresSource` and `MysqlSource`, which describe the settings.

    Besides a position in the log and the fields of `Copier`, an offset has ``row``, how many rows
    of the last transaction are sent, and ``record``, how many records of the next row are.
    """

    dsn: str = field(repr=False)
    tables: Sequence[str] = ()
    _: KW_ONLY
    table_pattern: str | None = None
    column_pattern: str | None = None
    topic_prefix: str | None = None
    snapshot: bool = True
    repair: bool | None = None
    format: Literal["row", "debezium"] = "row"
    debezium: Mapping[str, str] = field(default_factory=dict)

    poll_interval = 0.0  # `read` waits for the database itself.
    _takes_snapshot_requests = True

    def __post_init__(self) -> None:
        if isinstance(self.tables, str):
            raise ConfigError(f"tables must be a list: write [{self.tables!r}]")
        if self.debezium and self.format != "debezium":
            raise ConfigError('the setting debezium needs format="debezium"')
        check_pattern("table_pattern", self.table_pattern)
        check_pattern("column_pattern", self.column_pattern)
        config = KafkaConnectConfig(self.debezium)
        self._options = Options(config)
        config.refuse_the_rest()
        self._offset: LogOffset = {}  # How far the log is read; empty before the first snapshot.
        self._reported: LogOffset = {}  # The last offset that was yielded without a record.
        self._next_report = 0.0
        self._awaited: Any = None  # The latest mark of `end`, until it is reached.
        self._repairs = self.snapshot if self.repair is None else self.repair
        self._copier = Copier(self)  # Each call of `read` makes a new one.
        self._problems: dict[str, str] = {}  # Why tables are left out, as of the last search.
        self._announced: Mapping[TableId, Table] = {}
        self._topic_names: dict[Table, str] = {}
        self._warnings: dict[str, None] = {}  # An ordered set.

    @abstractmethod
    def _resume(self, offset: LogOffset) -> LogOffset:
        """Return a stored offset with all of its fields, after checking it against the database."""

    @abstractmethod
    def _find_tables(self) -> Mapping[TableId, Table]:
        """Return the tables that the settings select now, and `_refuse_table` the unusable ones."""

    def _prepare_tables(self) -> Mapping[TableId, Table]:
        """Like `_find_tables`, after having the database log their changes."""
        return self._find_tables()

    @abstractmethod
    def _open_snapshot(
        self, tables: Mapping[TableId, Table], stack: ExitStack
    ) -> Generator[None, None, Snapshot]:
        """Open a snapshot that ``stack`` closes. If there is no offset yet, it starts there."""

    @abstractmethod
    def _follow(self) -> Items:
        """Yield the changes after the offset and advance it, for ever.

        Between transactions, and while there are none, the copier gets its turns.
        """

    @abstractmethod
    def _is_before(self, transaction: str, snapshot: str) -> bool:
        """Return whether the snapshot at a position has the changes of a transaction."""

    @abstractmethod
    def _log_end(self) -> str:
        """Return the position of the end of the log."""

    @abstractmethod
    def _includes(self, offset: LogOffset, position: str) -> bool:
        """Return whether ``offset`` is at or after a position."""

    @abstractmethod
    def _origin(self, table: Table) -> dict[str, object]:
        """Return the fields of Debezium's ``source`` that name the database and the table."""

    def partitions(self) -> Sequence[Part]:
        # Debezium stores its offset under this part, so a connector can take it over.
        return [{"server": self.topic_prefix} if self.format == "debezium" else {}]

    def topic_config(self, topic: str) -> Mapping[str, object]:
        return changes.TOPIC_CONFIG

    def read(self, offset: LogOffset | None) -> Items:
        self._reported = {}
        self._offset = self._resume(offset) if offset else {}
        with closing(Copier(self)) as self._copier:
            yield from self._copier.start()
            with closing(self._follow()) as items:
                previous = None
                for item in items:
                    yield item
                    if item is None and isinstance(previous, SourceRecord):
                        self.context.stopping.wait(_LINGER)
                    previous = item

    def end(self) -> str:
        self._copier.hurry()
        self._awaited = end = self._log_end()
        return end

    def has_reached(self, end: str) -> bool:
        is_read = bool(self._reported) and self._includes(self._reported, end)
        return is_read and self._copier.has_caught_up()

    def _is_turn_due(self) -> bool:
        return real_time.monotonic() >= self._copier.next_turn

    def _mark_stale(self, table: TableId, reason: str) -> None:
        """Have a table repaired. The reason follows its name, e.g. "was truncated"."""
        self._copier.mark_stale(table, reason)

    def _usable(self, tables: Mapping[TableId, Table]) -> dict[TableId, Table]:
        """Return those tables that have a topic which takes their records."""
        topics, usable, names = self.context._topics, {}, set()
        for each, table in tables.items():
            try:
                topic = self._topic(table)
            except ConfigError as error:
                self._refuse_table(str(table), str(error))
                continue
            if str(table) in names:
                self._refuse_table(str(table), f"two tables are named {table}: rename one")
            elif topic in topics.refused:
                self._problems[str(table)] = topics.refused[topic]
            else:
                usable[each] = table
                names.add(str(table))
                if self._repairs:
                    topics.watch(topic, has_key=bool(table.key))
        return usable

    def _announce(self, tables: Mapping[TableId, Table]) -> None:
        changed = [table for each, table in tables.items() if self._announced.get(each) != table]
        encoders = map(self._encoder, changed)
        self.context._announce({encoder.topic: encoder.announcement for encoder in encoders})
        self._announced = tables

    def _records(
        self, row: int, topic: str, messages: Sequence[Message]
    ) -> list[SourceRecord[LogOffset]]:
        """Return the unsent records of a transaction's row, counted from 0; advance the offset."""
        offset = self._offset
        if row < offset["row"]:
            return []
        skipped, offset["row"], offset["record"] = offset["record"], row + 1, 0
        if len(messages) == 1 and not skipped:  # The usual case, which is worth a shortcut.
            key, value, headers = messages[0]
            return [SourceRecord(topic, value, key, offset=offset.copy(), headers=headers)]
        records = []
        for count, (key, value, headers) in enumerate(messages, 1):
            if count > skipped:
                after = offset.copy()
                if count < len(messages):
                    after.update(row=row, record=count)
                records.append(SourceRecord(topic, value, key, offset=after, headers=headers))
        return records

    def _is_report_due(self) -> bool:
        """Return whether to yield `_report`. Without it, changes of other tables hold the log."""
        if self._awaited is not None and self._includes(self._offset, self._awaited):
            self._awaited = None
            return True
        return real_time.monotonic() >= self._next_report and self._offset != self._reported

    def _report(self) -> Offset[LogOffset]:
        self._next_report = real_time.monotonic() + _IDLE_OFFSET_INTERVAL
        self._reported = self._offset.copy()
        return Offset(self._reported)

    def _encoder(self, table: Table) -> Encoder:
        prefix = self.topic_prefix or self.context.name
        columns = [
            column
            for column in table.columns
            if not self.column_pattern
            or re.fullmatch(self.column_pattern, f"{table}.{column.name}")
        ]
        if self.format == "debezium":
            return DebeziumEncoder(prefix, table, columns, self._origin(table), self._options)
        topic = self.context._topics.free_name(topic_name(prefix, table.schema, table.name))
        return RowEncoder(topic, table, columns, self.context.name)

    def _topic(self, table: Table) -> str:
        if table not in self._topic_names:
            self._topic_names[table] = self._encoder(table).topic
        return self._topic_names[table]

    def _change_encoder(self, table: Table) -> Encoder:
        """Return the encoder for the changes of a table whose rows the offset counts."""
        encoder = self._encoder(table)
        return _Dropping(encoder) if encoder.topic in self.context._topics.refused else encoder

    def _select(
        self, names: Iterable[tuple[str, str]], default_schema: str
    ) -> set[tuple[str, str]]:
        """Return those pairs of schema and table that the settings select. A search begins."""
        self._problems = {}
        full = {f"{schema}.{name}": (schema, name) for schema, name in names}
        selected = set()
        for wanted in self.tables:
            if found := full.get(wanted) or full.get(f"{default_schema}.{wanted}"):
                selected.add(found)
            else:
                nearest = suggestion(
                    wanted if "." in wanted else f"{default_schema}.{wanted}", full
                )
                if not self._offset:
                    raise ConfigError(f"table {wanted} does not exist{nearest}")
                self._warn(f"table {wanted} does not exist{nearest}")
        if self.table_pattern or not self.tables:
            pattern = re.compile(self.table_pattern or ".*", re.DOTALL)
            selected.update(
                pair
                for name, pair in full.items()
                if pattern.fullmatch(name) and not pair[1].startswith("_pabal_")
            )
        return selected

    def _refuse_table(self, table: str, reason: str) -> None:
        """Refuse a first start. Later only report it, because the other tables have to go on."""
        if not self._offset:
            raise ConfigError(reason)
        self._problems[table] = reason

    def _warn(self, warning: str) -> None:
        if warning not in self._warnings:
            self._warnings[warning] = None
            self.context.log.warning("%s", warning)

    def _plan(self) -> list[str]:
        """Return the lines of `check` about the tables."""
        return [
            f"reads {table} into topic {self._encoder(table).topic}, "
            + (f"with the key {', '.join(table.key)}" if table.key else "without a key")
            for table in self._find_tables().values()
        ] or ["no table matches yet"]

    def _status(self, facts: dict[str, object], *warnings: str) -> dict[str, object]:
        facts["tables"] = len(self._offset.get("tables", ()))
        own = self._copier.facts()
        facts = own | {"problems": own["problems"] | self._problems} | facts
        if warning := "; ".join([*warnings, *list(self._warnings)[-5:]]):
            facts["warning"] = warning
        return facts


class _Dropping:
    """The `Encoder` for a table whose topic has refused a record. A snapshot makes up for it."""

    def __init__(self, encoder: Encoder) -> None:
        self.topic = encoder.topic
        self.origin = encoder.origin
        self.announcement = encoder.announcement
        self.snapshot = encoder.snapshot

    def change(
        self,
        before: Row | None,
        after: Row | None,
        transaction: Transaction,
        unchanged: Sequence[int] = (),
    ) -> list[Message]:
        return []


def check_pattern(setting: str, pattern: str | None) -> None:
    """Raise a `ConfigError` if a setting is no regular expression."""
    try:
        re.compile(pattern or "")
    except re.error as error:
        raise ConfigError(f"{setting} is not a valid regular expression: {error}") from None
