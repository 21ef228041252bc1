"""Values that clients and clusters return: partitions, topics, groups, settings and the cluster."""

from __future__ import annotations

from binascii import b2a_base64
from collections.abc import Iterable
from dataclasses import dataclass, field
from datetime import datetime

from pabal._protocol.partitions import (
    OffsetAndMetadata,
    PartitionState,
    TopicDescription,
    TopicPartition,
)

__all__ = [
    "BrokerNode",
    "ClusterDescription",
    "ConfigEntry",
    "DamagedRange",
    "DelegationToken",
    "DeletedTopic",
    "FeatureDescription",
    "GroupDescription",
    "GroupListing",
    "GroupMember",
    "GroupPartition",
    "LogDir",
    "OffsetAndMetadata",
    "PartitionState",
    "ProducerState",
    "QuorumDescription",
    "QuorumReplica",
    "Quota",
    "Reassignment",
    "ReplicaLog",
    "ReplicaSize",
    "SharePartition",
    "TopicDescription",
    "TopicPartition",
    "TransactionDescription",
    "TransactionListing",
]


@dataclass(frozen=True)
class ConfigEntry:
    """The value of a setting, and where it comes from.

    Attributes
    ----------
    value : str or None
        None if the setting has no value, or is a secret.
    source : str
        Where the value was set: ``"topic"``, ``"group"``, ``"broker"``, ``"brokers"`` (the default
        of all brokers), ``"file"`` (server.properties) or ``"default"``.
    read_only, sensitive : bool
        Whether the setting cannot be changed at run time, and whether it is a secret.
    synonyms : tuple of (str, str or None, str)
        Name, value and source of all values that apply, the one in force first.
    """

    value: str | None
    source: str
    read_only: bool
    sensitive: bool
    synonyms: tuple[tuple[str, str | None, str], ...]


@dataclass(frozen=True)
class GroupMember:
    """A member of a consumer group.

    Attributes
    ----------
    id : str
        The id that the group's coordinator assigned.
    instance_id : str or None
        The member's ``group.instance.id``; None for a dynamic member.
    client_id, host : str
        The member's ``client.id``, and the address that it connects from.
    assignment : tuple of (str, int)
        The partitions that the member reads.
    """

    id: str
    instance_id: str | None
    client_id: str
    host: str
    assignment: tuple[tuple[str, int], ...]

    @classmethod
    def told(
        cls,
        member_id: str,
        instance_id: str | None,
        client_id: str,
        host: str,
        assignment: Iterable[tuple[str, int]],
    ) -> GroupMember:
        """Return a member from the fields of a coordinator's response.

        Examples
        --------
        >>> GroupMember.told("till-1", None, "till", "/127.0.0.1", []).host
        '127.0.0.1'
        """
        return cls(member_id, instance_id, client_id, host.removeprefix("/"), tuple(assignment))


@dataclass(frozen=True)
class GroupPartition:
    """The position of a group in one partition.

    Attributes
    ----------
    topic, partition : str, int
        Names the partition.
    committed : int or None
        The committed offset; None if the group has not committed any.
    end : int
        The log end offset.
    member : GroupMember or None
        The member that reads the partition now.
    unread : int or None
        The records that the group has not committed, which is the ``lag``.
    is_exact : bool
        False if the lag is an upper bound, because not all records could be counted.
    """

    topic: str
    partition: int
    committed: int | None
    end: int
    member: GroupMember | None
    unread: int | None = field(default=None, kw_only=True, compare=False)
    is_exact: bool = field(default=True, kw_only=True, compare=False)

    @property
    def lag(self) -> int | None:
        """The records after the committed offset, or all without one; None if it is unknown."""
        if self.unread is None and self.committed is not None and self.committed <= self.end:
            return self.end - self.committed
        return self.unread


