"""`SqliteSource`: the way from the `ChangeLog` to records.

The offset is a change's ``id`` and ``time``. That change stays in the log: if it is missing, the
file was replaced or restored. While a snapshot is compared with the topic, the offset stays before
it. ``request`` is the last `SnapshotRequest` that was met, and ``doubts`` says why the copies of
some tables may differ although they were repaired as far as possible.
"""

import sqlite3
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, closing
from dataclasses import KW_ONLY, dataclass
from pathlib import Path
from typing import Any, ClassVar

from pabal._base import real_time
from pabal._rows import changes
from pabal._rows.announced_columns import Announcement
from pabal.connect._api import ConfigError, Offset, SourceBatch, SourceItem, SourceRecord
from pabal.connect._config.kafka_config import suggestion
from pabal.connect._drivers.paths import refuse_url
from pabal.connect._repair.table_topics import ALL_ROWS, Origin, SnapshotRequest, stamped
from pabal.connect._sources import possible_differences
from pabal.connect._sources.log_source import RESNAPSHOT
from pabal.connect._sources.polling import PollingSource
from pabal.connect._sources.rows import Message, topic_name
from pabal.connect._sources.sqlite import catalog
from pabal.connect._sources.sqlite.catalog import SqliteTable
from pabal.connect._sources.sqlite.change_log import (
    BEGIN,
    BUSY_MILLISECONDS,
    END,
    RECHECK,
    Change,
    ChangeLog,
)
from pabal.connect._sources.sqlite.encoder import ChangeEncoder
from pabal.connect._sources.sqlite.idle_periods import Lulls

ChangeOffset = dict[str, Any]

_OPERATIONS = ("snapshot", "insert", "update", "delete")  # The others only provide an offset.


