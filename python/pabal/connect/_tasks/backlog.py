"""Looks at the records that a sink has not written yet, also in the partitions of other tasks."""

from collections.abc import Iterator, Mapping
from itertools import islice
from typing import Literal

from pabal._protocol.records import Record, TopicPartition
from pabal.connect._offsets import sink_group
from pabal.connect._tasks.task import Task

Offsets = dict[TopicPartition, int]

_MOST_SEARCHED = 1000  # Records of a partition, for one that has a key or a value.
_SAMPLE_BYTES = 16 << 10


class Backlog:
    """The topics of a sink, and how far its tasks have come in them."""

    def __init__(self, task: Task) -> None:
        self._clients = task.storage.clients
        self._group = sink_group(task.name)

    def offsets(self, topic: str, place: Literal["earliest", "latest"] = "earliest") -> Offsets:
        """Return the starts or the ends of a topic's partitions."""
        offsets = self._clients.admin.list_offsets(topic, place)
        return {at: offset or 0 for at, offset in offsets.items()}

    def unwritten(self, topic: str) -> Offsets:
        """Return the first offset of each partition that no task has committed."""
        committed = self._clients.admin.list_group_offsets(self._group)
        return {at: max(start, committed.get(at, 0)) for at, start in self.offsets(topic).items()}

    def has_older(self, at: TopicPartition, timestamp: int) -> bool:
        """Return whether the other partitions of a topic have unwritten records before a time."""
        ends, unwritten = self.offsets(at.topic, "latest"), self.unwritten(at.topic)
        goals = self._clients.admin.list_offsets(list(ends), timestamp)
        return any(
            other != at and unwritten[other] < (ends[other] if goal is None else goal)
            for other, goal in goals.items()
        )

    def logs(self, starts: Mapping[TopicPartition, int]) -> Iterator[Iterator[Record]]:
        """Yield the first records of one partition after the other."""
        if not starts:
            return
        settings = {"fetch_max_wait_ms": 10, "max_partition_fetch_bytes": _SAMPLE_BYTES}
        # An open transaction would hide older records, which the new keys have to wait for.
        with self._clients.consumer(**settings, isolation_level="read_uncommitted") as consumer:
            for at, end in consumer.end_offsets(*starts).items():
                if offsets := range(starts[at], end):
                    log = consumer.read({at: offsets}, timeout=self._clients.timeout)
                    yield islice(log, _MOST_SEARCHED)