@dataclass(frozen=True)
class SharePartition(GroupPartition):
    """The position of a share group in one partition, and the records that it is working on.

    ``committed`` is the start offset, before which all records are finished; it is None until the
    group has fetched from the partition. ``member`` is the first of ``members``.

    Attributes
    ----------
    members : tuple of GroupMember
        The members that take records from the partition now.
    unfinished : int or None
        The records that are neither accepted nor archived, which is the ``lag``.
    in_flight : int or None
        The records that members hold now.
    retrying : int or None
        The records that were delivered and wait for another try.
    tries : int or None
        The highest delivery count of those two kinds of records.
    note : str
        Why one of the last three figures is None although there is a start offset.
    deleted : int
        How many records at most were deleted before they were finished, as by retention. pabal
        counts them until the group is reset; Kafka forgets them at the group's next fetch.
    is_full : bool
        Whether so many records are unfinished that pabal's queues get no new ones.
    """

    members: tuple[GroupMember, ...]
    unfinished: int | None
    in_flight: int | None = None
    retrying: int | None = None
    tries: int | None = None
    note: str = ""
    deleted: int = field(default=0, kw_only=True)
    is_full: bool = field(default=False, kw_only=True)

    @property
    def lag(self) -> int | None:
        """The records that are not finished; None without a start offset."""
        return self.unfinished


@dataclass(frozen=True)
class GroupListing:
    """An entry in the list of groups.

    Attributes
    ----------
    id : str
        The ``group.id``.
    type : str
        ``"classic"``, ``"consumer"`` (KIP-848), ``"share"`` (KIP-932) or ``"streams"`` (KIP-1071);
        empty from old brokers.
    protocol_type : str
        The kind of the members: ``"consumer"``, ``"connect"``...
    state : str
        The state as Kafka names it, e.g. ``"Stable"``; empty from Kafka before 2.6.
    """

    id: str
    type: str
    protocol_type: str
    state: str


@dataclass(frozen=True)
class GroupDescription:
    """A group and its members.

    Attributes
    ----------
    id, type, state : str
        As in `GroupListing`.
    assignor : str
        The assignor in use; empty if there is none.
    coordinator : int
        Id of the broker that coordinates the group.
    epoch : int
        The group epoch; -1 for a classic group.
    members : tuple of GroupMember
        The current members.
    """

    id: str
    type: str
    state: str
    assignor: str
    coordinator: int
    epoch: int
    members: tuple[GroupMember, ...]


@dataclass(frozen=True)
class TransactionListing:
    """An entry in the list of transactional ids.

    Attributes
    ----------
    id : str
        The ``transactional.id``.
    state : str
        The state as Kafka names it: ``"Empty"``, ``"Ongoing"``, ``"CompleteCommit"``...
    producer_id, coordinator : int
        Ids of the producer, and of the broker that coordinates its transactions.
    """

    id: str
    state: str
    producer_id: int
    coordinator: int


@dataclass(frozen=True)
class TransactionDescription(TransactionListing):
    """The current or last transaction of a transactional id.

    Attributes
    ----------
    producer_epoch : int
        Producers with a lower epoch are fenced.
    timeout_ms : int
        The coordinator aborts a transaction that stays open for longer.
    started : datetime or None
        When the transaction began; None before the first one.
    partitions : tuple of TopicPartition
        The partitions of an open transaction.
    """

    producer_epoch: int
    timeout_ms: int
    started: datetime | None
    partitions: tuple[TopicPartition, ...]


@dataclass(frozen=True)
class ProducerState:
    """An idempotent or transactional producer, as the leader of a partition knows it.

    Attributes
    ----------
    producer_id, producer_epoch, last_sequence : int
        From the producer's last batch.
    last_timestamp : int
        Of that batch, in milliseconds since 1970; -1 if it is unknown.
    transaction_start : int or None
        The first offset of the producer's open transaction.
    """

    producer_id: int
    producer_epoch: int
    last_sequence: int
    last_timestamp: int
    transaction_start: int | None


@dataclass(frozen=True)
class Reassignment:
    """A partition that is being moved to other brokers.

    Attributes
    ----------
    replicas, adding, removing : tuple of int
        Ids of all brokers that hold the partition, of those being added and of those being removed.
    """

    replicas: tuple[int, ...]
    adding: tuple[int, ...]
    removing: tuple[int, ...]


