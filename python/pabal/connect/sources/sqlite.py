"""`SqliteSource`: triggers write each change into a table, in the writer's own transaction.

A row of ``_pabal_changes`` is one record. Its columns ``v0``, ``v1``... have no type, so they hold
the values exactly; a row of ``_pabal_layouts`` gives them names. The offset is a change's id and
its time. That change stays in the table: if it is missing, the file was replaced or restored.

A snapshot stands between the changes ``begin`` and ``end``. While it is compared with the topic,
the offset stays before it. An ``end`` that answers a request puts its id into the offset.
"""

from __future__ import annotations

import json
import math
import sqlite3
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, closing, contextmanager
from dataclasses import KW_ONLY, asdict, dataclass
from functools import cached_property
from pathlib import Path
from typing import Any, ClassVar

from pabal import real_time
from pabal.connect.api import ConfigError, Offset, SourceBatch, SourceItem, SourceRecord
from pabal.connect.drivers import quoted
from pabal.connect.kafka_config import suggestion
from pabal.connect.sources.log_source import RESNAPSHOT
from pabal.connect.sources.polling import PollingSource
from pabal.connect.sources.rows import HeaderList, signature, topic_name
from pabal.connect.sources.sqlite_tables import SqliteTable, describe, table_names
from pabal.connect.sources.sqlite_triggers import CONFLICT_INDEX, NOW, Triggers
from pabal.connect.table_topics import Origin, Replacement
from pabal.rows import changes
from pabal.rows.announcements import Announcement
from pabal.rows.json_values import to_json

ChangeOffset = dict[str, int]

_PAGE_ROWS = 500
_BUSY_MILLISECONDS = 5000
_OPERATIONS = ("snapshot", "insert", "update", "delete")  # The others only provide an offset.
_SCHEMA = (
    """create table if not exists _pabal_layouts (
        id integer primary key autoincrement, connector text not null, layout text not null)""",
    f"""create table if not exists _pabal_changes (
        id integer primary key autoincrement, layout integer not null, operation text not null,
        time integer default ({NOW}), v0)""",
    CONFLICT_INDEX,
)
_OWN = "layout in (select id from _pabal_layouts where connector = ?)"
_START = "start"  # The operation of a connector's first change.
_BEGIN, _END = "begin", "end"  # Their first value is the id of a request, or 0.


@dataclass
class _Layout:
    """A table as it was when its triggers were created."""

    table: str
    types: dict[str, str]
    key: list[str]
    definition: str = ""

    @cached_property
    def _columns(self) -> bytes:
        return changes.encode_columns(self.types)

    def columns_header(self, row: changes.Row) -> bytes:
        """Return the types for a row. Any column can hold any value, which JSON may not show."""
        other = {}
        for name, value in row.items():
            kind = self.types[name]
            if value in (math.inf, -math.inf):
                other[name] = "float64"
            elif isinstance(value, bytes) != (kind == "bytes") and value is not None:
                other[name] = "any" if kind == "bytes" else "bytes"
        return changes.encode_columns(self.types | other) if other else self._columns


