"""The tables that a source reads from a database server, and their topics."""

import re
from abc import abstractmethod
from collections.abc import Generator, Iterable, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import KW_ONLY, dataclass, field, replace
from typing import Any, Literal, Protocol

from pabal._rows import changes
from pabal.connect._api import ConfigError, Part, Source, SourceItem
from pabal.connect._config.kafka_config import KafkaConnectConfig, suggestion
from pabal.connect._sources.debezium.encoder import DebeziumEncoder
from pabal.connect._sources.debezium.options import Options
from pabal.connect._sources.rows import (
    Batch,
    Column,
    Encoder,
    Message,
    Row,
    RowEncoder,
    Table,
    TableId,
    Transaction,
    topic_name,
)
from pabal.connect._sources.schema_checksums import Shape

_MOST_NAMES = 10  # In one message.

LogOffset = dict[str, Any]
Items = Generator[SourceItem[LogOffset]]


class Snapshot(Protocol):
    """Some tables as they were at one position of the log."""

    transaction: Transaction
    tables: Mapping[TableId, Table]

    def read(self, table: TableId) -> Generator[Batch | None]:
        """Yield batches of rows, or None while the database is silent.

        It raises `Postponed` if the table is locked or was altered since, or to give way to DDL.
        """
        ...


@dataclass
class DatabaseSource(Source[LogOffset]):
    """The half of `LogSource` that `Copier` works with: settings, tables and snapshots."""

    dsn: str = field(repr=False)
    tables: Sequence[str] = ()
    _: KW_ONLY
    table_pattern: str | None = None
    column_pattern: str | None = None
    topic_prefix: str | None = None
    snapshot: bool = True
    repair: bool | None = None
    resnapshot: bool = False
    format: Literal["row", "debezium"] = "row"
    debezium: Mapping[str, str] = field(default_factory=dict)

    def __post_init__(self) -> None:
        if isinstance(self.tables, str):
            raise ConfigError(f"tables must be a list: write [{self.tables!r}]")
        if self.resnapshot and not self.snapshot:
            raise ConfigError("resnapshot needs snapshot")
        if self.debezium and self.format != "debezium":
            raise ConfigError('the setting debezium needs format="debezium"')
        check_pattern("table_pattern", self.table_pattern)
        check_pattern("column_pattern", self.column_pattern)
        config = KafkaConnectConfig(self.debezium)
        self._options = Options(config)
        config.refuse_the_rest()
        self._offset: LogOffset = {}  # How far the log is read; empty before the first snapshot.
        is_a_copy = self.snapshot and {"c", "u"}.isdisjoint(self._options.skipped)
        self._repairs = is_a_copy if self.repair is None else self.repair
        self._problems: dict[str, str] = {}  # Why tables are left out, as of the last search.
        self._announced: Mapping[TableId, Table] = {}
        self._topic_names: dict[Table, str] = {}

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
                self.context._warn(f"table {wanted} does not exist{nearest}")
        if self.table_pattern or not self.tables:
            pattern = re.compile(self.table_pattern or ".*", re.DOTALL)
            selected.update(
                pair
                for name, pair in full.items()
                if pattern.fullmatch(name) and not pair[1].startswith("_pabal_")
            )
        return selected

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
                topics.watch(topic, has_key=bool(table.key), is_repaired=self._repairs)
        return usable

    def _refuse_table(self, table: str, reason: str) -> None:
        """Refuse a first start. Later only report it, because the other tables have to go on."""
        if not self._offset:
            raise ConfigError(reason)
        self._problems[table] = reason

    def _announce(self, tables: Mapping[TableId, Table]) -> None:
        changed = [
            table
            for each, table in tables.items()
            if (old := self._announced.get(each)) is None
            or (old, old.collations) != (table, table.collations)
        ]
        for table in changed:
            encoder = self._encoder(table)
            announcement = replace(encoder.announcement, collations=table.collations)
            self.context._announce({encoder.topic: announcement})
        self._announced = tables

    @staticmethod
    def _listed(names: Sequence[str]) -> str:
        rest = len(names) - _MOST_NAMES
        return ", ".join(names[:_MOST_NAMES]) + (f" and {rest} more" if rest > 0 else "")

    def _plan(self) -> list[str]:
        """Return the lines of `check` about the tables."""
        return [
            f"reads {table} into topic {self._encoder(table).topic}, "
            + (f"with the key {', '.join(table.key)}" if table.key else "without a key")
            for table in self._find_tables().values()
        ] or ["no table matches yet"]

    def _is_selected(self, table: Table, column: Column) -> bool:
        pattern = self.column_pattern
        return not pattern or bool(re.fullmatch(pattern, f"{table}.{column.name}"))

    def _shape(self, table: Table) -> Shape:
        """Return the shape of what is sent of a table, so that changed settings count too."""
        sent = (c for c in table.columns if c.name in table.key or self._is_selected(table, c))
        return Shape.of(replace(table, columns=tuple(sent)), self._topic(table))

    def _encoder(self, table: Table) -> Encoder:
        prefix = self.topic_prefix or self.context.name
        columns = [column for column in table.columns if self._is_selected(table, column)]
        if self.format == "debezium":
            prefix = self.topic_prefix or topic_name(prefix)  # Names may differ in an accent only.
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
