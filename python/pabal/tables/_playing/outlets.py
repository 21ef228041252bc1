"""The producers of several libraries, behind the one interface that a player needs."""

import inspect
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from pabal._base.loaded import loaded
from pabal._client.producing.producer import Producer
from pabal.errors import KafkaError
from pabal.tables._playing.records import Outgoing
lazy from pabal._core import DeliveryFuture

__all__ = ["Outlet", "PabalOutlet", "outlet_of"]


class Outlet:
    """Passes each record to a function.

    Attributes
    ----------
    failed : int
        The number of records that were not delivered.
    first_failure : object
        The reason for the first of them.
    """

    def __init__(self, send: Callable[[Outgoing], object]) -> None:
        self.send = send
        self.failed = 0
        self.first_failure: object = None

    def finish(self, timeout: float) -> None:
        """Wait for the deliveries."""

    def _note(self, error: object, _message: object = None) -> None:
        if error is not None:
            self.failed += 1
            self.first_failure = self.first_failure or error


class PabalOutlet(Outlet):
    """A `pabal.Producer`. It is closed at the end unless it is the user's."""

    def __init__(self, producer: Producer, topic: str, *, is_own: bool) -> None:
        super().__init__(self._send)
        self._producer, self._topic, self._is_own = producer, topic, is_own
        self._pending: deque[DeliveryFuture] = deque()

    def finish(self, timeout: float) -> None:
        with suppress(KafkaError, TimeoutError):  # The futures have these failures too.
            (self._producer.close if self._is_own else self._producer.flush)(timeout)
        while self._pending:
            delivery = self._pending.popleft()
            self._note(delivery.exception() if delivery.done() else "not delivered in time")

    def _send(self, record: Outgoing) -> None:
        key, value, headers, _ = record
        try:
            delivery = self._producer.send(self._topic, value, key=key, headers=list(headers))
        except (KafkaError, TimeoutError) as error:
            self._note(error)
            return
        self._pending.append(delivery)
        while self._pending and self._pending[0].done():
            self._note(self._pending.popleft().exception())


class _ConfluentOutlet(Outlet):
    def __init__(self, producer: Any, topic: str) -> None:
        super().__init__(self._send)
        self._producer, self._topic = producer, topic

    def finish(self, timeout: float) -> None:
        for _ in range(self._producer.flush(timeout)):
            self._note("not delivered in time")

    def _send(self, record: Outgoing) -> None:
        key, value, headers, _ = record
        try:
            self._producer.produce(
                self._topic, value=value, key=key, headers=list(headers), on_delivery=self._note
            )
        except (BufferError, loaded("confluent_kafka", "KafkaException", BufferError)) as error:
            self._note(error)
        self._producer.poll(0)


class _KafkaPythonOutlet(Outlet):
    def __init__(self, producer: Any, topic: str) -> None:
        super().__init__(self._send)
        self._producer, self._topic = producer, topic
        self._errors = loaded("kafka.errors", "KafkaError", ())

    def finish(self, timeout: float) -> None:
        try:
            self._producer.flush(timeout)
        except self._errors as error:
            self._note(error)

    def _send(self, record: Outgoing) -> None:
        key, value, headers, _ = record
        try:
            delivery = self._producer.send(self._topic, value, key, list(headers))
        except self._errors as error:
            self._note(error)
        else:
            delivery.add_errback(self._note)


def outlet_of(producer: Any, topic: str) -> Outlet:
    """Return the outlet for the user's producer or function."""
    if isinstance(producer, Producer):
        return PabalOutlet(producer, topic, is_own=False)
    if isinstance(producer, loaded("confluent_kafka", "Producer", ())):
        return _ConfluentOutlet(producer, topic)
    if isinstance(producer, loaded("kafka", "KafkaProducer", ())):
        return _KafkaPythonOutlet(producer, topic)
    if callable(producer) and not inspect.iscoroutinefunction(producer):
        return Outlet(lambda record: producer(record.key, record.value))
    raise TypeError(
        "producer must be a producer of pabal, confluent-kafka or kafka-python, or a function of "
        f"a key and a value that is not async, not {type(producer).__name__}"
    )
