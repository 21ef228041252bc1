"""Where the replicas of a cluster are, as plain values, and how that is read from its brokers."""

import math
from collections.abc import Iterable, Mapping
from typing import NamedTuple

from pabal._base.real_time import attempts, monotonic, time_until
from pabal._client import requests
from pabal._client.requests import Client
from pabal._client.requests.sending import UNREACHABLE
from pabal._protocol.descriptions import LogDir
from pabal._protocol.partitions import TopicPartition

__all__ = [
    "BrokerState",
    "ClusterState",
    "Directory",
    "PartitionPlace",
    "await_brokers",
    "outlasting_restarts",
    "read_state",
    "replica_sizes",
]

CORDON = "cordoned.log.dirs"
_RESTART_SECONDS = 10.0


class Directory(NamedTuple):
    """A log directory. ``used_share`` is that of its volume, from 0 to 1."""

    path: str
    replica_count: int = 0
    used_share: float = 0.0
    is_cordoned: bool = False
    has_failed: bool = False


class BrokerState(NamedTuple):
    """A broker. ``disk_bytes`` is 0 if its disk does not limit the moves."""

    id: int
    rack: str | None = None
    is_up: bool = True
    is_cordoned: bool = False
    disk_bytes: int = 0
    used_bytes: int = 0
    directories: tuple[Directory, ...] = ()


class PartitionPlace(NamedTuple):
    """A partition. While it moves, ``replicas`` are those that it will have."""

    replicas: tuple[int, ...]
    leader: int
    size_bytes: int = 0


class ClusterState(NamedTuple):
    """The brokers by id, and all partitions, including those of internal topics."""

    brokers: dict[int, BrokerState]
    partitions: dict[TopicPartition, PartitionPlace]


def outlasting_restarts(admin: Client, deadline: float = math.inf) -> Client:
    """Return a view whose requests wait for a broker. Raise at once if the cluster is down."""
    admin.patient(admin.timeout).metadata([])
    view = admin.unattended()
    view.timeout = min(admin.timeout, max(time_until(deadline), _RESTART_SECONDS))
    return view


def await_brokers(admin: Client, brokers: Iterable[int], deadline: float) -> None:
    """Give brokers that were running a moment to return from a restart."""
    awaited = set(brokers)
    patience = min(_RESTART_SECONDS, time_until(deadline) / 2)
    for _ in attempts(monotonic() + patience, 0.005, 0.25):
        if not awaited or awaited.issubset(requests.cluster.running_brokers(admin)):
            return


def read_state(admin: Client) -> ClusterState:
    """Ask the brokers. One that dies meanwhile, and does not return in time, counts as down."""
    running = set(requests.cluster.running_brokers(admin))
    try:
        return _read_state(admin)
    except UNREACHABLE:
        if running.issubset(requests.cluster.running_brokers(admin)):
            raise
    return _read_state(admin)


def _read_state(admin: Client) -> ClusterState:
    # In this order, a move that ends in between is seen as running.
    moving = requests.replicas.reassignments(admin)
    topics = requests.topics.describe_all(admin)
    nodes = {node.id: node for node in requests.cluster.describe_registered(admin).brokers}
    up = [node.id for node in nodes.values() if not node.is_fenced]
    directories = requests.replicas.log_dirs(admin, up)
    sizes = replica_sizes(directories)
    partitions = {}
    for topic in topics:
        for state in topic.partitions:
            name = TopicPartition(topic.name, state.index)
            removed = moving[name].removing if name in moving else ()
            kept = tuple(one for one in state.replicas if one not in removed)
            partitions[name] = PartitionPlace(
                kept, state.leader, max(sizes.get(name, {}).values(), default=0)
            )
    disks = {broker: _disk(found) for broker, found in directories.items()}
    # Brokers on one machine with equal disks share one, where a move frees what it takes.
    is_shared = len({(nodes[broker].host, total) for broker, (total, _) in disks.items()}) == 1
    brokers = {
        one: BrokerState(one, is_up=False)
        for place in partitions.values()
        for one in place.replicas
    }
    for broker, node in nodes.items():
        disk = (0, 0) if is_shared else disks.get(broker, (0, 0))
        own = _directories(admin, broker, directories[broker]) if broker in directories else ()
        is_cordoned = bool(own) and all(one.is_cordoned for one in own)
        brokers[broker] = BrokerState(broker, node.rack, broker in up, is_cordoned, *disk, own)
    return ClusterState(dict(sorted(brokers.items())), dict(sorted(partitions.items())))


def replica_sizes(
    directories: Mapping[int, tuple[LogDir, ...]],
) -> dict[TopicPartition, dict[int, int]]:
    """The bytes of each partition on each broker."""
    sizes: dict[TopicPartition, dict[int, int]] = {}
    for broker, found in directories.items():
        for directory in found:
            for name, replica in directory.replicas.items():
                if not replica.is_future:
                    sizes.setdefault(name, {})[broker] = replica.size
    return sizes


def _disk(directories: tuple[LogDir, ...]) -> tuple[int, int]:
    """The size of a broker's volumes, and what is used. Equal figures stand for one volume."""
    volumes = {(one.total_bytes or 0, one.usable_bytes or 0) for one in directories}
    return sum(total for total, _ in volumes), sum(total - free for total, free in volumes)


def _directories(admin: Client, broker: int, found: tuple[LogDir, ...]) -> tuple[Directory, ...]:
    entry = requests.configs.describe(admin, "broker", str(broker), [CORDON]).get(CORDON)
    cordoned = {path.strip() for path in ((entry and entry.value) or "").split(",")}
    return tuple(
        Directory(
            one.path,
            sum(not replica.is_future for replica in one.replicas.values()),
            1 - (one.usable_bytes or 0) / one.total_bytes if one.total_bytes else 0.0,
            is_cordoned="*" in cordoned or one.path in cordoned,
            has_failed=one.error is not None,
        )
        for one in found
    )
