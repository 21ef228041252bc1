"""The base of the sinks that keep tables of a SQL database equal to topics."""

from __future__ import annotations

import re
import zlib
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Literal

from pabal._keys.schemas import KeySchema
from pabal._protocol.records import Record, TopicPartition
from pabal._rows.changes import Change, Row
from pabal._rows.json_values import to_text
from pabal.connect._api import ConfigError, Sink
from pabal.connect._config.kafka_config import KafkaConnectConfig
from pabal.connect._sinks import evolution, jdbc
from pabal.connect._sinks.database import Database, Name, Table
from pabal.connect._sinks.earlier_formats import refuse_keys_for_table
from pabal.connect._sinks.edits import Edit, read_as_declared
from pabal.connect._sinks.nanoseconds import keep_nanoseconds
from pabal.connect._sinks.row_changes import Message, messages_of, oldest_partition_first
from pabal.connect._sinks.row_keys import WrongKey, appended_rows, name_keys, require_equal_key
from pabal.connect._sinks.sql_writer import SqlWriter
from pabal.connect._sinks.targets import METADATA, refuse_shared_table, table_name
from pabal.connect._sinks.text_keys import TextKeys
from pabal.connect._sinks.values import (
    check_choices,
    check_types,
    converter,
    fits,
    gets_base64,
    sorts_as_text,
)

_INTEGER = re.compile(r"0|-?[1-9][0-9]*")  # Spelled as a database gives it back.
_OFFSET_COLUMNS = METADATA[:3]


