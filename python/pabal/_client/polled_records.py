"""The list that a poll returns, which knows the records that the program has never got from it.

An exception that the program catches before ``close()`` leaves no trace. Without this list, the
rest of the batch would then be committed unseen.
"""

from __future__ import annotations

import threading
from collections.abc import Iterable, Iterator
from itertools import chain
from operator import length_hint
from typing import Any, SupportsIndex

from pabal._core import Record

__all__ = ["PolledRecords"]


class PolledRecords(list[Record]):
    """A list of records. Its copies are plain lists."""

    def __init__(self, records: Iterable[Record] = ()) -> None:
        super().__init__(records)
        self.thread: threading.Thread | None = None  # That of the latest loop.
        self._loops: list[Iterator[Record]] = []  # The furthest earlier loop, and the latest.
        self._open_loops: set[Iterator[Record]] = set()
        self._picked: set[int] = set()  # The ids of the records that were taken without a loop.

    def __iter__(self) -> Iterator[Record]:
        loop = super().__iter__()
        self.thread = threading.current_thread()
        self._loops = [min(self._loops, key=length_hint), loop] if self._loops else [loop]
        self._open_loops.add(loop)
        return chain(loop, self._end_of(loop))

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

    def has_open_loop(self) -> bool:
        """Whether a loop over the records has not come to its end."""
        return bool(self._open_loops)

    def unseen(self) -> list[Record]:
        """Return what loops have stopped short of, unless it was taken in another way."""
        first = len(self) - min(map(length_hint, self._loops), default=0)
        rest = super().__getitem__(slice(first, None))
        return [record for record in rest if id(record) not in self._picked]

    def _end_of(self, loop: Iterator[Record]) -> Iterator[Record]:
        self._open_loops.discard(loop)
        yield from ()
