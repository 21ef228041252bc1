"""The events of a timeline, as plain values."""

from __future__ import annotations

from typing import NamedTuple

lazy from pabal.admin._group import GroupMember

__all__ = [
    "Acknowledgement",
    "BrokerEvent",
    "Event",
    "GroupEvent",
    "Mark",
    "PartitionEvent",
    "PartitionSpan",
]


class BrokerEvent(NamedTuple):
    """A change of a broker's state.

    Attributes
    ----------
    seconds : float
        When, since the beginning of the timeline.
    broker : int
        The broker's id.
    change : str
        ``"started"``, ``"stopped"``, ``"killed"``, ``"paused"`` or ``"resumed"`` by a call;
        ``"fenced"`` or ``"unfenced"`` by the controller, also after a crash or a network failure.
    """

    seconds: float
    broker: int
    change: str


class PartitionEvent(NamedTuple):
    """A new leader of a partition, or new replicas.

    Attributes
    ----------
    seconds : float
        When, since the beginning of the timeline. 0 for the state at that time.
    topic, partition : str, int
        Which partition.
    leader : int
        Id of the leading broker from now on; -1 for none.
    isr, replicas : tuple of int
        Ids of the replicas in sync, and of all replicas. Both are empty once the topic is deleted.
    """

    seconds: float
    topic: str
    partition: int
    leader: int
    isr: tuple[int, ...]
    replicas: tuple[int, ...]


class GroupEvent(NamedTuple):
    """A rebalance of a consumer group.

    Attributes
    ----------
    seconds : float
        When, since the beginning of the timeline. 0 for the state at that time.
    group : str
        The group's id.
    epoch : int
        Its new epoch; the generation of a classic group.
    members : tuple of `GroupMember`
        The members from now on, with the partitions that they are assigned.
    """

    seconds: float
    group: str
    epoch: int
    members: tuple[GroupMember, ...]


Event = BrokerEvent | PartitionEvent | GroupEvent


class Mark(NamedTuple):
    """A moment with a label: one of your own, a fault, or a change of an application or a player.

    Attributes
    ----------
    seconds : float
        When, since the beginning of the timeline.
    text : str
        What happened.
    """

    seconds: float
    text: str


class Acknowledgement(NamedTuple):
    """The outcome of a batch of records that a producer sent.

    Attributes
    ----------
    seconds : float
        When, since the beginning of the timeline.
    topic, partition : str, int
        Where the records were sent.
    records : int
        The number of records in the batch.
    latency : float
        The seconds since the first of them was sent.
    failed : bool
        Whether the producer gave up, instead of an acknowledgement.
    """

    seconds: float
    topic: str
    partition: int
    records: int
    latency: float
    failed: bool


class PartitionSpan(NamedTuple):
    """A stretch of time in which a partition had the same leader and the same replicas in sync.

    Attributes
    ----------
    topic, partition : str, int
        Which partition.
    begin, end : float
        In seconds since the beginning of the timeline.
    leader : int
        Id of the leading broker; -1 for none. A leader that is down or paused does not count, even
        before the controller has replaced it.
    isr, replicas : tuple of int
        Ids of the replicas in sync, and of all replicas.
    """

    topic: str
    partition: int
    begin: float
    end: float
    leader: int
    isr: tuple[int, ...]
    replicas: tuple[int, ...]

    @property
    def duration(self) -> float:
        """The length in seconds.

        Examples
        --------
        >>> PartitionSpan("orders", 0, 1.5, 2.0, leader=1, isr=(1,), replicas=(1,)).duration
        0.5
        """
        return self.end - self.begin
