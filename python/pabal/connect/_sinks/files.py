"""The base of the sinks that add one file for each batch and partition.

A file is named after the offset at which the previous one ends, and appears whole and only if that
name is free. Two tasks that continue the same file therefore compete for one name, and one loses.
If the topic is created again, the numbers go on ascending by one until its offsets pass them.
"""

from __future__ import annotations

import re
from abc import ABC, abstractmethod
from collections.abc import Container, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import ClassVar

from pabal._protocol.records import TopicPartition
from pabal.connect._api import Sink
from pabal.connect._sinks.stores import LocalStore, Location, S3Store, Store
from pabal.connect._sinks.targets import Fenced, blocking


@dataclass(kw_only=True)
class FileSink(Location, Sink, ABC):
    """Writes the files ``PATH/TOPIC/PARTITION-OFFSET.SUFFIX``. `Location` has more settings.

    Parameters
    ----------
    batch_records, batch_bytes, batch_seconds
        Files are written when one of these limits is reached.
    """

    batch_records: int = 1_000_000
    batch_bytes: int = 64 << 20
    batch_seconds: float = 10.0

    suffix: ClassVar[str]

    @abstractmethod
    def resume(self, partition: TopicPartition, name: str) -> int:
        """Read the newest file of a partition, and return the offset after its last record.

        It also notes in ``stored_ids`` which topic id the file has, if any.
        """

    def open(self) -> None:
        self.store: Store = LocalStore(Path(self.path)) if self.is_local() else S3Store(self)
        self.stored_ids: dict[TopicPartition, str] = {}
        self._numbers: dict[TopicPartition, int] = {}  # In the name of the next file.

    def check(self) -> list[str]:
        self.open()
        lines = []
        for topic in self.context.topics:
            count = sum(name.endswith(self.suffix) for name in self.store.names(topic))
            folder = f"{str(self.path).rstrip('/')}/{topic}"
            lines.append(f"would add {self.suffix} files to {folder}, which has {count}")
        return lines

    def offsets(self, partitions: Sequence[TopicPartition]) -> dict[TopicPartition, int]:
        offsets = {}
        for topic in {partition.topic for partition in partitions}:
            group = {partition for partition in partitions if partition.topic == topic}
            with blocking(group):
                self._numbers |= dict.fromkeys(group, 0)
                for partition, (number, name) in self._newest_files(topic, group).items():
                    self.stored_ids.pop(partition, None)
                    offsets[partition] = self.resume(partition, name)
                    self._numbers[partition] = max(offsets[partition], number + 1)
        return offsets

    def _newest_files(
        self, topic: str, partitions: Container[TopicPartition]
    ) -> dict[TopicPartition, tuple[int, str]]:
        pattern = re.compile(rf"\.?(\d+)-(\d{{20}}){re.escape(self.suffix)}(\..*\.partial)?")
        newest: dict[TopicPartition, tuple[int, str]] = {}
        for match in filter(None, map(pattern.fullmatch, self.store.names(topic))):
            partition, name = TopicPartition(topic, int(match[1])), f"{topic}/{match[0]}"
            if partition in partitions and match[3]:  # A killed task has left it.
                self.store.delete(name)
            elif partition in partitions:
                newest[partition] = max((int(match[2]), name), newest.get(partition, (0, "")))
        return newest

    def knows_topic(self, partition: TopicPartition) -> bool | None:
        stored = self.stored_ids.get(partition)
        return stored == self.context.topic_ids.get(partition.topic) if stored else None

    def next_name(self, partition: TopicPartition) -> str:
        """Return the name of the partition's next file."""
        number = self._numbers[partition]
        return f"{partition.topic}/{partition.partition}-{number:020}{self.suffix}"

    def add_file(self, partition: TopicPartition, data: bytes, next_offset: int) -> None:
        """Add the partition's next file, for which `resume` has to return ``next_offset``."""
        with blocking([partition]):
            if not self.store.create(self.next_name(partition), data):
                raise Fenced(partition)
        self._numbers[partition] = max(next_offset, self._numbers[partition] + 1)
