"""Carries moves out: a few at a time, throttled, and without leaving anything behind."""

import time
import warnings
from collections import Counter, deque
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from typing import NamedTuple

from pabal import errors
from pabal._base.display import size_text
from pabal._base.plurals import counted
from pabal._base.real_time import attempts, backoff, is_true_by, monotonic
from pabal._client import requests
from pabal._client.requests import Client
from pabal._protocol.descriptions import Reassignment
from pabal._protocol.partitions import TopicPartition
from pabal.admin._balancing.state import await_brokers, replica_sizes
from pabal.admin._balancing.throttles import Throttles

__all__ = ["Move", "Mover", "Progress", "cancel_running", "elect_preferred"]

_MOST_AT_ONCE = 5  # Partitions that are copied to one broker.
_MEASURING_SECONDS = 1.0
_FAST_MEASUREMENTS = 5  # In a row, after which the moves count as falling behind.
_SETTLING_SECONDS = 10.0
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


def cancel_running(admin: Client, names: Collection[TopicPartition] | None = None) -> int:
    """Cancel the moves that are under way, or those of them that are named; return how many."""
    moves = requests.replicas.reassignments(admin)
    running = [one for one in moves if names is None or one in names]
    failures = requests.replicas.reassign(admin, dict.fromkeys(running))
    ended = (errors.NoReassignmentInProgressError, errors.UnknownTopicOrPartitionError)
    for (topic, index), error in failures.items():
        if not isinstance(error, ended):
            raise type(error)(f"cannot cancel the move of {topic}-{index}: {error}")
    return len(running) - len(failures)


