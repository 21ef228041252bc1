"""The list that a poll returns, which knows how far loops over it have come.

``except KeyboardInterrupt: pass`` before ``close()`` hides that the work was cut short. Only the
loop's position then shows that the rest of the batch was never seen.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from operator import length_hint

from pabal._core import Record

__all__ = ["PolledRecords"]


class PolledRecords(list[Record]):
    """A list of records. Its copies are plain lists."""

    def __init__(self, records: Iterable[Record] = ()) -> None:
        super().__init__(records)
        self._loops: list[Iterator[Record]] = []  # The furthest earlier loop, and the latest.

    def __iter__(self) -> Iterator[Record]:
        loop = super().__iter__()
        self._loops = [min(self._loops, key=length_hint, default=loop), loop]
        return loop

    def __reduce__(self) -> tuple[type, tuple[list[Record]]]:
        return list, (self[:],)

    def unreached(self) -> list[Record]:
        """Return the records that all loops have stopped short of; none without a loop."""
        return self[len(self) - min(map(length_hint, self._loops), default=0) :]
