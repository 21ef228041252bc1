"""Which records of a consumer's run may begin.

It has no thread and no clock. The oldest record that may begin goes first, which keeps the finished
records close together.

Books for each record would cost more than a quick function. So records arrive as a `Stretch`, and a
worker walks through one while no earlier record of its partition is unfinished. Whoever needs to
know more ends the walk, which leaves an ordinary call of the record that the worker has reached.

The batches of a partition take turns, so that no key needs a look. A failed batch keeps its turn
while it is tried again whole, and is then split into single records. While some of those wait for
a retry, later records of their keys line up singly.
"""

import math
from collections import deque
from collections.abc import Collection, Iterable, Iterator
from heapq import heappop, heappush
from itertools import groupby
from typing import Literal

from pabal._client.consuming.feed import Chunk
from pabal._client.consuming.finished_ahead import POLL_RECORDS
from pabal._client.consuming.offset_lookups import Partition
from pabal._client.running.window import Batch, Item, Stretch, Window
from pabal._core import Record

Order = Literal["key", "partition"] | None

_RECORD_BYTES = 400  # The objects around a record.


class Call:
    """One try of an item. A call that was given up may still run beside the next one."""

    retry_at = 0.0
    began_at = warned_at = math.inf  # Until the dispatcher has seen it.
    is_unreadable = False  # A deserializer has failed.
    later: Iterator[Record] = iter(())  # The rest of a stretch.

    def __init__(self, item: Item) -> None:
        self.item = item
        self.record = item.record  # In a stretch, the one that the worker has reached.
        self.outcome: Literal["failed", "delayed", "batch delayed", "split", "done"] = "failed"

    def delay(self, until: float) -> None:
        """Have the item tried again."""
        is_batch = isinstance(self.item, Batch) and not self.item.is_singled_out
        self.outcome, self.retry_at = "batch delayed" if is_batch else "delayed", until


