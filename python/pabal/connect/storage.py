"""The compacted topics of a group of workers: configurations, source offsets and states.

Keys and JSON values are Kafka Connect's. What pabal adds to a configuration is under ``"pabal"``.
"""

from __future__ import annotations

import contextlib
import dataclasses
import itertools
import json
import logging
import random
import threading
import time
import uuid
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from pabal import errors
from pabal.connect.api import ConfigError, Part
from pabal.connect.clients import Clients
from pabal.connect.status import State, TaskStatus
from pabal.producer import Producer
from pabal.real_time import monotonic, since_1970, time_until
from pabal.records import Record

# Workers without a group keep their state under this name.
STANDALONE = "standalone"
REPORT_SECONDS = 3.0
# The metadata of a sink's committed offset: a copy of the target's, or set by a person.
OFFSET_OF_TARGET = "pabal:target"
OFFSET_SET = "pabal:set"

_REPORT_EXPIRY_SECONDS = 5 * REPORT_SECONDS
# Small segments, because the active one is not compacted and every start reads it.
_TOPIC_CONFIG = {"cleanup.policy": "compact", "segment.bytes": 4 << 20}
# A table that was not read for this long starts over: compaction may have removed tombstones.
_STALE_SECONDS = 600.0
_FENCED = (
    errors.ProducerFencedError,
    errors.InvalidProducerEpochError,
    errors.InvalidTxnStateError,
    errors.ConcurrentTransactionsError,
)

_log = logging.getLogger("pabal.connect")


@dataclass(frozen=True)
class PlannedTask:
    """A task that some worker has to run."""

    part: Part | None  # None: the task finds out the parts of its source.
    slot: int  # Its partition of the tasks topic.
    run: str = field(default_factory=lambda: uuid.uuid4().hex)  # A new one restarts the task.


@dataclass
class Entry:
    """A connector as it is stored."""

    properties: dict[str, Any]
    type: str
    owner: str | None  # The only worker that runs it; None in a group.
    has_parts: bool  # Its source defines partitions().
    can_set_offsets: bool
    topics: str  # A pattern of the topics that a sink reads.
    target: State = "RUNNING"
    tasks: list[PlannedTask] = field(default_factory=list)
    # Requests to the tasks, which are made by counting up.
    catch_up: int = 0
    topics_reset: int = 0


def plan(entries: Mapping[str, Entry], name: str, parts: Sequence[Part | None]) -> None:
    """Give a connector new tasks, in the lowest slots that are free."""
    taken = {task.slot for other in entries if other != name for task in entries[other].tasks}
    free = (slot for slot in itertools.count() if slot not in taken)
    entries[name].tasks = [PlannedTask(part, next(free)) for part in parts]


def sink_group(name: str) -> str:
    """Return the consumer group of a sink."""
    return f"connect-{name}"


def stored_offset(offset: object) -> object:
    """Return a source offset as a JSON object, the only kind that Kafka Connect has."""
    is_object = isinstance(offset, dict) and offset.keys() != {"value"}
    return offset if is_object or offset is None else {"value": offset}


def source_offset(stored: object) -> Any:
    """Undo `stored_offset`."""
    return stored["value"] if isinstance(stored, dict) and stored.keys() == {"value"} else stored


def _json(value: object) -> bytes:
    return json.dumps(value, ensure_ascii=False, separators=(",", ":")).encode()


