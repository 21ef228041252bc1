"""Carries moves out: a few at a time, throttled, and without leaving anything behind."""

from __future__ import annotations

import time
import warnings
from collections import Counter
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from typing import TYPE_CHECKING, NamedTuple

from pabal import errors
from pabal.balancing.state import replica_sizes
from pabal.balancing.throttles import Throttles
from pabal.descriptions import Reassignment, TopicPartition
from pabal.plurals import counted
from pabal.real_time import backoff, is_true_by, monotonic

if TYPE_CHECKING:
    from pabal.admin import Admin

__all__ = ["Move", "Mover", "Progress", "cancel_running", "elect_preferred"]

_MOST_AT_ONCE = 5  # Partitions that are copied to one broker.
_MEASURING_SECONDS = 1.0
_SLOW_MEASUREMENTS = 5  # In a row, after which a move counts as falling behind.
_ELECTION_SECONDS = 10.0


class Move(NamedTuple):
    """A partition that gets other replicas, or only another preferred leader, which comes first."""

    topic: str
    partition: int
    before: tuple[int, ...]
    after: tuple[int, ...]
    size_bytes: int

    @property
    def adding(self) -> tuple[int, ...]:
        """The brokers that have to copy the partition."""
        return tuple(broker for broker in self.after if broker not in self.before)

    @property
    def copied_bytes(self) -> int:
        """The bytes that all of them copy."""
        return self.size_bytes * len(self.adding)


class Progress(NamedTuple):
    """How far the moves are. The bytes are those at the time of the plan."""

    moved: int
    moves: int
    copied_bytes: int
    total_bytes: int


def cancel_running(admin: Admin, names: Collection[TopicPartition] | None = None) -> int:
    """Cancel the moves that are under way, or those of them that are named; return how many."""
    running = [one for one in admin.list_partition_reassignments() if names is None or one in names]
    changes = [(*name, None) for name in running]
    ended = (errors.NoReassignmentInProgressError.code, errors.UnknownTopicOrPartitionError.code)
    outcomes = admin._core.alter_reassignments(changes, admin._limit(None)) if changes else []
    for topic, index, code, message in outcomes:
        if code not in (0, *ended):
            raise errors.error_class(code)(f"cannot cancel the move of {topic}-{index}: {message}")
    return sum(code == 0 for _, _, code, _ in outcomes)