class OrderedSchedule:
    """The `Schedule` of a consumer."""

    def __init__(self, order: Order, concurrency: int, batch_size: int = 1) -> None:
        self.running: set[Call] = set()
        self.windows: dict[Partition, Window] = {}
        self.open_windows: dict[Partition, Window] = {}  # Those that have items.
        self._order = order
        self._concurrency = concurrency
        self._batch_size = batch_size
        self._count = 0
        self._ready: dict[int, Item] = {}  # By their numbers.
        self._ready_numbers: list[int] = []  # A heap.
        self._delayed: list[tuple[float, int, Item]] = []  # A heap.
        self._stretches: deque[Stretch] = deque()  # They are newer than all other items.
        self._walk: Call | None = None
        self._is_wound_down = False

    def add(self, chunk: Chunk, now: float) -> None:
        """Take records."""
        window, records = self._window(chunk.partition), chunk.records
        window.note(chunk, self._count)
        self.open_windows[chunk.partition] = window
        each = _RECORD_BYTES + chunk.record_bytes
        window.size_bytes += each * len(records)
        if self._batch_size > 1:
            self._add_to_batches(window, records, each, now)
            return
        self._stretches.append(Stretch(window, records, self._count, each, now))
        window.items.append(self._stretches[-1])
        self._count += len(records)

    def end_walk(self) -> None:
        """Note how far a worker has come in its stretch, and let it go no further."""
        call, self._walk = self._walk, None
        if call is None or not isinstance(stretch := call.item, Stretch):
            return
        # One step for the interpreter, so each record goes either to the worker or to this list.
        at = len(stretch.records) - len(list(call.later)) - 1
        # A walk that ends at its first record does not pay.
        call.item, *rest = stretch.single_out(at, at + 1 if at else len(stretch.records))
        window = stretch.window
        window.begun_end = call.item.number + 1
        self._line_up(window, [call.item], has_begun=True)
        if rest and isinstance(rest[0], Stretch):
            self._stretches.appendleft(rest[0])
        else:
            self._line_up(window, rest)

    def advance(self) -> list[Item]:
        """Advance the windows to their first unfinished items, and return those."""
        firsts = list(filter(None, map(Window.advance, self.open_windows.values())))
        self.open_windows = {item.window.partition: item.window for item in firsts}
        return firsts

    def offer_batches(self, window: Window, taken_by: float) -> None:
        """Line up the batches whose turn it is, if they are full or were begun by this time."""
        batches = window.batches
        while batches and self._takes_batch(window) and window.may_run_ahead():
            is_growing = len(batches) == 1 and batches[0].count < self._batch_size
            if is_growing and batches[0].taken_at > taken_by:
                return
            if window.last_of_key and self._order == "partition":
                return
            if window.last_of_key and batches[0].count > 1:
                self._single_out_waiting_keys(window)
            self._line_up(window, [batches.popleft()])

    def is_hungry(self) -> bool:
        """Return whether the workers are about to run out of records."""
        count = sum(len(stretch.records) for stretch in self._stretches)
        return count + len(self._ready) + len(self.running) < 2 * self._concurrency

    def can_begin(self) -> bool:
        """Return whether `begin` may return a call."""
        has_records = bool(self._ready or self._stretches or self._walk)
        return has_records and len(self.running) < self._concurrency

    def begin(self) -> Call | None:
        """Return a call for the oldest item that may begin."""
        if self._walk is not None:
            self.end_walk()
        while not self._ready:
            if not self._stretches:
                return None
            stretch = self._stretches.popleft()
            window = stretch.window
            if window.limit == math.inf and not window.last_of_key and window.advance() is stretch:
                self.running.add(call := Call(stretch))
                self._walk, call.later = call, iter(stretch.records[1:])
                window.active_count += 1
                return call
            self._line_up(window, stretch.single_out(0, len(stretch.records)))
        item = self._ready.pop(number := heappop(self._ready_numbers))
        if number >= item.window.begun_end:
            item.window.begun_end = number + item.count
        self.running.add(call := Call(item))
        return call

    def end(self, call: Call, /) -> None:
        """Note that a call has ended. Its key goes on only if the record is done."""
        if call not in self.running:
            return
        if call is self._walk:
            self.end_walk()
        self.running.remove(call)
        item = call.item
        window = item.window
        window.active_count -= 1
        window.delayed_batches.discard(item)
        if call.outcome == "done":
            item.release()
            if item.next is None:
                window.last_of_key.pop(item.key, None)
            else:
                self._make_ready(item.next)
                item.next = None
        elif call.outcome == "split" and isinstance(item, Batch):
            self._split_failed(item)
        elif call.outcome in ("delayed", "batch delayed") and window.limit == math.inf:
            if call.outcome == "batch delayed":
                window.delayed_batches.add(item)
            heappush(self._delayed, (call.retry_at, item.number, item))
        else:
            self.cut(item)

    def retry(self, now: float) -> None:
        """Let the records begin again whose delay is over."""
        while self._delayed and self._delayed[0][0] <= now:
            self._make_ready(heappop(self._delayed)[2])

    def cut(self, item: Item) -> None:
        """Note that a record stays unfinished, so that no later one helps the commit's offset."""
        if item.number < item.window.limit:
            item.window.limit = item.number
            self._apply_limits()

    def wind_down(self) -> None:
        """Do `close_gaps` for all partitions, present and future."""
        self._is_wound_down = True
        self.close_gaps(self.windows)

    def close_gaps(self, partitions: Iterable[Partition]) -> None:
        """Begin only records that a later one has overtaken, so that one offset can cover both."""
        self.end_walk()
        for window in map(self._window, partitions):
            window.limit = min(window.limit, window.begun_end)
        delayed, self._delayed = self._delayed, []
        for retry_at, number, item in delayed:
            if item.window.limit == math.inf:
                heappush(self._delayed, (retry_at, number, item))
            else:
                item.window.limit = min(item.window.limit, number)
        self._apply_limits()

    def halt(self, partitions: Iterable[Partition]) -> None:
        """Begin no more records of these partitions."""
        self.end_walk()
        for window in map(self._window, partitions):
            window.limit = 0
        self._apply_limits()

    def is_busy_with(self, partitions: Collection[Partition]) -> bool:
        """Return whether a record of these partitions runs, or waits only for a worker."""
        items = [*self._ready.values(), *(call.item for call in self.running)]
        return any(item.window.partition in partitions for item in items)

    def drop(self, partitions: Collection[Partition]) -> list[Window]:
        """Forget partitions, and return their windows."""
        self.halt(partitions)
        self.close_gaps(partitions)
        for partition in partitions:
            self.open_windows.pop(partition, None)
        return [self.windows.pop(partition) for partition in partitions]

    def _window(self, partition: Partition) -> Window:
        if (window := self.windows.get(partition)) is None:
            window = self.windows[partition] = Window(partition, self._batch_size > 1)
            if self._is_wound_down:
                window.limit = 0
        return window

    def _takes_batch(self, window: Window) -> bool:
        if self._order is None:  # One failed batch may have a bad record; two suggest an outage.
            return len(window.delayed_batches) <= 1
        return not (window.active_count or window.delayed_batches)

    def _add_to_batches(self, window: Window, records: list[Record], each: int, now: float) -> None:
        size, added = self._batch_size, 0
        if window.batches and (last := window.batches[-1]).number >= window.rises_from:
            # Each batch has `size` numbers, of which its last part may use the rest.
            added = min(-(last.number + last.count) % size, len(records))
            last.extend(records[:added], each)
        for start in range(added, len(records), size):
            part = records[start : start + size]
            window.batches.append(Batch(window, part, self._count, each, now))
            window.items.append(window.batches[-1])
            self._count += size

    def _split_failed(self, batch: Batch) -> None:
        """A commit could not list the single records of a large batch, so that goes in parts."""
        window, records = batch.window, batch.records
        size = POLL_RECORDS if batch.count > POLL_RECORDS else 1
        parts = window.split(batch, (records[at : at + size] for at in range(0, batch.count, size)))
        if size == 1 or self._order is None:
            self._line_up(window, parts)
        else:
            window.batches.extendleft(reversed(parts))

    def _single_out_waiting_keys(self, window: Window) -> None:
        batch = window.batches[0]
        parts: list[list[Record]] = []
        for waits, group in groupby(batch.records, lambda record: record.key in window.last_of_key):
            records = list(group)
            parts += [[record] for record in records] if waits else [records]
        if len(parts) > 1:
            window.batches.extendleft(reversed(window.split(window.batches.popleft(), parts)))

    def _line_up(self, window: Window, items: Iterable[Item], has_begun: bool = False) -> None:
        order, last_of_key = self._order, window.last_of_key
        for item in items:
            if item.count == 1:
                item.key = item.record.key if order == "key" else order
            if (previous := last_of_key.get(item.key)) is not None:
                previous.next = item
            elif not has_begun:
                self._make_ready(item)
            if item.key is not None:
                last_of_key[item.key] = item

    def _make_ready(self, item: Item) -> None:
        if (number := item.number) < item.window.limit:
            item.window.active_count += 1
            self._ready[number] = item
            heappush(self._ready_numbers, number)

    def _apply_limits(self) -> None:
        self._ready = {
            number: item for number, item in self._ready.items() if number < item.window.limit
        }
        self._ready_numbers = sorted(self._ready)
