"""The thread of a worker that starts and ends its tasks, and publishes their states."""

from __future__ import annotations

import contextlib
import dataclasses
import logging
import threading
from collections.abc import Iterable

from pabal._base.real_time import backoff, monotonic, time_until
from pabal._client.consuming.consumer import Consumer
from pabal._client.producing.producer import Producer
from pabal._protocol.records import TopicPartition
from pabal.admin._internal_topics import creation
from pabal.connect._entries import Entry
from pabal.connect._status import TaskStatus, without_worker
from pabal.connect._storage import REPORT_SECONDS
from pabal.connect._tasks.sink_task import SinkTask
from pabal.connect._tasks.source_task import PlanningTask, SourceTask
from pabal.connect._tasks.task import Host, Task
from pabal.errors import InvalidPartitionsError, KafkaError

_TICK_SECONDS = 0.05
# How long a task may take to end. After that its successor starts, and fences it.
_GRACE_SECONDS = 10.0
# Brokers allow a session of 6 s only in the classic protocol, unless they are configured otherwise.
_SESSION = {
    "partition_assignment_strategy": "cooperative-sticky",
    "session_timeout_ms": 6000,
    "heartbeat_interval_ms": 500,
}

_log = logging.getLogger("pabal.connect")


class Supervisor:
    """Keeps the running tasks equal to those that fall to this worker.

    A worker alone runs the connectors that it owns. In a group, a task has a partition of the tasks
    topic, and runs in the worker that this partition is assigned to.
    """

    def __init__(self, host: Host, *, in_group: bool) -> None:
        self._host = host
        self._storage = host.storage
        self._in_group = in_group
        self._slots: set[int] = set()  # The assigned partitions of the tasks topic.
        self._slot_count = 0  # The tasks topic has at least so many.
        self._tasks: dict[str, Task] = {}  # By run; also those that are ending.
        self._ended: list[Task] = []  # Since the last report.
        self._next_report = 0.0
        self._is_cut_off = False  # The last report failed.
        self._lock = threading.Lock()  # Guards _tasks and _ended.
        self._closing = threading.Event()
        self._thread = threading.Thread(target=self._run, name="pabal-worker", daemon=True)
        self._thread.start()

    def statuses(self) -> dict[str, TaskStatus]:
        """Return the states of this worker's tasks by their runs."""
        with self._lock:
            return {run: dataclasses.replace(task.status) for run, task in self._tasks.items()}

    def close(self) -> None:
        """End all tasks, and leave the group."""
        self._closing.set()
        self.settle()
        self._host.changed.set()
        self._thread.join(_GRACE_SECONDS)

    def settle(self) -> None:
        """Apply the configurations that were read, and wait for the tasks that end by that."""
        for task in self._reconcile():
            task.join(time_until((task.ended_at or 0.0) + _GRACE_SECONDS))
        self._reconcile()

    def _run(self) -> None:
        failures = 0
        while not self._closing.is_set():
            try:
                self._supervise()
            except Exception as error:  # noqa: BLE001 - the worker outlasts every outage
                if not self._closing.is_set():
                    _log.warning("worker %s: %s; retrying", self._host.id, error)
                failures += 1
                self._closing.wait(backoff(failures, 0.1, 1.0))

    def _supervise(self) -> None:
        with contextlib.ExitStack() as stack:
            producer = stack.enter_context(self._storage.clients.producer())
            member = stack.enter_context(self._join(producer)) if self._in_group else None
            while not self._closing.is_set():
                if member is not None:
                    self._add_slots()
                    member.poll()
                self._reconcile()
                if self._host.changed.is_set() or monotonic() >= self._next_report:
                    self._host.changed.clear()
                    self._publish(producer)
                self._host.changed.wait(_TICK_SECONDS)
            self.settle()
            self._publish(producer)

    def _join(self, producer: Producer) -> Consumer:
        def take(partitions: Iterable[TopicPartition]) -> None:
            self._slots = self._slots | {slot for _, slot in partitions}

        def give_up(partitions: Iterable[TopicPartition]) -> None:
            self._slots = self._slots - {slot for _, slot in partitions}
            self.settle()
            self._publish(producer)

        clients, topic = self._storage.clients, self._storage.tasks_topic
        self._slots = set()
        creation.ensure(clients, topic, {})
        session = {} if clients.client_settings.get("group_protocol") == "consumer" else _SESSION
        member = clients.consumer(
            group_id=topic, on_assigned=take, on_revoked=give_up, metadata_max_age_ms=500, **session
        )
        member.subscribe(topic)
        return member

    def _add_slots(self) -> None:
        with self._lock:
            entries = self._storage.followed_entries().values()
        needed = max((task.slot + 1 for entry in entries for task in entry.tasks), default=0)
        if needed > self._slot_count:
            with contextlib.suppress(InvalidPartitionsError):  # It has enough already.
                admin = self._storage.clients.admin
                admin.create_partitions(self._storage.tasks_topic, needed, force=True)
            self._slot_count = needed

    def _wanted(self) -> dict[str, tuple[str, int, Entry]]:
        entries = {} if self._closing.is_set() else self._storage.followed_entries()
        return {
            task.run: (name, index, entry)
            for name, entry in entries.items()
            for index, task in enumerate(entry.tasks)
            if task.slot in self._slots or entry.owner == self._host.id
        }

    def _reconcile(self) -> list[Task]:
        """Start, update and end tasks. Returns those that are still ending."""
        with self._lock:
            wanted, ending = self._wanted(), []
            for run, task in list(self._tasks.items()):
                if run in wanted and task.ended_at is None:
                    task.update(wanted[run][2])
                    task.notice_stall()
                elif self._end(task):
                    self._ended.append(self._tasks.pop(run))
                    self._host.changed.set()
                else:
                    ending.append(task)
            for run, (name, index, entry) in wanted.items():
                if run not in self._tasks and all(task.name != name for task in ending):
                    self._tasks[run] = self._start(name, index, entry)
            return ending

    def _start(self, name: str, index: int, entry: Entry) -> Task:
        task: Task
        if entry.type == "sink":
            task = SinkTask(self._host, name, index, entry)
        elif entry.tasks[index].part is None:
            task = PlanningTask(self._host, name, index, entry)
        else:
            task = SourceTask(self._host, name, index, entry)
        task.log.info("starting" if entry.target == "RUNNING" else f"is {entry.target.lower()}")
        task.start()
        self._host.changed.set()
        return task

    def _end(self, task: Task) -> bool:
        """Ask a task to end, and return whether it need not be waited for any longer."""
        task.end()
        if task.join(0):
            task.log.info("ended")
            return True
        is_overdue = monotonic() >= (task.ended_at or 0.0) + _GRACE_SECONDS
        if is_overdue:
            task.log.warning("did not end within %g s; its thread is left behind", _GRACE_SECONDS)
        return is_overdue

    def _publish(self, producer: Producer) -> None:
        with self._lock:
            tasks, ended, self._ended = list(self._tasks.values()), self._ended, []
            entries = self._storage.followed_entries() if ended else {}
        running = {(task.name, task.status.id) for task in tasks}
        for task in ended:
            name, run, status = task.name, task.planned.run, task.status
            if (name, status.id) in running:
                continue
            if name in entries and task.planned in entries[name].tasks and without_worker(status):
                self._storage.report(producer, name, run, status, is_last=True)
            else:
                self._storage.withdraw(producer, name, status.id)
        for task in tasks:
            self._storage.report(producer, task.name, task.planned.run, task.status)
        self._next_report = monotonic() + REPORT_SECONDS
        # A task's next owner must publish after this worker.
        try:
            producer.flush(REPORT_SECONDS)
        except (KafkaError, TimeoutError) as error:
            if not self._is_cut_off:
                _log.warning("worker %s cannot publish its state: %s", self._host.id, error)
            self._is_cut_off = True
        else:
            self._is_cut_off = False
