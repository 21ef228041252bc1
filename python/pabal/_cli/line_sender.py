"""Sends lines of input as records, and reports each failure with the number of its line."""

from __future__ import annotations

import re
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import groupby, islice
from typing import Any, NamedTuple

from pabal import _core
from pabal._client.producing.producer import BulkDelivery, Producer, core_of, partitions_of, traced
from pabal.errors import KafkaError

__all__ = ["LineSender", "Lines", "runs_of"]

# What an error says about the place and the number of records within one call of the core.
_OF_CALL = re.compile(r"^\d+ of \d+ records? \w+ not delivered: | \(at index \d+; .*\)$")


class Lines(NamedTuple):
    """The records of some lines, which share their partition and their headers."""

    numbers: Sequence[int]
    values: list[Any]
    keys: list[Any] | None = None
    timestamps: list[int] | None = None
    partition: int | None = None
    headers: Sequence[tuple[str, bytes | None]] = ()

    def cut(self, part: slice) -> Lines:
        """Return some of the lines."""
        keys, times = self.keys and self.keys[part], self.timestamps and self.timestamps[part]
        return Lines(self.numbers[part], self.values[part], keys, times, *self[4:])


def runs_of(numbers: Iterable[int], records: Iterable[Mapping[str, Any]]) -> Iterator[Lines]:
    """Yield the lines for arguments of `Producer.send`, together where they can be."""
    numbers = iter(numbers)
    for (partition, headers, has_times), run in groupby(records, _shared):
        some = list(run)
        yield Lines(
            list(islice(numbers, len(some))),
            [record["value"] for record in some],
            [record.get("key") for record in some],
            [record["timestamp"] for record in some] if has_times else None,
            partition,
            headers or (),
        )


def _shared(record: Mapping[str, Any]) -> tuple[int | None, Any, bool]:
    return record.get("partition"), record.get("headers"), "timestamp" in record


class LineSender:
    """Keeps the line number of each record until its delivery has succeeded or failed.

    Parameters
    ----------
    producer : Producer
        Sends the records, without its serializers.
    topic : str
        The topic of all records.
    on_failure : callable
        Gets the number of a line that was not delivered, and the reason.

    Examples
    --------
    >>> admin.create_topic("orders")
    >>> sender = LineSender(producer, "orders", lambda number, error: print("line", number))
    >>> sender.send(Lines([1, 2], [b"tea", bytes(2_000_000)]))
    line 2
    1
    >>> sender.flush(10)
    >>> sender.delivered_count
    1
    """

    def __init__(
        self, producer: Producer, topic: str, on_failure: Callable[[int, Exception], object]
    ) -> None:
        self.delivered_count = 0
        self.last_number = 0  # Of the last line that it has tried to send.
        self._producer = producer
        self._topic = topic
        self._on_failure = on_failure
        self._pending: deque[tuple[Sequence[int], BulkDelivery]] = deque()

    def send(self, lines: Lines) -> int:
        """Send lines, up to the first that the producer refuses. Return how many it has taken."""
        numbers, values, keys, times, partition, headers = lines
        producer, topic, delivery = self._producer, self._topic, _core.ordered_delivery()
        self._pending.append((numbers, delivery))
        self.last_number = numbers[-1]
        try:
            places = partitions_of(producer, topic, keys, values, partition)
            with traced(producer, topic, len(values), list(headers)) as all_headers:
                lists = values, keys, places, times, all_headers
                core_of(producer).send_chunk(topic, *lists, None, list, delivery)
        except (KafkaError, TimeoutError, ValueError) as error:
            self.last_number = numbers[len(delivery)]
            self._fail(self.last_number, error)
        while self._pending and self._pending[0][1].done():
            self._settle(*self._pending.popleft())
        return len(delivery)

    def flush(self, timeout: float | None) -> None:
        """Wait for all deliveries. Lines that are not acknowledged in time count as failed."""
        with suppress(KafkaError, TimeoutError):  # The deliveries have the same errors.
            self._producer.flush(timeout)
        while self._pending:
            self._settle(*self._pending.popleft())

    def _settle(self, numbers: Sequence[int], delivery: BulkDelivery) -> None:
        failed = _core.unacknowledged(delivery)
        self.delivered_count += len(delivery) - len(failed)
        if failed:
            outages = core_of(self._producer).outages
            reason: Exception = TimeoutError(outages.explain("not acknowledged in time"))
            try:
                delivery.result(0)
            except (KafkaError, TimeoutError, ValueError) as error:
                reason = error if delivery.done() else reason
            for index, _ in failed:
                self._fail(numbers[index], reason)

    def _fail(self, number: int, error: Exception) -> None:
        error.args = (_OF_CALL.sub("", str(error)),)
        self._on_failure(number, error)
