"""Which records of a consumer's run may begin, and up to where each partition is finished.

It has no thread and no clock. The oldest record that may begin goes first, which keeps the finished
records close together: a commit is one offset, so it cannot cover those behind an unfinished one.
"""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Iterable
from heapq import heappop, heappush
from typing import Literal

from pabal._core import Record

Order = Literal["key", "partition"] | None
Partition = tuple[str, int]

_ITEM_BYTES = 400  # The objects around a record's value.


class Item:
    """A record within a run."""

    def __init__(self, record: Record, number: int, window: Window, key: object) -> None:
        self.record = record
        self.number = number  # In the order of arrival, which a seek does not change.
        self.window = window
        self.key = key  # None if it need not wait for any other record.
        self.size = _ITEM_BYTES + len(record.value or b"")
        self.next: Item | None = None  # The next record of its key.
        self.tries = 0
        self.is_readable = False  # The deserializers have accepted it.
        # The outcome of its last call. It stays "failed" unless the call is concluded.
        self.state: Literal["failed", "delayed", "done"] = "failed"
        self.is_finished = False  # It is done, and its sends are acknowledged.


class Window:
    """The records of one partition, from the first unfinished one on."""

    def __init__(self) -> None:
        self.items: deque[Item] = deque()
        self.last_of_key: dict[object, Item] = {}
        self.last_begun = -1
        self.limit = math.inf  # No record begins from this number on.


class OrderedSchedule:
    """The `Schedule` of a consumer.

    Attributes
    ----------
    size_bytes : int
        About how much memory the records take.
    """

    def __init__(self, order: Order, concurrency: int) -> None:
        self.running: set[Item] = set()
        self.windows: dict[Partition, Window] = {}
        self.size_bytes = 0
        self._order = order
        self._concurrency = concurrency
        self._count = 0
        self._ready: list[tuple[int, Item]] = []  # A heap.
        self._delayed: set[Item] = set()
        self._is_wound_down = False

    def add(self, records: Iterable[Record]) -> None:
        """Take records, which are in order within each partition."""
        by_key, key = self._order == "key", self._order
        for record in records:
            partition = (record.topic, record.partition)
            if (window := self.windows.get(partition)) is None:
                window = self.windows[partition] = Window()
                if self._is_wound_down:
                    window.limit = 0
            item = Item(record, self._count, window, record.key if by_key else key)
            self._count += 1
            self.size_bytes += item.size
            window.items.append(item)
            if (previous := window.last_of_key.get(item.key)) is None:
                heappush(self._ready, (item.number, item))
            else:
                previous.next = item
            if item.key is not None:
                window.last_of_key[item.key] = item

    def is_hungry(self) -> bool:
        """Return whether the workers are about to run out of records."""
        return len(self._ready) + len(self.running) < 2 * self._concurrency

    def can_begin(self) -> bool:
        """Return whether `begin` would return a record."""
        ready = self._ready
        while ready and ready[0][0] >= ready[0][1].window.limit:
            heappop(ready)
        return bool(ready) and len(self.running) < self._concurrency

    def begin(self) -> Item:
        """Return the oldest record that may begin."""
        number, item = heappop(self._ready)
        item.state = "failed"
        item.window.last_begun = max(item.window.last_begun, number)
        self.running.add(item)
        return item

    def end(self, item: Item) -> None:
        """Note that a call has ended. Its key goes on only if the record is done."""
        self.running.discard(item)
        if item.state == "done":
            if item.next is None:
                item.window.last_of_key.pop(item.key, None)
            else:
                heappush(self._ready, (item.next.number, item.next))
                item.next = None
        elif item.state == "delayed" and item.window.limit == math.inf:
            self._delayed.add(item)
        else:
            self.cut(item)

    def retry(self, item: Item) -> None:
        """Let a delayed record begin again."""
        if item in self._delayed:
            self._delayed.remove(item)
            heappush(self._ready, (item.number, item))

    def cut(self, item: Item) -> None:
        """Note that a record stays unfinished, so that later ones of its partition would repeat."""
        item.window.limit = min(item.window.limit, item.number)

    def wind_down(self) -> None:
        """Do `close_gaps` for all partitions, present and future."""
        self._is_wound_down = True
        self.close_gaps(self.windows)

    def close_gaps(self, partitions: Iterable[Partition]) -> None:
        """Begin only records that a later one has overtaken, so that a commit can cover both."""
        for window in self._of(partitions):
            window.limit = min(window.limit, window.last_begun + 1)
        for item in [item for item in self._delayed if item.window.limit != math.inf]:
            self._delayed.remove(item)
            self.cut(item)

    def halt(self, partitions: Iterable[Partition]) -> None:
        """Begin no more records of these partitions."""
        for window in self._of(partitions):
            window.limit = 0

    def is_busy_with(self, partitions: Iterable[Partition]) -> bool:
        """Return whether a record of these partitions runs, or waits only for a worker."""
        windows = set(self._of(partitions))
        ready = (item for number, item in self._ready if number < item.window.limit)
        return any(item.window in windows for item in (*self.running, *ready))

    def advance(self) -> dict[Partition, int]:
        """Forget the records before each first unfinished one, and return the offsets of those."""
        unfinished = {}
        for partition, window in self.windows.items():
            items = window.items
            while items and items[0].is_finished:
                self.size_bytes -= items.popleft().size
            if items:
                unfinished[partition] = items[0].record.offset
        return unfinished

    def drop(self, partitions: list[Partition]) -> int:
        """Forget partitions, and return how many of their records were done in vain."""
        self.halt(partitions)
        self.close_gaps(partitions)
        items = [item for window in self._of(partitions) for item in window.items]
        self.size_bytes -= sum(item.size for item in items)
        for partition in partitions:
            self.windows.pop(partition, None)
        return sum(item.state == "done" for item in items)

    def _of(self, partitions: Iterable[Partition]) -> list[Window]:
        return [self.windows[partition] for partition in partitions if partition in self.windows]