@dataclass
class SqliteSource(PollingSource[ChangeOffset]):
    """Sends the rows of tables in a SQLite file, and then each change, exactly once.

    Parameters
    ----------
    path : path
        The database. The source adds triggers and two tables to it.
    tables : sequence of str
        The names of the tables to send. By default, all tables.
    topic : str, optional
        One topic for all tables.
    topic_prefix : str, optional
        Without ``topic``, topics are named ``prefix.table``. The default is the connector's name.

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

    _is_of_database: ClassVar[bool] = True

    def __post_init__(self) -> None:
        refuse_url(self.path)
        if isinstance(self.tables, str):
            raise ConfigError(f"tables must be a list: write [{self.tables!r}]")
        self._resources = ExitStack()
        self._followed: dict[int, SqliteTable] = {}  # By the numbers of their layouts.
        self._followed_version: int | None = None  # Of the schema for which the triggers are right.
        self._encoders: dict[int, ChangeEncoder] = {}  # Of all layouts, also the former ones.
        self._problems: dict[str, str] = {}  # By table.
        self._with_null_keys: set[int] = set()  # The layouts whose keys have to be checked.
        self._offset: ChangeOffset = {}
        self._position = 0  # The id up to which changes are read.
        self._committed = 0  # The id before which changes are to be deleted; 0 if they are.
        self._is_awaited = False  # Somebody waits until the source has caught up.
        self._request = 0  # The id of the last request that is in the log.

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
            timeout=BUSY_MILLISECONDS / 1000,
        )
        self._database = self._resources.enter_context(closing(database))
        database.text_factory = _text_or_bytes
        self._log = ChangeLog(database, self.context.name)
        self._lulls = Lulls(database)
        try:
            self._log.schema_version()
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
        if self._followed_version is None:
            return {}
        facts: dict[str, object] = {"pending_changes": max(0, self._log.last_id() - self._position)}
        stored = self._offset.get("doubts", {})
        problems = {
            table.name: possible_differences.as_problem(stored[table.name])
            for table in self._followed.values()
            if table.name in stored
        }
        if problems := problems | self._problems:
            facts["problems"] = problems
        if self._log.schema_version() != self._followed_version:
            facts["waiting_for"] = "a pause of the writers, to follow a change of the schema"
        return facts

    def end(self) -> float:
        self._is_awaited = True
        return super().end()

    def has_reached(self, end: float) -> bool:
        self._is_awaited = not super().has_reached(end)
        return not self._is_awaited

    def release(self) -> None:
        """Drop this connector's triggers and changes."""
        with closing(self):
            self.open()
            with self._log.transaction():
                self._log.remove()

    def topic_config(self, topic: str) -> Mapping[str, object]:
        return changes.TOPIC_CONFIG

    def read(self, offset: ChangeOffset | None) -> Iterator[SourceItem[ChangeOffset]]:
        if Path(self.path).stat().st_ino != self._inode:
            raise OSError(f"{self.path} was replaced by another file")
        now, topics = real_time.monotonic(), self.context._topics
        self._offset = offset if isinstance(offset, dict) else {}  # `_install` refuses others.
        self._maintain(offset)
        last = self._log.last_id()
        unread = self._log.between(max(self._position, self._offset.get("id", 0)), last)
        for change in unread:
            topic = self._encoders[change.layout].topic
            if change.operation == BEGIN and topic not in topics.refused:
                yield from self._snapshot(change, unread)
            elif change.operation in _OPERATIONS and topic not in topics.refused:
                key, value, headers = self._message(change)
                yield SourceRecord(topic, value, key, offset=self._advance(change), headers=headers)
            else:
                if change.operation == END:
                    self._end_doubt(change)
                yield Offset(self._advance(change))
        while self._with_null_keys:
            self._check_keys(self._with_null_keys.pop())
        self._position, self._complete_at = max(self._position, last), now

    def committed(self, offset: ChangeOffset) -> None:
        self._committed = offset["id"]
        if self._is_awaited:  # The worker may stop before the next read, as with --once.
            self._discard()

    def _maintain(self, offset: ChangeOffset | None) -> None:
        """Do what writes to the database: in a lull, or at once if somebody waits for it."""
        is_altered = self._log.schema_version() != self._followed_version
        is_urgent = self._followed_version is None or self._is_awaited or self._new_requests()
        if is_urgent or ((is_altered or self._committed) and self._lulls.may_write()):
            if is_altered:
                self._install(offset)
            self._take_requests()
            self._discard()
        elif is_altered and offset:  # Restoring a backup also counts as a change of the schema.
            self._check_offset(offset)

    def _discard(self) -> None:
        if self._committed and self._log.discard_before(self._committed):
            self._committed = 0

    def _topic(self, table: str) -> str:
        prefix = self.topic_prefix or self.context.name
        return self.topic or self.context._topics.free_name(topic_name(prefix, table))

    def _advance(self, change: Change) -> ChangeOffset:
        """Return the offset after a change, which counts as read from now on."""
        self._position = change.id
        self._offset = self._offset | {"id": change.id, "time": change.time}
        if change.operation == END and change.values[0]:
            self._offset["request"] = change.values[0]
        return self._offset

    def _snapshot(
        self, begin: Change, unread: Iterator[Change]
    ) -> Iterator[SourceItem[ChangeOffset]]:
        """Take the changes up to the end of a snapshot, and yield what its topic lacks of them."""
        yield None  # The comparison has to find the earlier changes in the topic.
        topics, topic = self.context._topics, self._encoders[begin.layout].topic
        layouts, request = self._log.layouts, self._request_of(begin)
        layout = layouts[begin.layout]
        is_first = all(n >= begin.layout for n, one in layouts.items() if one.table == layout.table)
        if (request and not layout.key) or (is_first and not begin.values[0]):
            request = ALL_ROWS
        if not (request or layout.key or topics.is_whole(topic)):  # Its rows would be doubled.
            end = next(change for change in unread if change.operation == END)
            reason = "may have been altered" if begin.values[0] == RECHECK else "was altered"
            self._store_doubt(layout.table, possible_differences.without_key(reason))
            yield Offset(self._advance(end))
            return
        origin = Origin(layout.table, topic)
        with closing(topics.replacement(origin, is_live=False, request=request)) as replacement:
            yield from stamped(replacement.begin(), lambda: self._offset)
            while (change := next(unread)).operation != END:
                key, value, headers = self._message(change)
                keys = None if key is None else [key]
                row = SourceBatch(topic, [value], keys, offset=self._offset, headers=headers)
                if replacement.add(row) is None:
                    yield Offset(self._offset)
                else:  # The topic is new. After a stop, the other rows follow as plain changes.
                    offset = self._advance(change)
                    yield SourceRecord(topic, value, key, offset=offset, headers=headers)
            yield from stamped(replacement.finish(str(change.id)), lambda: self._offset)
        if begin.values[0]:
            self._end_doubt(change)
        elif replacement.doubt and not layout.keeps_rows:
            self._store_doubt(
                layout.table, possible_differences.of_deletes("was copied anew", replacement.doubt)
            )
        yield Offset(self._advance(change))

    def _request_of(self, mark: Change) -> SnapshotRequest | None:
        requests = self.context._topics.requests()
        return next((request for request in requests if request.id == mark.values[0]), None)

    def _end_doubt(self, end: Change) -> None:
        request = self._request_of(end)
        if request and possible_differences.is_ended_by(request):
            self._store_doubt(self._log.layouts[end.layout].table, None)

    def _store_doubt(self, table: str, doubt: str | None) -> None:
        stored = self._offset.get("doubts", {}) | {table: doubt}
        self._offset = self._offset | {"doubts": {name: one for name, one in stored.items() if one}}

    def _message(self, change: Change) -> Message:
        encoder = self._encoders[change.layout]
        message = key, _, _ = encoder.message(change)
        if encoder.layout.table in self._problems or ":null" in (key or ""):
            self._with_null_keys.add(change.layout)
        return message

    def _new_requests(self) -> list[SnapshotRequest]:
        done = max(self._offset.get("request", 0), self._request)
        return [request for request in self.context._topics.requests() if request.id > done]

    def _take_requests(self) -> None:
        for request in self._new_requests():
            with self._log.transaction():
                if self._log.schema_version() != self._followed_version:
                    return  # The next read renews the triggers first.
                error = self._take(request)
                if error:
                    self._log.log_request(None, request.id)
            self._request = request.id
            self.context._topics.answer(request, error)

    def _take(self, request: SnapshotRequest) -> str | None:
        """Log the snapshot for a request, or return why there is none."""
        numbers = {table.name.lower(): number for number, table in self._followed.items()}
        if (number := numbers.get(request.table.lower().removeprefix("main."))) is None:
            return f"it does not copy {request.table}{suggestion(request.table, numbers)}"
        table = self._followed[number]
        are_keys = all(set(key) == set(table.key) for key in request.keys or ())
        if not (are_keys or request.is_verified):
            return f"the key of {request.table} is {', '.join(table.key) or 'missing'}"
        if request.keys is None or request.keys:
            self._log.log_snapshot(number, table, request.id)
        else:
            self._log.log_request(number, request.id)
        return None

    def _check_keys(self, number: int) -> None:
        table = self._followed.get(number)
        if table is None or self._log.schema_version() != self._followed_version:
            return  # The next read checks all tables.
        if catalog.has_equal_keys(self._database, table):
            self._problems[table.name] = (
                "several rows have the same primary key with null in it, and overwrite each "
                f"other in a copy: give them values for {', '.join(table.key)}"
            )
        else:
            self._problems.pop(table.name, None)

    def _find_tables(self, *, is_first: bool) -> list[SqliteTable]:
        plain, virtual = catalog.table_names(self._database)
        if virtual and not self.tables:
            self.context.log.warning("virtual tables are not copied: %s", ", ".join(virtual))
        names = {name.lower(): name for name in plain}
        tables, self._problems = {}, {}
        for name in self.tables or plain:
            if name.lower() in names:
                tables[name.lower()] = catalog.describe(self._database, names[name.lower()])
                continue
            problem = f"{self.path} has no table {name}{suggestion(name, plain)}"
            if name in virtual:
                problem = f"{name} belongs to a virtual table, which cannot have triggers"
            if is_first:
                raise ConfigError(problem)
            self._problems[name] = f"{problem}: create it, or remove it from tables"
        for table in tables.values():
            # Without triggers meanwhile, it gets a new snapshot when its problem is over.
            refusal = self.context._topics.refused.get(self._topic(table.name))
            if problem := refusal or catalog.obstacle(self._database, table):
                self._problems[table.name] = problem
        return [table for table in tables.values() if table.name not in self._problems]

    def _check_offset(self, offset: object) -> None:
        if not (isinstance(offset, dict) and self._log.has(offset.get("id"), offset.get("time"))):
            raise ConfigError(
                f"{self.path} lacks the change at offset {offset}: the file was replaced or "
                f"restored, or another connector named {self.context.name} reads it; {RESNAPSHOT}"
            )

    def _install(self, offset: ChangeOffset | None) -> None:
        """Follow the tables as they are now, after checking that the log goes on from an offset."""
        log = self._log
        with log.locked():
            tables = self._find_tables(is_first=offset is None)
            log.prepare(tables)
            if offset is None:
                log.rewind()
            else:
                self._check_offset(offset)
            self._followed = log.follow(tables, self.topic or self.topic_prefix or "")
            version = self._log.schema_version()
            announcements = {
                self._topic(one.name): Announcement(
                    one.types, one.key, collations=catalog.collations(self._database, one)
                )
                for one in tables
            }
        self._followed_version, self._with_null_keys = version, set(self._followed)
        for number, layout in log.layouts.items():
            topic = self._topic(layout.table) if layout.types else ""
            self._encoders[number] = ChangeEncoder(layout, topic, self.context.name)
            # In a topic for all tables, the records of another one may have no key.
            self.context._topics.watch(topic, has_key=bool(layout.key) and not self.topic)
        self.context._announce(announcements)


def _text_or_bytes(data: bytes) -> str | bytes:
    try:
        return data.decode()
    except UnicodeDecodeError:
        return data
