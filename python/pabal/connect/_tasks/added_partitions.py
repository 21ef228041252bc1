"""Keeps the changes of each row in order when a topic has got more partitions.

A key then goes on in another partition. So a record that an earlier number of partitions does not
explain waits until no partition has a next record that it does explain.
"""

from collections.abc import Iterable, Mapping, Sequence
from itertools import islice
from operator import attrgetter

from pabal._client.producing.partitioners import partitions_for
from pabal._keys.placement import Growth, explain
from pabal._protocol.records import Record
from pabal.connect._tasks.backlog import Backlog, Offsets
from pabal.connect._tasks.batches import Batch
from pabal.connect._transforms import ConnectRecord

_Record = Record | ConnectRecord

_SAMPLE_RECORDS = 400


class AddedPartitions:
    """Finds the records of one task that might overtake older ones of their keys."""

    def __init__(self, backlog: Backlog) -> None:
        self._backlog = backlog
        self._counts: dict[str, int] = {}  # Of each topic's partitions, when it was sampled.
        # With the counts whose records are not all written, and the ends at that sample.
        self._grown: dict[str, tuple[Growth, Offsets]] = {}

    def forget(self, topics: Iterable[str]) -> None:
        """Sample these topics again, since the sink may go back in them."""
        for topic in topics:
            self._counts.pop(topic, None)

    def early(self, batch: Batch, counts: Mapping[str, int]) -> dict[int, _Record]:
        """Return the records that have to wait, by their indexes in the batch."""
        early: dict[int, _Record] = {}
        for topic, count in counts.items():
            if count > 1 and self._counts.get(topic) != count:
                self._sample(topic, count)
            while topic in self._grown:
                growth, ends = self._grown[topic]
                later = _later(batch, topic, growth)
                if not later or self._has_earlier(topic, growth, ends, later.values()):
                    early |= later
                    break
                del growth.partition_counts[0]
                if growth.partition_counts in ([], [count]):
                    del self._grown[topic]
        return early

    def _sample(self, topic: str, count: int) -> None:
        logs = self._backlog.logs(self._backlog.unwritten(topic))
        sample = (one for log in logs for one in islice(log, _SAMPLE_RECORDS // count + 1))
        growth = explain([(one.key, one.partition) for one in sample if one.key], count).growth
        self._counts[topic] = count
        self._grown.pop(topic, None)
        if growth and growth.partition_counts != [count]:
            self._grown[topic] = growth, self._backlog.offsets(topic, "latest")

    def _has_earlier(
        self, topic: str, growth: Growth, ends: Offsets, later: Iterable[_Record]
    ) -> bool:
        unwritten = self._backlog.unwritten(topic)
        logs = self._backlog.logs({at: unwritten[at] for at in ends if unwritten[at] < ends[at]})
        firsts = [first for log in logs for first in islice(filter(attrgetter("key"), log), 1)]
        # A few keys may fit by chance. Other waits follow the timestamps, and must not be crossed.
        time = min(one.timestamp or 0 for one in later)
        rivals = [first for first in firsts if growth.is_certain or first.timestamp < time]
        return any(_are_earliest(rivals, growth))


def _later(batch: Batch, topic: str, growth: Growth) -> dict[int, _Record]:
    """Return the records of each partition from the first one that came after the next growth."""
    records = list(batch.without_values())
    later, partitions = {}, set()
    for index, is_earliest in enumerate(_are_earliest(records, growth)):
        record = records[index]
        if record.topic == topic and (record.partition in partitions or not is_earliest):
            partitions.add(record.partition)
            later[index] = record
    return later


def _are_earliest(records: Sequence[_Record], growth: Growth) -> list[bool]:
    """Return whether each record may have been placed with the first number of partitions."""
    keys = [one.key or b"" for one in records]
    places = partitions_for(keys, growth.partition_counts[0], partitioner=growth.partitioner)
    return [not one.key or one.partition == at for one, at in zip(records, places, strict=True)]
