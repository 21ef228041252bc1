"""Reads the logs of a topic's replicas, so that together they are a state that can exist.

The brokers cannot be asked at one instant. So the high watermark is read first, then the followers,
and the leader's end last. A follower can then seem slightly behind, but never ahead.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Mapping
from contextlib import ExitStack, closing, suppress
from dataclasses import replace

from pabal import errors
from pabal._base.arguments import address_text
from pabal._client import requests
from pabal._client.requests import Client
from pabal._client.requests.offsets import Span
from pabal._client.requests.replica_logs import ReplicaReader
from pabal._client.requests.sending import UNREACHABLE
from pabal._partitioning.lanes import MOST_LANES, NEWEST_OFFSETS, Replica
from pabal._partitioning.record_states import Entry, Log, entries_of, with_records
from pabal._protocol.descriptions import BrokerNode
from pabal._protocol.partitions import PartitionState, TopicDescription, TopicPartition

__all__ = ["ANSWER_SECONDS", "Brokers", "most_notable"]

ANSWER_SECONDS = 3.0  # A broker that is silent for this long is drawn without its logs.
_WITNESSES = 5  # So many brokers are asked for the metadata.
_MOST_READINGS = 4
# The replica is moving, or its leadership has just changed.
_CHANGING = (errors.RetriableError, errors.OffsetOutOfRangeError)


def most_notable(topic: TopicDescription, spans: Mapping[TopicPartition, Span]) -> tuple[int, ...]:
    """Return the partitions to draw: those that miss a replica first, and then the fullest."""

    def rank(state: PartitionState) -> tuple[bool, bool, int]:
        start, end = spans.get(TopicPartition(topic.name, state.index), (0, 0))
        return state.leader >= 0, len(state.isr) == len(state.replicas), start - end

    room = max(1, MOST_LANES // max(len(state.replicas) for state in topic.partitions))
    return tuple(sorted(state.index for state in sorted(topic.partitions, key=rank)[:room]))


class Brokers(ExitStack):
    """A connection to each broker by its address, since the metadata omits one that is cut off."""

    def __init__(self, answer_seconds: float = ANSWER_SECONDS) -> None:
        super().__init__()
        self.nodes: dict[int, BrokerNode] = {}
        self.silent: set[int] = set()
        self._answer_seconds = answer_seconds
        # Two for each address. One that has read metadata would fall back on other brokers.
        self._connections: dict[str, tuple[Client, Client]] = {}
        self._logs: dict[tuple[int, int], tuple[object, Log]] = {}  # By broker and partition.

    def find(self, client: Client, silent: Iterable[int] = ()) -> None:
        """Look up the brokers. Those that are ``silent`` are not asked until the next call."""
        nodes = requests.cluster.describe_registered(client).brokers
        self.nodes = {node.id: node for node in nodes}
        self.silent = {*silent, *(client.silent or ())}
        for address in {address_text(node.host, node.port) for node in nodes}:
            if address not in self._connections:
                logs, metadata = (self.enter_context(closing(client.at(address))) for _ in range(2))
                self._connections[address] = logs, metadata

    def newest(self, topic: TopicDescription) -> TopicDescription:
        """Return the topic as it is now. A broker that is cut off reports an earlier state."""
        views = []
        nodes = sorted(self.nodes.values(), key=lambda node: bool(node.is_fenced))
        for node in [node for node in nodes if node.id not in self.silent][:_WITNESSES]:
            try:
                view = requests.topics.describe(self._clients(node.id)[1], topic.name)
                views += [view.partitions] if view.id == topic.id else []
            except UNREACHABLE:
                self.silent.add(node.id)
            except errors.RetriableError:
                pass  # It does not know the topic yet.
        states = [
            _newest([view[known.index] for view in views if known.index < len(view)] or [known])
            for known in topic.partitions
        ]
        return replace(topic, partitions=tuple(states))

    def replicas(
        self, topic: TopicDescription, partitions: Collection[int]
    ) -> dict[int, tuple[Replica, ...]]:
        """Return the replicas of some partitions. One whose leader changes is read again."""
        found: dict[int, tuple[Replica, ...]] = {}
        for _ in range(_MOST_READINGS):
            found |= {index: self._replicas_of(topic, index) for index in partitions}
            before, topic = topic.partitions, self.newest(topic)
            partitions = [
                index
                for index in partitions
                if topic.partitions[index].leader_epoch > before[index].leader_epoch
            ]
            if not partitions:
                break
        return found

    def _replicas_of(self, topic: TopicDescription, partition: int) -> tuple[Replica, ...]:
        state = topic.partitions[partition]
        committed = self._high_watermark(topic, state)
        order = sorted(state.replicas, key=lambda broker: broker == state.leader)
        replicas = [self._replica(topic, state, broker) for broker in order]
        leader = None
        if replicas[-1].is_leader and (end := replicas[-1].end) is not None:
            # Retention may have passed it meanwhile, or the leader has lost its data.
            committed = committed and min(max(committed, replicas[-1].start or 0), end)
            leader = replicas[-1] = replace(replicas[-1], high_watermark=committed)
        first = max(replica.end or 0 for replica in replicas) - NEWEST_OFFSETS
        logs = [self._log(topic, state, replica, first) for replica in replicas]
        filled = (
            with_records(replica, log, leader, logs[-1])
            for replica, log in zip(replicas, logs, strict=True)
        )
        return tuple(sorted(filled, key=lambda replica: replica.broker))

    def _high_watermark(self, topic: TopicDescription, state: PartitionState) -> int | None:
        if reader := self._reader(topic, state, state.leader):
            try:
                return reader.high_watermark(reader.offsets().stop)
            except UNREACHABLE:
                self.silent.add(state.leader)
            except _CHANGING:
                pass
        return None

    def _replica(self, topic: TopicDescription, state: PartitionState, broker: int) -> Replica:
        # The metadata of a partition without a leader may still list its last in-sync replica.
        replica = Replica(broker, broker == state.leader, broker in state.isr and state.leader >= 0)
        if reader := self._reader(topic, state, broker):
            try:
                offsets = reader.offsets()
                return replace(replica, start=offsets.start, end=offsets.stop)
            except UNREACHABLE:
                self.silent.add(broker)
            except _CHANGING:
                pass
        return replica

    def _log(
        self, topic: TopicDescription, state: PartitionState, replica: Replica, first: int
    ) -> Log:
        reader = self._reader(topic, state, replica.broker)
        if reader is None or replica.start is None or replica.end is None:
            return {}
        wanted = range(max(first, replica.start), replica.end)
        # A replica that is in sync replaces records only when the leader changes.
        version = topic.id, wanted, state.leader_epoch, replica.is_in_sync
        known, log = self._logs.get((replica.broker, state.index), (None, {}))
        if known == version and replica.is_in_sync and len(log) == len(wanted):
            return log
        entries: dict[int, Entry] = {}
        with suppress(*UNREACHABLE):
            entries.update(entries_of(reader.batches(wanted), wanted))
        self._logs[replica.broker, state.index] = version, entries
        return entries

    def _reader(
        self, topic: TopicDescription, state: PartitionState, broker: int
    ) -> ReplicaReader | None:
        if broker in self.silent or broker not in self.nodes:
            return None
        return ReplicaReader(self._clients(broker)[0], topic, state.index)

    def _clients(self, broker: int) -> list[Client]:
        node = self.nodes[broker]
        clients = self._connections[address_text(node.host, node.port)]
        return [client.without_retries(self._answer_seconds) for client in clients]


def _newest(states: list[PartitionState]) -> PartitionState:
    """Returns the state with the highest leader epoch, as most brokers report it."""
    votes = Counter(states)
    return max(votes, key=lambda state: (state.leader_epoch, state.leader >= 0, votes[state]))