@dataclass(kw_only=True)
class SqlSink(Sink, ABC):
    """The settings of all table sinks. Rows and offsets are written in one transaction.

    Parameters
    ----------
    table : str or callable
        The table of a topic; a dot separates it from its schema. For the topic
        ``shop.public.orders``, ``{topic}`` is ``shop_public_orders`` and ``{table}`` is ``orders``.
        A name that is too long is cut, and ends in a checksum.
    key : sequence of str
        The columns that identify a row. By default the table's primary key, or else the fields of
        the record's key. Other rows are appended, unless their topic is compacted. If you set it,
        the table's collation decides which keys of plain records are equal.
    key_from : {"auto", "key", "value", "offset", "none"}
        Where the sink finds the values of the ``key`` columns. "auto" looks in the record's value,
        then in its key. "offset" uses the record's topic, partition and offset; "none" appends
        every row.
    mode : {"upsert", "insert", "update"}
        "upsert" inserts a row or replaces it. "insert" refuses a key that exists; "update" skips a
        key that does not.
    partial_updates : bool, optional
        Whether a field that a record lacks keeps its value. By default "upsert" clears it.
    deletes : bool, optional
        Whether tombstones delete rows, as they do by default. Otherwise they are skipped.
    create_tables, alter_tables : bool
        Whether the sink creates missing tables, and whether it adds and widens columns.
    columns : sequence of str
        The fields to write besides the key; by default all.
    types : mapping
        The types of columns that the sink creates, e.g. ``{"price": "decimal(8,2)"}``.
    lower_case : bool
        Whether the names of tables and fields are turned into lower case.
    batch_records, batch_bytes, batch_seconds
        The limits of one transaction; see `Sink`.
    """

    table: str | Callable[[str], str] = "{topic}"
    key: Sequence[str] = ()
    key_from: Literal["auto", "key", "value", "offset", "none"] = "auto"
    mode: Literal["upsert", "insert", "update"] = "upsert"
    partial_updates: bool | None = None
    deletes: bool | None = None
    create_tables: bool = True
    alter_tables: bool = True
    columns: Sequence[str] = ()
    types: Mapping[str, str] = field(default_factory=dict)
    lower_case: bool = False
    batch_records: int = 10_000
    batch_bytes: int = 64 << 20
    batch_seconds: float = 0.0

    def __post_init__(self) -> None:
        check_types(self.types)
        check_choices(self, "key_from", "mode")
        if isinstance(self.key, str) or isinstance(self.columns, str):
            raise ConfigError('key and columns must be lists of names, e.g. ["id"]')
        if self.key_from == "offset" and len(self.key) not in (0, len(_OFFSET_COLUMNS)):
            raise ConfigError("key must name three columns: for topic, partition and offset")
        if self.key_from == "none" and self.mode == "update":
            raise ConfigError("mode update needs a key, but key_from is none")

    @classmethod
    def from_kafka_connect(cls, config: KafkaConnectConfig) -> dict[str, object]:
        return jdbc.translate(config)

    @abstractmethod
    def connect(self, *, read_only: bool = False) -> Database:
        """Return a new connection. With ``read_only``, a missing database is not created."""

    def open(self) -> None:
        self._database = self.connect()
        is_upsert = self.mode == "upsert"
        self._finds_key = is_upsert and self.key_from == "auto" and not self.key
        self._of_tables: dict[str, bool] = {}  # Whether a topic's last row was one of a table.
        self._text_keys = TextKeys(self._database, may_alter=self.alter_tables)
        replaces_rows = is_upsert and self._has_row_for_key() and not self.partial_updates
        self._writer = SqlWriter(
            self._database,
            self.context,
            self.mode,
            table_of=lambda topic: self._table_of(topic, self._database),
            prepare=self._prepared,
            follows_keys=self.key_from in ("auto", "key") and self._deletes and not self.key,
            replaces_rows=replaces_rows,
            may_create=self.create_tables,
            may_alter=self.alter_tables and self.create_tables,
            has_partial_updates_setting=self.partial_updates is not None,
            has_deletes_setting=self.deletes is not None,
        )

    def close(self) -> None:
        if hasattr(self, "_database"):
            self._database.close()

    def check(self) -> list[str]:
        lines = []
        with closing(self.connect(read_only=True)) as database:
            for topic in self.context.topics:
                name = self._table_of(topic, database)
                if table := database.describe(name):
                    key = ", ".join(self.key or table.key) or "none"
                    lines.append(f"would write {topic} to table {table} (key: {key})")
                else:
                    self._check_may_create(name)
                    lines.append(f"would create table {'.'.join(name)} for {topic}")
        return lines

    def status(self) -> Mapping[str, object]:
        self._writer.follow_refills()
        problems = self._writer.problems()
        return {"problems": problems} if problems else {}

    def offsets(self, partitions: Sequence[TopicPartition]) -> dict[TopicPartition, int]:
        return self._writer.offsets(partitions)

    def knows_topic(self, partition: TopicPartition) -> bool | None:
        return self._writer.knows_topic(partition)

    def set_offsets(self, offsets: Mapping[TopicPartition, int]) -> None:
        self._writer.set_offsets(offsets)

    def write(self, records: Sequence[Record]) -> None:
        if self._finds_key:
            for record in records:
                if (record.key or b"").startswith(b"{"):
                    self.context._require_one_table(record.topic, record.headers)
        follows_marks = self._finds_key and self._deletes
        messages = messages_of(
            records, self.context.reject, lower_case=self.lower_case, follows_marks=follows_marks
        )
        self._writer.write(oldest_partition_first(messages))

    @property
    def _deletes(self) -> bool:
        return self.deletes is not False

    def _has_row_for_key(self) -> bool:
        return self.key_from not in ("offset", "none")

    def _deletes_rows(self) -> bool:
        return self._deletes and self._has_row_for_key()

    def _has_rows_to_delete(self, topic: str) -> bool:
        return self._deletes_rows() and self._writer.has_rows_by_key(topic)

    def _has_chosen_key(self) -> bool:
        return bool(self.key) or self.key_from == "value"

    def _table_of(self, topic: str, database: Database) -> Name:
        text = table_name(self.table, topic) if isinstance(self.table, str) else self.table(topic)
        name = (text.lower() if self.lower_case else text).split(".")
        if not all(name):
            raise ConfigError(
                f"invalid table name {text!r} for topic {topic}: a part of it is empty; choose "
                "another one with the setting table"
            )
        return tuple(_shortened(part, database.MAX_NAME_BYTES) for part in name)

    def _folded_name(self, topic: str) -> str:
        name = table_name(str(self.table), topic)
        return name.lower() if self.lower_case or self._database.IGNORES_CASE else name

    def _check_may_create(self, name: Name) -> None:
        if not self.create_tables:
            raise ConfigError(
                f"table {'.'.join(name)} does not exist: create it, or set create_tables "
                "(auto.create or schema.evolution in Kafka Connect's format)"
            )

    def _prepared(
        self, name: Name, table: Table | None, messages: Sequence[Message]
    ) -> tuple[Table | None, list[Edit]]:
        """Return a table and the edits of one topic, after creating or altering it for them."""
        if table is None:
            self._check_may_create(name)
        changes = [change for message in messages for change in message.changes]
        keep_nanoseconds(changes, table.types if table else ())
        topic = messages[0].place[0]
        if self._finds_key:
            is_compacted = partial(self.context._is_compacted, topic)
            if table and self._writer.has_merged:
                refuse_keys_for_table(changes, table, is_compacted)
            keyed = messages if self._deletes else [one for one in messages if one.has_row]
            name_keys(keyed, table, is_compacted)
        edits: list[Edit] = []
        for message in messages:
            for change in message.changes:
                if table or edits or change.row is not None:  # Otherwise nothing can be deleted.
                    edits += self._edits(change, message.place, table)
        if edits and edits[-1].key and self._has_row_for_key() and not self.key:
            refuse_shared_table(self.table, self._folded_name, topic, self.context.topic_ids)
        if table := self._fitted(name, table, edits):
            table = self._with_nullable_key(table, edits)
            read_as_declared(table, edits, self.types)
            if edits and not changes[-1].has_named_key:
                of_value = changes[-1].types if changes[-1].had_schema else {}
                of_key = KeySchema.of(messages[-1].key_bytes or b"").types
                self._text_keys.respell(table, of_key or of_value)
            if table.is_ours and edits:
                is_of_source = messages[-1].key is not None and not messages[-1].is_of_program
                self._check_texts(table, edits[-1].types, is_of_source)
        return table, edits

    def _with_nullable_key(self, table: Table, edits: Sequence[Edit]) -> Table:
        """Return the table, after letting its key take nulls if the edits need that."""
        nulls = {name for edit in edits if not edit.is_delete for name in edit.null_key_columns}
        if table.has_nullable_key or nulls.isdisjoint(table.key):
            return table
        if not (table.is_ours and self.alter_tables):  # The database might number such a row.
            raise ValueError(
                f"the row has null in {min(nulls.intersection(table.key))}, which is in the "
                f"primary key of table {table}: make that key a unique constraint"
            )
        self.context.log.info("making the key of table %s a unique constraint, for nulls", table)
        self._database.make_key_nullable(table)
        return replace(table, has_nullable_key=True)

    def _check_texts(self, table: Table, types: Mapping[str, str], is_of_source: bool) -> None:
        for column, kind in types.items():
            if table.types.get(column) == "text" and column not in self.types:
                if kind == "bytes" and is_of_source:
                    raise ConfigError(f"table {table}: {gets_base64(column)}")
                if kind.startswith("decimal") and any(self._database.MAX_DECIMAL):
                    self.context._warn(f"table {table}: {sorts_as_text(column)}")

    def _fitted(self, name: Name, table: Table | None, edits: list[Edit]) -> Table | None:
        database = self._database
        if database.IGNORES_CASE:
            evolution.match_case(table.types if table else (), edits)
        missing = evolution.missing_columns(database, table, edits, self.types)
        if table is None:
            first = next((edit for edit in edits if not edit.is_delete), None)
            if first is None:
                return None
            if not missing:
                raise ValueError("the record has no value from which a table could be created")
            database.create(name, missing, first.key)
            return self._widened(database.describe(name), edits)
        if not self.alter_tables:
            if missing:
                raise ValueError(
                    f"table {table} has no column {', '.join(missing)}: add it, or set "
                    "alter_tables (auto.evolve or schema.evolution in Kafka Connect's format)"
                )
            return table
        for column, kind in missing.items():
            self.context.log.info("adding column %s (%s) to table %s", column, kind, table)
            database.add_column(table, column, kind)
        return self._widened(database.describe(name) if missing else table, edits)

    def _widened(self, table: Table | None, edits: list[Edit]) -> Table | None:
        database = self._database
        if table is None or not table.is_ours:
            return table
        narrow = evolution.narrow_columns(database, table, edits)
        for column in narrow.keys() - self.types.keys():
            self.context.log.info("widening column %s of %s to %s", column, table, narrow[column])
            database.widen_column(table, column, narrow[column])
            table = database.describe(table.name) or table  # The next step may create it anew.
        return table

    def _edits(
        self, change: Change, place: tuple[str, int, int], table: Table | None
    ) -> Iterator[Edit]:
        if change.row is None and not (self._deletes and (change.before or change.key is not None)):
            return
        key = self._key_of(change, place, self._primary_key(change, table))
        if self.key and (change.operation == "update" or change.has_named_key):
            self._check_chosen_key(change, place[0])
        types = change.types
        if table and change.layout.columns and not change.layout.is_complete:
            types = evolution.without_inferred(table, types)
        if change.key_type and len(key) == 1:
            types = {**dict.fromkeys(key, change.key_type), **types}
        is_named = change.has_named_key or change.row_key
        if is_named and change.row is not None and not key.keys() <= types.keys():
            declared = change.key_types() if change.has_named_key else {}
            of_key = {name: kind for name, kind in declared.items() if kind}
            types = _text_columns(key, table.types if table else {}) | of_key | {**types}
        is_plain = change.operation is None
        if (unchanged := change.unchanged) and self.columns:
            unchanged = [one for one in unchanged if one in self.columns]
        if key:
            row = key if change.row is None else self._selected(change.row) | key
            is_exact = self._has_exact_key(change, place[0])
            yield Edit(row, tuple(key), types, change.row is None, is_plain, unchanged, is_exact)
            return
        if self._finds_key and change.row is None and not change.before:
            raise appended_rows(change)
        if self.mode == "update" or (change.row is None and not change.before):
            raise ValueError("the record has no key to find its row by: name its columns in key")
        if change.before and (change.row is None or self.mode == "upsert"):
            yield Edit(self._selected(change.before), (), types, is_delete=True)
        if change.row is not None:
            yield Edit(self._selected(change.row), (), types, False, is_plain, unchanged)

    def _has_exact_key(self, change: Change, topic: str) -> bool:
        """Return whether other spellings of a change's key are other rows, as in a table."""
        if self._finds_key:
            return True
        is_named = change.has_named_key or change.row_key is not None
        is_exact = is_named or not (change.operation is None or change.is_bare_tombstone)
        if change.row is not None or change.envelope:
            self._of_tables[topic] = is_exact
        # Debezium's tombstones look like plain ones, and transforms give plain ones an operation.
        return is_named or self._of_tables.get(topic, is_exact)

    def _check_chosen_key(self, change: Change, topic: str) -> None:
        """Warn if an update may have changed the chosen key, whose old value it does not tell."""
        own = change.key_fields()
        if own and self.key_from in ("auto", "value") and self.mode != "insert":
            if others := [name for name in self.key if name not in own]:
                self.context._warn(
                    f"the rows of {topic} are identified by ({', '.join(own)}), so an update that "
                    f"changes {', '.join(others)} leaves the old row in the table; remove the "
                    "setting key, unless such values never change"
                )

    def _primary_key(self, change: Change, table: Table | None) -> tuple[str, ...]:
        """Return the table's key, unless rows that differ at their source could be equal in it."""
        if table is None or not table.key:
            return ()
        if self._finds_key and (change.row_key is not None or not change.is_of_table):
            # Rows that the key might merge are inserted, and `SqlWriter` notices if they collide.
            own = set(map(str.lower, change.identifying_columns()))
            theirs = set(map(str.lower, table.key))
            is_safe = not own > theirs if change.row_key is None else bool(own) and own <= theirs
            return tuple(table.key) if is_safe else ()
        if not change.is_of_table:
            return tuple(table.key)
        if list(fields := change.key_fields()) == table.key:  # The usual case, and a quick test.
            return tuple(fields)
        if own := set(map(str.lower, fields)):
            theirs = set(map(str.lower, table.key))
            is_safe = own == theirs or (own < theirs and not table.is_ours)
        else:
            is_new = change.key is None and change.operation in ("insert", "snapshot")
            is_safe = not is_new or self.mode == "update"
        return tuple(table.key) if is_safe else ()

    def _selected(self, row: Row) -> Row:
        return {name: row[name] for name in self.columns if name in row} if self.columns else row

    def _key_of(
        self, change: Change, place: tuple[str, int, int], primary_key: tuple[str, ...]
    ) -> Row:
        """Return the columns that identify the changed row, with their values."""
        if self.key_from == "none":
            return {}
        if self.key_from == "offset":
            return dict(zip(self.key or _OFFSET_COLUMNS, place, strict=True))
        in_key, in_value = change.key_fields(), change.logged_row()
        if change.key is not None and not isinstance(change.key, dict):
            # A single value may only have chosen the partition, so it is not always a row's key.
            is_only_hint = change.row is None and not change.row_key
            names = self.key or (primary_key if is_only_hint else ())
            if len(names) == 1:
                typed = in_value.get(names[0], change.key)  # The number, where the key is text.
                in_key = {names[0]: typed if to_text(typed) == change.key else change.key}
        if self.key_from == "auto":
            # A delete has only the key, which may spell a value otherwise: 9.5 for 9.50.
            fields = in_value | in_key if change.has_named_key else in_key | in_value
            if change.has_named_key:
                require_equal_key(change)
            has_primary_key = primary_key and all(name in fields for name in primary_key)
            names = self.key or (primary_key if has_primary_key else change.identifying_columns())
        else:
            fields = in_key if self.key_from == "key" else in_value
            names = self.key or tuple(fields)
            if not names:
                raise ValueError(f"the record's {self.key_from} has no fields for the row's key")
        key = {name: fields.get(name) for name in names}
        if None in key.values() and not all(
            value is not None or _is_null_in_key(change, name) for name, value in key.items()
        ):
            error = WrongKey if change.row is None and isinstance(change.key, str) else ValueError
            raise error(f"the record lacks a value for its key ({', '.join(names)})")
        return key


