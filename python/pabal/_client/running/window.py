"""The records that a consumer's run has taken from one partition."""

import math
from collections import deque
from collections.abc import Iterable

from pabal._client.consuming.feed import Chunk
from pabal._client.consuming.finished_ahead import FinishedRanges, Stamp, has_room
from pabal._client.consuming.offset_lookups import Partition
from pabal._core import Record


class Item:
    """What one call gets: a record, or a `Batch` that begins with it."""

    tries = 0
    is_handled = False  # Its last call has ended, and its records are freed.
    first_failed_at = math.inf
    is_singled_out = False  # It is one record of a batch that was split.
    has_timed_out = False  # Its last call has, and that has not counted as a try yet.

    def __init__(
        self, window: Window, record: Record, number: int, size_bytes: int, taken_at: float
    ) -> None:
        self.window = window
        self.record = record
        self.offset = record.offset
        self.leader_epoch = record.leader_epoch
        self.count = 1
        self.number = number  # In the order of arrival, which a seek does not change.
        self.size_bytes = size_bytes
        self.taken_at = taken_at
        self.key: object = None  # None if it need not wait for any other record.
        self.next: Item | None = None  # The next record of its key.
        self.is_finished = False  # It is handled, and its sends are acknowledged.

    def release(self) -> None:
        """Free the memory of a handled item, which may stay behind an unfinished one."""
        self.window.size_bytes -= self.size_bytes
        self.is_handled = True
        del self.record

    def __str__(self) -> str:
        subject = "the record" if self.count == 1 else f"the batch of {self.count} records in"
        return "{} {}-{} at offset {}".format(subject, *self.window.partition, self.offset)


class Batch(Item):
    """Consecutive records."""

    def __init__(
        self, window: Window, records: list[Record], number: int, each_bytes: int, taken_at: float
    ) -> None:
        super().__init__(window, records[0], number, each_bytes * len(records), taken_at)
        self.records = records
        self.count = len(records)

    def extend(self, records: list[Record], each_bytes: int) -> None:
        """Add the following records."""
        self.records += records
        self.count += len(records)
        self.size_bytes += each_bytes * len(records)

    def release(self) -> None:
        """Free the memory of all records."""
        super().release()
        del self.records


class Stretch(Item):
    """Consecutive records for a call each, which have no items of their own yet."""

    def __init__(
        self, window: Window, records: list[Record], number: int, each_bytes: int, taken_at: float
    ) -> None:
        super().__init__(window, records[0], number, each_bytes, taken_at)
        self.records = records

    def single_out(self, start: int, stop: int) -> list[Item]:
        """Return items for these records, and a stretch of the rest. Earlier ones are finished."""
        window, size, later = self.window, self.size_bytes, []
        numbered = enumerate(self.records[start:stop], self.number + start)
        items = [Item(window, record, number, size, self.taken_at) for number, record in numbered]
        window.record_count -= start
        window.size_bytes -= start * size
        if rest := self.records[stop:]:
            items.append(Stretch(window, rest, self.number + stop, size, self.taken_at))
        while (last := window.items.pop()) is not self:
            later.append(last)
        window.items += items + later[::-1]
        return items


class Window:
    """The records of one partition, from the first unfinished one on."""

    def __init__(self, partition: Partition, has_batches: bool) -> None:
        self.partition = partition
        self._has_batches = has_batches
        self.items: deque[Item] = deque()
        self.batches: deque[Batch] = deque()  # The last items, whose turn has not come.
        self.last_of_key: dict[object, Item] = {}
        self.record_count = 0
        self.size_bytes = 0  # Of the records that are not handled.
        self.active_count = 0  # The items that run, or wait only for a worker.
        self.delayed_batches: set[Item] = set()  # Until their next try has ended.
        self.begun_end = 0  # No record has begun from this number on.
        self.limit = math.inf  # None begins from this number on.
        self.has_failed = False  # One of its records has stopped the run.
        self.end = 0  # The offset after the last record.
        self.rises_from = 0  # The number from which offsets rise, within one topic.
        self._listed_end = 0
        self._stamp = Stamp("", -1, -1)

    def note(self, chunk: Chunk, number: int) -> None:
        """Note records that are about to be added with this number."""
        records, stamp = chunk.records, Stamp.of(chunk.topic_id, chunk.records)
        if records[0].offset < self.end or stamp.topic_id != self._stamp.topic_id:
            self.rises_from, self._stamp = number, stamp
        self._stamp = self._stamp.joined(stamp)
        self.end = records[-1].offset + 1
        self._listed_end = chunk.listed_end
        self.record_count += len(records)

    def split(self, batch: Batch, parts: Iterable[list[Record]]) -> list[Batch]:
        """Replace a batch with its parts, and return them."""
        each, rest = divmod(batch.size_bytes, batch.count)
        self.size_bytes -= rest
        items, number = [], batch.number
        for records in parts:
            items.append(Batch(self, records, number, each, batch.taken_at))
            items[-1].is_singled_out = len(records) == 1
            number += len(records)
        others, index = list(self.items), self.items.index(batch)
        self.items = deque([*others[:index], *items, *others[index + 1 :]])
        return items

    def advance(self) -> Item | None:
        """Forget the items before the first unfinished one, and return that."""
        items = self.items
        while items and items[0].is_finished:
            self.record_count -= items.popleft().count
        return items[0] if items else None

    def lowest_unfinished(self) -> Item:
        """Return the item that no commit may pass, after `advance` has returned one."""
        first = self.items[0]
        if first.number >= self.rises_from:
            return first
        # After a truncation or a seek, later items have lower offsets.
        later = (item for item in self.items if not item.is_finished)
        return min([first, *later], key=lambda item: item.offset)

    def may_run_ahead(self) -> bool:
        """Return whether a commit could list any outcome, also with a poll's records more."""
        count = len(self.items) - len(self.batches) if self._has_batches else self.record_count
        if not count:
            return True
        first = self.items[0].offset
        end = self.batches[0].offset if self.batches else self.end
        return has_room(count + max(0, min(self._listed_end, end) - first), end - first)

    def finished(self) -> FinishedRanges | None:
        """Return the offsets that the next run may skip."""
        if self.has_failed:
            return None  # Programs rely on a new run going on in order from the failed record.
        items = [item for item in self.items if item.number >= self.rises_from]
        stops = [item.offset for item in items[1:]] + [self.end]
        ranges, open_keys = [], set()
        for item, stop in zip(items, stops, strict=False):
            if not item.is_finished:
                open_keys.add(item.key)
            # A key that has to repeat a record also repeats the later ones, to end with its last.
            elif item.key is None or item.key not in open_keys:
                ranges.append(range(item.offset, stop))
        return FinishedRanges(self._stamp, ranges) if ranges else None
