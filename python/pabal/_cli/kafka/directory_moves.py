"""The part of ``kafka-reassign-partitions`` that moves replicas between log directories."""

from collections.abc import Iterable, Mapping
from typing import NamedTuple

from pabal._base import real_time
from pabal._cli.terminal import printable
from pabal._client import requests
from pabal._client.requests import Client
from pabal._client.requests.replicas import Replica
from pabal._client.requests.sending import UNREACHABLE
from pabal._protocol.descriptions import LogDir
from pabal.errors import PabalError, ReplicaNotAvailableError, UnknownTopicOrPartitionError

__all__ = [
    "announce_directories",
    "cancel_moves",
    "check_directories",
    "current_directories",
    "start_moves",
    "verify_moves",
]

_Directories = Mapping[int, tuple[LogDir, ...]]  # By broker.
_PAUSE_SECONDS = 0.05
# The errors of a broker that has not yet learned of its new replica.
_TOO_EARLY = (ReplicaNotAvailableError, UnknownTopicOrPartitionError)


class _Places(NamedTuple):
    current: dict[Replica, str]
    future: dict[Replica, str]


def current_directories(admin: Client, brokers: Iterable[int]) -> dict[Replica, str]:
    """Where the replicas lie on those of the brokers that answer and have several directories."""
    found = requests.replicas.log_dirs_of_each(admin, brokers).all(*UNREACHABLE)
    return _places({broker: own for broker, own in found.items() if len(own) > 1}).current


def check_directories(admin: Client, targets: Mapping[Replica, str]) -> None:
    """Raise `PabalError` if a broker lacks a directory, before anything is changed."""
    known = _described(admin, targets)
    for (_, _, broker), path in targets.items():
        if all(one.path != path for one in known[broker]):
            paths = ", ".join(one.path for one in known[broker])
            raise PabalError(f"broker {broker} has no log directory {path}; it has {paths}")


def announce_directories(admin: Client, targets: Mapping[Replica, str]) -> None:
    """Tell brokers where to put the replicas that they are about to get."""
    _check(requests.replicas.move_to_directories(admin, targets).values())


def start_moves(admin: Client, targets: Mapping[Replica, str]) -> None:
    """Start the moves, and wait for replicas that a reassignment is just adding."""
    pending = dict(targets)
    deadline = real_time.monotonic() + admin.timeout
    for _ in real_time.attempts(deadline, _PAUSE_SECONDS, 10 * _PAUSE_SECONDS):
        failures = requests.replicas.move_to_directories(admin, pending)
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


def verify_moves(admin: Client, targets: Mapping[Replica, str]) -> bool:
    """Print the state of each move, and return whether one is still in progress."""
    places = _places(_described(admin, targets))
    lines = [_state(one, targets[one], places) for one in sorted(targets, key=_by_broker)]
    print("\n".join(map(printable, lines)))
    return any(replica in places.future for replica in targets)


def cancel_moves(admin: Client, targets: Mapping[Replica, str]) -> None:
    """Leave the replicas that are being moved where they are."""
    current, future = _places(_described(admin, targets))
    if active := {one: current[one] for one in targets if one in future and one in current}:
        start_moves(admin, active)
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


def _described(admin: Client, replicas: Iterable[Replica]) -> _Directories:
    return requests.replicas.log_dirs(admin, sorted({broker for *_, broker in replicas}))


def _places(directories: _Directories) -> _Places:
    places = _Places({}, {})
    for broker, own in directories.items():
        for directory in own:
            for (topic, index), replica in directory.replicas.items():
                paths = places.future if replica.is_future else places.current
                paths[topic, index, broker] = directory.path
    return places


def _by_broker(replica: Replica) -> tuple[int, Replica]:
    return replica[2], replica


def _name(replica: Replica) -> str:
    return "-".join(map(str, replica))