class Mover:
    """One run of a plan. It throttles the moves that are under way already, and waits for them."""

    def __init__(self, admin: Client, moves: Collection[Move], throttle: int | None) -> None:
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
        self._sizes: dict[TopicPartition, int] = {}  # At the last measurement.
        self._fast_measurements = 0
        self._warned: set[object] = set()

    def run(
        self, deadline: float, show: Callable[[Progress], object], impatient: Client | None = None
    ) -> None:
        """Return when all moves have ended.

        After any exception, this run's moves are cancelled through ``impatient``, a client that
        does not wait for brokers to restart.
        """
        cleaner = self._admin
        is_heir = self._throttles.take_over()
        if is_heir:
            self._warn("killed", "an earlier run was killed; all throttle rates end with this one")
        if self._throttle is None:
            self._throttles.restore()
        try:
            self._running = self._under_way()
            self._limit(self._running)
            self._move_all(deadline, show)
            moves = self._moves.values()
            involved = {broker for move in moves for broker in (*move.before, *move.after)}
            await_brokers(self._admin, involved & self._throttles.limited, deadline)
        except BaseException:
            cleaner = impatient or self._admin
            # Otherwise they would go on without their throttle.
            cancel_running(cleaner, self._running if is_heir else self._started)
            raise
        finally:
            self._throttles.restore(cleaner)

    def _under_way(self) -> dict[TopicPartition, Reassignment]:
        """The earlier moves, except those that can end only when a broker returns."""
        up = set(requests.cluster.running_brokers(self._admin))
        return {
            name: move
            for name, move in requests.replicas.reassignments(self._admin).items()
            if name in self._moves or _awaited(move) <= up
        }

    def _move_all(self, deadline: float, show: Callable[[Progress], object]) -> None:
        total_bytes = sum(move.copied_bytes for move in self._moves.values())
        done = Progress(0, len(self._moves), 0, total_bytes)
        partly: Mapping[TopicPartition, int] = {}
        idle_turns, measured = 0, monotonic()
        while self._running or self._waiting:
            if monotonic() >= deadline:
                left = counted(len(self._running) + sum(map(len, self._waiting.values())), "move")
                raise TimeoutError(f"{left} did not end in time; those under way are cancelled")
            has_started = self._start_more()
            now = requests.replicas.reassignments(self._admin)
            ended = self._running.keys() - now.keys()
            self._running = {name: move for name, move in now.items() if name in self._running}
            own = {name: self._moves[name] for name in ended & self._started}
            self._expect({name: move.after for name, move in own.items()})
            copied = done.copied_bytes + sum(move.copied_bytes for move in own.values())
            done = done._replace(moved=done.moved + len(own), copied_bytes=copied)
            if monotonic() >= measured + _MEASURING_SECONDS:
                partly, measured = self._measure(monotonic() - measured), monotonic()
            under_way = sum(
                min(partly.get(name, 0), self._moves[name].copied_bytes)
                for name in self._running.keys() & self._started
            )
            show(done._replace(copied_bytes=copied + under_way))
            idle_turns = 0 if has_started or ended else idle_turns + 1
            if idle_turns:
                time.sleep(backoff(idle_turns, 0.002, 0.25))

    def _next_moves(self) -> list[TopicPartition]:
        """Take waiting moves, one for each set of brokers in turn, until these are busy."""
        incoming = Counter(
            broker
            for name, move in self._running.items()
            if name in self._started or name not in self._moves  # The others get a new target.
            for broker in move.adding
        )
        chosen = []
        turns = deque(self._waiting)
        while turns:
            adding = turns.popleft()
            if all(incoming[broker] < _MOST_AT_ONCE for broker in adding):
                names = self._waiting.pop(adding)
                chosen.append(names.pop())
                incoming.update(adding)
                if names:
                    self._waiting[adding] = names
                    turns.append(adding)
        return chosen

    def _start_more(self) -> bool:
        chosen = {name: self._moves[name] for name in self._next_moves()}
        if not chosen:
            return False
        self._expect(
            {name: one.before for name, one in chosen.items() if name not in self._running}
        )
        for name, move in chosen.items():
            earlier = self._running[name].adding if name in self._running else ()
            adding = (*move.adding, *(one for one in earlier if one in move.after))
            removing = tuple(one for one in move.before if one not in move.after)
            self._running[name] = Reassignment((*move.before, *move.adding), adding, removing)
        self._started.update(chosen)
        topics = {name.topic for name in chosen if self._running[name].adding}
        self._limit({name: one for name, one in self._running.items() if name.topic in topics})
        changes = {name: move.after for name, move in chosen.items()}
        for (topic, index), error in requests.replicas.reassign(self._admin, changes).items():
            if not isinstance(error, errors.UnknownTopicOrPartitionError):
                raise type(error)(f"cannot move {topic}-{index}: {error}")
            self._warn(topic, f"topic {topic} was deleted, so it does not move")
        return True

    def _expect(self, replicas: Mapping[TopicPartition, tuple[int, ...]]) -> None:
        """Wait until a broker knows that partitions have these replicas, unless they are gone."""
        other = list(replicas)
        for _ in attempts(monotonic() + _SETTLING_SECONDS, 0.002, 0.25):
            found = {}
            for topic in {name.topic for name in other}:
                with suppress(errors.UnknownTopicOrPartitionError):
                    for one in requests.topics.describe(self._admin, topic).partitions:
                        found[topic, one.index] = one.replicas
            other = [name for name in other if found.get(name, replicas[name]) != replicas[name]]
            if not other:
                return
        raise errors.PabalError(
            f"somebody else has changed {other[0].topic}-{other[0].partition}, or cancelled its "
            "move: plan again"
        )

    def _limit(self, moves: Mapping[TopicPartition, Reassignment]) -> None:
        if self._throttle is not None:
            self._throttles.limit(
                {name: one for name, one in moves.items() if one.adding}, self._throttle
            )

    def _measure(self, seconds: float) -> dict[TopicPartition, int]:
        """Return the bytes that each running move has copied, and warn of those that cannot end."""
        up = set(requests.cluster.running_brokers(self._admin))
        for name, move in self._running.items():
            for broker in _awaited(move) - up:
                self._warn(broker, f"broker {broker} is down; {name.topic} waits for it")
        replicas = {}
        with suppress(errors.RetriableError, errors.BrokerNotAvailableError):  # It has just died.
            impatient = self._admin.without_retries(self._admin.timeout)
            replicas = replica_sizes(requests.replicas.log_dirs(impatient, up))
        sizes = {name: max(replicas[name].values()) for name in self._running if name in replicas}
        written: Counter[int] = Counter()  # By the broker that has to copy it.
        for name in sizes.keys() & self._sizes.keys():
            written.update(
                dict.fromkeys(self._running[name].adding, sizes[name] - self._sizes[name])
            )
        self._sizes = sizes
        rate = round(max(written.values(), default=0) / seconds)
        is_too_fast = self._throttle is not None and rate >= self._throttle
        self._fast_measurements = self._fast_measurements + 1 if is_too_fast else 0
        if self._fast_measurements >= _FAST_MEASUREMENTS:
            self._warn(
                "rate",
                f"the moving partitions are written at {size_text(rate)}/s, faster than they may "
                "be copied, so the moves may never end: raise the throttle",
            )
        return {
            name: sum(replicas[name].get(broker, 0) for broker in self._running[name].adding)
            for name in sizes
        }

    def _warn(self, subject: object, message: str) -> None:
        if subject not in self._warned:
            self._warned.add(subject)
            warnings.warn(message, RuntimeWarning, stacklevel=2)


def _awaited(move: Reassignment) -> set[int]:
    """The brokers that have to be in sync for a move to end."""
    return {*move.replicas} - {*move.removing}


def elect_preferred(admin: Client, partitions: Collection[TopicPartition]) -> None:
    """Let the preferred replicas lead, where they are in sync, and wait until brokers know it."""
    if not partitions:
        return
    requests.replicas.elect_leaders(admin, partitions)

    def is_known() -> bool:
        return all(
            one.leader == one.replicas[0] or one.replicas[0] not in one.isr
            for topic in requests.topics.describe_all(admin)
            for one in topic.partitions
            if (topic.name, one.index) in partitions
        )

    if not is_true_by(monotonic() + _ELECTION_SECONDS, is_known):
        raise TimeoutError("the preferred replicas have not become the leaders in time")
