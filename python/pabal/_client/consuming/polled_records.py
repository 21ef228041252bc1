"""The list that a poll returns, which knows how the loops over it have ended.

The records that a loop has stopped short of stay unfinished when the consumer closes. After an
exception in a loop, all do, because the program may have only collected the earlier ones.
"""

from collections.abc import Iterator
from functools import cached_property
from typing import Any, SupportsIndex

from pabal._core import Record, WatchedList

__all__ = ["PolledRecords"]


class PolledRecords(WatchedList):
    """A list of records. Its copies are plain lists."""

    skipped_count: int | None = None  # The `reached_count` at the last `skip_failed`.

    @cached_property  # The core makes these lists without calling `__init__`.
    def _picked(self) -> set[int]:
        """The ids of the records that were taken without a loop."""
        return set()

    def __getitem__(self, index: SupportsIndex | slice, /) -> Any:
        picked = super().__getitem__(index)
        self._picked.update(map(id, picked if isinstance(picked, list) else [picked]))
        return picked

    def __reversed__(self) -> Iterator[Record]:
        return map(self.__getitem__, reversed(range(len(self))))

    def __add__(self, other: list[Any], /) -> Any:
        return self[:] + other

    def __radd__(self, other: list[Any], /) -> Any:
        self.copy()
        return NotImplemented  # Python goes on with the other list's `+` or `+=`.

    def __reduce__(self) -> tuple[type, tuple[list[Record]]]:
        return list, (self[:],)

    def copy(self) -> list[Record]:
        """Return the records as a plain list."""
        return list(self[:])

    def unseen(self) -> list[Record]:
        """Return what loops have stopped short of, unless it was taken in another way."""
        first = self.reached_count if self.thread else len(self)
        rest = super().__getitem__(slice(first, None))
        return [record for record in rest if id(record) not in self._picked]
