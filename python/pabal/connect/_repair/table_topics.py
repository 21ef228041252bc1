"""What a database source asks its worker about the topics of its tables.

These classes are the answers without a worker, as in ``check``: no topic exists yet.
`pabal.connect._tasks.source_topics` has those of a running task.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from pabal._client.settings import PartitionerName
from pabal._keys.look import Look
from pabal.connect._source_items import Offset, SourceBatch

Item = Offset[Any] | SourceBatch[Any] | None  # None asks for a commit.


@dataclass(frozen=True)
class SnapshotRequest:
    """A person's request to send a table again, or only the rows with some keys."""

    id: int  # Ascends, also when the connector is created again.
    table: str
    keys: Sequence[Mapping[str, Any]] | None = None
    # `verify` has found that only these keys differ. So one that the table lacks is not misspelled.
    is_verified: bool = False


ALL_ROWS = SnapshotRequest(0, "")  # Has a snapshot sent whole, not only its difference.


@dataclass(frozen=True)
class Origin:
    """Tells the records of one table from the others of a topic, and says how they are deleted."""

    table: str  # As in the header `table`.
    topic: str  # Before the worker's transforms.
    server: str | None = None  # The `source.name` of Debezium's envelope.
    is_alone: bool = False  # All records of the topic are the table's, even without a mark.
    has_deletes: bool = True  # Not if the settings leave deletes out.
    has_tombstones: bool = True  # Whether one follows a delete that has a value.


class Replacement:
    """Takes a snapshot of one table, and makes the table's topic equal to it.

    The source passes on the items that `begin` and `finish` yield, `stamped` with its offset.
    """

    doubt: str | None = None  # After `finish`: why deletes may be missing.

    def begin(self) -> Iterator[Offset[Any]]:
        """Read the topic. The source's earlier records have to be committed."""
        return iter(())

    def add(self, batch: SourceBatch[Any]) -> SourceBatch[Any] | None:
        """Take rows of the snapshot. Return them if they are to be sent as they are."""
        return batch

    def finish(self, position: str) -> Iterator[Item]:
        """Yield the deletes and then the rows that the topic needs."""
        return iter(())

    def close(self) -> None:
        """Remove the temporary file."""


def stamped(items: Iterable[Item], offset: Callable[[], object]) -> Iterator[Item]:
    """Yield the items of a `Replacement`, each with the source's offset at that moment."""
    for item in items:
        if item is not None:
            item.offset = offset()
        yield item


class TableTopics:
    """The topics of a source's tables."""

    @property
    def refused(self) -> Mapping[str, str]:
        """The repaired topics that cannot be written until a restart, with the reasons."""
        return {}

    def free_name(self, topic: str) -> str:
        """Return a name that brokers accept beside the others. They take ``.`` for ``_``."""
        return topic

    def watch(self, topic: str, *, has_key: bool, is_repaired: bool = True) -> None:
        """Declare a table's topic. If it ``is_repaired``, a snapshot makes up for lost records."""

    def is_empty(self, topic: str) -> bool:
        """Return whether nothing was ever sent to a topic."""
        return True

    def look(self, topic: str) -> Look:
        """Return what a topic shows of its keys, if a source can follow them."""
        return Look()

    def place_by(self, topic: str, partitioner: PartitionerName) -> None:
        """Have a partitioner place the keys of the later batches for a topic."""

    def is_whole(self, topic: str) -> bool:
        """Return whether retention has deleted none of a topic's records."""
        return True

    def replacement(
        self, origin: Origin, *, is_live: bool, request: SnapshotRequest | None
    ) -> Replacement:
        """Return the replacement for a table's next snapshot.

        With ``is_live``, the table's changes go on meanwhile, and the rows that they touch are left
        to them. Rows that the topic already has are sent only for a ``request``.
        """
        return Replacement()

    def requests(self) -> Sequence[SnapshotRequest]:
        """Return the stored requests, oldest first. The source's offset says which are done."""
        return ()

    def answer(self, request: SnapshotRequest, error: str | None) -> None:
        """Tell the person that a request is accepted, or why it is not."""
