"""Commits the records of a SQL sink together with their offsets, and finds what keeps one out."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import KW_ONLY, dataclass
from functools import partial
from itertools import groupby

from pabal._protocol.records import TopicPartition
from pabal.connect._api import ConfigError, Context
from pabal.connect._sinks.cascades import Cascades
from pabal.connect._sinks.database import Cause, Database, Name, Table
from pabal.connect._sinks.earlier_formats import refuse_clearing, refuse_marks
from pabal.connect._sinks.edits import Edit, Identity, apply, clear_missing
from pabal.connect._sinks.evolution import fold
from pabal.connect._sinks.key_changes import KeyHistory, count_before_change, named, newest_key
from pabal.connect._sinks.offset_table import OffsetTable, Stored
from pabal.connect._sinks.program_keys import ProgramKeys
from pabal.connect._sinks.row_changes import Key, Message
from pabal.connect._sinks.row_keys import WrongKey
from pabal.connect._sinks.targets import Fenced, blocking
from pabal.connect._sinks.wait_limit import Patience
from pabal.connect._tasks.blocked_topics import Blocked

# The offsets of all that write a table, as `OffsetTable.of_table` has them, and the table.
_Look = tuple[list[tuple[str, str, Stored]], Table | None]


class _Refused(Exception):
    """A row of the batch is refused."""

    def __init__(self, reason: str, cause: Cause | type[WrongKey] | None = None) -> None:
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
    prepare: Callable[[Name, Table | None, Sequence[Message]], tuple[Table | None, list[Edit]]]
    follows_keys: bool  # Rows are found, and deleted, by the key of their records.
    replaces_rows: bool  # A field that a record lacks is cleared.
    may_create: bool
    may_alter: bool
    has_partial_updates_setting: bool
    has_deletes_setting: bool

    def __post_init__(self) -> None:
        self._table = OffsetTable(self.database, self.context.log)
        self._offsets: dict[TopicPartition, Stored | None] = {}  # As read or written last.
        self._waits: dict[TopicPartition, tuple[int, Patience]] = {}  # With the row's offset.
        self._names: dict[str, Name] = {}  # The tables of all topics of the connector.
        self._incomplete: dict[str, set[Identity]] = {}  # By table.
        self._described: dict[Name, Table | None] = {}  # Just now, for the next transaction.
        self._refilled: dict[Name, int] = {}  # The sum of a table's offsets before its last refill.
        self._sent: dict[str, set[str]] = {}  # `Stored.sent_columns` by topic.
        self.has_merged = False  # `Stored.has_merged` of any offset of the connector.
        self._program_keys = ProgramKeys(self.context._superseded, self._rekey)
        self._cascades = Cascades(self.database, self._table, self._topics_of)

    def offsets(self, partitions: Sequence[TopicPartition]) -> dict[TopicPartition, int]:
        """Return the stored offsets, from which this task goes on."""
        if self.replaces_rows and not self._table.has("sent_columns"):
            raise ConfigError(
                "table _pabal_offsets lacks the column sent_columns, so rows would keep the fields "
                "that their records drop; have its owner add it as text, or set "
                "partial_updates=True"
            )
        stored = self._table.of_connector(self.context.name)
        self.has_merged = any(one.has_merged for one in stored.values())
        self._offsets.update({at: stored.get(at) for at in partitions})
        for at, one in stored.items():
            self._sent.setdefault(at.topic, set()).update(one.sent)
        return {at: stored[at].next_offset for at in partitions if at in stored}

    def knows_topic(self, at: TopicPartition) -> bool | None:
        """See `Sink.knows_topic`."""
        stored = self._offsets[at]
        return stored.topic_id == self._id(at) if stored and stored.topic_id else None

    def has_rows_by_key(self, topic: str) -> bool:
        """Return whether the table of a topic has rows that records replace by their keys."""
        table = self.database.describe(self.table_of(topic))
        is_keyed = table is not None and bool(table.key) and self.mode != "insert"
        return table is not None and is_keyed and not self.database.is_empty(table)

    def set_offsets(self, offsets: Mapping[TopicPartition, int]) -> None:
        """Overwrite offsets."""
        self.offsets(list(offsets))
        stored = {at: self._new(at, offset) for at, offset in offsets.items()}
        with self.database.transaction():
            self._swap({at: new for at, new in stored.items() if new != self._offsets[at]})
        self._offsets.update(stored)

    def write(self, messages: Sequence[Message]) -> None:
        """Write a batch in one transaction, unless a row is refused or a table changes its key.

        Partitions that are blocked are left out, and are reported when the others are written.
        """
        before, found = self._offsets.copy(), []
        while messages:
            try:
                messages = messages[self._write_first(messages) :]
            except Blocked as blocked:
                found.append(blocked)
                ends = {at: new for at, new in self._offsets.items() if new is not before[at]}
                messages = [
                    message
                    for message in messages
                    if (at := message.partition) not in blocked.partitions
                    and message.place[2] >= (ends.get(at) or Stored(0)).next_offset
                ]
        if found:
            found[0].others = found[1:]
            raise found[0]

    def _write_first(self, messages: Sequence[Message]) -> int:
        """Write the messages before the next change of a key, and return their number."""
        count, self._described = len(messages), {}
        if self._table.has_details:
            last = {message.place[0]: message for message in messages if message.changes}
            history = partial(self._history, dict(map(self._look, last.values())))
            if self.follows_keys:
                count = count_before_change(messages, history, self._change_key)
                count = self._program_keys.count_before_change(messages[:count], history)
        self._write_or_halve(messages[:count])
        return count

    # Tables that were dropped or emptied

    def _look(self, message: Message) -> tuple[Name, _Look]:
        """Return a message's table. If that has lost all rows, fill it again or stop."""
        with self._explained([message]):
            name = self.table_of(topic := message.place[0])
            # In this order: a table gets its new key before a row with that key is noted.
            offsets = self._table.of_table(text := ".".join(name))
            table = self._described[name] = self.database.describe(name)
            own = [one for by, fed_by, one in offsets if (by, fed_by) == (self.context.name, topic)]
            # The rows of an earlier topic of this name are not missed.
            current = [one for one in own if one.topic_id in (None, self._id(message.partition))]
            is_lost = _has_lost_rows(self.database, table, current)
        # If the offsets have changed meanwhile, another task may have deleted the rows.
        # A migration may bring back a table that the sink may not create.
        if is_lost and (table or self.may_create) and self._table.of_table(text) == offsets:
            what = f"table {text} was {'emptied' if table else 'dropped'}"
            is_alone = len(own) == len(offsets)
            is_ours = is_alone and self._is_copy(message) and (table is None or table.is_ours)
            # A table that loses its rows while it is filled must not hold up the sink for ever.
            progress = sum(one.next_offset for _, _, one in offsets)
            if not is_ours or progress <= self._refilled.get(name, 0):
                raise Blocked(
                    [at for at in self._offsets if at.topic == topic],
                    f"{what}, so it lacks the earlier rows of {topic}; reset the sink's offsets "
                    "for that topic to write them again, or set them to go on without these rows",
                )
            self._refilled[name] = progress
            self._refill(text, what)
        return name, (offsets, table)

    def _is_copy(self, message: Message) -> bool:
        """Return whether a message is a change of a table with a key, which can be repeated."""
        change = message.changes[-1]
        is_followed = self.follows_keys and self.mode == "upsert"
        return is_followed and change.is_of_table and bool(change.key_fields())

    def _refill(self, table: str, what: str) -> None:
        """Set the offsets of a table back to the start, and have the worker read them again."""
        connector = self.context.name
        with self.database.transaction():
            for at, old in sorted(self._table.of_connector(connector).items()):
                start = Stored(0, old.topic_id, table, sent_columns=old.sent_columns)
                is_due = old.target_table == table and old != start
                if is_due and not self._table.swap(connector, at, old, start):
                    raise Fenced(at)
        self.context._warn(
            f"{what}, and is filled again from its topic; if retention has deleted rows from the "
            "topic, run pabal connect verify --repair"
        )
        self._follow_refills()

    def follow_refills(self) -> None:
        """Have the worker go back in the partitions whose table another task fills again."""
        if self.context._has_other_tasks:
            self._follow_refills()

    def _follow_refills(self) -> None:
        stored = self._table.of_connector(self.context.name)
        rewound = {
            at: new
            for at, old in self._offsets.items()
            if old and (new := stored.get(at)) and new.next_offset == 0 < old.next_offset
        }
        if rewound:
            self._offsets.update(rewound)
            raise Blocked(rewound, "a table to be filled again", is_waiting=True)

    # Changes of keys

    def _history(self, looks: Mapping[Name, _Look], message: Message) -> KeyHistory | None:
        """Return the history of a message's table, unless other topics feed it too."""
        at, connector = message.partition, self.context.name
        name = self.table_of(at.topic)
        offsets, table = looks[name]
        if ({topic for _, topic, _ in offsets} | self._topics_of(name)) - {at.topic}:
            return None
        own = (one for by, _, one in offsets if (by, one.topic_id) == (connector, self._id(at)))
        is_alterable = self.may_alter and table is not None and table.is_ours
        return KeyHistory(newest_key(own), table if is_alterable else None)

    def _topics_of(self, name: Name) -> set[str]:
        if len(self._names) < len(self.context.topic_ids):
            for topic in self.context.topic_ids.keys() - self._names.keys():
                self._names[topic] = ()
                with suppress(ConfigError):
                    self._names[topic] = self.table_of(topic)
        return {topic for topic, other in self._names.items() if other == name}

    def _change_key(self, message: Message, key: Key, history: KeyHistory) -> None:
        """Give a table the key of a message, or block its partition until that is possible."""
        if self._are_others_behind(message, message.timestamp):
            what = f"the older records of {message.place[0]}, whose key may differ"
            raise Blocked([message.partition], what, is_waiting=True)
        table, self._described = history.table, {}
        if table is None or (history.newest is None and table.has_key(key)):
            return
        if not self._change_key_if_empty(message, table, key):
            self._require_key(message, table, key)

    def _rekey(self, message: Message, table: Table, key: Key, may_wait: bool) -> bool:
        """See `ProgramKeys`."""
        if self._change_key_if_empty(message, table, key):
            return True
        if may_wait:
            self._wait(message, f"the deletes of the rows of {table} that have its former key")
            self._require_key(message, table, key)
        return may_wait

    def _change_key_if_empty(self, message: Message, table: Table, key: Key) -> bool:
        self._described = {}
        if self.database.IGNORES_CASE:
            spellings = {fold(column): column for column in table.types}
            key = {spellings.get(fold(column), column): kind for column, kind in key.items()}
        with self._explained([message]):
            if not (self.database.is_empty(table) and self.database.change_key(table, key)):
                return False
        self.context.log.info("the key of table %s is now %s", table, named(key))
        return True

    def _require_key(self, message: Message, table: Table, key: Key) -> None:
        if table.has_key(key):  # Only its types have changed, which are widened as others are.
            return
        raise Blocked(
            [message.partition],
            f"its records have the new key {named(key)}, but table {table} still has rows with "
            f"the key {named(table.key)}; change the table's primary key, or name its columns in "
            "the setting key",
        )

    # Waiting for other partitions

    def _are_others_behind(self, message: Message, timestamp: int) -> bool:
        """Return whether other partitions of the topic have unwritten records before a time."""
        at, offset = message.partition, message.place[2]
        if not self.context._are_others_behind(at, timestamp):
            return False
        # The others may wait for this partition too, and must not count its transaction markers.
        if (self._offsets[at] or Stored(0)).next_offset < offset:
            self._commit([Message((at.topic, at.partition, offset - 1), [])])
        return True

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
        if cause is WrongKey:
            raise Blocked([message.partition], reason)
        if cause == "foreign key":
            self._wait(message, f"a row of another partition: {reason}")
        elif cause == "duplicate":
            self._require_same_key(message)
            # Another row may have given up a unique value, in the same millisecond too.
            is_change = message.changes[-1].operation and self.mode != "insert"
            if is_change and self._are_others_behind(message, message.timestamp + 1):
                self._wait(message, f"a row of another partition: {reason}")
            reason += (hint := self._collation_hint(message))
            is_plain = self.follows_keys and message.changes[-1].operation is None
            if hint and is_plain and self.has_merged and self.mode == "upsert":
                raise Blocked([message.partition], reason)  # The sink used to merge such rows.
        self.context.reject(message.place, reason)
        self._commit([Message(message.place, [])])

    def _collation_hint(self, message: Message) -> str:
        table = self.database.describe(self.table_of(message.place[0]))
        # Without a primary key, a unique constraint on the record's key may have refused the row.
        key = message.changes[-1].key_fields()
        if not (table and (loose := table.loose_among(table.key or key))):
            return ""
        is_plain = self.follows_keys and message.changes[-1].operation is None
        return (
            f"; keys that differ only in case, accents or spaces may be equal in {named(loose)} of "
            f"table {table}, unless it has a binary collation"
        ) + is_plain * "; if such keys are one row, name their columns in the setting key"

    def _require_same_key(self, message: Message) -> None:
        """Block a partition whose rows collide because the table has another key than they."""
        change = message.changes[-1]
        table = self.database.describe(self.table_of(message.place[0]))
        if not (self.follows_keys and table and table.key):
            return
        key = change.identifying_columns()
        is_keyless = change.row_key == [] or (change.is_of_table and change.key is None)
        is_identified = change.is_of_table or self.mode == "upsert"
        if is_identified and (is_keyless or {*map(str.lower, key)} - {*map(str.lower, table.key)}):
            raise Blocked(
                [message.partition],
                f"two different rows are equal in the key {named(table.key)} of table {table}; "
                "change the table's primary key, or name its columns in the setting key to let "
                "such rows replace each other",
            )

    def _commit(self, messages: Sequence[Message]) -> None:
        """Write all messages and their offsets, or none."""
        by_table: dict[Name, list[Message]] = {}
        for topic, group in groupby(messages, lambda message: message.place[0]):
            run = list(group)
            with self._explained(run):
                by_table.setdefault(self.table_of(topic), []).extend(run)
        # Tables are altered first, because not all databases can do that in a transaction.
        prepared, tables, described, self._described = [], {}, self._described, {}
        for name, run in by_table.items():
            with self._explained(run):
                table = described.get(name) or self.database.describe(name)
                for _, of_topic in groupby(run, lambda message: message.place[0]):
                    table, edits = self.prepare(name, table, part := list(of_topic))
                    if self.has_merged and not self.has_deletes_setting and edits:
                        refuse_marks(part, self.context._superseded)
                    if table and self.replaces_rows:
                        self._replace_rows(part[0].place[0], table, edits)
                    prepared.append((part, name, edits))
                tables[name] = table
        offsets = self._offsets_after(messages)
        writes = []
        for run, name, edits in prepared:
            if (table := tables[name]) and edits:
                with self._explained(run):
                    is_suspended = self._cascades.are_suspended(table, edits, offsets.values())
                writes.append((run, table, edits, is_suspended))
                offsets |= self._with_least_rows(offsets, run)
        with self._refusing(), self.database.transaction():
            self._swap(offsets)
            for run, table, edits, is_suspended in writes:
                with self._explained(run), self._cascades.suspended(is_suspended):
                    self._apply(table, edits)
                    if any(edit.is_delete for edit in edits):
                        offsets |= self._note_if_empty(table, offsets)
        self._offsets.update(offsets)

    def _replace_rows(self, topic: str, table: Table, edits: Sequence[Edit]) -> None:
        sent = self._sent.setdefault(topic, set())
        if self.has_merged and not self.has_partial_updates_setting:
            refuse_clearing(self.database, table, edits, sent)
        else:
            clear_missing(table, edits, sent)

    def _with_least_rows(
        self, offsets: Mapping[TopicPartition, Stored], messages: Sequence[Message]
    ) -> dict[TopicPartition, Stored]:
        """Return the offsets of the messages' partitions, with what they know of the table."""
        noted = {}
        for message in {one.place[:2]: one for one in messages if one.changes}.values():
            # After a delete, only a single task can tell reliably whether rows are left.
            is_known = message.has_row or not self.context._has_other_tasks
            count = int(is_known and self._is_copy(message))
            noted[message.partition] = offsets[message.partition]._replace(least_rows=count)
        return noted

    def _note_if_empty(
        self, table: Table, pending: Mapping[TopicPartition, Stored]
    ) -> dict[TopicPartition, Stored]:
        """Store that deletes have left a table empty, and return the offsets that this changes."""
        filled = {
            at: one
            for at, one in {**self._offsets, **pending}.items()
            if one and one.least_rows and one.target_table == str(table)
        }
        is_single = self._table.has("least_rows") and not self.context._has_other_tasks
        if not (filled and is_single and self.database.is_empty(table)):
            return {}
        emptied = {at: one._replace(least_rows=0) for at, one in filled.items()}
        for at in sorted(emptied):
            if not self._table.swap(self.context.name, at, filled[at], emptied[at]):
                raise Fenced(at)
        return emptied

    def _apply(self, table: Table, edits: Sequence[Edit]) -> None:
        apply(
            self.database, table, edits, self.mode, self._incomplete.setdefault(str(table), set())
        )
        if any(edit.unchanged and (self.mode == "insert" or not edit.key) for edit in edits):
            self.context._warn(
                f"table {table} gets rows without the large values that their updates left out as "
                "unchanged; give the source's table REPLICA IDENTITY FULL"
            )

    def problems(self) -> dict[str, str]:
        """Return the tables that have rows of which only a part has arrived."""
        return {
            table: f"its row {', '.join(map(str, min(keys, key=str)))} lacks the large values "
            "that an update left out as unchanged, and others may: have the table sent again with "
            "pabal connect snapshot"
            for table, keys in self._incomplete.items()
            if keys
        }

    def _offsets_after(self, messages: Sequence[Message]) -> dict[TopicPartition, Stored]:
        offsets: dict[TopicPartition, Stored] = {}
        for place, group in groupby(messages, lambda message: message.place[:2]):
            at, run = TopicPartition(*place), list(group)
            old, stored = offsets.get(at, self._offsets[at]), self._new(at, run[-1].place[2] + 1)
            if old and (old.topic_id, old.target_table) == (stored.topic_id, stored.target_table):
                stored = old._replace(
                    next_offset=stored.next_offset, sent_columns=stored.sent_columns
                )
            row = next((one for one in run[::-1] if one.key is not None and one.has_row), None)
            if row:
                key, is_of_source = row.key or {}, not row.is_of_program
                stored = stored.with_key(key, row.timestamp, is_of_source=is_of_source)
            offsets[at] = stored
        return offsets

    def _new(self, at: TopicPartition, offset: int) -> Stored:
        sent = self._sent.get(at.topic, ())
        with blocking([at]):
            table = ".".join(self.table_of(at.topic))
            return Stored(offset, self._id(at), table).with_sent(sent, has_merged=self.has_merged)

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
        except ConfigError, _Refused:
            raise
        except ValueError as error:
            raise _Refused(str(error), WrongKey if isinstance(error, WrongKey) else None) from None
        except Exception as error:
            if reason := self.database.refusal(error):
                raise _Refused(reason, self.database.cause(error)) from None
            raise

    @contextmanager
    def _explained(self, messages: Sequence[Message]) -> Iterator[None]:
        """Like `_refusing`, and let a fault of the messages' table stop only their partitions."""
        try:
            with self._refusing():
                yield
        except Blocked, _Refused:
            raise
        except Exception as error:
            cause = self.database.cause(error)
            partitions = {message.partition for message in messages}
            if isinstance(error, ConfigError):
                raise Blocked(partitions, str(error)) from error
            if cause not in ("lock", "table"):
                raise
            name = self.table_of(messages[0].place[0])
            if cause == "table":
                reason = str(error).partition("\n")[0]
                raise Blocked(partitions, f"table {'.'.join(name)}: {reason}") from error
            self.database.roll_back()
            what = f"a lock on table {'.'.join(name)}, held by {self.database.lock_holders(name)}"
            raise Blocked(partitions, what, is_waiting=True) from error


def _has_lost_rows(database: Database, table: Table | None, offsets: Sequence[Stored]) -> bool:
    """Return whether a table is missing or empty although its offsets say otherwise."""
    if table is None:
        return any(one.least_rows is not None or one.key_types for one in offsets)
    return any(one.least_rows for one in offsets) and database.is_empty(table)