def _shortened(name: str, max_bytes: int) -> str:
    """Return a name that fits. A checksum keeps apart those that begin alike."""
    if len(data := name.encode()) <= max_bytes:
        return name
    return f"{data[: max_bytes - 9].decode(errors='ignore')}_{zlib.crc32(data):08x}"


def _text_columns(key: Row, existing: Mapping[str, str]) -> dict[str, str]:
    """Return the columns that have to be text, of a key that declares no types.

    A null shows no type, and a key may have another type than the earlier ones.
    Only integers and dates are widened: as texts, other values could miss their deletes.
    """

    def needs_text(value: object, kind: str | None) -> bool:
        if isinstance(value, str) and kind in ("int64", "any"):  # SQLite has the latter.
            return not _INTEGER.fullmatch(value)
        if value is not None and kind == "date":  # A number would be taken for a count of days.
            return not (isinstance(value, str) and fits(value, converter(kind)))
        return value is None and kind is None

    return {name: "text" for name, value in key.items() if needs_text(value, existing.get(name))}


def _is_null_in_key(change: Change, column: str) -> bool:
    """Return whether null is a value of a table's key, as in a group, and not a missing one."""
    if column in (change.row_key or ()):
        return True
    has_type = change.row is None or column in change.types or column not in change.row
    return change.is_of_table and has_type and column in change.key_fields()
