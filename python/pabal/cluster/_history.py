"""The history of a cluster, read from the logs that its brokers keep.

Every change of a leader, of the replicas in sync and of a group's members is a record of
``__cluster_metadata`` or ``__consumer_offsets``, with the time at which it was made. Reading them
afterwards misses nothing, and costs nothing while things happen.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any, NamedTuple

from pabal._protocol.data_files.batches import Batch, CorruptFileError, read_batches
from pabal._protocol.data_files.internal_records import DECODERS, Decoded, type_name
from pabal._protocol.record_codec import Malformed
from pabal.admin._group import GroupMember
from pabal.cluster._broker import Broker
from pabal.cluster._events import BrokerEvent, GroupEvent, PartitionEvent

__all__ = ["decoded_records", "group_history", "metadata_files", "metadata_history"]

_METADATA = "__cluster_metadata-0"
_FENCINGS = {1: "fenced", -1: "unfenced"}
# How the keys of committed offsets begin. They are most of what __consumer_offsets has.
_COMMITS = (b"\0\0", b"\0\1")


class MetadataHistory(NamedTuple):
    """The events of ``__cluster_metadata``, oldest first, and the topics' names by their ids."""

    brokers: list[BrokerEvent]
    partitions: list[PartitionEvent]
    topics: dict[str, str]


def metadata_history(log_directories: Sequence[Path]) -> MetadataHistory:
    """Everything that happened to brokers and partitions, in seconds since 1970."""
    history = MetadataHistory([], [], {})
    partitions: dict[tuple[str, int], PartitionEvent] = {}

    def change(topic_id: str, index: int, at: float, **fields: Any) -> None:
        before = partitions.get((topic_id, index))
        if before is None:
            before = PartitionEvent(at, history.topics.get(topic_id, ""), index, -1, (), ())
        after = partitions[topic_id, index] = before._replace(seconds=at, **fields)
        if after[3:] != before[3:]:
            history.partitions.append(after)

    for batch in _batches(log_directories, _METADATA):
        for at, record in decoded_records(batch, "metadata"):
            kind, value = type_name("metadata", record.type), record.value or {}
            if kind == "TOPIC_RECORD":
                history.topics[value["topicId"]] = value["name"]
            elif kind in ("PARTITION_RECORD", "PARTITION_CHANGE_RECORD"):
                fields: dict[str, Any] = {}  # Of a change only what is different now.
                if value.get("isr") is not None:
                    fields["isr"] = tuple(sorted(value["isr"]))
                if value.get("replicas") is not None:
                    fields["replicas"] = tuple(value["replicas"])
                if "leader" in value:
                    fields["leader"] = value["leader"]
                change(value["topicId"], value["partitionId"], at, **fields)
            elif kind == "REMOVE_TOPIC_RECORD":
                for topic_id, index in list(partitions):
                    if topic_id == value["topicId"]:
                        change(topic_id, index, at, leader=-1, isr=(), replicas=())
                        del partitions[topic_id, index]
            elif kind == "BROKER_REGISTRATION_CHANGE_RECORD" and value.get("fenced"):
                fencing = _FENCINGS[value["fenced"]]
                history.brokers.append(BrokerEvent(at, value["brokerId"], fencing))
    return history


class _Group:
    """A group while its records are replayed."""

    def __init__(self) -> None:
        self.epoch = -1
        self.members: dict[str, GroupMember] = {}
        self.assignments: dict[str, tuple[tuple[str, int], ...]] = {}

    def described(self) -> tuple[GroupMember, ...]:
        """The members with the partitions that they are assigned."""
        return tuple(
            replace(member, assignment=self.assignments.get(member.id, member.assignment))
            for member in self.members.values()
        )


def group_history(log_directories: Sequence[Path], topics: dict[str, str]) -> list[GroupEvent]:
    """Every rebalance of every group, in seconds since 1970; ``topics`` are names by ids."""
    events: list[GroupEvent] = []
    names = {path.name for each in log_directories for path in each.glob("__consumer_offsets-*")}
    for name in names:
        groups: dict[str, _Group] = {}
        for batch in _batches(log_directories, name):
            changed: dict[str, float] = {}
            for at, record in decoded_records(batch, "offsets"):
                if group_id := _replay(groups, record, topics):
                    changed[group_id] = at
            for group_id, at in changed.items():
                if group := groups.get(group_id):
                    events.append(GroupEvent(at, group_id, group.epoch, group.described()))
    return events


