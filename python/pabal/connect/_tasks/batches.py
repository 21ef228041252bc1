"""The records that a sink is about to write, as objects or as an Arrow table."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

from pabal._core import content_bytes
from pabal._protocol.records import ArrowBatch, Record
from pabal.connect._api import RecordOrPlace, require
from pabal.connect._transforms import ConnectRecord

Place = tuple[str, int, int]


def place_of(record: RecordOrPlace) -> Place:
    """Return the topic, partition and offset of a record."""
    return record if isinstance(record, tuple) else (record.topic, record.partition, record.offset)


def connect_record(record: Record | ConnectRecord) -> ConnectRecord:
    """Return a copy of a record for transforms."""
    return ConnectRecord(*(getattr(record, name) for name in ConnectRecord.__match_args__))


def _by_topic(keys: Iterable[tuple[str, bytes | None]]) -> dict[str, list[bytes]]:
    found = defaultdict[str, list[bytes]](list)
    for topic, key in keys:
        if key:
            found[topic].append(key)
    return found


class RecordBatch:
    """Records as objects, each with what the transforms made of it.

    With an Arrow ``schema``, the sink gets the results as a table.
    """

    def __init__(
        self, records: list[Record], results: list[list[ConnectRecord]] | None, schema: Any = None
    ) -> None:
        self._records = records
        self._results = results
        self._schema = schema
        self._indexes: dict[object, int] = {}

    def __len__(self) -> int:
        return len(self._records)

    def size_bytes(self) -> int:
        """Return the size of all keys, values and headers."""
        return content_bytes(self._records)

    def content(self, indexes: Sequence[int]) -> Any:
        """Return some of the records as the sink takes them."""
        if self._results is None:
            return [self._records[index] for index in indexes]
        results = [result for index in indexes for result in self._results[index]]
        if self._schema is None:
            return results
        columns = {name: [getattr(one, name) for one in results] for name in self._schema.names}
        return require("pyarrow", "pyarrow").table(columns, schema=self._schema)

    def find(self, record: RecordOrPlace) -> int | None:
        """Return the index of a record that the sink has got."""
        if not self._indexes:
            self._indexes = {place_of(one): index for index, one in enumerate(self._records)}
            # A transform may have changed the topic, so that only the object identifies a result.
            for index, results in enumerate(self._results or ()):
                self._indexes.update((id(result), index) for result in results)
        return self._indexes.get(id(record), self._indexes.get(place_of(record)))

    def original(self, index: int) -> Record:
        """Return a record as it is in its topic."""
        return self._records[index]

    def place(self, index: int) -> Place:
        """Return the topic, partition and offset of a record."""
        return place_of(self._records[index])

    def examples(self) -> Iterable[Record]:
        """Return an `original` of each topic, with a value if possible."""
        found = {record.topic: record for record in self._records}
        if tombstones := {topic for topic, record in found.items() if record.value is None}:
            others = (record for record in self._records if record.topic in tombstones)
            found |= {record.topic: record for record in others if record.value is not None}
        return found.values()

    def keys(self) -> Mapping[str, Sequence[bytes]]:
        """Return the keys of the originals that have one, by topic."""
        return _by_topic((record.topic, record.key) for record in self._records)

    def without_values(self) -> Iterable[Record | ConnectRecord]:
        """Return all originals, which may lack their values and headers."""
        return self._records


class TableBatch:
    """Like `RecordBatch`, as an Arrow table. Objects are only made when a record is rejected."""

    def __init__(self, batches: Sequence[ArrowBatch]) -> None:
        arrow = require("pyarrow", "pyarrow")
        self._table = arrow.Table.from_batches(map(arrow.record_batch, batches))
        self._indexes: dict[object, int] = {}

    def __len__(self) -> int:
        return len(self._table)

    def size_bytes(self) -> int:
        """Return the size of the columns of keys, values and headers."""
        return int(self._table.select(["key", "value", "headers"]).nbytes)

    def places(self) -> Iterator[Place]:
        """Return the topic, partition and offset of each record."""
        columns = [self._table[name].to_pylist() for name in ("topic", "partition", "offset")]
        return zip(*columns, strict=True)

    def content(self, indexes: Sequence[int]) -> Any:
        if isinstance(indexes, range):
            return self._table.slice(indexes.start, len(indexes))
        return self._table.take(indexes)

    def find(self, record: RecordOrPlace) -> int | None:
        if not self._indexes:
            self._indexes = {place: at for at, place in enumerate(self.places())}
        return self._indexes.get(place_of(record))

    def place(self, index: int) -> Place:
        topic, partition, offset = (column[index].as_py() for column in self._table.columns[:3])
        return topic, partition, offset

    def original(self, index: int) -> ConnectRecord:
        (row,) = self._table.slice(index, 1).drop_columns("timestamp").to_pylist()
        row["headers"] = [tuple(header.values()) for header in row["headers"] or ()]
        return ConnectRecord(**row, timestamp=self._table["timestamp"][index].value)

    def examples(self) -> Iterable[ConnectRecord]:
        compute, topics = require("pyarrow.compute", "pyarrow"), self._table["topic"]
        topics = topics.cast(topics.type.value_type)
        names, with_values = (
            topics.unique(),
            compute.if_else(self._table["value"].is_valid(), topics, None),
        )
        firsts = (compute.index_in(names, column) for column in (with_values, topics))
        return map(self.original, compute.coalesce(*firsts).to_pylist())

    def keys(self) -> Mapping[str, Sequence[bytes]]:
        topics, keys = self._table["topic"].cast("string"), self._table["key"]
        return _by_topic(zip(topics.to_pylist(), keys.to_pylist(), strict=True))

    def without_values(self) -> Iterable[Record | ConnectRecord]:
        keys, times = self._table["key"], self._table["timestamp"].cast("int64")
        rows = zip(self.places(), keys.to_pylist(), times.to_pylist(), strict=True)
        for (topic, partition, offset), key, timestamp in rows:
            yield ConnectRecord(topic, None, key, (), timestamp, partition, offset)


Batch = RecordBatch | TableBatch  # Its records are in the order in which they were polled.
