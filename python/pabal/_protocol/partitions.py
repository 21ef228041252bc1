"""The descriptions that every client needs: topics, partitions and committed offsets.

They stand apart from `descriptions`, whose many dataclasses are slow to import.
"""

from dataclasses import dataclass
from typing import NamedTuple

from pabal._base.guesses import guiding
lazy from pabal._base.display import html_table

__all__ = ["OffsetAndMetadata", "PartitionState", "TopicDescription", "TopicPartition"]


class TopicPartition(NamedTuple):
    """A partition of a topic.

    Examples
    --------
    >>> TopicPartition("orders", 0)
    TopicPartition(topic='orders', partition=0)
    """

    topic: str
    partition: int


class OffsetAndMetadata(NamedTuple):
    """An offset that a group commits: the next record to read, with a text of the caller's.

    Examples
    --------
    >>> OffsetAndMetadata(42)
    OffsetAndMetadata(offset=42, metadata='', leader_epoch=-1)
    """

    offset: int
    metadata: str = ""
    leader_epoch: int = -1


@guiding(unwrapped=["__init__"])
@dataclass(frozen=True)
class PartitionState:
    """The leader and the replicas of one partition, from the cluster's metadata.

    Attributes
    ----------
    index : int
        The partition's number, from 0.
    leader : int
        Id of the leader; -1 while the partition has none.
    leader_epoch : int
        Grows by one with each new leader.
    replicas, isr : tuple of int
        Ids of the brokers that hold the partition, and of those that are in sync.
    """

    index: int
    leader: int
    leader_epoch: int
    replicas: tuple[int, ...]
    isr: tuple[int, ...]

    def _repr_html_(self) -> str:
        return html_table(
            f"partition {self.index}",
            ("leader", "leader epoch", "replicas", "in sync"),
            [
                (
                    "none" if self.leader < 0 else self.leader,
                    self.leader_epoch,
                    ", ".join(map(str, self.replicas)),
                    ", ".join(map(str, self.isr)),
                )
            ],
        )


@dataclass(frozen=True)
class TopicDescription:
    """A topic and its partitions.

    Attributes
    ----------
    name, id : str
        A topic that is deleted and created again gets a new id. Kafka before 2.8 has no ids, and
        every topic has ``"AAAAAAAAAAAAAAAAAAAAAA"``.
    internal : bool
        Whether the topic belongs to the cluster itself, such as ``__consumer_offsets``.
    partitions : tuple of PartitionState
        In the order of their numbers.
    """

    name: str
    id: str
    internal: bool
    partitions: tuple[PartitionState, ...]
