"""Commits the records of a SQL sink together with their offsets, and finds what keeps one out."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import KW_ONLY, dataclass
from itertools import groupby

from pabal.connect.api import ConfigError, Context
from pabal.connect.blocked import Blocked
from pabal.connect.sinks.database import Cause, Database, Name, Table
from pabal.connect.sinks.edits import Edit, apply
from pabal.connect.sinks.key_changes import Key, KeyAt, KeyHistory, is_from_pabal, key_of
from pabal.connect.sinks.offset_table import OffsetTable, Stored
from pabal.connect.sinks.patience import Patience
from pabal.connect.sinks.targets import Fenced, blocking
from pabal.records import Record, TopicPartition
from pabal.rows.changes import Change
from pabal.rows.decoding import decode
from pabal.rows.json_values import to_json


@dataclass(slots=True)
class Message:
    """The changes at one offset of a partition; transforms can make several of one record."""

    place: tuple[str, int, int]
    changes: list[Change]
    timestamp: int = 0
    key: Key | None = None  # Only if it comes from a source of pabal.

    @property
    def partition(self) -> TopicPartition:
        return TopicPartition(*self.place[:2])

    @property
    def has_row(self) -> bool:
        return bool(self.changes) and self.changes[-1].row is not None


class _Refused(Exception):
    """A row of the batch is refused."""

    def __init__(self, reason: str, cause: Cause | None = None) -> None:
        super().__init__(reason)
        self.cause = cause


@dataclass
class SqlWriter:
    """The transactions of one task. ``prepare`` fits a table to messages, and returns the edits."""

    database: Database
    context: Context
    mode: str
    _: KW_ONLY
    table_of: Callable[[str], Name]
    prepare: Callable[[Name, Sequence[Message]], tuple[Table | None, list[Edit]]]
    follows_keys: bool  # Rows are found, and deleted, by the key of their records.
    may_alter: bool
    lower_case: bool

    def __post_init__(self) -> None:
        self._table = OffsetTable(self.database, self.context.log)
        self._offsets: dict[TopicPartition, Stored | None] = {}  # As read or written last.
        self._waits: dict[TopicPartition, tuple[int, Patience]] = {}  # With the row's offset.
        self._names: dict[str, Name] = {}  # The tables of all topics of the connector.
        self._warned: set[str] = set()

    def offsets(self, partitions: Sequence[TopicPartition]) -> dict[TopicPartition, int]:
        """Return the stored offsets, from which this task goes on."""
        stored = self._table.of_connector(self.context.name)
        self._offsets.update({at: stored.get(at) for at in partitions})
        return {at: stored[at].next_offset for at in partitions if at in stored}

    def knows_topic(self, at: TopicPartition) -> bool | None:
        """See `Sink.knows_topic`."""
        stored = self._offsets[at]
        return stored.topic_id == self._id(at) if stored and stored.topic_id else None

    def set_offsets(self, offsets: Mapping[TopicPartition, int]) -> None:
        """Overwrite offsets."""
        self.offsets(list(offsets))
        stored = {at: self._moved(at, offset) for at, offset in offsets.items()}
        with self.database.transaction():
            self._swap({at: new for at, new in stored.items() if new != self._offsets[at]})
        self._offsets.update(stored)

    def write(self, records: Sequence[Record]) -> None:
        """Write a batch in one transaction, unless a row is refused or a table changes its key."""
        messages = list(self._decoded(records))
        while messages:
            ready = self._up_to_change(messages)
            self._write_or_halve(ready)
            messages = messages[len(ready) :]

    def _decoded(self, records: Sequence[Record]) -> Iterator[Message]:
        for place, group in groupby(records, lambda one: (one.topic, one.partition, one.offset)):
            run = list(group)
            try:
                changes = [decode(one.key, one.value, one.headers) for one in run]
            except ValueError as error:
                self.context.reject(place, str(error))
                yield Message(place, [])
                continue
            if self.lower_case:
                changes = [change.renamed(str.lower) for change in changes]
            message, last = Message(place, changes, run[0].timestamp or 0), changes[-1]
            if self.follows_keys and (last.key is None or isinstance(last.key, dict)):
                # The tombstone that follows a delete of Debezium does not name its source.
                is_tombstone = last.row is None and last.envelope is None and last.key
                if is_tombstone or is_from_pabal(last, run[-1].headers):
                    message.key = key_of(last)
            yield message

    # Changes of keys

    def _up_to_change(self, messages: list[Message]) -> list[Message]:
        """Return the first messages that one table definition serves; superseded ones are empty."""
        followed: dict[str, tuple[Table | None, KeyHistory | None]] = {}
        types: dict[str, Mapping[str, str] | None] = {}  # Of each topic's last row without a key.
        ready: list[Message] = []
        for message in messages:
            if (key := message.key) is None:
                ready.append(message)
                continue
            topic = message.place[0]
            if is_first := topic not in followed:
                with self._explained(topic, messages):
                    followed[topic] = self._history(message.partition)
            table, history = followed[topic]
            if not key:
                # Deletes have to find their rows before the columns get other types.
                if message.has_row and types.get(topic) != message.changes[-1].types:
                    if topic in types:
                        break
                    types[topic] = message.changes[-1].types
                types.setdefault(topic, None)
            if history is None:
                message.key = None
            elif history.supersedes(KeyAt(key, message.timestamp), message.has_row):
                self._note_superseded(message)
                message.changes = []
            elif message.has_row:
                if history.differs(key) or (table and not self._has_key(table, key)):
                    if not is_first:
                        break
                    self._change_key(table, key, message)
                    followed[topic] = None, history
                if not history.is_older(message.timestamp):
                    history.newest = KeyAt(key, message.timestamp)
            ready.append(message)
        return ready

    def _history(self, at: TopicPartition) -> tuple[Table | None, KeyHistory | None]:
        """Return a table, and its history if it is a sink's and only this topic feeds it."""
        name = self.table_of(at.topic)
        # In this order: a table gets its new key before a row with that key is noted.
        offsets = self._table.of_table(".".join(name))
        table = self.database.describe(name)
        topics = {other.topic for other, _ in offsets} | self._topics_of(name)
        if topics - {at.topic} or not self.may_alter or (table and not table.is_ours):
            return table, None
        return table, KeyHistory.of(one for _, one in offsets if one.topic_id == self._id(at))

    def _topics_of(self, name: Name) -> set[str]:
        if len(self._names) < len(self.context.topic_ids):
            for topic in self.context.topic_ids.keys() - self._names.keys():
                self._names[topic] = ()
                with suppress(ConfigError):
                    self._names[topic] = self.table_of(topic)
        return {topic for topic, other in self._names.items() if other == name}

    def _has_key(self, table: Table, key: Key) -> bool:
        fold = str.lower if self.database.IGNORES_CASE else str
        return set(map(fold, table.key)) == set(map(fold, key))

    def _note_superseded(self, message: Message) -> None:
        if message.has_row:
            self._warn_once(
                f"rows of {message.place[0]} with the former key {_named(message.key or ())} are "
                "skipped, because the source sends all rows again when their key changes"
            )

    def _change_key(self, table: Table | None, key: Key, message: Message) -> None:
        """Give a table the key of a message, or have its partition wait until that is possible."""
        if table is None:
            return
        with self._explained(message.place[0], [message]):
            if self.database.is_empty(table) and self.database.change_key(table, key):
                self.context.log.info("the key of table %s is now %s", table, _named(key))
                return
        self._wait(message, f"the deletes that empty table {table} for its new key {_named(key)}")
        raise Blocked(
            [message.partition],
            f"its records have the new key {_named(key)}, but table {table} still has rows with "
            f"the key {_named(table.key)}; drop the table and reset the sink's offsets, or name "
            "the columns in the setting key",
        )

    def _wait(self, message: Message, what: str) -> None:
        """Have a partition wait for the others, unless it has done so for long enough."""
        at, offset = message.partition, message.place[2]
        waiting_at, patience = self._waits.get(at) or (offset, Patience())
        others = self._table.of_connector(self.context.name)
        others.pop(at, None)
        # After one row has waited in vain, the next ones do not hold up the partition again.
        if patience.is_stale() or (waiting_at != offset and not patience.has_ended):
            patience = Patience()
        self._waits[at] = offset, patience
        if patience.lasts(others):
            raise Blocked([at], what, is_waiting=True)

    # Transactions

    def _write_or_halve(self, messages: Sequence[Message]) -> None:
        """Write what the database accepts. Each half is committed with its own offsets."""
        try:
            self._commit(messages)
            return
        except _Refused as refused:
            reason, cause = str(refused), refused.cause
        if len(messages) > 1:
            middle = len(messages) // 2
            self._write_or_halve(messages[:middle])
            self._write_or_halve(messages[middle:])
            return
        (message,) = messages
        if cause == "foreign key":
            self._wait(message, f"a row of another partition: {reason}")
        elif cause == "duplicate":
            self._require_same_key(message)
        self.context.reject(message.place, reason)
        self._commit([Message(message.place, [])])

    def _require_same_key(self, message: Message) -> None:
        """Block a partition whose rows collide because the table has another key than they."""
        change = message.changes[-1]
        table = self.database.describe(self.table_of(message.place[0]))
        if not (self.follows_keys and table and table.key and change.operation):
            return
        key = change.key_fields()
        if change.key is None or set(map(str.lower, key)) - set(map(str.lower, table.key)):
            raise Blocked(
                [message.partition],
                f"its records have the key {_named(key)}, and two of them are equal in the key "
                f"{_named(table.key)} of table {table}; change the table's primary key, or name "
                "its columns in the setting key to let such rows replace each other",
            )

    def _commit(self, messages: Sequence[Message]) -> None:
        """Write all messages and their offsets, or none."""
        by_table: dict[Name, list[Message]] = {}
        for topic, group in groupby(messages, lambda message: message.place[0]):
            run = list(group)
            with self._explained(topic, run):
                by_table.setdefault(self.table_of(topic), []).extend(run)
        # Tables are altered first, because not all databases can do that in a transaction.
        prepared = []
        for name, run in by_table.items():
            with self._explained(run[0].place[0], run):
                prepared.append((run, *self.prepare(name, run)))
        offsets = self._offsets_after(messages)
        with self._refusing(), self.database.transaction():
            self._swap(offsets)
            for run, table, edits in prepared:
                with self._explained(run[0].place[0], run):
                    if table:
                        self._apply(table, edits, run)
        self._offsets.update(offsets)

    def _apply(self, table: Table, edits: Sequence[Edit], messages: Sequence[Message]) -> None:
        if incomplete := apply(self.database, table, edits, self.mode):
            self._warn_once(
                f"table {table} got a row without the columns {', '.join(incomplete)}, which its "
                "update left out as unchanged; have the rows sent again with pabal connect snapshot"
            )
        row = next((one for one in messages if one.key is not None and one.has_row), None)
        if row is not None:  # The table is locked now, so that its key stays.
            now = self.database.describe(table.name)
            if now is None or not self._has_key(now, row.key or {}):
                raise Blocked([row.partition], f"the new key of table {table}", is_waiting=True)

    def _offsets_after(self, messages: Sequence[Message]) -> dict[TopicPartition, Stored]:
        last = {message.place[:2]: message for message in messages}
        rows = {one.place[:2]: one for one in messages if one.key is not None and one.has_row}
        offsets = {}
        for place, message in last.items():
            stored = self._moved(message.partition, message.place[2] + 1)
            if (row := rows.get(place)) and row.timestamp >= (stored.key_timestamp or 0):
                stored = stored._replace(key_types=to_json(row.key), key_timestamp=row.timestamp)
            offsets[message.partition] = stored
        return offsets

    def _moved(self, at: TopicPartition, offset: int) -> Stored:
        with blocking([at]):
            new = Stored(offset, self._id(at), ".".join(self.table_of(at.topic)))
        old = self._offsets[at]
        return old._replace(next_offset=offset) if old and old[1:3] == new[1:3] else new

    def _swap(self, offsets: Mapping[TopicPartition, Stored]) -> None:
        for at in sorted(offsets):  # One order of locks avoids deadlocks.
            if not self._table.swap(self.context.name, at, self._offsets[at], offsets[at]):
                raise Fenced(at)

    def _id(self, at: TopicPartition) -> str | None:
        return self.context.topic_ids.get(at.topic)

    # Errors

    @contextmanager
    def _refusing(self) -> Iterator[None]:
        """Turn an error that a row has caused into `_Refused`."""
        try:
            yield
        except (ConfigError, _Refused):
            raise
        except ValueError as error:
            raise _Refused(str(error)) from None
        except Exception as error:
            if reason := self.database.refusal(error):
                raise _Refused(reason, self.database.cause(error)) from None
            raise

    @contextmanager
    def _explained(self, topic: str, messages: Sequence[Message]) -> Iterator[None]:
        """Like `_refusing`, and let a fault of a topic's table stop only that topic."""
        try:
            with self._refusing():
                yield
        except (Blocked, _Refused):
            raise
        except Exception as error:
            cause = self.database.cause(error)
            partitions = {one.partition for one in messages if one.place[0] == topic}
            if isinstance(error, ConfigError):
                raise Blocked(partitions, str(error)) from error
            if cause not in ("lock", "table"):
                raise
            name = self.table_of(topic)
            if cause == "table":
                reason = str(error).partition("\n")[0]
                raise Blocked(partitions, f"table {'.'.join(name)}: {reason}") from error
            self.database.roll_back()
            what = f"a lock on table {'.'.join(name)}, held by {self.database.lock_holders(name)}"
            raise Blocked(partitions, what, is_waiting=True) from error

    def _warn_once(self, warning: str) -> None:
        if warning not in self._warned:
            self._warned.add(warning)
            self.context.log.warning("%s", warning)


def _named(key: Iterable[str]) -> str:
    return f"({', '.join(key)})" if key else "(none)"
