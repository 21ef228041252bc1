"""Reads everything that a live picture shows at one moment.

Commits are read first, then the consumers' positions, and the logs last. So no consumer is ahead
of its partition, and a record that was acknowledged is in the leader's log unless it is lost.
"""

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace

from pabal import errors
from pabal._client import requests
from pabal._client.requests import Client
from pabal._console.live.bench import Bench
from pabal._console.live.loads import Loads
from pabal._console.live.members import Progress
from pabal._console.live.sender import Sent
from pabal._console.local_cluster import CUT_OFF, can_join, isolated, outages_of
from pabal._partitioning.filling import Filling
from pabal._partitioning.lanes import MOST_LANES, NEWEST_OFFSETS, Lane, Replica, is_crowded
from pabal._partitioning.replica_picture import Brokers
from pabal._partitioning.topic_picture import assignments
from pabal._protocol.partitions import TopicDescription

__all__ = ["GroupState", "Scene", "SceneReader", "TopicGoneError", "last_seen"]

_ANSWER_SECONDS = 2.0
_MIN_IN_SYNC, _POLICY = "min.insync.replicas", "cleanup.policy"


class TopicGoneError(Exception):
    """The topic was deleted, and may have been created again."""


@dataclass(frozen=True)
class GroupState:
    """A group. With a ``trouble``, its assignments and commits are the last that were known."""

    id: str
    assignments: Mapping[str, set[int]] = field(default_factory=dict)  # By the member's name.
    commits: Mapping[int, int] = field(default_factory=dict)
    is_rebalancing: bool = False
    own: Mapping[str, Progress] = field(default_factory=dict)  # The picture's own members.
    trouble: str = ""

    def position(self, partition: int, start: int) -> int | None:
        """Return the next offset of a partition's reader, if that is one of the picture's own."""
        for name, progress in self.own.items():
            if partition in self.assignments.get(name, ()):
                return progress.positions.get(partition, self.commits.get(partition, start))
        return None


@dataclass(frozen=True)
class Scene:
    """The topic, its brokers and its clients."""

    spans: Mapping[int, range]  # The committed offsets of all partitions, as last known.
    lanes: tuple[Lane, ...]  # Those that are shown, with their replicas.
    brokers: Mapping[int, str]  # What is wrong with each; empty if nothing is.
    last_seen: Mapping[tuple[int, int], Replica]  # By broker and partition, also if it is down.
    groups: tuple[GroupState, ...]
    sent: tuple[Sent, ...]
    trouble: str = ""
    filling: Filling | None = None  # None while the lanes show all records.
    has_new_key: bool = False  # The filling begins at a change of the key.
    min_in_sync: int = 1

    @property
    def partition_count(self) -> int:
        """The number of partitions, shown or not."""
        return len(self.spans)

    def lane(self, partition: int) -> Lane | None:
        """Return a partition's lane, if it is shown."""
        return next((lane for lane in self.lanes if lane.partition == partition), None)

    def lag(self, group: GroupState, partition: int) -> int | None:
        """Count the offsets after the commit, except those that are known to hold no record."""
        lane, span = self.lane(partition), self.spans[partition]
        if lane and lane.high_watermark is None:
            return None
        unread = range(max(group.commits.get(partition, 0), span.start), span.stop)
        marks = lane.leader.marks if lane and lane.leader else {}
        return len(unread) - sum(at in unread for at, mark in marks.items() if mark == "marker")

    def shortage(self, lane: Lane) -> str:
        """Return why a partition that has a leader commits nothing; empty if it does commit."""
        in_sync = sum(replica.is_in_sync for replica in lane.replicas)
        needed = min(self.min_in_sync, len(lane.replicas))
        return f"{in_sync} in sync, {needed} needed" if lane.leader and in_sync < needed else ""

    def offsets(self, lane: Lane) -> range:
        """Return the offsets that are drawn. They are the same for all replicas, and line up."""
        logs = [self.last_seen[replica.broker, lane.partition] for replica in lane.replicas]
        start = min((log.start for log in logs if log.start is not None), default=0)
        return range(start, max(log.end or 0 for log in logs))[-NEWEST_OFFSETS:]


def last_seen(old: Replica, new: Replica) -> Replica:
    """Return what is known of a replica after a further reading.

    Examples
    --------
    >>> old = Replica(1, False, False, start=0, end=1, timestamps={0: 1000})
    >>> last_seen(old, replace(old, timestamps={})).timestamps
    {0: 1000}
    """
    if new.end is None:
        return old
    # A log that is cut between the readings of its end and of its records shows that only later.
    shown = range(new.end)[-NEWEST_OFFSETS:]
    earlier = {offset: time for offset, time in old.timestamps.items() if offset in shown}
    return replace(new, timestamps=earlier | new.timestamps)