@dataclass(frozen=True)
class ReplicaSize:
    """The size of one replica.

    Attributes
    ----------
    size : int
        Bytes of the replica's log.
    offset_lag : int
        Offsets between the replica's log end and the high watermark.
    is_future : bool
        Whether the replica is being copied from another log directory.
    """

    size: int
    offset_lag: int
    is_future: bool


@dataclass(frozen=True)
class DamagedRange:
    """Records that a replica should have, but cannot read.

    Attributes
    ----------
    first_offset, end_offset : int
        The first offset of the range, and the first one after it.
    file, reason : str
        The segment, and what is wrong with it.
    """

    first_offset: int
    end_offset: int
    file: str
    reason: str

    def __str__(self) -> str:
        cause = ": ".join(filter(None, (self.file, self.reason)))
        return f"{_offsets_text(self.first_offset, self.end_offset)} ({cause})"


@dataclass(frozen=True)
class ReplicaLog:
    """What one replica holds, and what is wrong with it.

    Attributes
    ----------
    start_offset, end_offset, high_watermark : int
        The log start offset, the log end offset, and the high watermark that this replica knows.
    last_epoch : int
        The leader epoch of the last batch; -1 if there is none.
    damage : tuple of DamagedRange
        The damage that was found and is not healed yet.
    is_incomplete : bool
        Whether the disk has lost the end of the log, and the replica has not caught up since.
    contradicts_leader : bool
        Whether it has committed records that its leader lacked.
    cannot_write : bool
        Whether its disk refuses writes, usually because it is full.
    repair_count : int
        How often its files were healed or rebuilt since the broker started.
    """

    start_offset: int
    end_offset: int
    high_watermark: int
    last_epoch: int
    damage: tuple[DamagedRange, ...] = ()
    is_incomplete: bool = False
    contradicts_leader: bool = False
    cannot_write: bool = False
    repair_count: int = 0

    @property
    def faults(self) -> list[str]:
        """What is wrong, in words; empty for a sound replica."""
        spans = (_offsets_text(span.first_offset, span.end_offset) for span in self.damage)
        flags = {
            "incomplete": self.is_incomplete,
            "contradicts the leader": self.contradicts_leader,
            "cannot write": self.cannot_write,
        }
        return [*(f"damaged at {span}" for span in spans), *filter(flags.get, flags)]

    def __str__(self) -> str:
        epoch = [f"last epoch {self.last_epoch}"] if self.last_epoch >= 0 else []
        notes = ", ".join(epoch + self.faults)
        return _offsets_text(self.start_offset, self.end_offset) + (notes and f" ({notes})")


def _offsets_text(first: int, end: int) -> str:
    if end <= first:
        return "no records"
    return f"offset {first}" if end == first + 1 else f"offsets {first} to {end - 1}"


@dataclass(frozen=True)
class DeletedTopic:
    """A deleted topic whose files brokers still keep, so that it can be undeleted.

    Attributes
    ----------
    name, id : str
        What the topic was called, and its id.
    deleted_at : datetime
        When the brokers learned of the deletion.
    partition_count, size_bytes : int
        How many partitions it had, and what the kept replicas take together.
    """

    name: str
    id: str
    deleted_at: datetime
    partition_count: int
    size_bytes: int


@dataclass(frozen=True)
class LogDir:
    """A log directory of a broker.

    Attributes
    ----------
    path : str
        The path on the broker's machine.
    error : Exception or None
        The reason if the directory cannot be used.
    total_bytes, usable_bytes : int or None
        Size and free space of the volume; None if the broker does not report them.
    replicas : dict of TopicPartition to ReplicaSize
        The replicas in the directory.
    logs : dict of TopicPartition to ReplicaLog
        What each of them holds. Apache Kafka does not report this.
    set_aside : tuple of str
        The folders with committed records that were removed after an unclean election or given up.
    deleted : tuple of DeletedTopic
        The deleted topics of which the directory keeps replicas.
    strays : dict of str to int
        The bytes in each folder of a partition that the cluster does not assign to this broker.
    """

    path: str
    error: Exception | None
    total_bytes: int | None
    usable_bytes: int | None
    replicas: dict[TopicPartition, ReplicaSize]
    logs: dict[TopicPartition, ReplicaLog] = field(default_factory=dict)
    set_aside: tuple[str, ...] = ()
    deleted: tuple[DeletedTopic, ...] = ()
    strays: dict[str, int] = field(default_factory=dict)


