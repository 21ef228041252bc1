"""A task: the thread that runs one part of a source, or a share of a sink's partitions."""

from __future__ import annotations

import contextlib
import json
import threading
import traceback
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from pabal._base.real_time import backoff, monotonic
from pabal._client.dead_letters import topics as letter_topics
from pabal._client.dead_letters.headers import CONNECTORS, headers_of
from pabal._client.producing.producer import Producer
from pabal._protocol.records import Record
from pabal.admin._admin import client_of
from pabal.admin._internal_topics import creation
from pabal.connect._api import ConfigError, Connector
from pabal.connect._config.definition import Definition
from pabal.connect._config.secrets import ScrubbingLogger, Secrets
from pabal.connect._entries import Entry
from pabal.connect._repair.table_topics import SnapshotRequest
from pabal.connect._status import State, TaskStatus
from pabal.connect._storage import REPORT_SECONDS, Storage
from pabal.connect._tasks.calls import Caller
from pabal.connect._transforms import ConnectRecord

_FIRST_PAUSE_SECONDS = 0.1
_LONGEST_PAUSE_SECONDS = 30.0
_STALL_SECONDS = 10.0
_LONGEST_MESSAGE = 8000
_SHOWN_WARNINGS = 5


@dataclass(frozen=True)
class Host:
    """What a task uses of its worker."""

    id: str
    storage: Storage
    define: Callable[[str, Entry], Definition]
    changed: threading.Event  # Set to have states published and tasks started at once.