class Mover:
    """One run of a plan. Moves that are under way already count as its own."""

    def __init__(self, admin: Admin, moves: Collection[Move], throttle: int | None) -> None:
        self._admin = admin
        self._throttle = throttle
        self._throttles = Throttles(admin)
        self._moves = {TopicPartition(move.topic, move.partition): move for move in moves}
        # By the brokers that they go to, so that a busy broker holds up no other move.
        self._waiting: dict[tuple[int, ...], list[TopicPartition]] = {}
        for name, move in reversed(self._moves.items()):
            self._waiting.setdefault(move.adding, []).append(name)
        self._running: dict[TopicPartition, Reassignment] = {}
        self._started: set[TopicPartition] = set()  # By this run.
        self._lags: dict[TopicPartition, tuple[int, int]] = {}  # Bytes, and times without gain.
        self._warned: set[object] = set()

    def run(self, deadline: float, show: Callable[[Progress], object]) -> None:
        """Return when all have ended. After any exception, those under way are cancelled."""
        if self._throttles.take_over():
            self._warn("killed", "an earlier run was killed; its throttles end with this one")
        try:
            self._running = self._admin.list_partition_reassignments()
            self._limit(self._running)
            self._move_all(deadline, show)
        except BaseException:
            # Otherwise they would go on without their throttle.
            cancel_running(self._admin, self._running)
            raise
        finally:
            self._throttles.restore()

    def _move_all(self, deadline: float, show: Callable[[Progress], object]) -> None:
        total_bytes = sum(move.copied_bytes for move in self._moves.values())
        done = Progress(0, len(self._moves), 0, total_bytes)
        partly: Mapping[TopicPartition, int] = {}
        idle_turns, next_measurement = 0, monotonic() + _MEASURING_SECONDS
        while self._running or self._waiting:
            if monotonic() >= deadline:
                left = counted(len(self._running) + sum(map(len, self._waiting.values())), "move")
                raise TimeoutError(f"{left} did not end in time; those under way are cancelled")
            has_started = self._start_more()
            now = self._admin.list_partition_reassignments()
            ended = self._running.keys() - now.keys()
            self._running = {name: move for name, move in now.items() if name in self._running}
            own = [self._moves[name].copied_bytes for name in ended & self._started]
            done = done._replace(
                moved=done.moved + len(own), copied_bytes=done.copied_bytes + sum(own)
            )
            if monotonic() >= next_measurement:
                partly, next_measurement = self._measure(), monotonic() + _MEASURING_SECONDS
            under_way = sum(
                min(partly.get(name, 0), self._moves[name].copied_bytes)
                for name in self._running.keys() & self._started
            )
            show(done._replace(copied_bytes=done.copied_bytes + under_way))
            idle_turns = 0 if has_started or ended else idle_turns + 1
            if idle_turns:
                time.sleep(backoff(idle_turns, 0.002, 0.25))

    def _start_more(self) -> bool:
        incoming = Counter(broker for move in self._running.values() for broker in move.adding)
        chosen: dict[TopicPartition, Reassignment] = {}
        for adding, names in list(self._waiting.items()):
            # A partition that an earlier run moves has to arrive first.
            while names and names[-1] not in self._running:
                if any(incoming[broker] >= _MOST_AT_ONCE for broker in adding):
                    break
                move = self._moves[name := names.pop()]
                chosen[name] = Reassignment((*move.before, *adding), adding, ())
                incoming.update(adding)
                self._started.add(name)
            if not names:
                del self._waiting[adding]
        if not chosen:
            return False
        self._running |= chosen
        topics = {name.topic for name, move in chosen.items() if move.adding}
        self._limit({name: one for name, one in self._running.items() if name.topic in topics})
        changes = [(*name, list(self._moves[name].after)) for name in chosen]
        outcomes = self._admin._core.alter_reassignments(changes, self._admin._limit(None))
        for topic, index, code, message in outcomes:
            if code == errors.UnknownTopicOrPartitionError.code:
                self._warn(topic, f"topic {topic} was deleted, so it does not move")
            elif code:
                raise errors.error_class(code)(f"cannot move {topic}-{index}: {message}")
        return True

    def _limit(self, moves: Mapping[TopicPartition, Reassignment]) -> None:
        if self._throttle is not None:
            self._throttles.limit(
                {name: one for name, one in moves.items() if one.adding}, self._throttle
            )

    def _measure(self) -> dict[TopicPartition, int]:
        """Return the bytes that each running move has copied, and warn of those that cannot end."""
        up = {node.id for node in self._admin.describe_cluster().brokers}
        for name, move in self._running.items():
            for broker in set(move.adding) - up:
                self._warn(broker, f"broker {broker} is down; {name.topic} waits for it")
        sizes = {}
        with suppress(errors.RetriableError, errors.BrokerNotAvailableError):  # It has just died.
            sizes = replica_sizes(self._admin.describe_log_dirs(up))
        copied = {}
        for name, move in self._running.items():
            replicas = sizes.get(name, {})
            copied[name] = sum(replicas.get(broker, 0) for broker in move.adding)
            lag = max(replicas.values(), default=0) * len(move.adding) - copied[name]
            earlier, times = self._lags.get(name, (lag, 0))
            self._lags[name] = (lag, times + 1 if lag > earlier else 0)
            if self._lags[name][1] >= _SLOW_MEASUREMENTS and up.issuperset(move.adding):
                self._warn(
                    name,
                    f"{name.topic}-{name.partition} is written faster than it is copied, so its "
                    "move may never end: raise the throttle",
                )
        return copied

    def _warn(self, subject: object, message: str) -> None:
        if subject not in self._warned:
            self._warned.add(subject)
            warnings.warn(message, RuntimeWarning, stacklevel=2)


def elect_preferred(admin: Admin) -> None:
    """Let the preferred replicas lead, where they are in sync, and wait until brokers know it."""
    admin._core.elect_leaders(False, None, admin._limit(None))

    def is_known() -> bool:
        return all(
            leader == replicas[0] or replicas[0] not in isr
            for topic in admin._core.describe_topics(admin._limit(None))
            for _, leader, _, replicas, isr in topic.partitions
        )

    if not is_true_by(monotonic() + _ELECTION_SECONDS, is_known):
        raise TimeoutError("the preferred replicas have not become the leaders in time")