class _Table:
    """The latest committed value of each key of a topic. Any thread may read it."""

    def __init__(self, clients: Clients, topic: str) -> None:
        self.topic = topic
        self._admin = clients.admin
        self._consumer = clients.consumer()
        self._values: dict[bytes, bytes] = {}
        self._fresh_until = 0.0
        self._lock = threading.Lock()

    def read(self, timeout: float) -> dict[bytes, bytes]:
        """Return the values with everything that was committed before the call.

        It reads up to the high watermark: the last stable offset may lie before committed records
        while another producer's transaction is open.
        """
        deadline = monotonic() + timeout
        ends = self._admin.list_offsets(self.topic, timeout=timeout)
        while True:
            with self._lock:
                if monotonic() > self._fresh_until:
                    self._values.clear()
                    self._consumer.assign(ends)
                    self._consumer.seek_to_beginning()
                self._fresh_until = monotonic() + _STALE_SECONDS
                if all(self._consumer.position(at) >= (end or 0) for at, end in ends.items()):
                    return dict(self._values)
                self._apply(self._consumer.poll(0.005, 10_000))
            if monotonic() > deadline:
                raise TimeoutError(
                    f"{self.topic} was not read to its end within {timeout:g} s; "
                    "the transaction of a killed worker may still be open"
                )

    def follow(self) -> dict[bytes, bytes]:
        """Return the values as far as they have arrived since a `read`, without waiting."""
        with self._lock:
            self._fresh_until = monotonic() + _STALE_SECONDS
            while records := self._consumer.poll(0, 10_000):
                self._apply(records)
            return dict(self._values)

    def _apply(self, records: Sequence[Record]) -> None:
        for record in records:
            if record.value is None:
                self._values.pop(record.key, None)
            elif record.key is not None:
                self._values[record.key] = record.value

    def close(self) -> None:
        with self._lock:
            self._consumer.close()