@dataclass
class SqliteSource(PollingSource[ChangeOffset]):
    """Sends the rows of tables in a SQLite file, and then each change, exactly once.

    Parameters
    ----------
    path : path
        The database. The source adds triggers and two tables to it.
    tables : sequence of str
        By default, all tables.
    topic : str, optional
        One topic for all tables.
    topic_prefix : str, optional
        Otherwise topics are named ``prefix.table``. The default is the connector's name.

    Examples
    --------
    >>> SqliteSource("shop.db", tables=["orders"]).tables
    ['orders']
    """

    path: str | Path
    tables: Sequence[str] = ()
    _: KW_ONLY
    topic: str | None = None
    topic_prefix: str | None = None

    _takes_snapshot_requests: ClassVar[bool] = True

    def __post_init__(self) -> None:
        if isinstance(self.tables, str):
            raise ConfigError(f"tables must be a list: write [{self.tables!r}]")
        self._resources = ExitStack()
        self._layouts: dict[int, _Layout] = {}
        self._topics: dict[int, str] = {}  # By layout.
        self._problems: dict[str, str] = {}  # By table.
        self._with_null_keys: set[int] = set()  # The layouts whose keys have to be checked.
        self._schema_version: int | None = None  # For which the triggers are right.
        self._position = 0  # The id up to which changes are read.
        self._request = 0  # The id of the last request whose snapshot is among the changes.

    def is_local(self) -> bool:
        return True

    def open(self) -> None:
        path = Path(self.path).absolute()
        self._inode = path.stat().st_ino
        if not path.is_file():
            raise ConfigError(f"{self.path} is not a file")
        database = sqlite3.connect(
            f"{path.as_uri()}?mode=rw",
            uri=True,
            isolation_level=None,
            timeout=_BUSY_MILLISECONDS / 1000,
        )
        self._database = self._resources.enter_context(closing(database))
        database.text_factory = _text_or_bytes
        try:
            self._query("pragma schema_version")
        except sqlite3.OperationalError:  # E.g. it is locked.
            raise
        except sqlite3.DatabaseError as error:
            raise ConfigError(f"cannot read {self.path}: {error}") from None

    def close(self) -> None:
        self._resources.close()

    def check(self) -> Sequence[str]:
        with closing(self):
            self.open()
            return [
                f"adds triggers to {table.name}, and reads it into topic {self._topic(table.name)}"
                for table in self._find_tables(is_first=True)
            ]

    def status(self) -> Mapping[str, object]:
        if self._schema_version is None:
            return {}
        problems = {"problems": dict(self._problems)} if self._problems else {}
        return {"pending_changes": max(0, self._last_id() - self._position), **problems}

    def release(self) -> None:
        """Drop this connector's triggers and changes."""
        with closing(self):
            self.open()
            with self._transaction():
                self._forget()
                if not self._query("select 1 from _pabal_layouts"):
                    self._query("drop table _pabal_changes")
                    self._query("drop table _pabal_layouts")

    def topic_config(self, topic: str) -> Mapping[str, object]:
        return changes.TOPIC_CONFIG

    def read(self, offset: ChangeOffset | None) -> Iterator[SourceItem[ChangeOffset]]:
        sent: ChangeOffset = offset or {}
        replacement = Replacement()  # The rest of an interrupted first snapshot is sent as it is.
        try:
            for at, layout, operation, values in self._changes(offset):
                after = sent | at
                topic = self._topics[layout]
                if topic in self.context._topics.refused or operation == _START:
                    pass
                elif operation == _BEGIN:
                    yield None  # The comparison has to find the earlier changes in the topic.
                    replacement = self._replacement(layout, values[0])
                    continue
                elif operation == _END:
                    for item in replacement.finish(str(at["id"])):
                        if item is not None:
                            item.offset = sent
                        yield item
                    replacement.close()
                    replacement = Replacement()
                elif operation in _OPERATIONS:
                    record = self._record(layout, operation.encode(), values, after)
                    if operation == "snapshot" and not _passes(record, replacement):
                        yield Offset(sent)
                        continue
                    self._position, sent = at["id"], after
                    yield record
                    continue
                self._position = at["id"]
                sent = after | {"request": values[0]} if operation == _END and values[0] else after
                yield Offset(sent)
        finally:
            replacement.close()

    def committed(self, offset: ChangeOffset) -> None:
        self._query("pragma busy_timeout = 0")
        try:
            delete = f"delete from _pabal_changes where id < ? and {_OWN}"
            self._query(delete, offset["id"], self.context.name)
        except sqlite3.OperationalError as error:
            if "locked" not in str(error):  # Otherwise the next commit deletes them.
                raise
        finally:
            self._query(f"pragma busy_timeout = {_BUSY_MILLISECONDS}")

    def _query(self, statement: str, *parameters: object) -> list[Any]:
        return self._database.execute(statement, parameters).fetchall()

    def _changes(
        self, offset: ChangeOffset | None
    ) -> Iterator[tuple[ChangeOffset, int, str, list[Any]]]:
        """Yield place, layout, operation and values of each change that follows an offset."""
        if Path(self.path).stat().st_ino != self._inode:
            raise OSError(f"{self.path} was replaced by another file")
        now = real_time.monotonic()
        if self._query("pragma schema_version")[0][0] != self._schema_version:
            self._install(offset)
        self._take_requests(offset.get("request", 0) if offset else 0)
        position, last = max(self._position, offset["id"] if offset else 0), self._last_id()
        select = f"select * from _pabal_changes where id > ? and id <= ? and {_OWN} order by id"
        while rows := self._query(f"{select} limit ?", position, last, self.context.name, _PAGE_ROWS):
            for position, layout, operation, time, *values in rows:
                yield {"id": position, "time": time}, layout, operation, values
        while self._with_null_keys:
            self._check_keys(self._with_null_keys.pop())
        self._position, self._complete_at = max(self._position, last), now

    def _replacement(self, number: int, request_id: int) -> Replacement:
        topics = self.context._topics
        request = next((one for one in topics.requests() if one.id == request_id), None)
        origin = Origin(self._layouts[number].table, self._topics[number])
        return topics.replacement(origin, is_live=False, request=request)

    def _take_requests(self, done: int) -> None:
        topics = self.context._topics
        for request in topics.requests():
            if request.id <= max(done, self._request):
                continue
            with self._transaction():
                names = {
                    layout.table.lower(): number
                    for number, layout in self._layouts.items()
                    if self._triggers(number)
                }
                error = None
                if (number := names.get(request.table.lower().removeprefix("main."))) is None:
                    error = f"it does not copy {request.table}{suggestion(request.table, names)}"
                elif any(set(one) != set(self._layouts[number].key) for one in request.keys or ()):
                    key = ", ".join(self._layouts[number].key) or "missing"
                    error = f"the key of {request.table} is {key}"
                if number is None or error:
                    self._mark(min(self._layouts), _END, request.id)
                else:
                    table = describe(self._database, self._layouts[number].table)
                    if not self._is_current(number, table):
                        return  # The next read renews the triggers first.
                    self._log_snapshot(number, table, request.id)
            self._request = request.id
            topics.answer(request, error)

    def _last_id(self) -> int:
        return int(self._query("select coalesce(max(id), 0) from _pabal_changes")[0][0])

    def _topic(self, table: str) -> str:
        prefix = self.topic_prefix or self.context.name
        return self.topic or self.context._topics.free_name(topic_name(prefix, table))

    def _record(
        self, number: int, operation: bytes, values: list[object], offset: ChangeOffset
    ) -> SourceRecord[ChangeOffset]:
        layout = self._layouts[number]
        row = dict(zip(layout.types, values))
        key = to_json({name: row[name] for name in layout.key}) if layout.key else None
        if layout.table in self._problems or any(row[name] is None for name in layout.key):
            self._with_null_keys.add(number)
        headers: HeaderList = [
            (changes.OPERATION, operation),
            (changes.TABLE, layout.table),
            (changes.COLUMNS, layout.columns_header(row)),
            (changes.POSITION, str(offset["id"])),
            (changes.TIME, str(offset["time"])),
            *signature(self.context.name, self._topics[number]),
        ]
        value = None if operation == changes.DELETE else to_json(row)
        if key is None and value is None:
            headers.append((changes.BEFORE, to_json(row)))
        return SourceRecord(self._topics[number], value, key, offset=offset, headers=headers)

    def _check_keys(self, number: int) -> None:
        """SQLite allows null in most primary keys, and then several rows with the same key."""
        layout = self._layouts[number]
        if not layout.key or not self._triggers(number):
            return
        key = [quoted(name) for name in layout.key]
        if self._query(
            f"select 1 from {quoted(layout.table)} where {' is null or '.join(key)} is null "
            f"group by {', '.join(key)} having count(*) > 1 limit 1"
        ):
            self._problems[layout.table] = (
                "several rows have the same primary key with null in it, and overwrite each "
                f"other in a copy: give them values for {', '.join(layout.key)}"
            )
        else:
            self._problems.pop(layout.table, None)

    def _find_tables(self, *, is_first: bool) -> list[SqliteTable]:
        plain, virtual = table_names(self._database)
        if virtual and not self.tables:
            self.context.log.warning("virtual tables are not copied: %s", ", ".join(virtual))
        names = {name.lower(): name for name in plain}
        tables, self._problems = {}, {}
        for name in self.tables or plain:
            if name.lower() in names:
                tables[name.lower()] = describe(self._database, names[name.lower()])
                continue
            problem = f"{self.path} has no table {name}{suggestion(name, plain)}"
            if name in virtual:
                problem = f"{name} belongs to a virtual table, which cannot have triggers"
            if is_first:
                raise ConfigError(problem)
            self._problems[name] = f"{problem}: create it, or remove it from tables"
        for table in tables.values():
            # Without triggers meanwhile, it gets a new snapshot after the restart.
            if reason := self.context._topics.refused.get(self._topic(table.name)):
                self._problems[table.name] = reason
            elif table.early_writers and not table.key:
                self._problems[table.name] = (
                    f"the BEFORE trigger {table.early_writers[0]} updates this table without a "
                    "key, so old rows are not known: use AFTER, or add a primary key"
                )
        return [table for table in tables.values() if table.name not in self._problems]

    @contextmanager
    def _transaction(self) -> Iterator[None]:
        """Keep all writers out, with the source's tables in place and its layouts loaded."""
        with self._database:
            self._query("begin immediate")
            for statement in _SCHEMA:
                self._query(statement)
            select = "select id, layout from _pabal_layouts where connector = ?"
            rows = self._query(select, self.context.name)
            self._layouts = {number: _Layout(**json.loads(text)) for number, text in rows}
            yield

    def _install(self, offset: ChangeOffset | None) -> None:
        """Give each table the triggers for its columns, and copy it if it did not have them."""
        with self._transaction():
            wanted = self._find_tables(is_first=offset is None)
            self._verify(offset)
            for number in list(self._layouts):
                table = next((one for one in wanted if self._is_current(number, one)), None)
                if table is None:
                    self._drop_triggers(number)
                else:
                    wanted.remove(table)
            for table in wanted:
                self._capture(table)
            self._topics = {
                number: self._topic(layout.table) if layout.types else ""
                for number, layout in self._layouts.items()
            }
            for number, layout in self._layouts.items():
                has_key = bool(layout.key) and not self.topic  # Other tables may have none.
                self.context._topics.watch(self._topics[number], has_key=has_key)
            self._with_null_keys = set(self._layouts)
            announcements = {  # The newest layout of a table is the last.
                self._topic(layout.table): Announcement(layout.types, layout.key)
                for layout in self._layouts.values()
                if layout.types
            }
            self.context._announce(announcements)
            self._schema_version = self._query("pragma schema_version")[0][0]

    def _is_current(self, number: int, table: SqliteTable) -> bool:
        """Return whether the triggers of a layout have seen all changes of this table."""
        if self._layouts[number] != _Layout(table.name, table.types, table.key, table.definition):
            return False
        # The newest trigger fires first, and RAISE(IGNORE) in one skips all that follow.
        newest = self._query(
            "select name from sqlite_master where type = 'trigger' and tbl_name = ? collate nocase "
            "and (name glob ? or name not glob '_pabal_*') order by rowid desc limit 1",
            table.name,
            _trigger_names(number),
        )
        triggers = self._triggers(number)
        return triggers == Triggers(table, number).definitions() and newest[0][0] in triggers

    def _triggers(self, number: int) -> dict[str, str]:
        select = "select name, sql from sqlite_master where type = 'trigger' and name glob ?"
        return dict(self._query(select, _trigger_names(number)))

    def _verify(self, offset: ChangeOffset | None) -> None:
        """Check that the changes go on from ``offset``. Without one, start anew if they do not."""
        name = self.context.name
        if offset is None:
            first = f"select operation from _pabal_changes where {_OWN} order by id limit 1"
            if self._query(first, name) != [(_START,)]:
                self._forget()
                self._mark(self._add(_Layout("", {}, [])), _START)
        elif not isinstance(offset, dict) or not self._query(
            f"select 1 from _pabal_changes where id = ? and time = coalesce(?, time) and {_OWN}",
            offset.get("id"),
            offset.get("time"),
            name,
        ):
            raise ConfigError(
                f"{self.path} lacks the change at offset {offset}: the file was replaced or "
                f"restored, or another connector named {name} reads it; {RESNAPSHOT}"
            )

    def _forget(self) -> None:
        while self._layouts:
            self._drop_triggers(self._layouts.popitem()[0])
        self._query(f"delete from _pabal_changes where {_OWN}", self.context.name)
        self._query("delete from _pabal_layouts where connector = ?", self.context.name)

    def _drop_triggers(self, number: int) -> None:
        for name in self._triggers(number):
            self._query(f"drop trigger {quoted(name)}")

    def _add(self, layout: _Layout) -> int:
        insert = "insert into _pabal_layouts (connector, layout) values (?, ?)"
        self._query(insert, self.context.name, json.dumps(asdict(layout)))
        number: int = self._query("select last_insert_rowid()")[0][0]
        self._layouts[number] = layout
        return number

    def _capture(self, table: SqliteTable) -> None:
        number = self._add(_Layout(table.name, table.types, table.key, table.definition))
        triggers = Triggers(table, number)
        present = self._query("select name from pragma_table_info('_pabal_changes')")
        for slot in triggers.slots:
            if (slot,) not in present:
                self._query(f"alter table _pabal_changes add column {slot}")
        for statement in triggers.definitions().values():
            self._query(statement)
        self._log_snapshot(number, table)

    def _log_snapshot(self, number: int, table: SqliteTable, request: int = 0) -> None:
        self._mark(number, _BEGIN, request)
        self._query(Triggers(table, number).snapshot())
        self._mark(number, _END, request)

    def _mark(self, number: int, operation: str, request: int = 0) -> None:
        insert = "insert into _pabal_changes (layout, operation, v0) values (?, ?, ?)"
        self._query(insert, number, operation, request)


def _passes(record: SourceRecord[ChangeOffset], replacement: Replacement) -> bool:
    """Give a replacement a row of its snapshot, and return whether it is to be sent now."""
    keys = None if record.key is None else [record.key]
    batch = SourceBatch(record.topic, [record.value], keys, offset=None, headers=record.headers)
    return replacement.add(batch) is not None


def _text_or_bytes(data: bytes) -> str | bytes:
    try:
        return data.decode()
    except UnicodeDecodeError:
        return data


def _trigger_names(layout: int) -> str:
    return f"_pabal_{layout}_*"