@dataclass(frozen=True)
class BrokerNode:
    """A broker and the address that it advertises to clients.

    Attributes
    ----------
    id, host, port : int, str, int
        The broker's id and address.
    rack : str or None
        The broker's ``broker.rack``.
    is_fenced : bool
        Whether the broker is registered but fenced: it serves no clients.
    """

    id: int
    host: str
    port: int
    rack: str | None
    is_fenced: bool


@dataclass(frozen=True)
class ClusterDescription:
    """A cluster and its brokers.

    Attributes
    ----------
    cluster_id : str
        The cluster's id.
    controller : int
        Id of a broker that forwards requests to the active controller, as every broker does.
        `Admin.describe_quorum` names the active controller. With ZooKeeper, the controller itself.
    brokers : tuple of BrokerNode
        In the order of their ids.
    """

    cluster_id: str
    controller: int
    brokers: tuple[BrokerNode, ...]


@dataclass(frozen=True)
class QuorumReplica:
    """A voter or observer of the metadata quorum.

    Attributes
    ----------
    id, directory_id : int, str
        The node's id, and the id of its metadata log directory.
    log_end_offset : int
        The end of the node's copy of the metadata log.
    last_fetch, last_caught_up : datetime or None
        The time of the node's last fetch, and when it last had all records of the leader.
    endpoints : tuple of str
        A voter's controller listeners, as ``NAME://HOST:PORT``. Kafka names them from 3.9 on.
    """

    id: int
    directory_id: str
    log_end_offset: int
    last_fetch: datetime | None
    last_caught_up: datetime | None
    endpoints: tuple[str, ...] = ()


@dataclass(frozen=True)
class QuorumDescription:
    """The metadata quorum, as its leader reports it.

    Attributes
    ----------
    leader, leader_epoch : int
        Id of the active controller, and its leader epoch.
    high_watermark : int
        The high watermark of the metadata log.
    voters, observers : tuple of QuorumReplica
        Voters elect the leader; observers only follow the log.
    """

    leader: int
    leader_epoch: int
    high_watermark: int
    voters: tuple[QuorumReplica, ...]
    observers: tuple[QuorumReplica, ...]


@dataclass(frozen=True)
class FeatureDescription:
    """The feature levels of the cluster.

    Attributes
    ----------
    finalized : dict of str to int
        The level of each feature that is in force.
    supported : dict of str to (int, int)
        The lowest and highest level that the answering broker supports.
    epoch : int
        The metadata offset of the last change.
    """

    finalized: dict[str, int]
    supported: dict[str, tuple[int, int]]
    epoch: int


@dataclass(frozen=True)
class Quota:
    """The limits of a user, a client id, a user's client id, or an IP address.

    Attributes
    ----------
    entity : dict of str to str or None
        Names under the keys ``user``, ``client-id`` and ``ip``; None stands for the default.
    limits : dict of str to float
        For example ``{"producer_byte_rate": 1e6}``.
    """

    entity: dict[str, str | None]
    limits: dict[str, float]


@dataclass(frozen=True)
class DelegationToken:
    """A secret with which a client logs in as the token's owner, for a limited time (KIP-48).

    Attributes
    ----------
    id : str
        The user name for a SCRAM login with this token.
    hmac : bytes
        The secret. It also identifies the token when it is renewed or expired.
    owner, requester : str
        The principal that the token stands for, and the one that created it.
    renewers : tuple of str
        Further principals that may renew it.
    issued, expires, renewable_until : datetime
        When it was created, when it expires unless it is renewed, and the limit for renewals.
    """

    id: str
    hmac: bytes = field(repr=False)
    owner: str
    requester: str
    renewers: tuple[str, ...]
    issued: datetime
    expires: datetime
    renewable_until: datetime

    @property
    def password(self) -> str:
        """The password for a SCRAM login with this token: `hmac` in Base64."""
        return b2a_base64(self.hmac, newline=False).decode()
