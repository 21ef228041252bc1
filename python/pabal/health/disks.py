"""The log directories of the brokers, and the sizes of the replicas in them."""

from __future__ import annotations

from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING

from pabal import errors
from pabal.admin_requests import Message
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
    """

    directories: dict[int, tuple[LogDir, ...]]
    unknown: dict[int, str]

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
    requests: dict[int, Message] = {one: {"topics": None} for one in layout.running}
    for broker, answer in brokers_of(admin, timeout).ask_each("DescribeLogDirs", requests):
        if isinstance(answer, errors.KafkaError):
            unknown[broker] = str(answer)
        elif not answer["results"]:  # How Kafka before 3.2 refuses.
            unknown[broker] = "not authorized for DESCRIBE on the cluster"
        else:
            directories[broker] = tuple(map(_directory, answer["results"]))
    return Disks(directories, unknown)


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
