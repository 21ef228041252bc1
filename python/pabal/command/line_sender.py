"""Sends lines of input as records, and reports each failure with the number of its line."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from pabal.errors import KafkaError
from pabal.producer import DeliveryFuture, Producer, core_of

__all__ = ["LineSender"]


class LineSender:
    """Keeps the line number of each record until its delivery has succeeded or failed.

    Parameters
    ----------
    producer : Producer
        Sends the records.
    topic : str
        The topic of all records.
    on_failure : callable
        Gets the number of a line that was not delivered, and the reason.

    Examples
    --------
    >>> admin.create_topic("orders")
    >>> sender = LineSender(producer, "orders", lambda number, error: print("line", number))
    >>> sender.send(1, {"value": b"tea"})
    >>> sender.send(2, {"value": bytes(2_000_000)})
    line 2
    >>> sender.flush(10)
    >>> sender.delivered_count
    1
    """

    def __init__(
        self, producer: Producer, topic: str, on_failure: Callable[[int, Exception], object]
    ) -> None:
        self.delivered_count = 0
        self._producer = producer
        self._topic = topic
        self._on_failure = on_failure
        self._pending: deque[tuple[int, DeliveryFuture]] = deque()

    def send(self, number: int, record: dict[str, Any]) -> None:
        """Send a line; ``record`` has the arguments of `Producer.send`."""
        try:
            self._pending.append((number, self._producer.send(self._topic, **record)))
        except (KafkaError, TimeoutError, ValueError) as error:
            self._on_failure(number, error)
        while self._pending and self._pending[0][1].done():
            self._settle(*self._pending.popleft())

    def flush(self, timeout: float | None) -> None:
        """Wait for all deliveries. Lines that are not acknowledged in time count as failed."""
        with suppress(KafkaError, TimeoutError):  # The futures have the same errors, line by line.
            self._producer.flush(timeout)
        late = TimeoutError(core_of(self._producer).outages.explain("not acknowledged in time"))
        while self._pending:
            number, future = self._pending.popleft()
            if future.done():
                self._settle(number, future)
            else:
                self._on_failure(number, late)

    def _settle(self, number: int, future: DeliveryFuture) -> None:
        if (error := future.exception()) is None:
            self.delivered_count += 1
        else:
            self._on_failure(number, error)
