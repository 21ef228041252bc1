"""A consumer's positions, and which of them its group does not have yet."""

from collections.abc import Callable
from functools import partial
from typing import NamedTuple

from pabal import _core
from pabal._client.consuming.offset_lookups import Partition

__all__ = [
    "CommittedRevision",
    "PartitionState",
    "ReadPosition",
    "finished",
    "handed_out",
    "states",
]


class ReadPosition(NamedTuple):
    """The offset of a partition's next record, and the leader epoch of the record before it."""

    topic: str
    partition_index: int
    offset: int
    leader_epoch: int
    metadata: str

    @property
    def partition(self) -> Partition:
        """The topic and the index."""
        return self.topic, self.partition_index


class PartitionState(NamedTuple):
    """A position, and the partition's bounds as of the last fetch. Each is -1 while unknown."""

    position: int
    high_watermark: int
    last_stable_offset: int
    log_start_offset: int

    def lag(self, reads_committed: bool) -> int | None:
        """Return how many offsets follow the position; None before the first fetch."""
        position, end, stable, _ = self
        if position < 0 or end < 0:
            return None
        return max(0, (stable if reads_committed and 0 <= stable < end else end) - position)


def states(core: _core.Consumer) -> dict[Partition, PartitionState]:
    """Return the states of all partitions."""
    return {partition: PartitionState(*state) for partition, state in core.states().items()}


def handed_out(core: _core.Consumer, since: int = 0) -> list[ReadPosition]:
    """Return the positions of the partitions that have changed after a revision of the core."""
    return list(map(ReadPosition._make, core.positions(since)))


def finished(core: _core.Consumer, since: int = 0) -> list[ReadPosition]:
    """Do the same for the positions before all unfinished records."""
    return list(map(ReadPosition._make, core.finished(since)))


class CommittedRevision:
    """The revision of a core up to which commits have covered the changes of its partitions."""

    def __init__(self, core: _core.Consumer) -> None:
        self.value = 0
        self._core = core
        self._reset_count = 0

    def propose(self) -> Callable[[], None]:
        """Return a function that advances to the present revision, unless `reset` comes first."""
        return partial(self._advance, self._core.revision(), self._reset_count)

    def reset(self) -> None:
        """Count all partitions as changed."""
        self._reset_count += 1
        self.value = 0

    def _advance(self, revision: int, reset_count: int) -> None:
        if reset_count == self._reset_count:
            self.value = revision
