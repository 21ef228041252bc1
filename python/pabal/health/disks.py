"""The log directories of the brokers, and the sizes of the replicas in them."""

from __future__ import annotations

from dataclasses import dataclass, field
from functools import cached_property
from typing import TYPE_CHECKING

from pabal import errors
from pabal.admin_batches import Brokers
from pabal.admin_requests import Message
from pabal.arguments import LOG_END
from pabal.balancing.state import replica_sizes
from pabal.descriptions import LogDir, ReplicaSize, TopicPartition
from pabal.health.layout import Layout, brokers_of

if TYPE_CHECKING:
    from pabal.admin import Admin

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


def read_disks(admin: Admin, layout: Layout, timeout: float) -> Disks:
    """Ask all running brokers, and wait ``timeout`` seconds for one that is silent.

    Examples
    --------
    >>> from pabal.health.layout import read_layout
    >>> admin.create_topic("orders")
    >>> read_disks(admin, read_layout(admin, 5), 5).sizes["orders", 0]
    {0: 0}
    """
    directories = {}
    unknown = {one.id: f"broker {one.id} is down" for one in layout.brokers if one.is_fenced}
    brokers = brokers_of(admin, timeout)
    if refusal := brokers.refusal("the cluster"):
        return Disks({}, unknown | dict.fromkeys(layout.running, str(refusal)))
    requests: dict[int, Message] = {one: {"topics": None} for one in layout.running}
    stored: set[str] = set()
    for broker, answer in brokers.ask_each("DescribeLogDirs", requests):
        if isinstance(answer, errors.KafkaError):
            unknown[broker] = str(answer)
        elif not answer["results"]:  # How Kafka before 3.2 refuses.
            unknown[broker] = "not authorized for DESCRIBE on the cluster"
        else:
            directories[broker] = tuple(map(_directory, answer["results"]))
            stored.update(topic["name"] for one in answer["results"] for topic in one["topics"])
    return Disks(directories, unknown, _hidden(brokers, layout, stored - layout.topics.keys()))


def _hidden(brokers: Brokers, layout: Layout, names: set[str]) -> dict[str, str]:
    """Tells topics that are refused from those that were just created or deleted."""
    answering = [one for one in layout.running if one not in brokers.silent]
    if not names or not answering:
        return {}
    _, failures = brokers.offsets({TopicPartition(one, 0): answering[0] for one in names}, LOG_END)
    return {
        place.topic: str(error)
        for place, error in sorted(failures.items())
        if isinstance(error, errors.TopicAuthorizationFailedError)
    }


def _directory(result: Message) -> LogDir:
    code = result["errorCode"]
    total, usable = result.get("totalBytes", -1), result.get("usableBytes", -1)
    replicas = {
        TopicPartition(topic["name"], one["partitionIndex"]): ReplicaSize(
            one["partitionSize"], one["offsetLag"], one["isFutureKey"]
        )
        for topic in result["topics"]
        for one in topic["partitions"]
    }
    return LogDir(
        result["logDir"],
        errors.error_class(code)(None) if code else None,
        None if total < 0 else total,
        None if usable < 0 else usable,
        replicas,
    )
