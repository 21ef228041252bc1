"""Decides which copied records keep their partitions, and notes where the others were."""

from pabal._client.serializing.key_bytes import key_bytes
from pabal._client.settings import PartitionerName
from pabal._keys.placement import Place, explain
from pabal._protocol.partitions import TopicDescription
from pabal._protocol.records import Record
from pabal.tables._reading.decoding import Original
from pabal.tables._row import Row
from pabal.tables._source import Source

NO_PARTITION = -1
_MOST_NOTED = 1000


class CopiedPlaces:
    """The copied records of one write.

    A record keeps its partition if its key is unchanged, and both topics have equally many.
    Without a ``target``, an argument places all records.

    Attributes
    ----------
    source : Source or None
        That of undecoded records, if a whole topic is copied. Rows know their own.
    sources : set of Source
        Those of all records so far.
    kept : set
        The first keys that keep their partitions in another topic than their own.
    """

    def __init__(self, target: TopicDescription | None = None) -> None:
        self.source: Source | None = None
        self.sources: set[Source] = set()
        self.kept: set[Place] = set()
        self._moved: set[Place] = set()
        self._target_id = target.id if target else ""
        self._count = len(target.partitions) if target else 0

    def partition_of(self, record: Row | Record, key: bytes | None) -> int:
        """Return the partition of a record that gets this key, or `NO_PARTITION`."""
        is_row = isinstance(record, Row)
        source = getattr(record, "_source", None) if is_row else self.source
        if source:
            self.sources.add(source)
        if self._count < 2 or not (source or is_row):
            return NO_PARTITION
        if not (_had_key(record, key) if isinstance(record, Row) else key == record.key):
            return NO_PARTITION
        if source and source.partition_count == self._count:
            if key and len(self.kept) < _MOST_NOTED and source.topic_id != self._target_id:
                self.kept.add((key, record.partition))
            return record.partition
        if key and len(self._moved) < _MOST_NOTED:
            self._moved.add((key, record.partition))
        return NO_PARTITION

    def foreign_partitioner(self) -> PartitionerName | None:
        """Return another client's partitioner, if it has clearly placed the records that move."""
        counts = [source.partition_count for source in self.sources] or [self._count]
        count = max(*counts, *(partition + 1 for _, partition in self._moved), 1)
        found = explain(sorted(self._moved), count).prevailing
        return None if found == "java" else found


def _had_key(row: Row, key: bytes | None) -> bool:
    """Return whether the record of a row has these bytes as its key."""
    read_key = getattr(row, "_read_key", row.key)
    if type(read_key) is str and key == read_key.encode():
        return True  # The usual case, which spares the slow search for an original.
    original = Original.of(row)
    return key == (original.key if original else key_bytes(read_key))
