"""Reads what the picture of a topic's replicas shows. Brokers that are down leave a gap in it."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import ExitStack, closing, suppress
from dataclasses import replace

from pabal import _requests, errors
from pabal._base.arguments import address_text
from pabal._requests import Client
from pabal._requests.offsets import Span
from pabal._requests.replica_logs import ReplicaReader
from pabal._requests.sending import UNREACHABLE
from pabal.descriptions import PartitionState, TopicDescription, TopicPartition
from pabal.files.batches import Batch
from pabal.partitioning.key_counts import key_text
from pabal.partitioning.lanes import MOST_LANES, NEWEST_OFFSETS, Replica

__all__ = ["ANSWER_SECONDS", "Brokers", "most_notable"]

ANSWER_SECONDS = 3.0  # A broker that is silent for this long is drawn without its logs.


def most_notable(topic: TopicDescription, spans: Mapping[TopicPartition, Span]) -> tuple[int, ...]:
    """Return the partitions to draw: those that miss a replica first, and then the fullest."""

    def rank(state: PartitionState) -> tuple[bool, bool, int]:
        start, end = spans.get(TopicPartition(topic.name, state.index), (0, 0))
        return state.leader >= 0, len(state.isr) == len(state.replicas), start - end

    room = max(1, MOST_LANES // max(len(state.replicas) for state in topic.partitions))
    return tuple(sorted(state.index for state in sorted(topic.partitions, key=rank)[:room]))


class Brokers(ExitStack):
    """A connection to each broker by its address, since the metadata omits one that is cut off."""

    def __init__(self, client: Client, topic: TopicDescription) -> None:
        super().__init__()
        self.nodes = {one.id: one for one in _requests.cluster.describe_registered(client).brokers}
        self._client = client
        self._topic = topic
        self._connections: dict[int, Client] = {}
        self._silent = set(client.silent or ())
        self._decoded: dict[tuple[int, int, int], dict[int, str]] = {}

    def replicas_of(self, partition: int) -> tuple[Replica, ...]:
        """Return the replicas of a partition, with the newest keys of their logs."""
        state = self._topic.partitions[partition]
        replicas = [self._replica(state, broker) for broker in sorted(state.replicas)]
        newest = max(replica.end or 0 for replica in replicas) - NEWEST_OFFSETS
        return tuple(self._with_keys(partition, replica, newest) for replica in replicas)

    def _replica(self, state: PartitionState, broker: int) -> Replica:
        # The metadata of a partition without a leader may still list its last in-sync replica.
        replica = Replica(broker, broker == state.leader, broker in state.isr and state.leader >= 0)
        if broker in self._silent or broker not in self.nodes:
            return replica
        reader = self._reader(broker, state.index)
        try:
            offsets = reader.offsets()
            replica = replace(replica, start=offsets.start, end=offsets.stop)
            if replica.is_leader:
                replica = replace(replica, high_watermark=reader.high_watermark(offsets.stop))
        except UNREACHABLE:
            self._silent.add(broker)
        except (errors.RetriableError, errors.OffsetOutOfRangeError):
            pass  # The replica is moving, or its leadership has just changed.
        return replica

    def _with_keys(self, partition: int, replica: Replica, first: int) -> Replica:
        if replica.start is None or replica.end is None or replica.broker in self._silent:
            return replica
        wanted = range(max(first, replica.start), replica.end)
        keys: dict[int, str] = {}
        with suppress(*UNREACHABLE):
            for batch in self._reader(replica.broker, partition).batches(wanted):
                if not batch.control and batch.base_offset < wanted.stop:
                    keys |= self._keys(partition, batch, first)
        return replace(replica, keys={at: key for at, key in keys.items() if at in wanted})

    def _keys(self, partition: int, batch: Batch, first: int) -> dict[int, str]:
        """Decodes a batch once for all replicas that have it."""
        identity = partition, batch.base_offset, batch.crc
        if identity not in self._decoded:
            self._decoded[identity] = dict(_keys_from(batch, first))
        return self._decoded[identity]

    def _reader(self, broker: int, partition: int) -> ReplicaReader:
        if broker not in self._connections:
            node = self.nodes[broker]
            direct = self.enter_context(
                closing(self._client.at(address_text(node.host, node.port)))
            )
            self._connections[broker] = direct.without_retries(ANSWER_SECONDS)
        return ReplicaReader(self._connections[broker], self._topic, partition)


def _keys_from(batch: Batch, first: int) -> Iterator[tuple[int, str]]:
    return ((one.offset, key_text(one.key)) for one in batch.records() if one.offset >= first)
