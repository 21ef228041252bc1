"""Sends records on a schedule to a real group, whose members sleep for the work of each record.

It knows nothing of the model: partitions come from the brokers, and times from the clock.
"""

import threading
from bisect import bisect_right
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from typing import Any, NamedTuple

from pabal._base.real_time import attempts, monotonic, since_1970
from pabal._client.consuming.consumer import Consumer
from pabal._client.producing.producer import Producer
from pabal.cluster import Cluster
from pabal.errors import GroupIdNotFoundError, PabalError

_NAME = "peak"  # Of the topic and the group.
_TICK_SECONDS = 0.002
_SLEEP_SECONDS = 0.01  # Records with less work share a sleep.
_PATIENCE_SECONDS = 60.0


class Schedule(NamedTuple):
    """Records with the seconds at which they are due, and the seconds of work for each."""

    keys: Sequence[bytes | None]
    values: Sequence[bytes | None]
    due: Sequence[float]
    work: Sequence[float]


class Rehearsal:
    """One run, and what it has measured, in seconds."""

    def __init__(
        self, schedule: Schedule, members: int, assignor: str, show: Callable[[float, str], None]
    ) -> None:
        self.partitions: dict[int, int] = {}  # Of each record that is done, by its index.
        self.work_off = self.longest_wait = 0.0
        self.delay = 0.0  # The most that a member lost while it had records to work on.
        self._ready: set[int] = set()
        self._lock = threading.Lock()  # Guards the fields above.
        self._schedule, self._show = schedule, show
        self._members, self._assignor = members, assignor
        self._ended = threading.Event()
        self._began = 0.0
        # A record's timestamp tells its index, so that its key and value can stay as they are.
        self._first_stamp = round(since_1970() * 1000) - len(schedule.due)

    def run(self, cluster: Cluster, partitions: int, settings: Mapping[str, Any]) -> None:
        """Start the members, and a producer with these settings."""
        cluster.create_topic(_NAME, partitions=partitions)
        with ExitStack() as stack:
            pool = stack.enter_context(ThreadPoolExecutor(self._members, "pabal-replay"))
            stack.callback(self._ended.set)
            consumers = [self._consumer(cluster) for _ in range(self._members)]
            members = [pool.submit(self._serve, consumer) for consumer in consumers]
            producer = stack.enter_context(cluster.producer(linger_ms=0, **settings))
            self._warm_up(cluster, producer, partitions)
            self._send(producer)
            self._await_end()
        for member in members:
            member.result()

    def _consumer(self, cluster: Cluster) -> Consumer:
        return cluster.consumer(
            _NAME,
            group=_NAME,
            auto_offset_reset="earliest",
            enable_auto_commit=False,
            partition_assignment_strategy=self._assignor,
            heartbeat_interval_ms=max(200, 10 * self._members),  # Keeps a large group cheap.
            fetch_max_wait_ms=5000,
            max_poll_records=max(1, int(_SLEEP_SECONDS / max(*self._schedule.work, 1e-6))),
        )

    def _warm_up(self, cluster: Cluster, producer: Producer, partitions: int) -> None:
        """Return when the group is complete, and a first record of each partition has come."""
        group, is_sent = cluster.group(_NAME), False
        for _ in attempts(monotonic() + _PATIENCE_SECONDS, 0.02, 0.2):
            self._show(len(self._ready) / partitions, "starting the group")
            if len(self._ready) == partitions or self._ended.is_set():
                return
            with suppress(GroupIdNotFoundError):
                sizes = [] if is_sent else [len(one.assignment) for one in group.members]
                if len(sizes) == self._members and all(sizes) and sum(sizes) == partitions:
                    for index in range(partitions):
                        producer.send(_NAME, b"", partition=index, timestamp=self._first_stamp - 1)
                    is_sent = True
        raise TimeoutError(f"{self._members} consumers did not start in time: replay fewer")

    def _send(self, producer: Producer) -> None:
        keys, values, due, _ = self._schedule
        stamps = range(self._first_stamp, self._first_stamp + len(due))
        self._began, sent, deliveries = monotonic(), 0, []
        while sent < len(due) and not self._ended.is_set():
            if (at := slice(sent, bisect_right(due, self._now()))).stop > sent:
                deliveries.append(
                    producer.send_many(_NAME, values[at], keys=keys[at], timestamps=stamps[at])
                )
                sent = at.stop
            self._pause(_TICK_SECONDS)
        for delivery in deliveries:
            delivery.result()

    def _await_end(self) -> None:
        due, work = self._schedule.due, max(self._schedule.work)
        while not self._pause(0.1):
            if self._now() > max(due[-1], self.work_off) + work + _PATIENCE_SECONDS:
                raise TimeoutError(
                    f"the replay stalled after {len(self.partitions):,} of {len(due):,} records"
                )

    def _pause(self, seconds: float) -> bool:
        self._show(len(self.partitions) / len(self._schedule.due), "working off the peak")
        return self._ended.wait(seconds)

    def _now(self) -> float:
        return monotonic() - self._began

    def _serve(self, consumer: Consumer) -> None:
        try:
            with consumer:
                self._work(consumer)
        finally:
            self._ended.set()

    def _work(self, consumer: Consumer) -> None:
        due, work = self._schedule.due, self._schedule.work
        finished = overslept = stalled = 0.0
        while not self._ended.is_set():
            # After the end, a member gets the records of those that leave.
            if not (records := consumer.poll(0.25)) or self._ended.is_set():
                continue
            received = self._now()
            indexes = [record.timestamp - self._first_stamp for record in records]
            if indexes[0] < 0:
                with self._lock:
                    if self._ready & (arrived := {record.partition for record in records}):
                        raise PabalError("the group rebalanced during the replay: run it again")
                    self._ready |= arrived
                continue
            if (first_due := due[min(indexes)]) > finished:  # The member was idle.
                finished, overslept, stalled = first_due, 0.0, 0.0
            stalled += received - finished
            # A busy machine wakes a thread late, which must not make the work longer than stated.
            until = max(received - overslept, first_due) + sum(work[index] for index in indexes)
            self._ended.wait(until - received)
            finished = self._now()
            overslept = finished - until
            with self._lock:
                self.partitions.update(
                    zip(indexes, (one.partition for one in records), strict=True)
                )
                self.work_off = max(self.work_off, finished)
                self.longest_wait = max(self.longest_wait, finished - due[indexes[-1]])
                self.delay = max(self.delay, stalled + overslept)
                if len(self.partitions) == len(due):
                    self._ended.set()