class SceneReader:
    """Keeps the connections and what was last known. One thread uses it."""

    def __init__(self, bench: Bench) -> None:
        self._bench, self._subject = bench, bench.subject
        self._brokers = Brokers(_ANSWER_SECONDS)
        self._topic = requests.topics.describe(self._client(), self._subject.topic)
        self._groups: dict[str, GroupState] = {}
        self._last_seen: dict[tuple[int, int], Replica] = {}
        self._loads = Loads()
        self._settings: dict[str, str] = {}

    def read(self) -> Scene:
        """Return the present state. What cannot be read is a part of the result."""
        cluster, client = self._subject.cluster, self._client()
        outages = outages_of(cluster) if cluster else {}
        silent = [broker for broker, outage in outages.items() if outage != CUT_OFF]
        if client.silent is not None:
            client.silent |= dict.fromkeys(silent, errors.BrokerNotAvailableError("it is down"))
        trouble = ""
        try:  # This comes first, because it gives the client the coordinators' addresses.
            self._topic = self._described(client)
            self._brokers.find(client, silent)
        except errors.KafkaError as error:
            trouble = f"The cluster cannot be read: {error}"
            self._brokers.silent = set(self._brokers.nodes)
        groups = tuple(self._group(client, group) for group in self._bench.teams)
        sent = self._bench.sender.sent
        self._topic = self._brokers.newest(self._topic)
        self._loads.read(client, self._topic)
        lanes = self._lanes()
        self._loads.note(lanes)
        self._read_settings(client, lanes)
        filling = self._filling(client, lanes)
        replicas = {(one.broker, lane.partition): one for lane in lanes for one in lane.replicas}
        self._last_seen = {
            at: last_seen(self._last_seen.get(at, replica), replica)
            for at, replica in replicas.items()
        }
        brokers = {
            broker: "silent" if broker in self._brokers.silent else "" for broker, _ in replicas
        }
        if cluster:
            brokers = {broker.id: brokers.get(broker.id, "") for broker in cluster.brokers}
            brokers |= dict.fromkeys(isolated(cluster), CUT_OFF)
            # A broker that has crashed during the reading is down, and not just silent.
            outages |= {at: state for at, state in outages_of(cluster).items() if state == "down"}
            silent = [broker for broker, outage in outages.items() if outage != CUT_OFF]
            brokers |= {broker: outages[broker] for broker in silent}
            if len(silent) == len(brokers):
                trouble = "No broker is running."
            elif not any(can_join(cluster, broker) for broker in brokers.keys() - silent):
                trouble = "The controllers have no majority, so no new leader can be elected."
        spans, brokers = self._loads.spans, dict(sorted(brokers.items()))
        return Scene(
            spans,
            lanes,
            brokers,
            self._last_seen,
            groups,
            sent,
            trouble,
            filling,
            bool(self._loads.key_starts),
            int(self._settings.get(_MIN_IN_SYNC, 1)),
        )

    def close(self) -> None:
        """Close the connections."""
        self._brokers.close()

    def _client(self) -> Client:
        return self._subject.backend.admin().without_retries(_ANSWER_SECONDS)

    def _described(self, client: Client) -> TopicDescription:
        with suppress(errors.UnknownTopicOrPartitionError):
            topic = requests.topics.describe(client, self._topic.name)
            if topic.id == self._topic.id:
                # A broker that is cut off does not know of new partitions.
                return max(topic, self._topic, key=lambda known: len(known.partitions))
        raise TopicGoneError

    def _lanes(self) -> tuple[Lane, ...]:
        states = self._topic.partitions
        room = max(1, MOST_LANES // max(len(state.replicas) for state in states))
        shown = self._subject.partitions or sorted(self._loads.order[:room])
        return tuple(
            Lane(index, 0, 0, 0, {}, replicas=tuple(self._recalled(index, at) for at in replicas))
            for index, replicas in self._brokers.replicas(self._topic, shown).items()
        )

    def _filling(self, client: Client, lanes: tuple[Lane, ...]) -> Filling | None:
        subject, spans = self._subject, self._loads.spans
        counts = [len(span) for span in spans.values()]
        hidden = sum(counts) - sum(counts[lane.partition] for lane in lanes)
        plays = subject.playlist and subject.cluster
        if not (plays or is_crowded(counts) or (hidden and not subject.partitions)):
            return None
        if subject.playlist:
            self._loads.note_key(subject.playlist.key_name)
        shrinks = "compact" in self._settings.get(_POLICY, "")
        return self._loads.filling(client, self._topic, subject.partitions, shrinks=shrinks)

    def _read_settings(self, client: Client, lanes: tuple[Lane, ...]) -> None:
        """Reads them at the start, and again while a replica is out of sync."""
        is_whole = all(replica.is_in_sync for lane in lanes for replica in lane.replicas)
        if not (is_whole and self._last_seen):
            with suppress(errors.KafkaError):
                names, keys = [self._topic.name], [_MIN_IN_SYNC, _POLICY]
                self._settings = requests.configs.values(client, "topic", names, keys).one()

    def _recalled(self, partition: int, replica: Replica) -> Replica:
        """A record that was committed stays so, even if no leader confirms it now."""
        old = self._last_seen.get((replica.broker, partition), replica)
        marks = dict(replica.marks)
        for offset, timestamp in replica.timestamps.items():
            is_known = old.timestamps.get(offset) == timestamp and offset not in old.marks
            if is_known and marks.get(offset) == "unconfirmed":
                del marks[offset]
        return replace(replica, marks=marks)

    def _group(self, client: Client, group_id: str) -> GroupState:
        topic = self._topic.name
        try:
            group = requests.groups.describe(client, group_id)
            offsets = requests.group_offsets
            read = offsets.starts if group.type == "share" else offsets.committed
            stored = read(client, group_id).items()
            commits = {at: commit.offset for (name, at), commit in stored if name == topic}
            is_rebalancing = group.state not in ("Stable", "Empty")
            state = GroupState(group_id, assignments(group, topic), commits, is_rebalancing)
        except errors.GroupIdNotFoundError:
            state = GroupState(group_id)
        except errors.KafkaError as error:
            state = replace(self._groups.get(group_id, GroupState(group_id)), trouble=str(error))
        self._groups[group_id] = state
        members = self._bench.teams[group_id].members
        return replace(state, own={name: member.progress for name, member in members.items()})
