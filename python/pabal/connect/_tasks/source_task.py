"""The tasks of a source. Records and the offset after them are committed in one transaction."""

from __future__ import annotations

import contextlib
import json
import threading
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, NoReturn

from pabal import errors
from pabal._base.duration import seconds
from pabal._base.plurals import counted
from pabal._base.real_time import monotonic, since_1970
from pabal._client.producing.partitioners import partitions_for
from pabal._core import total_bytes
from pabal.connect._api import ConfigError, Offset, Source, SourceBatch, SourceRecord
from pabal.connect._claims import Claims
from pabal.connect._config.error import TopicRefused
from pabal.connect._config.options import MAX_TASKS
from pabal.connect._entries import Entry, plan
from pabal.connect._offsets import OwnedPart
from pabal.connect._source_items import Gathered, Headers
from pabal.connect._tasks.calls import Caller
from pabal.connect._tasks.pipeline import Converted, records_of
from pabal.connect._tasks.source_topics import LiveTopics
from pabal.connect._tasks.task import Task
from pabal.connect._transforms import ConnectRecord, encoded, header_list
from pabal._rows import announced_columns
from pabal._rows.announced_columns import Announcement
from pabal._rows.places import Place
from pabal._rows.tagged_json import tagged, untagged
from pabal._rows.value_types import FieldError

_COMMIT_SECONDS = 0.1
# A source has recovered after this time, not at a commit: it may start over and fail again.
_STABLE_SECONDS = 10.0
_OFFSET = Place("offset")


class PlanningTask(Task):
    """Asks a source for its parts, and replaces itself by a task for each."""

    def attempt(self, call: Caller) -> None:
        source = self.definition.instance(stopping=self.stopping, log=self.log)
        parts = list(call(source.partitions()))
        if len(parts) > MAX_TASKS:
            raise ConfigError(f"partitions() returned {len(parts)} parts; the limit is {MAX_TASKS}")
        if not all(isinstance(part, Mapping) and parts.count(part) == 1 for part in parts):
            raise ConfigError('partitions() must return distinct mappings, e.g. [{"table": "a"}]')
        copies = json.loads(json.dumps(parts, default=dict))
        for part in (part for part, copy in zip(parts, copies, strict=True) if dict(part) != copy):
            raise ConfigError(
                f"the part {part} would come back changed from JSON; in partitions(), use only "
                "None, bool, numbers, str, list, and dict with str keys"
            )

        def replace(entries: dict[str, Entry]) -> None:
            if self.name in entries and entries[self.name].tasks == [self.planned]:
                plan(entries, self.name, copies)

        self.storage.change(replace)
        self.stopping.wait()


class _Isolated(Exception):
    """A table's topic has refused a record. The source starts again without its table."""

    def __init__(self, topic: str, reason: str) -> None:
        super().__init__(reason)
        self.topic = topic


class SourceTask(Task):
    """Runs one part of a source."""

    _refused: Mapping[str, str] = {}

    def attempt(self, call: Caller) -> None:
        try:
            self._copy(call)
        except _Isolated as error:
            self._refused = {**self._refused, error.topic: self._secrets.scrub(str(error))}

    def _copy(self, call: Caller) -> None:
        part, claims = self.planned.part or {}, Claims(self.storage, self.name)
        announced: dict[str, Announcement] = {}
        topics = LiveTopics(self, claims, self._refused)

        def reject(record: SourceRecord[Any], reason: str) -> None:
            topics.pipeline.rejected += [(one, reason, "TASK_POLL") for one in records_of(record)]

        context = {"part": part, "claims": claims, "reject": reject}
        with (
            self.storage.own(self.name, part) as owned,
            self.opened(call, **context, _announce=announced.update, _topics=topics) as source,
            _Sender(self, source, owned, announced, topics).running() as sender,
        ):
            reader = _Reader(self, call, source, sender)
            while not self.stopping.is_set():
                if self.should_run:
                    reader.read(sender.as_yielded(owned.offset))
                else:
                    self.rest(call, source)


