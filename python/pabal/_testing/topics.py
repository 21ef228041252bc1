"""A topic as a fixture left it, which can be created again with the same records."""

from bisect import bisect_left
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field

from pabal import errors
from pabal._base.local_clusters import OWN_CLIENT_ID
from pabal._client import requests
from pabal._protocol.properties import property_texts
from pabal._protocol.records import Record
from pabal.admin._admin import client_of
from pabal.cluster._cluster import Cluster, parts_of
from pabal.cluster._waiting import wait_for_topic

__all__ = ["SavedTopic"]

_LARGEST_RECORD_BYTES = 2**30
# The settings under which any record is accepted with its own timestamp.
_ACCEPTING = {
    "message.timestamp.type": "CreateTime",
    "max.message.bytes": _LARGEST_RECORD_BYTES,
}
_TIMESTAMP_LIMITS = ("message.timestamp.before.max.ms", "message.timestamp.after.max.ms")


@dataclass
class SavedTopic:
    """A topic's id, offsets and replicas. Its records are read only by `save_records`."""

    name: str
    id: str
    offsets: tuple[tuple[int, int], ...]
    replicas: list[tuple[int, ...]] = field(compare=False)
    _records: list[list[Record]] | None = field(default=None, compare=False, repr=False)
    _is_renumbered: bool = field(default=False, compare=False)

    @classmethod
    def read(cls, cluster: Cluster, name: str) -> SavedTopic | None:
        """The topic as it is now; None if there is none."""
        with suppress(errors.UnknownTopicOrPartitionError):
            topic = cluster.topic(name)
            return cls(name, topic.id, topic.offsets(), [one.replicas for one in topic.describe()])
        return None

    def save_records(self, cluster: Cluster) -> None:
        """Keep the records in memory, unless that was done before."""
        if self._records is None:
            self._records = self._remaining(cluster)

    def has_lost_records(self, cluster: Cluster) -> bool:
        """Whether the topic still exists, but some of the saved records do not."""
        if self._records is None or (remaining := self._remaining(cluster)) is None:
            return False
        return list(map(len, remaining)) != list(map(len, self._records))

    def _remaining(self, cluster: Cluster) -> list[list[Record]] | None:
        """The committed records within `offsets`; None if the topic was deleted."""
        now = self.read(cluster, self.name)
        if now is None or now.id != self.id:
            return None
        records: list[list[Record]] = [[] for _ in self.offsets]
        ends = {(self.name, index): end for index, (_, end) in enumerate(self.offsets) if end}
        if not ends:
            return records
        with cluster.consumer(
            client_id=OWN_CLIENT_ID, isolation_level="read_committed", fetch_max_wait_ms=10
        ) as consumer:
            stable = consumer.end_offsets(*ends)  # An open transaction hides what follows it.
            ranges = {one: range(min(ends[one], at)) for one, at in stable.items()}
            for record in consumer.read(ranges):
                records[record.partition].append(record)
        return records

    def recreate(self, cluster: Cluster, config: Mapping[str, str]) -> None:
        """Replace the topic by a new one with the saved records, at offsets from 0 without gaps."""
        records = self._records or [[] for _ in self.offsets]
        with cluster.admin() as admin:
            settings = {**config, **_ACCEPTING}
            of_broker = admin.describe_configs("broker", cluster.brokers[0].id)
            # Kafka before 3.6 lacks these limits.
            settings |= {
                name: 2**63 - 1 for name in _TIMESTAMP_LIMITS if f"log.{name}" in of_broker
            }
            properties = property_texts(settings, "config")
            requests.existing_topics.create(
                client_of(admin),
                self.name,
                -1,
                -1,
                properties,
                replicas=self.replicas,
                replace=True,
                force=True,
            )
            self.id = cluster.wait_until(lambda: cluster.topic(self.name).id)
        wait_for_topic(cluster.brokers, self.name, self.id, parts_of(cluster).connect_to)
        limit = _LARGEST_RECORD_BYTES
        with cluster.producer(max_request_size=limit, buffer_memory=limit) as producer:
            for record in (record for partition in records for record in partition):
                producer.send(
                    self.name,
                    record.value,
                    key=record.key,
                    partition=record.partition,
                    timestamp=record.timestamp,
                    headers=record.headers,
                )
        self.offsets = tuple((0, len(partition)) for partition in records)
        self._is_renumbered = True

    def renumbered(self, partition: int, offset: int) -> int:
        """The offset that `recreate` gives to the record that is now at ``offset``."""
        if self._is_renumbered or not self._records or partition >= len(self._records):
            return offset
        return bisect_left(self._records[partition], offset, key=lambda record: record.offset)
