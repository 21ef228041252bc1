"""The part of ``kafka-reassign-partitions`` that moves replicas between log directories."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import NamedTuple

from pabal import _core, real_time
from pabal.command.kafka.tool import UNREACHABLE
from pabal.command.terminal import printable
from pabal.errors import PabalError, ReplicaNotAvailableError, UnknownTopicOrPartitionError
from pabal.replica_directories import Replica, request_moves

__all__ = [
    "announce_directories",
    "cancel_moves",
    "check_directories",
    "current_directories",
    "start_moves",
    "verify_moves",
]

# Broker, path, error, total and usable bytes, replicas.
_Directory = tuple[int, str, int, int, int, list[tuple[str, int, int, int, bool]]]
_PAUSE_SECONDS = 0.05
# The errors of a broker that has not yet learned of its new replica.
_TOO_EARLY = (ReplicaNotAvailableError, UnknownTopicOrPartitionError)


class _Places(NamedTuple):
    current: dict[Replica, str]
    future: dict[Replica, str]


def current_directories(
    admin: _core.Admin, brokers: Iterable[int], limit: float
) -> dict[Replica, str]:
    """Where the replicas lie on those of the brokers that answer and have several directories."""
    found: dict[Replica, str] = {}
    for broker in sorted(brokers):
        with suppress(*UNREACHABLE):
            if len(directories := admin.describe_log_dirs([broker], limit)) > 1:
                found |= _places(directories).current
    return found


def check_directories(admin: _core.Admin, targets: Mapping[Replica, str], limit: float) -> None:
    """Raise `PabalError` if a broker lacks a directory, before anything is changed."""
    known = [(broker, path) for broker, path, *_ in _described(admin, targets, limit)]
    for (_, _, broker), path in targets.items():
        if (broker, path) not in known:
            paths = ", ".join(other for owner, other in known if owner == broker)
            raise PabalError(f"broker {broker} has no log directory {path}; it has {paths}")


def announce_directories(admin: _core.Admin, targets: Mapping[Replica, str], limit: float) -> None:
    """Tell brokers where to put the replicas that they are about to get."""
    _check(request_moves(admin, targets, limit).values())


def start_moves(admin: _core.Admin, targets: Mapping[Replica, str], limit: float) -> None:
    """Start the moves, and wait for replicas that a reassignment is just adding."""
    pending = dict(targets)
    deadline = real_time.monotonic() + limit
    for _ in real_time.attempts(deadline, _PAUSE_SECONDS, 10 * _PAUSE_SECONDS):
        failures = request_moves(admin, pending, limit)
        for topic, index, broker in sorted(pending.keys() - failures.keys(), key=_by_broker):
            path = pending.pop((topic, index, broker))
            line = (
                f"moving log directory to {path} for replica {topic}-{index} with broker {broker}"
            )
            print(printable(f"Successfully started {line} "))
        _check(failures.values())
        if not pending:
            return
    names = ",".join(map(_name, sorted(pending, key=_by_broker)))
    raise PabalError(f"Timed out before log directory moves could be started for: {names}")


def verify_moves(admin: _core.Admin, targets: Mapping[Replica, str], limit: float) -> bool:
    """Print the state of each move, and return whether one is still in progress."""
    places = _places(_described(admin, targets, limit))
    lines = [_state(one, targets[one], places) for one in sorted(targets, key=_by_broker)]
    print("\n".join(map(printable, lines)))
    return any(replica in places.future for replica in targets)


def cancel_moves(admin: _core.Admin, targets: Mapping[Replica, str], limit: float) -> None:
    """Leave the replicas that are being moved where they are."""
    current, future = _places(_described(admin, targets, limit))
    if active := {one: current[one] for one in targets if one in future and one in current}:
        start_moves(admin, active, limit)
    else:
        # Kafka's tool does not end the line either.
        print("None of the specified partition moves are active.", end="")


def _check(failures: Iterable[PabalError]) -> None:
    for failure in failures:
        if not isinstance(failure, _TOO_EARLY):
            raise failure


def _state(replica: Replica, target: str, places: _Places) -> str:
    topic, index, broker = replica
    partition = f"Partition {topic}-{index}"
    current, future = places.current.get(replica), places.future.get(replica)
    if current is None:
        return (
            f"{partition} is not found in any live log dir on broker {broker}. "
            "There is likely an offline log directory on the broker."
        )
    if future == target:
        return f"Reassignment of replica {_name(replica)} is still in progress."
    if future is not None:
        return (
            f"{partition} on broker {broker} is being moved to log dir {future} "
            f"instead of {target}."
        )
    if current == target:
        return f"Reassignment of replica {_name(replica)} completed successfully."
    return f"{partition} on broker {broker} is not being moved from log dir {current} to {target}."


def _described(admin: _core.Admin, replicas: Iterable[Replica], limit: float) -> list[_Directory]:
    brokers = sorted({broker for *_, broker in replicas})
    return admin.describe_log_dirs(brokers, limit) if brokers else []


def _places(directories: Iterable[_Directory]) -> _Places:
    places = _Places({}, {})
    for broker, path, _, _, _, replicas in directories:
        for topic, index, _, _, is_future in replicas:
            (places.future if is_future else places.current)[topic, index, broker] = path
    return places


def _by_broker(replica: Replica) -> tuple[int, Replica]:
    return replica[2], replica


def _name(replica: Replica) -> str:
    return "-".join(map(str, replica))