class _Reader:
    """Drives a source's generator, and finds out when it has caught up."""

    def __init__(self, task: Task, call: Caller, source: Source[Any], sender: _Sender) -> None:
        self._task = task
        self._call = call
        self._source = source
        self._sender = sender
        self._acknowledged = 0  # The commits that the source has been told of.
        self._request = task.status.caught_up
        self._end: object = None  # The source's mark for that request.
        self._stable_at = monotonic() + _STABLE_SECONDS
        # Other sources may block while they are idle.
        self._answer = "an answer of the database" if source._is_of_database else ""
        self._was_idle = False  # At the last commit.

    def read(self, offset: object) -> None:
        """Run `Source.read` until it returns, or the task has to pause or stop."""
        task, source = self._task, self._source
        # Transforms may be slow, so a commit has to be possible after each record.
        read = source.read if task.definition.options.transforms else source._read_gathered
        items = self._call.iterate(read(offset), lambda: task.should_run)
        with contextlib.closing(items):
            while (is_idle := self._send_some(items)) is not None:
                self._settle(is_idle=is_idle)
                if not task.should_run:
                    return
        self._settle(is_idle=task.should_run)

    def _send_some(self, items: Iterator[object]) -> bool | None:
        """Send items until a commit is due. Return whether the source is idle; None at its end."""
        add, due = self._sender.add, monotonic() + _COMMIT_SECONDS
        with self._task.waiting_for(self._answer):
            for item in items:
                if item is None:
                    return True
                add(item)
                if monotonic() >= due:
                    return False
        return None

    def _settle(self, *, is_idle: bool) -> None:
        task, source, sender = self._task, self._source, self._sender
        with task.waiting_for("the brokers to take the records"):
            sender.commit()
            sender.announce()
        has_moved, self._acknowledged = sender.commits > self._acknowledged, sender.commits
        if has_moved and sender.offset is not None:
            self._call(source.committed(sender.as_yielded(sender.offset)))
        if task.should_run:
            task.enter("RUNNING")
            if monotonic() >= self._stable_at:
                task.mark_progress()
        with task.waiting_for(self._answer):
            task.measure(self._call, source)
        for request in () if source._is_of_database else task.entry.snapshots:
            task.answer(request, f"{type(source).__name__} takes no snapshots of tables")
        # Only a whole round without a record shows that there is nothing new.
        is_empty = is_idle and self._was_idle and not has_moved
        self._was_idle = is_idle
        if self._request < task.entry.catch_up:
            # This round does not count yet: the source may have looked before the request.
            self._request = task.entry.catch_up
            with task.waiting_for(self._answer):
                self._end = self._call(source.end())
            return
        if task.status.caught_up < self._request and self._has_caught_up(is_empty):
            task.measure(self._call, source, now=True)
            task.mark_caught_up(self._request)
        if is_idle and not has_moved and task.should_run:
            task.sleep(seconds(source.poll_interval, "poll_interval"))

    def _has_caught_up(self, is_empty: bool) -> bool:
        return is_empty if self._end is None else self._source.has_reached(self._end)


