"""Small connectors for the tests of the worker. Worker processes import them, too."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pabal
from pabal.connect import Sink, Source, SourceRecord, secret

# Few folders to create and remove, and sessions so short that killed workers are noticed soon.
QUICK_BROKERS = {
    "offsets.topic.num.partitions": 2,
    "transaction.state.log.num.partitions": 2,
    "group.min.session.timeout.ms": 1000,
}


@dataclass
class Numbers(Source[int]):
    """Each part counts up to ``limit``, or until the file ``until`` exists. Its key is its name."""

    limit: int = 10**9
    parts: int = 1
    until: Path | None = None
    token: str = secret("")
    topic: str = "numbers"

    def partitions(self) -> list[dict[str, int]]:
        return [{"part": part} for part in range(self.parts)]

    def read(self, offset: int | None) -> Iterator[SourceRecord[int]]:
        for number in range(offset or 0, self.limit):
            if self.until is not None and number % 20 == 0:
                if self.until.exists():
                    return
                self.context.stopping.wait(0.005)  # With a transaction open.
            yield SourceRecord(self.topic, number, self.context.part["part"], offset=number + 1)


@dataclass
class Values(Source[int]):
    """Sends the items of a list, which may grow."""

    values: list[Any]
    topic: str = "orders"
    headers: Mapping[str, str] | None = None

    def read(self, offset: int | None) -> Iterator[SourceRecord[int]]:
        for at in range(offset or 0, len(self.values)):
            yield SourceRecord(self.topic, self.values[at], offset=at + 1, headers=self.headers)


@dataclass
class Collect(Sink):
    """Keeps the values of the batches that ``inspect`` raises no error for."""

    inspect: Callable[[Sequence[pabal.Record]], object] = len
    values: list[bytes] = field(default_factory=list)
    batch_records: int = 1000
    batch_seconds: float = 0.0

    def write(self, records: Sequence[pabal.Record]) -> None:
        self.inspect(records)
        self.values += [record.value for record in records]


@dataclass
class Ledger(Sink):
    """Appends a row for each record, exactly once: a repetition would be another row."""

    path: Path

    def open(self) -> None:
        self.db = sqlite3.connect(self.path, timeout=1)
        self.db.executescript(
            "pragma synchronous = off; create table if not exists rows (key int, value int);"
            "create table if not exists offsets (part int primary key, next int)"
        )
        self.next: dict[int, int] = {}

    def close(self) -> None:
        self.db.close()

    def stored(self) -> dict[int, int]:
        return dict(self.db.execute("select * from offsets"))

    def offsets(self, partitions: Sequence[pabal.TopicPartition]) -> dict[Any, int]:
        stored = self.stored()
        found = {at: stored[at.partition] for at in partitions if at.partition in stored}
        self.next |= {at.partition: offset for at, offset in found.items()}
        return found

    def set_offsets(self, offsets: Mapping[pabal.TopicPartition, int]) -> None:
        with self.db:
            rows = [(at.partition, offset) for at, offset in offsets.items()]
            self.db.executemany("replace into offsets values (?, ?)", rows)

    def write(self, records: Sequence[pabal.Record]) -> None:
        ends = {record.partition: record.offset + 1 for record in records}
        rows = [(int(record.key or 0), int(record.value)) for record in records]
        with self.db:
            self.db.executemany("insert into rows values (?, ?)", rows)
            if any(self.stored().get(part) != self.next.get(part) for part in ends):
                raise RuntimeError("another task has written meanwhile")
            self.db.executemany("replace into offsets values (?, ?)", ends.items())
        self.next |= ends

    def rows(self) -> list[tuple[int, int]]:
        with closing(sqlite3.connect(self.path, timeout=30)) as db:
            return db.execute("select * from rows order by rowid").fetchall()


def records_of(cluster: pabal.Cluster, topic: str, level: Any = "read_committed") -> list[Any]:
    """All records of a topic up to its high watermark."""
    with (
        cluster.admin() as admin,
        cluster.consumer(topic, auto_offset_reset="earliest", isolation_level=level) as consumer,
    ):
        records, ends = [], admin.list_offsets(topic)
        while any(consumer.position(at) < end for at, end in ends.items()):
            records += consumer.poll(0.01, 100_000)
        return records


def values_of(cluster: pabal.Cluster, topic: str = "orders") -> list[bytes]:
    return [record.value for record in records_of(cluster, topic)]


def send(cluster: pabal.Cluster, values: Sequence[object], topic: str = "orders") -> list[bytes]:
    data = [str(value).encode() for value in values]
    with cluster.producer() as producer:
        producer.send_many(topic, data, keys=data)
    return data
