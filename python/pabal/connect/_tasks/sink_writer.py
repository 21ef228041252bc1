"""The batches of a sink's task, from the consumer to the sink."""

import contextlib
from bisect import bisect_left
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache
from typing import Any

from pabal._base.duration import seconds
from pabal._base.real_time import monotonic
from pabal._client.consuming.consumer import Consumer
from pabal._client.dead_letters.final_error import FinalError
from pabal._client.producing.producer import Producer
from pabal._protocol.records import Record, TopicPartition
from pabal.connect._api import ConfigError, RecordOrPlace, Rejected, Sink, require
from pabal.connect._tasks.added_partitions import AddedPartitions
from pabal.connect._tasks.backlog import Backlog
from pabal.connect._tasks.batches import (
    Batch,
    Place,
    RecordBatch,
    TableBatch,
    connect_record,
    place_of,
)
from pabal.connect._tasks.calls import Caller
from pabal.connect._tasks.key_order import KeyOrder
from pabal.connect._tasks.pipeline import decoders_of
from pabal.connect._tasks.task import Task
from pabal.connect._transforms import ConnectRecord, Transform, transformed
from pabal.errors import TopicAuthorizationFailedError

_FIRST_POLL_RECORDS = 1000  # Before the size of the records is known.


class Writer:
    """Opens a sink, gathers batches for it, and writes them without the records it rejects."""

    def __init__(
        self,
        task: Task,
        call: Caller,
        consumer: Consumer,
        stack: contextlib.ExitStack,
        topic_ids: Mapping[str, str],
    ) -> None:
        self._task = task
        self._call = call
        self._consumer = consumer
        self._stack = stack
        defines = task.definition.defines
        self._keeps_offsets = defines("offsets")
        options = task.definition.options
        decoders = decoders_of(options)
        self._transforms: list[Transform] = [*decoders, *options.transforms]
        self._polls_arrow = defines("write_arrow") and not self._transforms
        self._schema = None
        if self._polls_arrow or not defines("write"):
            self._schema = require("pyarrow", "pyarrow").schema(consumer.poll_arrow())
        self._producer: Producer | None = None  # Of dead letters.
        self._polled: list[Any] = []
        self.record_count = self._bytes = 0
        self._record_bytes = 0  # The average of the last poll.
        self._due = 0.0
        # The first offsets of the last batch that have to wait for other partitions.
        self.held: dict[TopicPartition, int] = {}
        self._batch: Batch = RecordBatch([], None)
        self._rejected: set[int] = set()  # Indexes into the batch.
        self._dead_letters: set[Place] = set()  # Of batches that may be read again.
        self._dropped: dict[TopicPartition, list[int]] = {}  # The offsets in such batches.
        backlog = Backlog(task)
        self._order = KeyOrder(task, backlog, decoders)
        self._added = AddedPartitions(backlog)
        self._is_compacted = cache(self._ask_if_compacted)
        opened = task.opened(
            call,
            reject=self._reject,
            topic_ids=topic_ids,
            _are_others_behind=backlog.has_older,
            _superseded=self._superseded,
            _require_one_table=self._order.require_one_table,
            _is_compacted=self._is_compacted,
            _own_topics=self._order.own_topics,
            _has_other_tasks=len(task.entry.tasks) > 1,
        )
        self.sink: Sink = stack.enter_context(opened)
        self._order.has_chosen_key = self.sink._has_chosen_key()

    def gather(self, timeout: float) -> None:
        """Add the records of one poll to the batch."""
        fitting = _FIRST_POLL_RECORDS
        if self._record_bytes:
            fitting = (self.sink.batch_bytes - self._bytes) // self._record_bytes + 1
        count, size = self._poll(timeout, min(fitting, self.sink.batch_records - self.record_count))
        if not count:
            return
        if not self.record_count:
            self._due = monotonic() + seconds(self.sink.batch_seconds, "batch_seconds")
        self.record_count += count
        self._bytes += size
        self._record_bytes = size // count + 1

    def _poll(self, timeout: float, most: int) -> tuple[int, int]:
        """Poll once, and return the number and the bytes of the new records."""
        if not self._polls_arrow:
            records = self._consumer.poll(timeout, most)
            self._polled += records
            return len(records), RecordBatch(records, None).size_bytes()
        if batch := self._consumer.poll_arrow(timeout, most):
            self._polled.append(batch)
            return len(batch), TableBatch([batch]).size_bytes()
        return 0, 0

    def count_before(self, at: TopicPartition, offset: int) -> int:
        """Return how many of the gathered records lie before an offset of a partition."""
        return sum(place[:2] == at and place[2] < offset for place in self._places())

    def _places(self) -> Iterator[Place]:
        is_table = self._polls_arrow and self._polled
        return TableBatch(self._polled).places() if is_table else map(place_of, self._polled)

    def is_due(self) -> bool:
        """Return whether the batch should not wait for more records."""
        has_room = (
            self.record_count < self.sink.batch_records and self._bytes < self.sink.batch_bytes
        )
        return not (self.record_count and has_room and monotonic() < self._due)

    def write(self, partition_counts: Mapping[str, int]) -> bool:
        """Write the batch, except what is `held`, and return whether it had records."""
        self.held = {}
        if not self.record_count:
            return False
        if self._polls_arrow:
            self._batch = TableBatch(self._polled)
        elif self._transforms:
            self._transform()
        else:
            self._batch = RecordBatch(self._polled, None)
        if not self.sink._has_row_for_key():
            self._write_some(range(self.record_count))
        elif held := self._write_in_order(partition_counts):
            for record in reversed(held.values()):
                self.held[TopicPartition(record.topic, record.partition or 0)] = record.offset or 0
            self._rejected -= held.keys()
            self._bytes -= self._bytes * len(held) // self.record_count
            self.record_count -= len(held)
        timestamp = self._batch.original(len(self._batch) - 1).timestamp or 0
        topics = [partition.topic for partition in self._consumer.assignment()]
        self._task.count(self.record_count - len(self._rejected), self._bytes, timestamp, topics)
        self._dead_letters -= {self._batch.place(index) for index in self._rejected}
        self._clear()
        return True

    def _write_in_order(self, counts: Mapping[str, int]) -> dict[int, Record | ConnectRecord]:
        early = self._added.early(self._batch, counts)
        return self._order.write(self._batch, early, self._write_some)

    def drop(self, blocked: Iterable[TopicPartition]) -> None:
        """Give up the batch, of which the target may have taken a part."""
        self._added.forget(at.topic for at in blocked)
        self._is_compacted.cache_clear()  # The remedy may be a right, or another policy.
        for place in self._places():
            if place not in self._dead_letters:
                self._dropped.setdefault(TopicPartition(*place[:2]), []).append(place[2])
        self._clear()

    def count_dropped(self, starts: Mapping[TopicPartition, int]) -> None:
        """Count the records of dropped batches that lie before the places where reading goes on."""
        for at, start in starts.items():
            self._task.status.records += bisect_left(self._dropped.pop(at, []), start)
        self._dead_letters = {
            (topic, number, offset)
            for topic, number, offset in self._dead_letters
            if offset >= starts.get(TopicPartition(topic, number), 0)
        }

    def _clear(self) -> None:
        self._polled, self.record_count, self._bytes = [], 0, 0
        self._batch, self._rejected = RecordBatch([], None), set()

    def _transform(self) -> None:
        results: list[list[ConnectRecord]] = []
        self._batch = RecordBatch(self._polled, results, self._schema)
        for index, record in enumerate(self._polled):
            try:
                results.append(self._results_of(record))
            except Rejected as rejected:
                results.append([])
                self._send_dead_letter(index, rejected.reason, "TRANSFORMATION")

    def _results_of(self, record: Record) -> list[ConnectRecord]:
        results = transformed(connect_record(record), self._transforms)
        for result in results if self._keeps_offsets else ():
            if (result.topic, result.partition, result.offset) != place_of(record):
                raise ConfigError(
                    "a transform changed the topic, partition or offset of a record, but this sink "
                    "stores them to write exactly once"
                )
        return results

    def _write_some(self, indexes: Sequence[int]) -> None:
        write = self.sink.write if self._schema is None else self.sink.write_arrow
        while True:
            if self._rejected:
                indexes = [index for index in indexes if index not in self._rejected]
            if not indexes or len(content := self._batch.content(indexes)) == 0:
                return
            try:
                self._call(write(content))
                return
            except Rejected as rejected:
                record, reason = rejected.record, rejected.reason
            except FinalError as error:
                record, reason = None, str(error)
            if record is not None:
                self._send_dead_letter(self._index_of(record, indexes), reason, "TASK_PUT")
            elif len(indexes) == 1:
                self._send_dead_letter(indexes[0], reason, "TASK_PUT")
            else:
                self._write_some(indexes[: len(indexes) // 2])
                indexes = indexes[len(indexes) // 2 :]

    def _ask_if_compacted(self, topic: str) -> bool | None:
        try:
            config = self._task.storage.clients.admin.describe_configs("topic", topic)
        except TopicAuthorizationFailedError:
            return None
        return "compact" in str(config["cleanup.policy"].value)

    def _superseded(self, at: TopicPartition, offsets: Sequence[int]) -> set[int]:
        clients, asked = self._task.storage.clients, set(offsets)
        newest: dict[bytes | None, int] = {}  # Of the keys at these offsets.
        with clients.consumer() as consumer:
            rest = range(min(asked), consumer.end_offsets(at)[at])
            for record in consumer.read({at: rest}, timeout=clients.timeout):
                if record.offset in asked or record.key in newest:
                    newest[record.key] = record.offset
        return asked - set(newest.values())

    def _reject(self, record: RecordOrPlace, reason: str) -> None:
        self._send_dead_letter(self._index_of(record, range(len(self._batch))), reason, "TASK_PUT")

    def _index_of(self, record: RecordOrPlace, indexes: Sequence[int]) -> int:
        index = self._batch.find(record)
        if index is None or index not in indexes:
            raise ConfigError(f"the sink rejected {place_of(record)}, which is not in its batch")
        return index

    def _send_dead_letter(self, index: int, reason: str, stage: str) -> None:
        if (place := self._batch.place(index)) not in self._dead_letters:
            record = self._batch.original(index)
            if self._producer is None:
                self._producer = self._stack.enter_context(self._task.storage.clients.producer())
            self._task.send_dead_letter(self._producer, record, reason, stage)
            self._producer.flush()  # Before the sink can store an offset beyond the record.
            self._dead_letters.add(place)
        self._rejected.add(index)