class _Sender:
    """Sends what a source yields, and commits it.

    A second thread commits while the source blocks. Otherwise its last records would stay
    invisible, and hold up all readers of their partitions.
    """

    def __init__(
        self,
        task: Task,
        source: Source[Any],
        owned: OwnedPart,
        announced: dict[str, Announcement],
        topics: LiveTopics,
    ) -> None:
        self._announced = announced  # What the source has said, and is not stored yet.
        self.offset: object = owned.offset  # After the last item that was sent, as it is stored.
        # The offsets of pabal's own sources are plain JSON, and are never changed in place.
        readers = (cls for cls in type(source).__mro__ if "read" in vars(cls) and cls is not Source)
        self._is_built_in = any(cls.__module__.startswith("pabal.") for cls in readers)
        self.commits = 0
        self._task = task
        self._source = source
        self._owned = owned
        self._producer = owned.producer
        self._send_natively = owned.producer._send  # Skips the check for an open transaction.
        self._options = task.definition.options
        self._live_topics = topics
        self._pipeline = topics.pipeline
        self._lock = threading.Lock()  # Keeps an item and its offset in one transaction.
        self._failure: BaseException | None = None  # After it, nothing may be committed.
        # Of the open transaction:
        self._has_items = False
        self._records = self._bytes = 0
        self._topics: set[str] = set()
        self._timestamp: int | None = None
        self._origin = ""  # The topic of the current item, before transforms.
        self._largest = 0, ""  # The bytes of the largest record, and its origin.

    @contextlib.contextmanager
    def running(self) -> Iterator[_Sender]:
        """Run the second thread. If the source fails, commit what it has yielded before."""
        done = threading.Event()
        thread = threading.Thread(target=self._commit_overdue, args=[done], daemon=True)
        thread.start()
        try:
            yield self
        finally:
            done.set()
            thread.join()
            if self._failure is None:
                self.commit()

    def as_yielded(self, offset: object) -> object:
        """Return a stored offset as the source has yielded it."""
        return offset if self._is_built_in else untagged(offset, _OFFSET)

    def _commit_overdue(self, done: threading.Event) -> None:
        seen = self.commits
        with contextlib.suppress(Exception):  # The task's thread raises `_failure`.
            while not done.wait(2 * _COMMIT_SECONDS):
                if self.commits == seen:
                    self.commit()
                seen = self.commits

    def commit(self) -> None:
        """Commit the open transaction, unless it would change nothing."""
        with self._lock:
            if self._failure is not None:
                raise self._failure
            if not self._has_items:
                return
            try:
                self._owned.commit(self.offset)
            except BaseException as error:
                self._fail(error)
            if self._records:
                timestamp = self._timestamp or int(since_1970() * 1000)
                self._task.count(self._records, self._bytes, timestamp, self._topics)
            self.commits += 1
            self._has_items, self._records, self._bytes, self._topics = False, 0, 0, set()
            self._largest = 0, ""

    def _fail(self, error: BaseException) -> NoReturn:
        """End the attempt. If the error is that of one table's topic, the others go on."""
        topic = self._origin
        if isinstance(error, errors.MessageTooLargeError):
            topic = self._largest[1]
            error = TopicRefused(
                f"{error}; raise the topic's max.message.bytes or drop the record in a transform, "
                "and restart the connector"
            )
        if isinstance(error, TopicRefused) and topic in self._live_topics.repaired:
            error = _Isolated(topic, str(error))
        self._failure = error
        raise error

    def announce(self) -> None:
        """Create the topics that the source has announced, and store their columns."""
        news = {topic: self._announced.pop(topic) for topic in list(self._announced)}
        if not news:
            return
        if formats := set(self._options.converters.values()) - {"json"}:
            news = {topic: replace(one, format=min(formats)) for topic, one in news.items()}
        try:
            if self._options.transforms:  # They may change the topics and the columns.
                announced_columns.withdraw(self._task.storage.clients, news)
                return
            for topic in news:
                self._create(topic)
            announced_columns.write(self._task.storage.clients, news)
        except (errors.PabalError, TimeoutError, ConfigError) as error:
            self._task.log.warning(
                "cannot store the columns of the tables in topic %s, so a stream program needs a "
                "class to read an empty one: %s",
                *(announced_columns.TOPIC, error),
            )

    def add(self, item: object) -> None:
        """Send an item of the source."""
        with self._lock:
            if self._failure is not None:
                raise self._failure
            try:
                offset = getattr(item, "offset", None)
                if not self._is_built_in:
                    offset = _stored_form(offset)
                if isinstance(item, SourceRecord):
                    self._add_record(item)
                elif isinstance(item, SourceBatch):
                    self._add_batch(item)
                elif isinstance(item, Gathered):
                    self._add_gathered(item)
                elif isinstance(item, Converted):
                    self._origin = item.topic
                    self._send_all(item.records)
                elif not isinstance(item, Offset):
                    raise ConfigError(
                        "read() must yield SourceRecord, SourceBatch, Offset or None, "
                        f"not {type(item).__name__}"
                    )
                while self._pipeline.rejected:
                    self._task.send_dead_letter(self._producer, *self._pipeline.rejected.pop(0))
                    self._has_items = True
            except BaseException as error:
                self._fail(error)
            if not self._has_items:
                is_empty = type(item) is Offset or (
                    isinstance(item, SourceBatch) and len(item.values) == 0
                )
                self._has_items = not is_empty or offset not in (None, self.offset)
            if offset is not None:
                self.offset = offset

    def _add_record(self, item: SourceRecord[Any]) -> None:
        self._origin = item.topic
        if self._pipeline.is_empty and not self._live_topics.live:
            value, key = encoded(item.value), encoded(item.key)
            self._send(item.topic, value, key, item.headers, item.timestamp, item.partition)
        else:
            records = [result for one in records_of(item) for result in self._pipeline(one)]
            self._live_topics.note_changes(self._origin, records)
            self._send_all(records)

    def _add_gathered(self, item: Gathered[Any]) -> None:
        is_direct = self._pipeline.is_empty and not self._live_topics.live
        for topic, records in item.rows:
            self._origin = topic
            for key, value, headers in records:
                if is_direct:
                    data = value.encode() if isinstance(value, str) else value
                    self._send(topic, data, None if key is None else key.encode(), headers)
                else:
                    self._add_record(SourceRecord(topic, value, key, offset=None, headers=headers))

    def _send_all(self, records: Sequence[ConnectRecord]) -> None:
        self._live_topics.note_routes(self._origin, records)
        for one in records:
            self._send(one.topic, one.value, one.key, one.headers, one.timestamp, one.partition)

    def _send(
        self,
        topic: str,
        value: bytes | None,
        key: bytes | None,
        headers: Headers | None,
        timestamp: int | None = None,
        partition: int | None = None,
    ) -> None:
        if topic not in self._topics:
            self._use(topic)
        size = len(value or b"") + len(key or b"")
        if size > self._largest[0]:
            self._largest = size, self._origin
        if key is None and partition is None:
            partition = self._partition_without_key(topic)
        self._send_natively(
            topic, value, key=key, headers=headers, timestamp=timestamp, partition=partition
        )
        self._records += 1
        self._bytes += size
        self._timestamp = timestamp

    def _add_batch(self, batch: SourceBatch[Any]) -> None:
        topic, headers, values = batch.topic, header_list(batch.headers), _all_encoded(batch.values)
        keys = _all_encoded([None] * len(values) if batch.keys is None else batch.keys)
        if len(keys) != len(values):
            raise ConfigError(
                f"a SourceBatch has {counted(len(values), 'value')}, "
                f"but {counted(len(keys), 'key')}"
            )
        self._origin = topic
        if not self._pipeline.is_empty:
            self._send_all([result for one in records_of(batch) for result in self._pipeline(one)])
            return
        self._use(topic)
        if partitioner := self._live_topics.partitioners.get(topic):
            count = self._producer.partitions_for(topic)
            places = partitions_for(keys, count, partitioner=partitioner)
            for value, key, place in zip(values, keys, places, strict=True):
                self._send(topic, value, key, headers, partition=place)
            return
        if values:
            largest = max(map(len, filter(None, values)), default=0)
            self._largest = max(self._largest, (largest, topic))
            partition = self._partition_without_key(topic) if batch.keys is None else None
            self._producer.send_many(topic, values, keys=keys, headers=headers, partition=partition)
        self._records += len(values)
        self._bytes += total_bytes(values) + total_bytes(keys)

    def _partition_without_key(self, topic: str) -> int | None:
        """Keep a table without a key in one partition, or a delete could overtake its row."""
        if self._origin not in self._live_topics.watched:
            return None
        self._live_topics.allow_missing_keys(topic)
        return 0

    def _use(self, topic: str) -> None:
        self._topics.add(topic)
        self._create(topic)

    def _create(self, topic: str) -> None:
        self._live_topics.create(topic, self._source.topic_config(topic))


def _stored_form(offset: object) -> object:
    try:
        return tagged(offset, _OFFSET)
    except FieldError as error:
        raise ConfigError(f"{error.field}: {error.reason}") from None


def _all_encoded(items: Sequence[Any]) -> list[bytes | None]:
    if isinstance(items, list) and total_bytes(items) >= 0:
        return items
    return list(map(str.encode if set(map(type, items)) == {str} else encoded, items))