class Task(ABC):
    """Makes attempts to run a connector until it is ended, with growing pauses after errors.

    Only `start`, `update`, `notice_stall`, `end` and `join` are called from other threads, which
    also read ``status``.
    """

    definition: Definition  # Set for each attempt.

    def __init__(self, host: Host, name: str, index: int, entry: Entry) -> None:
        self.name = name
        self.entry = entry
        self.planned = entry.tasks[index]
        self.status = TaskStatus(index, entry.target, host.id)
        self.storage = host.storage
        self.log = ScrubbingLogger(f"{name}/{index}", lambda text: self._secrets.scrub(text))
        self.stopping = threading.Event()  # Ends the current attempt.
        self.ended_at: float | None = None
        self._host = host
        self._secrets = Secrets()
        self._wake = threading.Event()
        self._measured = (monotonic(), 0)  # When the rate was taken, and the records by then.
        self._next_details = 0.0
        self._awaited: tuple[str, float] | None = None  # And when that becomes a stall.
        self._warnings: dict[str, None] = {}  # An ordered set.
        self._has_dead_letter_topic = False
        self._thread = threading.Thread(target=self._run, name=f"pabal-{name}/{index}", daemon=True)

    def start(self) -> None:
        """Start the thread."""
        self._thread.start()

    def update(self, entry: Entry) -> None:
        """Follow the target state and the requests of the stored connector."""
        previous, self.entry = self.entry, entry
        if entry.topics_reset != previous.topics_reset:
            self.status.topics = ()
        if entry.target == "STOPPED":
            self.stopping.set()
        if entry != previous:
            self._wake.set()

    def end(self) -> None:
        """Have the task commit and end, without waiting for it."""
        self.ended_at = self.ended_at or monotonic()
        self.stopping.set()
        self._wake.set()

    def join(self, timeout: float) -> bool:
        """Wait for the thread, and return whether it has ended."""
        self._thread.join(timeout)
        return not self._thread.is_alive()

    @abstractmethod
    def attempt(self, call: Caller) -> None:
        """Copy records until ``stopping`` is set."""

    def _run(self) -> None:
        while True:
            self.stopping.clear()  # Before the checks, or a request to stop could be missed.
            if self.ended_at is not None:
                return
            if self.entry.target == "STOPPED":
                self.status.failures = 0
                self.enter("STOPPED")
                self.sleep(None)
            elif self.status.state == "FAILED":
                self.sleep(None)
            else:
                self._attempt_once()

    def _attempt_once(self) -> None:
        try:
            self.definition = self._host.define(self.name, self.entry)
            self._secrets = self.definition.secrets
            self._has_dead_letter_topic = False
            self._next_details = 0.0
            if not self.status.failures:
                self.enter(self.entry.target)
            with Caller() as call:
                self.attempt(call)
        except BaseException as error:
            if self.stopping.is_set():
                self.log.info("stopped with %s", self._secrets.describe(error))
            else:
                self._recover_from(error)

    def _recover_from(self, error: BaseException) -> None:
        status = self.status
        status.error = self._secrets.describe(error)[:_LONGEST_MESSAGE]
        status.trace = self._secrets.scrub(traceback.format_exc())[-_LONGEST_MESSAGE:]
        self.log.debug("%s", status.trace)
        if isinstance(error, ConfigError):
            self.log.error("failed: %s", status.error)
            self.enter("FAILED")
            return
        pause = backoff(status.failures + 1, _FIRST_PAUSE_SECONDS, _LONGEST_PAUSE_SECONDS)
        self.enter("PAUSED" if self.entry.target == "PAUSED" else "RETRYING")
        status.retries += 1
        status.failures += 1
        self.log.warning("%s; retrying in %.1f s", status.error, pause)
        self.sleep(pause)

    @property
    def should_run(self) -> bool:
        """Whether the task is neither paused nor stopping."""
        return self.entry.target == "RUNNING" and not self.stopping.is_set()

    def enter(self, state: State) -> None:
        """Change the state."""
        if state != self.status.state:
            self.status.state, self.status.rate = state, 0.0
            self.log.info("%s", state.lower())
            self._host.changed.set()

    def sleep(self, seconds: float | None) -> None:
        """Wait, but not beyond the next request."""
        if self._wake.wait(seconds):
            self._wake.clear()

    def mark_progress(self) -> None:
        """End the growing pauses, because the connector works."""
        self.status.failures = 0
        self.enter("RUNNING")

    def mark_caught_up(self, request: int) -> None:
        """Answer a request of `Connectors.wait_until_caught_up`."""
        self.status.caught_up, self.status.failures = request, 0
        self._host.changed.set()

    def answer(self, request: SnapshotRequest, error: str | None) -> None:
        """Accept a request of `Connectors.snapshot`, or say why it is refused."""
        if str(request.id) not in self.status.answers:
            if error:
                self.log.warning("cannot take a snapshot: %s", error)
            self.status.answers = {**self.status.answers, str(request.id): error}
            self._host.changed.set()

    def warn(self, warning: str) -> None:
        """Log a warning once, and keep it in the status."""
        if warning not in self._warnings:
            self._warnings[warning] = None
            self.log.warning("%s", warning)

    @contextlib.contextmanager
    def waiting_for(self, what: str) -> Iterator[None]:
        """Have the status name what the block waits for, if it takes long."""
        self._awaited = what, monotonic() + _STALL_SECONDS
        try:
            yield
        finally:
            self._awaited = None
            if self.status.waiting_for == what:
                self.status.waiting_for = None

    def notice_stall(self) -> None:
        """Show what a block of `waiting_for` has waited too long for; its own thread cannot."""
        what, deadline = self._awaited or (None, 0.0)
        if what and monotonic() >= deadline and what != self.status.waiting_for:
            self.status.waiting_for = what
            self.log.warning("waiting for %s", what)
            self._host.changed.set()

    def count(self, records: int, size_bytes: int, timestamp: int, topics: Iterable[str]) -> None:
        """Count records that are durable."""
        self.status.records += records
        self.status.bytes += size_bytes
        self.status.newest_timestamp = timestamp
        self.status.topics = sorted({*self.status.topics, *topics})

    @contextlib.contextmanager
    def opened(self, call: Caller, **context: Any) -> Iterator[Any]:
        """Open a new copy of the connector, and close it at the end."""
        connector = self.definition.instance(
            stopping=self.stopping, log=self.log, _warn=self.warn, **context
        )
        try:
            call(connector.open())
            yield connector
        finally:
            try:
                call(connector.close())
            except Exception as error:
                self.log.info("close failed: %s", self._secrets.describe(error))

    def rest(self, call: Caller, connector: Connector) -> None:
        """Spend a moment of a pause."""
        self.measure(call, connector, now=self.status.state != "PAUSED")
        self.enter("PAUSED")
        if self.entry.target == "PAUSED" and not self.stopping.is_set():
            self.sleep(REPORT_SECONDS)
        if self.should_run:
            self.enter("RUNNING")

    def measure(self, call: Caller, connector: Connector, *, now: bool = False) -> None:
        """Update the rate and the connector's own facts, if that is due."""
        at, status = monotonic(), self.status
        if at < self._next_details and not now:
            return
        self._next_details = at + REPORT_SECONDS
        if (elapsed := at - self._measured[0]) >= REPORT_SECONDS:
            status.rate = round((status.records - self._measured[1]) / elapsed, 1)
            self._measured = at, status.records
        self._show(self.facts(), call(connector.status()))

    def _show(self, *facts: Mapping[str, Any]) -> None:
        """Merge the facts of the task and its connector into the status, and log what is new."""
        parts = self._secrets.scrub_all(json.loads(json.dumps(facts, default=str)))
        problems = {name: why for part in parts for name, why in part.pop("problems", {}).items()}
        waits = [part.pop("waiting_for", "") for part in parts]
        waiting_for = "; ".join(filter(None, waits)) or None
        warnings = [warning for part in parts if (warning := part.pop("warning", ""))]
        details = {name: value for part in parts for name, value in part.items()}
        if warning := self._secrets.scrub(
            "; ".join(warnings + list(self._warnings)[-_SHOWN_WARNINGS:])
        ):
            details["warning"] = warning
        for warning in warnings:
            if warning not in self.status.details.get("warning", ""):
                self.log.warning("%s", warning)
        for name, reason in problems.items() - self.status.problems.items():
            self.log.warning("problem with %s: %s", name, reason)
        if waiting_for and waiting_for != self.status.waiting_for:
            self.log.warning("waiting for %s", waiting_for)
        status = self.status
        status.details, status.problems, status.waiting_for = details, problems, waiting_for

    def facts(self) -> dict[str, object]:
        """Return what the task adds to the connector's own facts."""
        return {}

    def send_dead_letter(
        self, producer: Producer, record: Record | ConnectRecord, reason: str, stage: str
    ) -> None:
        """Send a rejected record unchanged, with the headers of KIP-298."""
        reason = self._secrets.scrub(reason)[:_LONGEST_MESSAGE]
        place = f"offset {record.offset} of {record.topic}-{record.partition}"
        what = f"a record for {record.topic}" if record.offset is None else place
        if (topic := self.definition.dead_letter_topic) is None:
            # Each retry could write the records before this one again.
            raise ConfigError(f"{what} was rejected, and dead_letters is off: {reason}")
        if not self._has_dead_letter_topic:
            clients = self.storage.clients
            letter_topics.prepare(client_of(clients.admin).patient(clients.timeout), topic)
            creation.grow(clients, topic)
            self._has_dead_letter_topic = True
            self.log.warning("rejected records go to %s, first %s: %s", topic, what, reason)
        context = {
            "topic": record.topic,
            "partition": record.partition,
            "offset": record.offset,
            "connector.name": self.name,
            "task.id": self.status.id,
            "stage": stage,
            "exception.message": reason,
        }
        headers = headers_of(CONNECTORS, context)
        producer.send(topic, record.value, key=record.key, headers=[*record.headers, *headers])
        self.status.rejected += 1
