"""The settings with which ``kafka-reassign-partitions`` limits the rate of its moves (KIP-73)."""

import sys
from collections.abc import Iterable, Mapping

from pabal._cli.kafka import java
from pabal._cli.terminal import printable
from pabal._client import requests
from pabal._client.requests import Client
from pabal._client.requests.sending import UNREACHABLE
from pabal._protocol.partitions import TopicPartition
from pabal.admin._balancing.throttles import LISTS, RATES
from pabal.errors import PabalError, UnknownTopicOrPartitionError

__all__ = ["clear_throttles", "set_directory_throttle", "set_throttles"]

_Assignment = Mapping[TopicPartition, list[int]]
_Settings = Mapping[str, str | None]
_DIRECTORY_RATE = "replica.alter.log.dirs.io.max.bytes.per.second"
_LEADERS, _FOLLOWERS = LISTS


def set_throttles(admin: Client, sources: _Assignment, targets: _Assignment, rate: int) -> None:
    """Limit the copying from ``sources`` to ``targets`` to ``rate`` bytes per second."""
    topics: dict[str, dict[str, list[str]]] = {}
    for partition, old in sources.items():
        topic, index = partition
        lists = topics.setdefault(topic, {_LEADERS: [], _FOLLOWERS: []})
        lists[_LEADERS] += [f"{index}:{broker}" for broker in old]
        lists[_FOLLOWERS] += [f"{index}:{one}" for one in targets[partition] if one not in old]
    for topic, lists in topics.items():
        settings = {name: ",".join(sorted(replicas)) for name, replicas in lists.items()}
        requests.configs.alter(admin, "topic", topic, settings)
    brokers = set().union(*sources.values(), *targets.values())
    down = _alter_brokers(admin, brokers, dict.fromkeys(RATES, str(rate)))
    print(f"The inter-broker throttle limit was set to {rate} B/s")
    _warn(down, "to throttle it, repeat the command with --additional when it is back")


def set_directory_throttle(admin: Client, brokers: set[int], rate: int) -> None:
    """Limit the copying between the log directories of each broker to ``rate`` bytes per second."""
    down = _alter_brokers(admin, brokers, {_DIRECTORY_RATE: str(rate)})
    print(f"The replica-alter-dir throttle limit was set to {rate} B/s")
    _warn(down, "to throttle it, repeat the command with --additional when it is back")


def clear_throttles(admin: Client, plan: _Assignment) -> None:
    """Remove the throttles of all brokers, and those of the topics in ``plan``."""
    registered = requests.cluster.describe_registered(admin).brokers
    brokers = {one.id for one in registered}.union(*plan.values())
    down = _alter_brokers(admin, brokers, dict.fromkeys((*RATES, _DIRECTORY_RATE)))
    _print_clearing("broker", [str(broker) for broker in sorted(brokers - down)])
    topics = java.hash_order(topic for topic, _ in java.hash_order(plan))
    _print_clearing("topic", topics)
    missing = []
    for topic in topics:
        try:
            requests.configs.alter(admin, "topic", topic, dict.fromkeys((_LEADERS, _FOLLOWERS)))
        except UnknownTopicOrPartitionError:
            missing.append(topic)
    _warn(down, "to clear its throttle, run --verify when it is back")
    if missing:
        raise PabalError(f"there is no topic {missing[0]}; the other throttles were cleared")


def _alter_brokers(admin: Client, brokers: set[int], settings: _Settings) -> set[int]:
    """Changes the running brokers and returns the others: a broker checks its own settings."""
    running = sorted(brokers.intersection(requests.cluster.running_brokers(admin)))
    results = requests.configs.alter_each(admin, "broker", {str(one): settings for one in running})
    # A broker that crashed is listed until its session ends.
    return brokers - set(map(int, results.all(*UNREACHABLE)))


def _print_clearing(kind: str, names: list[str]) -> None:
    plural = "" if len(names) == 1 else "s"
    print(printable(f"Clearing {kind}-level throttles on {kind}{plural} {','.join(names)}"))


def _warn(down: Iterable[int], way_out: str) -> None:
    for broker in sorted(down):
        print(
            f"Warning: broker {broker} is down or unreachable and was left out; {way_out}.",
            file=sys.stderr,
        )
