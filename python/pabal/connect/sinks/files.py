"""The base of the sinks that add one file for each batch and partition.

A file is named after the offset at which the previous one ends, and appears whole and only if that
name is free. Two tasks that continue the same file therefore compete for one name, and one loses.
"""

from __future__ import annotations

import re
from abc import ABC, abstractmethod
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import ClassVar

from pabal.connect.api import ConfigError, Sink
from pabal.connect.sinks.stores import LocalStore, Location, S3Store, Store
from pabal.connect.sinks.targets import Fenced
from pabal.records import TopicPartition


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
        """Read the newest file of a partition, and return the offset after its last record."""

    def open(self) -> None:
        self.store: Store = LocalStore(Path(self.path)) if self.is_local() else S3Store(self)
        self._starts: dict[TopicPartition, int] = {}

    def check(self) -> list[str]:
        self.open()
        lines = []
        for topic in self.context.topics:
            count = sum(name.endswith(self.suffix) for name in self.store.names(topic))
            folder = f"{str(self.path).rstrip('/')}/{topic}"
            lines.append(f"would add {self.suffix} files to {folder}, which has {count}")
        return lines

    def offsets(self, partitions: Sequence[TopicPartition]) -> dict[TopicPartition, int]:
        pattern = re.compile(rf"\.?(\d+)-\d{{20}}{re.escape(self.suffix)}(\..*\.partial)?")
        assigned = set(partitions)
        newest: dict[TopicPartition, str] = {}
        for topic in {partition.topic for partition in partitions}:
            for match in filter(None, map(pattern.fullmatch, self.store.names(topic))):
                partition, name = TopicPartition(topic, int(match[1])), f"{topic}/{match[0]}"
                if partition in assigned and match[2]:  # A killed task has left it.
                    self.store.delete(name)
                elif partition in assigned:
                    newest[partition] = max(name, newest.get(partition, ""))
        offsets = {partition: self.resume(partition, name) for partition, name in newest.items()}
        self._starts.update({partition: offsets.get(partition, 0) for partition in partitions})
        return offsets

    def next_name(self, partition: TopicPartition) -> str:
        """Return the name of the partition's next file."""
        return f"{partition.topic}/{partition.partition}-{self._starts[partition]:020}{self.suffix}"

    def add_file(self, partition: TopicPartition, data: bytes, next_offset: int) -> None:
        """Add the partition's next file, for which `resume` has to return ``next_offset``."""
        if next_offset <= self._starts[partition]:
            raise ConfigError(
                f"the files of {partition.topic}-{partition.partition} end at offset "
                f"{self._starts[partition]}, but the topic continues before it; if the topic was "
                "created anew, choose another path"
            )
        if not self.store.create(self.next_name(partition), data):
            raise Fenced(partition)
        self._starts[partition] = next_offset
