"""The log directories of the brokers, and what the replicas in them hold."""

from dataclasses import dataclass, field
from functools import cached_property

from pabal import errors
from pabal._base.arguments import LOG_END
from pabal._client import requests
from pabal._client.requests import Client
from pabal._health.layout import Layout, monitor
from pabal._protocol.descriptions import LogDir, ReplicaLog
from pabal._protocol.partitions import TopicPartition
from pabal.admin._balancing.state import replica_sizes
lazy from pabal.admin._admin import Admin

__all__ = ["Disks", "read_disks"]


@dataclass(frozen=True)
class Disks:
    """What the brokers store.

    Attributes
    ----------
    directories : dict of int to tuple of LogDir
        For each broker that has answered.
    unknown : dict of int to str
        The reason for each other broker, including the fenced ones.
    hidden : dict of str to str
        The reason for each topic that has replicas, but that this user may not see.
    """

    directories: dict[int, tuple[LogDir, ...]]
    unknown: dict[int, str]
    hidden: dict[str, str] = field(default_factory=dict)

    @cached_property
    def sizes(self) -> dict[TopicPartition, dict[int, int]]:
        """The bytes of each partition on each broker."""
        return replica_sizes(self.directories)

    @cached_property
    def logs(self) -> dict[TopicPartition, dict[int, ReplicaLog]]:
        """The log of each partition on each broker that reports it."""
        logs: dict[TopicPartition, dict[int, ReplicaLog]] = {}
        for broker, directories in self.directories.items():
            for directory in directories:
                for partition, log in directory.logs.items():
                    logs.setdefault(partition, {})[broker] = log
        return logs


def read_disks(admin: Admin, layout: Layout, timeout: float) -> Disks:
    """Ask all running brokers, and wait ``timeout`` seconds for one that is silent.

    Examples
    --------
    >>> from pabal._health.layout import read_layout
    >>> admin.create_topic("orders")
    >>> read_disks(admin, read_layout(admin, 5), 5).sizes["orders", 0]
    {0: 0}
    """
    client = monitor(admin, timeout)
    results = requests.replicas.log_dirs_of_each(client, layout.running, with_logs=True)
    fenced = (node.id for node in layout.brokers if node.is_fenced)
    unknown = {broker: f"broker {broker} is {layout.outages[broker]}" for broker in fenced}
    unknown |= {broker: str(error) for broker, error in results.errors.items()}
    stored = {topic for own in results.found.values() for one in own for topic, _ in one.replicas}
    if not (unlisted := stored - layout.topics.keys()):
        return Disks(results.found, unknown)
    return Disks(results.found, unknown, _hidden(client, min(results.found), unlisted))


def _hidden(client: Client, broker: int, names: set[str]) -> dict[str, str]:
    """Tells topics that are refused from those that were just created or deleted."""
    asked = {TopicPartition(one, 0): broker for one in names}
    failures = requests.offsets.at(client, asked, LOG_END, leaders=asked).errors
    return {
        place.topic: str(error)
        for place, error in sorted(failures.items())
        if isinstance(error, errors.TopicAuthorizationFailedError)
    }
