"""Keeps the changes of each row in order when the keys of a topic get another spelling.

The bytes of a key choose its partition, and they include its schema or the schema's id. So after
``ALTER TABLE``, Debezium sends the changes of a row to another partition than before, and so does
a producer with ``1`` after a file source's ``{"id":1}``. Partitions are not read in step, so the
first record of a new spelling waits until all older records of its topic are written, by whichever
task. A topic stops if a record turns out to have been overtaken, or if its keys cannot be compared.

pabal's own sources and programs need none of this, because they delete the old keys themselves.
"""

import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cache
from itertools import islice, takewhile
from typing import Any

from pabal import _core
from pabal._keys.equal_keys import NOT_JSON, pattern_of
from pabal._keys.schemas import NO_SCHEMA, KeyHistory, KeySchema
from pabal._keys.values import parsed_key
from pabal._protocol.records import Record, TopicPartition
from pabal._rows.changes import OPERATION, ROW_KEY, TABLE, Headers
from pabal._rows.connect_json import has_schema
from pabal._rows.decoding import is_from_connect, is_from_source, key_text
from pabal._rows.json_values import from_json
from pabal._rows.layout import KEY_COLUMNS
from pabal._rows.registry_formats import framed
from pabal.connect._api import Rejected
from pabal.connect._tasks.backlog import Backlog
from pabal.connect._tasks.batches import Batch, connect_record
from pabal.connect._tasks.blocked_topics import Blocked
from pabal.connect._tasks.task import Task
from pabal.connect._transforms import ConnectRecord, Transform, transformed
from pabal.registry._client import RegistryError

_Record = Record | ConnectRecord
_Keys = Callable[[], Mapping[str, Sequence[bytes]]]

_LAST_OFFSETS = 8  # Some may be the markers of transactions.
_MIXED = (
    "the keys of {} switch back and forth between spellings, so the changes of a row may be in "
    "several partitions, and their order is not known. Let all writers spell keys alike, write "
    "topic.read(latest=True) to a new topic, and copy that to a new table"
)


@dataclass
class _Topic:
    """What a task has seen of the keys of one topic."""

    name: str
    has_schema_ids: bool  # Otherwise a key that starts with a zero byte may be a number.
    is_mixed: bool = False  # Plain JSON or text has two spellings, one of which may be bare.
    is_shared: bool = False  # The keys of several tables take turns, and need no order.
    history: KeyHistory = field(default_factory=KeyHistory)
    spellings: list[str] = field(default_factory=list)  # In the order in which they were written.
    ends: dict[TopicPartition, int] = field(default_factory=dict)  # After the written records.
    _current: re.Pattern[bytes] | None = None  # The last spelling, as a shortcut for most records.

    def add_spelling(self, spelling: str) -> None:
        """Admit the keys of another spelling, instead of those of the last one."""
        if spelling in self.spellings:
            self.is_shared = bool(altered_keys(self.name, self.history))
            self.spellings.remove(spelling)
        self.spellings.append(spelling)
        self._current = re.compile(spelling.encode())

    def forget(self) -> None:
        """Start anew, since the topic is written again."""
        self.spellings, self.ends, self._current = [], {}, None

    def spelling(self, record: _Record) -> str | None:
        """Return the spelling of a key; None if it says nothing about the order."""
        if frame := framed(record, "key"):
            return str(frame[0]) if frame[0] and self.has_schema_ids else None
        text = key_text(record.key or b"")
        known = (spelling for spelling in self.spellings if re.fullmatch(spelling, text))
        spelling = next(known, None) or pattern_of(text)
        return None if spelling == NOT_JSON and not (self.is_mixed and text) else spelling

    def admits(self, record: _Record) -> bool:
        """Return whether a record may be written without a look at the other partitions."""
        if self._current and self._current.fullmatch(record.key or b""):
            return True
        return self.is_shared or self.spelling(record) in (None, *self.spellings[-1:])

    def age(self, record: _Record) -> tuple[int, int, str]:
        """Sort the oldest record first. Wider types and later ids tend to have longer spellings."""
        # Tasks know different spellings, and would wait for each other if they sorted by those.
        spelling = _Topic(self.name, self.has_schema_ids).spelling(record) or ""
        return record.timestamp or 0, len(spelling), spelling


