"""Where a consumer without a group starts, if the user has chosen no position.

Its `Subscription` starts it at the end of the log. A read or a run that stops at the end would get
nothing there, and so moves it to the first record.
"""

from collections.abc import Iterable

from pabal import _core
from pabal._base.arguments import LOG_END, LOG_START
from pabal._client.consuming.offset_lookups import Partition, list_offsets
from pabal._client.steps import Steps

__all__ = ["StartOffsets"]


class StartOffsets:
    """The partitions of one consumer that no group, setting, seek or poll has given a position."""

    def __init__(self, core: _core.Consumer, *, is_given: bool) -> None:
        self.unplaced: set[Partition] = set()
        self.is_bounded = False  # The polls belong to a run that stops at the end.
        self._core = core
        self._is_given = is_given

    def add(self, partitions: Iterable[Partition]) -> None:
        """Note partitions that are new to the consumer."""
        if not self._is_given:
            self.unplaced.update(partitions)

    def place(self, limit: float) -> Steps[None]:
        """Decide where a poll starts."""
        if self.is_bounded:
            yield from self.place_at_beginning(limit)
        self.unplaced.clear()

    def place_at_beginning(self, limit: float) -> Steps[None]:
        """Start at the first record."""
        if partitions := sorted(self.unplaced.intersection(self._core.assignment())):
            starts = yield from list_offsets(self._core, partitions, LOG_START, limit)
            for partition in self.unplaced.intersection(starts, self._core.assignment()):
                self._core.seek(partition, starts[partition], LOG_END)
        self.unplaced.clear()
