"""Hands the records of `pabal.Topic.write` to a producer, and tells which have arrived."""

import re
from collections import deque
from collections.abc import Iterable, Iterator, Mapping
from contextlib import ExitStack
from functools import partial
from itertools import groupby
from typing import Any

from pabal import _core
from pabal._base.plurals import counted
from pabal._client.producing.producer import BulkDelivery, Producer, core_of, partitions_of, traced
from pabal._host import ending
from pabal._rows.changes import Headers
from pabal.errors import KafkaError, error_class
from pabal.tables._writing.chunks import CHUNK_ROWS, Chunk

# How the core names a record, by its index in one call.
_PLACE = re.compile(r" \(at index \d+; the records from index \d+ on were not sent\)")
_RANGES_SHOWN = 10


class Sender:
    """Sends the chunks of one write, and stops soon after a delivery has failed.

    Attributes
    ----------
    headers : list of pairs
        The headers of the last chunk.
    """

    def __init__(
        self, settings: Mapping[str, Any], topic: str, partition: int | None, common: Any
    ) -> None:
        self.headers: Headers = ()
        self._topic = topic
        self._partition = partition
        # The first headers of each record.
        self._common = list(common.items() if isinstance(common, Mapping) else common or ())
        self._is_atomic = bool(settings.get("transactional_id"))
        self._needs_python = callable(settings.get("partitioner")) or bool(settings.get("tracing"))
        self._producer = Producer(**settings)
        self._arrived_count = 0  # The rows before those of the pending deliveries.
        self._pending: deque[BulkDelivery] = deque()
        self._has_failed = False

    @property
    def count(self) -> int:
        """The number of records that the producer has taken."""
        return self._arrived_count + sum(map(len, self._pending))

    def now(self) -> int:
        """Return the brokers' time in milliseconds since 1970."""
        return core_of(self._producer).now()

    def send_all(self, chunks: Iterable[Chunk], *, reads_all: bool) -> None:
        """Send the records, and close the producer. Any error says which rows have arrived.

        With ``reads_all``, all chunks are checked before the first one is sent.
        """
        try:
            with ExitStack() as stack:
                stack.enter_context(self._producer)
                chunks = list(chunks) if reads_all else chunks
                if self._is_atomic:
                    stack.enter_context(self._producer.transaction())
                for chunk in chunks:
                    self.headers = chunk.headers
                    self._send(chunk)
                    if self._has_failed:
                        break
                self._producer.flush()
        except BaseException as error:
            self._explain(error)
            raise

    def _send(self, chunk: Chunk) -> None:
        if chunk.rest and self._is_atomic:
            # A transaction's time runs from its first record, and nobody sees that one any sooner.
            for part in (chunk, chunk.taken(CHUNK_ROWS)):
                self._send_lists(part)
            return
        self._send_lists(chunk)
        if chunk.rest and self._needs_python:
            while not self._has_failed and (part := chunk.taken(1)).values:
                self._send_lists(part)
        elif chunk.rest and not self._has_failed:
            send, headers = core_of(self._producer).send_run, partial(self._all_headers, chunk)
            self._pending.append(delivery := _core.ordered_delivery())
            if not send(self._topic, chunk.rest, self._partition, headers(None), headers, delivery):
                self._has_failed = True

    def _all_headers(self, chunk: Chunk, types: Headers | None) -> Headers:
        return [*self._common, *chunk.headers_with(types)]

    def _send_lists(self, chunk: Chunk) -> None:
        self._pending.append(delivery := _core.ordered_delivery())
        for part in chunk.uniform_parts() if self._needs_python and chunk.other_types else [chunk]:
            self._send_part(part, delivery)
        while self._pending and self._pending[0].done():
            if _core.unacknowledged(self._pending[0]):
                self._has_failed = True
                return
            self._arrived_count += len(self._pending.popleft())

    def _send_part(self, chunk: Chunk, delivery: BulkDelivery) -> None:
        values, complete = list(chunk.values), partial(self._all_headers, chunk)
        keys = None if chunk.keys is None else list(chunk.keys)
        times = None if chunk.timestamps is None else list(chunk.timestamps)
        places = chunk.partitions or partitions_of(
            self._producer, self._topic, keys, values, self._partition
        )
        with traced(self._producer, self._topic, len(values), complete(None)) as headers:
            lists = values, keys, places, times, headers, chunk.other_types
            core_of(self._producer).send_chunk(self._topic, *lists, complete, delivery)

    def _explain(self, error: BaseException) -> None:
        """Add to an error which rows have arrived."""
        count = self.count
        is_usual = isinstance(error, KafkaError) or type(error) in (TypeError, ValueError)
        is_own = is_usual and len(error.args) == 1
        if is_own:
            place = f" (at index {count}; the records from index {count} on were not sent)"
            error.args = (_PLACE.sub(place, str(error)),)
        if self._is_atomic:
            return
        refused, unknown = self._missing()
        vars(error)["arrived"] = list(_between(sorted([*refused, *unknown]), count))
        if not count:
            return
        lost = [f"the refused {_listed(refused)}"] if refused else []
        lost += [f"perhaps the unacknowledged {_listed(unknown)}"] if unknown else []
        outcome = f"(after {counted(count, 'row', commas=True)} had been sent)"
        if len(refused) == count:
            outcome += "; no row has arrived"
        else:
            outcome += "; every sent row has arrived"
            outcome += f", except {' and '.join(lost)}" if lost else ""
        if is_own:
            error.args = (f"{error} {outcome}",)
        else:  # Its text need not come from its arguments.
            ending.note(error, f"write() to {self._topic} did not finish {outcome}")

    def _missing(self) -> tuple[list[int], list[int]]:
        """Return the indexes of the rows that were refused, and of those that may have arrived."""
        refused: list[int] = []
        unknown: list[int] = []
        start = self._arrived_count
        for delivery in self._pending:
            for at, code in _core.unacknowledged(delivery):
                # The producer has given up on such an error, or is still waiting.
                is_open = code == 0 or error_class(code).retriable
                (unknown if is_open else refused).append(start + at)
            start += len(delivery)
        return refused, unknown


def _between(missing: list[int], count: int) -> Iterator[range]:
    """Yield the ranges of the indexes below ``count`` that are not missing."""
    start = 0
    for stop in (*missing, count):
        if start < stop:
            yield range(start, stop)
        start = stop + 1


def _listed(indexes: list[int]) -> str:
    """Return sorted indexes of rows in short form.

    Examples
    --------
    >>> _listed([2, 3, 4, 9])
    'rows at index 2-4, 9'
    """
    ranges = []
    for _, run in groupby(enumerate(indexes), lambda pair: pair[1] - pair[0]):
        first, *rest = (index for _, index in run)
        ranges.append(f"{first}-{rest[-1]}" if rest else str(first))
    more = ", ... (see the error's attribute arrived)" if len(ranges) > _RANGES_SHOWN else ""
    return f"row{'s' * (len(indexes) > 1)} at index {', '.join(ranges[:_RANGES_SHOWN])}{more}"