class Storage:
    """Reads and writes the topics of one group."""

    def __init__(
        self, clients: Clients, group: str, offsets_topic: str | None, timeout: float
    ) -> None:
        self.clients = clients
        self.timeout = timeout
        self._prefix = f"connect-{group}"
        self.tasks_topic = f"{self._prefix}-tasks"
        self._configs = _Table(clients, f"{self._prefix}-configs")
        self._offsets = _Table(clients, offsets_topic or f"{self._prefix}-offsets")
        self._states = _Table(clients, f"{self._prefix}-status")
        self._tables = (self._offsets, self._states, self._configs)
        self.topics = [self.tasks_topic, *(table.topic for table in self._tables)]
        self._exists = False
        self._followed: tuple[dict[bytes, bytes], dict[str, Entry]] = ({}, {})
        self._write_lock = threading.Lock()

    def create(self) -> None:
        """Create the topics that are missing, and read the configurations."""
        for table in self._tables:
            self.clients.ensure_topic(table.topic, config=_TOPIC_CONFIG)
        deadline = monotonic() + self.timeout
        for table in self._tables:
            while True:
                try:
                    self.clients.admin.list_offsets(table.topic)
                    break
                except errors.UnknownTopicOrPartitionError:  # Not all brokers know it yet.
                    if monotonic() > deadline:
                        raise
                    time.sleep(0.02)
        self._exists = True
        self.entries()

    def close(self) -> None:
        """Close the clients."""
        for table in self._tables:
            table.close()
        self.clients.admin.close()

    def entries(self) -> dict[str, Entry]:
        """Return all connectors by name."""
        self._exists = self._exists or self._configs.topic in self.clients.admin.list_topics()
        return self._parse(self._configs.read(self.timeout)) if self._exists else {}

    def followed_entries(self) -> Mapping[str, Entry]:
        """Like `entries`, but without asking the brokers: the latest changes may be missing."""
        if (values := self._configs.follow()) != self._followed[0]:
            self._followed = values, self._parse(values)
        return self._followed[1]

    def _parse(self, values: Mapping[bytes, bytes]) -> dict[str, Entry]:
        entries = {}
        for key in sorted(key for key in values if key.startswith(b"connector-")):
            name = key.removeprefix(b"connector-")
            try:
                stored = json.loads(values[key])
                target = json.loads(values.get(b"target-state-" + name, "{}")).get("state.v2")
                entry = Entry(stored["properties"], **stored["pabal"])
                entry.tasks = [PlannedTask(**task) for task in stored["pabal"]["tasks"]]
                entry.target = target if target in ("PAUSED", "STOPPED") else "RUNNING"
                entries[name.decode()] = entry
            except (ValueError, KeyError, TypeError, AttributeError):
                _log.warning("%s: skipping %r, which pabal did not write", self._configs.topic, key)
        return entries

    def change(self, edit: Callable[[dict[str, Entry]], object]) -> dict[str, Entry]:
        """Let ``edit`` change the connectors, store the difference, and return them.

        All writers have the same transactional id. One that is overtaken between its read and its
        commit is fenced, and starts again; so ``edit`` may be called several times.
        """
        deadline = monotonic() + self.timeout
        while True:
            try:
                with self._write_lock, self.clients.producer(self._configs.topic) as producer:
                    producer.begin_transaction(self.timeout)
                    entries = self.entries()
                    before = dict(_config_records(entries))
                    edit(entries)
                    after = dict(_config_records(entries))
                    for key in {**after, **before}:
                        if before.get(key) != after.get(key):
                            producer.send(self._configs.topic, after.get(key), key=key)
                    producer.commit_transaction(self.timeout)
                return self.entries()
            except _FENCED:
                if not time_until(deadline):
                    raise
                time.sleep(random.uniform(0.01, 0.2))

    def offsets(self, name: str) -> list[tuple[bytes, Part, Any]]:
        """Return key, part and offset for each part of a source that has an offset."""
        found = []
        for key, value in self._offsets.read(self.timeout).items():
            try:
                connector, part = json.loads(key)
            except (ValueError, TypeError):
                continue  # Kafka Connect skips such keys, too.
            if connector == name:
                found.append((key, part, source_offset(json.loads(value))))
        return found

    @contextlib.contextmanager
    def own(self, name: str, part: Part) -> Iterator[OwnedPart]:
        """Fence the last owner of a source's part, and only then read its offset."""
        identity = json.dumps(part, sort_keys=True, separators=(",", ":"))
        with self.clients.producer(f"{self._prefix}/{name}/{identity}") as producer:
            producer.begin_transaction(self.timeout)
            # A key that Kafka Connect wrote is kept: its bytes choose the partition.
            stored = [(key, offset) for key, other, offset in self.offsets(name) if other == part]
            key, offset = stored[0] if stored else (_json([name, part]), None)
            yield OwnedPart(producer, self._offsets.topic, key, offset)

    def report(self, producer: Producer, name: str, run: str, status: TaskStatus) -> None:
        """Publish the state of a task."""
        value = {**dataclasses.asdict(status), "generation": 0, "run": run, "time": since_1970()}
        producer.send(self._states.topic, json.dumps(value), key=f"status-task-{name}-{status.id}")

    def withdraw(self, producer: Producer, name: str, task: int) -> None:
        """Remove the state of a task that has ended."""
        producer.send(self._states.topic, None, key=f"status-task-{name}-{task}")

    def reports(self) -> dict[str, TaskStatus]:
        """Return the states of tasks by their runs, except for those of dead workers."""
        names = [field.name for field in dataclasses.fields(TaskStatus)]
        reports = {}
        for value in self._states.read(self.timeout).values():
            with contextlib.suppress(ValueError, KeyError, TypeError):  # Not written by pabal.
                stored = json.loads(value)
                if since_1970() - stored["time"] < _REPORT_EXPIRY_SECONDS:
                    reports[stored["run"]] = TaskStatus(**{name: stored[name] for name in names})
        return reports


@dataclass
class OwnedPart:
    """The right to write a part of a source: a producer that is always in a transaction."""

    producer: Producer
    topic: str
    key: bytes
    offset: Any  # The committed one, as JSON returns it.

    def commit(self, offset: object) -> None:
        """Commit the records that were sent together with this offset; None removes it."""
        try:
            value = None if offset is None else _json(stored_offset(offset))
        except (TypeError, ValueError) as error:
            raise ConfigError(f"offset {offset!r} cannot be stored: {error}") from None
        self.producer.send(self.topic, value, key=self.key)
        self.producer.commit_transaction()
        self.offset = None if value is None else source_offset(json.loads(value))
        self.producer.begin_transaction()


def _config_records(entries: Mapping[str, Entry]) -> Iterator[tuple[str, bytes]]:
    for name, entry in entries.items():
        own = dataclasses.asdict(entry)
        properties, target = own.pop("properties"), own.pop("target").replace("RUNNING", "STARTED")
        states = {"state": target.replace("STOPPED", "PAUSED"), "state.v2": target}
        yield f"target-state-{name}", _json(states)
        yield f"connector-{name}", _json({"properties": properties, "pabal": own})