class KeyOrder:
    """Splits the batches of one task where keys get another spelling."""

    def __init__(self, task: Task, backlog: Backlog, decoders: Sequence[Transform]) -> None:
        self.has_chosen_key = False  # See `Sink._has_chosen_key`.
        self.own_topics: set[str] = set()  # Those that a source or a program of pabal writes.
        self._task = task
        self._backlog = backlog
        self._decoders = decoders
        self._topics: dict[str, _Topic | None] = {}  # None for those that need no care.
        self._searched: set[str] = set()  # The topics that were searched for a value.
        self._origins: dict[str, bytes] = {}  # The table that each topic has the changes of.
        self._examples: dict[str, bytes] = {}  # A key of each topic that has shown one spelling.

    def write(
        self, batch: Batch, early: dict[int, _Record], write: Callable[[Sequence[int]], None]
    ) -> dict[int, _Record]:
        """Write a batch in parts, and return the records that have to wait: ``early`` and more."""
        keys = cache(batch.keys)
        found = (self._topic_of(one) or self._mixed_topic(one, keys) for one in batch.examples())
        topics = {topic.name: topic for topic in found if topic}
        if not (topics or early):
            write(range(len(batch)))
            return {}
        rest = {at: one for at, one in enumerate(batch.without_values()) if at not in early}
        while ready := self._ready(topics, rest):
            write(range(len(batch)) if len(ready) == len(batch) else ready)
            lasts = {(record.topic, record.partition): record for record in map(rest.pop, ready)}
            for last in lasts.values():
                if last.topic in topics:
                    topics[last.topic].ends[_partition(last)] = (last.offset or 0) + 1
        return dict(sorted((rest | early).items()))

    def _ready(self, topics: Mapping[str, _Topic], rest: Mapping[int, _Record]) -> list[int]:
        """Return the indexes of the records before the next change of a spelling."""
        firsts = {(record.topic, record.partition): record for record in [*rest.values()][::-1]}
        for name, topic in topics.items():
            own = (first for first in firsts.values() if first.topic == name)
            self._advance(topic, {_partition(first): first for first in own})
        ready, held = [], set[tuple[str, int | None]]()
        for index, record in rest.items():
            at = record.topic, record.partition
            if record.topic in topics and (at in held or not topics[record.topic].admits(record)):
                held.add(at)
            else:
                ready.append(index)
        return ready

    def _advance(self, topic: _Topic, firsts: Mapping[TopicPartition, _Record]) -> None:
        """Go on to the spelling of the oldest unwritten record, if the batch needs that one."""
        if any((first.offset or 0) < topic.ends.get(at, 0) for at, first in firsts.items()):
            topic.forget()
        if not firsts or any(map(topic.admits, firsts.values())):
            return
        starts = self._backlog.offsets(topic.name)
        unwritten = {
            at: max(offset, topic.ends.get(at, 0))
            for at, offset in self._backlog.unwritten(topic.name).items()
            if at not in firsts
        }
        others = self._first_keys(topic, unwritten)
        first = min(firsts.values(), key=topic.age)
        spelling = topic.spelling(first)
        if spelling is None or topic.spelling(min([first, *others], key=topic.age)) != spelling:
            return
        self._note(topic, [first])
        # Without a schema, the numbers of one column may show several spellings, as 0.25 and 0.50.
        is_typed = framed(first, "key") or KeySchema.of(first.key or b"") != NO_SCHEMA
        is_change = topic.is_mixed or is_typed or spelling in topic.spellings
        if is_change and len(starts) > 1 and not altered_keys(topic.name, topic.history):
            positions = unwritten | {at: one.offset or 0 for at, one in firsts.items()}
            for last in self._last_keys(topic, starts, positions):
                is_newer = (last.timestamp or 0) > (first.timestamp or 0)
                if is_newer and topic.spelling(last) != spelling:
                    raise Blocked(starts, _MIXED.format(topic.name))
        topic.add_spelling(spelling)

    def _note(self, topic: _Topic, records: Iterable[_Record]) -> None:
        """Add keys to the history, and stop the topic if they do not fit in."""
        for record in records:
            key = self._decoded(record).key or b""
            if key == record.key and (frame := framed(record, "key")):
                topic.history.add(None, KeySchema(f"id {frame[0]}"))
            else:
                topic.history.add(parsed_key(key_text(key)), KeySchema.of(key))
        if not self.has_chosen_key and (reason := altered_keys(topic.name, topic.history)):
            raise Blocked(self._backlog.offsets(topic.name), reason)

    def _topic_of(self, example: _Record) -> _Topic | None:
        """Return the state of a record's topic; None unless its keys may get another spelling."""
        name = example.topic
        topic = _Topic(name, has_schema_ids=bool(self._decoders))
        if name in self._topics or topic.spelling(example) is None:
            return self._topics.get(name)
        if example.value is None and name not in self._searched:  # A tombstone names no writer.
            self._searched.add(name)
            logs = self._backlog.logs(self._backlog.offsets(name))
            example = next((one for log in logs for one in log if one.value is not None), example)
        if example.value is None:
            return None
        decoded = self._decoded(example)
        document = _document(decoded)
        is_typed = decoded.key != example.key or KeySchema.of(example.key or b"") != NO_SCHEMA
        if _is_own(document, decoded):
            self.own_topics.add(name)
        elif is_typed or is_from_connect(document, decoded.headers):
            # The sink may have written the older keys before this task started.
            self._note(topic, self._first_keys(topic, self._backlog.offsets(name)))
            self._topics[name] = topic
        return self._topics.setdefault(name, None)

    def _mixed_topic(self, example: _Record, keys_by_topic: _Keys) -> _Topic | None:
        """Return the state of a topic without schemas, once its keys have two spellings."""
        name, topic = example.topic, _Topic(example.topic, bool(self._decoders), is_mixed=True)
        is_own = name in self.own_topics or _is_own(_document(example), example)
        if is_own or not (keys := keys_by_topic().get(name)):
            return None
        if name not in self._examples:
            # Other partitions may have older keys, and the sink may have written some before.
            firsts = self._first_keys(topic, self._backlog.offsets(name))
            keys = [*(first.key or b"" for first in firsts), *keys]
            self._examples[name] = keys[0]
        if not _core.has_other_spelling(keys, self._examples[name]):
            return None
        self._topics[name] = topic
        return topic

    def _decoded(self, record: _Record) -> _Record:
        with suppress(Rejected, RegistryError):  # These are reported if the record is written.
            (record,) = transformed(connect_record(record), self._decoders)
        return record

    def _first_keys(self, topic: _Topic, starts: Mapping[TopicPartition, int]) -> list[Record]:
        """Return the first record of each partition, from some offset on, that has a spelling."""
        found = (next(filter(topic.spelling, log), None) for log in self._backlog.logs(starts))
        return [record for record in found if record is not None]

    def _last_keys(
        self,
        topic: _Topic,
        starts: Mapping[TopicPartition, int],
        ends: Mapping[TopicPartition, int],
    ) -> Iterator[Record]:
        """Yield the records with a spelling among the last ones before some offsets."""
        near = {at: max(starts[at], end - _LAST_OFFSETS) for at, end in ends.items()}
        for log in self._backlog.logs(
            {at: start for at, start in near.items() if start < ends[at]}
        ):
            before = takewhile(lambda one: one.offset < ends[_partition(one)], log)
            yield from filter(topic.spelling, before)

    def require_one_table(self, topic: str, headers: Headers) -> None:
        """Stop a topic at the first change of a second table, whose keys may equal the first's."""
        if not (origin := _origin(headers)):
            return
        if topic not in self._origins:
            # The sink may have written another table's rows before this task started.
            is_named = topic.endswith(origin.decode(errors="replace"))
            is_skipped = is_named or self._task.definition.options.transforms
            logs = () if is_skipped else self._backlog.logs(self._backlog.offsets(topic))
            firsts = (_origin(record.headers) for log in logs for record in islice(log, 1))
            self._origins[topic] = min({*firsts} - {b"", origin}, default=origin)
        if self._origins[topic] != origin:
            both = b" and ".join(sorted((self._origins[topic], origin))).decode(errors="replace")
            raise Blocked(
                self._backlog.offsets(topic),
                f"{topic} has changes of the tables {both}, whose rows would replace each other if "
                "their keys are equal; write them to separate topics, or name the columns that "
                "identify a row in a database sink's setting key",
            )


def altered_keys(topic: str, history: KeyHistory) -> str:
    """Return why a topic's keys cannot be compared by value; empty if they can."""
    return (doubt := history.doubt(topic, "the copy")) and (
        f"{doubt}: take a snapshot into a new topic, and copy that to a new table, or name the "
        "columns that identify a row in a database sink's setting key"
    )


def _origin(headers: Headers) -> bytes:
    named = dict(headers)
    # A program's table has the headers of whichever input has changed.
    is_change = OPERATION in named and KEY_COLUMNS not in named and ROW_KEY not in named
    return (is_change and named.get(TABLE)) or b""


def _document(record: _Record) -> object:
    with suppress(ValueError):
        return from_json(record.value or b"")
    return None


def _is_own(document: Any, record: _Record) -> bool:
    headers, payload = (
        dict(record.headers),
        document["payload"] if has_schema(document) else document,
    )
    return KEY_COLUMNS in headers or is_from_source(payload, headers)


def _partition(record: _Record) -> TopicPartition:
    return TopicPartition(record.topic, record.partition or 0)