def _replay(groups: dict[str, _Group], record: Decoded, topics: dict[str, str]) -> str | None:
    """Apply one record of ``__consumer_offsets``. Returns the group if it was rebalanced."""
    kind, key, value = type_name("offsets", record.type), record.key or {}, record.value
    if kind == "GROUP_METADATA":
        group_id = key["group"]
        if value is None or value["protocolType"] not in ("consumer", ""):
            groups.pop(group_id, None)
            return None
        group = groups.setdefault(group_id, _Group())
        before, group.epoch = group.epoch, value["generation"]
        group.members = {
            member["memberId"]: _member(member["memberId"], member.get("groupInstanceId"), member)
            for member in value["members"]
        }
        is_new = before < 0 and not group.members  # Of no interest until it has a member.
        return None if is_new or group.epoch == before else group_id
    if not kind.startswith("CONSUMER_GROUP_"):
        return None
    group_id = key["groupId"]
    group = groups.setdefault(group_id, _Group())
    if kind == "CONSUMER_GROUP_METADATA":
        if value is None:
            del groups[group_id]
            return None
        before, group.epoch = group.epoch, value["epoch"]
        return None if group.epoch == before else group_id
    if kind == "CONSUMER_GROUP_MEMBER_METADATA":
        if value is None:
            group.members.pop(key["memberId"], None)
        else:
            group.members[key["memberId"]] = _member(key["memberId"], value["instanceId"], value)
    elif kind == "CONSUMER_GROUP_TARGET_ASSIGNMENT_MEMBER":
        assigned: dict[str, list[int]] = {
            each["topicId"]: each["partitions"] for each in (value or {}).get("topicPartitions", ())
        }
        group.assignments[key["memberId"]] = tuple(
            (topics.get(topic_id, topic_id), partition)
            for topic_id, partitions in assigned.items()
            for partition in partitions
        )
    return None


def _member(member_id: str, instance_id: str | None, value: dict[str, Any]) -> GroupMember:
    assignment = value.get("assignment")  # Bytes if the client's assignor has its own format.
    return GroupMember(
        member_id,
        instance_id,
        value["clientId"],
        value["clientHost"].removeprefix("/"),
        tuple(
            (each["topic"], partition)
            for each in (assignment["assignedPartitions"] if isinstance(assignment, dict) else ())
            for partition in each["partitions"]
        ),
    )


def _batches(log_directories: Sequence[Path], partition: str) -> list[Batch]:
    """The batches of the replica with the latest leader epoch and offset.

    Like a new leader in Kafka, it has everything that was committed.
    """
    found: list[Batch] = []
    for directory in log_directories:
        batches: list[Batch] = []
        for path in _files(directory / partition):
            # The last batch may be incomplete while a broker writes it, and files may be deleted.
            with suppress(CorruptFileError, FileNotFoundError):
                for batch in read_batches(path):
                    batches.append(batch)  # noqa: PERF402 - batches before an error count
        if batches and (not found or _end(batches) > _end(found)):
            found = batches
    return found


def metadata_files(broker: Broker) -> list[Path]:
    """The files of a broker's copy of the metadata log, in order."""
    return [path for root in broker._log_directories() for path in _files(root / _METADATA)]


def _files(directory: Path) -> list[Path]:
    """The segments of a log, and before them the snapshot that stands for a deleted beginning."""
    segments = sorted(directory.glob("*.log"))
    if not segments or int(segments[0].stem) == 0:
        return segments
    snapshots = [path for path in directory.glob("*.checkpoint") if path.stem[:20].isdigit()]
    return [*sorted(snapshots)[:1], *segments]


def _end(batches: list[Batch]) -> tuple[int, int]:
    return batches[-1].leader_epoch, batches[-1].last_offset


def decoded_records(batch: Batch, decoder: str) -> Iterator[tuple[float, Decoded]]:
    """The records of a batch with their times, without control records and committed offsets."""
    if batch.control:
        return
    for record in batch.records():
        if record.key is None or not record.key.startswith(_COMMITS):
            with suppress(Malformed):  # A type of a later version of Kafka.
                yield record.timestamp / 1000, DECODERS[decoder](record)
