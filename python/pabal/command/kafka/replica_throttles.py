"""The settings with which ``kafka-reassign-partitions`` limits the rate of its moves (KIP-73)."""

from __future__ import annotations

import sys
from collections.abc import Iterable, Mapping
from contextlib import suppress

from pabal import _core
from pabal.balancing.throttles import LISTS, RATES
from pabal.command.kafka import java
from pabal.command.kafka.tool import UNREACHABLE, Partition
from pabal.command.terminal import printable
from pabal.errors import PabalError, UnknownTopicOrPartitionError, UnsupportedVersionError
from pabal.properties import CONFIG_RESOURCES, ConfigOperation

__all__ = ["clear_throttles", "set_directory_throttle", "set_throttles"]

_Assignment = Mapping[Partition, list[int]]
_Settings = Mapping[str, str | None]
_DIRECTORY_RATE = "replica.alter.log.dirs.io.max.bytes.per.second"
_LEADERS, _FOLLOWERS = LISTS


def set_throttles(
    admin: _core.Admin, sources: _Assignment, targets: _Assignment, rate: int, limit: float
) -> None:
    """Limit the copying from ``sources`` to ``targets`` to ``rate`` bytes per second."""
    topics: dict[str, dict[str, list[str]]] = {}
    for (topic, index), old in sources.items():
        lists = topics.setdefault(topic, {_LEADERS: [], _FOLLOWERS: []})
        lists[_LEADERS] += [f"{index}:{broker}" for broker in old]
        lists[_FOLLOWERS] += [f"{index}:{one}" for one in targets[topic, index] if one not in old]
    for topic, lists in topics.items():
        settings = {name: ",".join(sorted(replicas)) for name, replicas in lists.items()}
        _alter(admin, "topic", topic, settings, limit)
    brokers = set().union(*sources.values(), *targets.values())
    down = _alter_brokers(admin, brokers, dict.fromkeys(RATES, str(rate)), limit)
    print(f"The inter-broker throttle limit was set to {rate} B/s")
    _warn(down, "to throttle it, repeat the command with --additional when it is back")


def set_directory_throttle(admin: _core.Admin, brokers: set[int], rate: int, limit: float) -> None:
    """Limit the copying between the log directories of each broker to ``rate`` bytes per second."""
    down = _alter_brokers(admin, brokers, {_DIRECTORY_RATE: str(rate)}, limit)
    print(f"The replica-alter-dir throttle limit was set to {rate} B/s")
    _warn(down, "to throttle it, repeat the command with --additional when it is back")


def clear_throttles(admin: _core.Admin, plan: _Assignment, limit: float) -> None:
    """Remove the throttles of all brokers, and those of the topics in ``plan``."""
    brokers = _brokers(admin, limit).union(*plan.values())
    with suppress(UnsupportedVersionError):  # Kafka lists fenced brokers since 4.0 (KIP-1073).
        brokers |= _brokers(admin, limit, fenced=True)
    down = _alter_brokers(admin, brokers, dict.fromkeys((*RATES, _DIRECTORY_RATE)), limit)
    _print_clearing("broker", [str(broker) for broker in sorted(brokers - down)])
    topics = java.hash_order(topic for topic, _ in java.hash_order(plan))
    _print_clearing("topic", topics)
    missing = []
    for topic in topics:
        try:
            _alter(admin, "topic", topic, dict.fromkeys((_LEADERS, _FOLLOWERS)), limit)
        except UnknownTopicOrPartitionError:
            missing.append(topic)
    _warn(down, "to clear its throttle, run --verify when it is back")
    if missing:
        raise PabalError(f"there is no topic {missing[0]}; the other throttles were cleared")


def _alter_brokers(
    admin: _core.Admin, brokers: set[int], settings: _Settings, limit: float
) -> set[int]:
    """Changes the running brokers and returns the others: a broker checks its own settings."""
    down = brokers - _brokers(admin, limit)
    for broker in sorted(brokers - down):
        try:
            _alter(admin, "broker", str(broker), settings, limit)
        except UNREACHABLE:  # A broker that crashed is listed until its session ends.
            down.add(broker)
    return down


def _brokers(admin: _core.Admin, limit: float, *, fenced: bool = False) -> set[int]:
    return {broker for broker, *_ in admin.describe_cluster(fenced, limit)[2]}


def _alter(admin: _core.Admin, kind: str, name: str, settings: _Settings, limit: float) -> None:
    changes = [ConfigOperation.change(*setting) for setting in settings.items()]
    admin.alter_configs(CONFIG_RESOURCES[kind], name, changes, limit)


def _print_clearing(kind: str, names: list[str]) -> None:
    plural = "" if len(names) == 1 else "s"
    print(printable(f"Clearing {kind}-level throttles on {kind}{plural} {','.join(names)}"))


def _warn(down: Iterable[int], way_out: str) -> None:
    for broker in sorted(down):
        print(
            f"Warning: broker {broker} is down or unreachable and was left out; {way_out}.",
            file=sys.stderr,
        )
