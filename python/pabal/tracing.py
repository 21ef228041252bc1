"""Traces that pass from the sender of a record to its handler, with OpenTelemetry.

It needs the extra ``opentelemetry``. A client with ``tracing=True`` uses the program's tracer
provider and propagators. Spans follow the semantic conventions for messaging and for Kafka.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from functools import cache
from typing import TYPE_CHECKING, Any, Protocol

from pabal import _core
from pabal._base.arguments import flag, items
from pabal._base.libraries import library
from pabal._base.version import __version__
from pabal._running.work import is_async

if TYPE_CHECKING:
    from opentelemetry.trace import Span, Tracer

    from pabal._core import DeliveryFuture

__all__ = ["processing"]


class Received(Protocol):
    """A `pabal.Record` or a `pabal.Job`."""

    @property
    def topic(self) -> str: ...
    @property
    def partition(self) -> int: ...
    @property
    def offset(self) -> int: ...
    @property
    def headers(self) -> list[tuple[str, bytes | None]]: ...


@contextmanager
def processing(record: Received, *, group: str | None = None) -> Iterator[Span]:
    """Continue the sender's trace within the block. ``run`` does this with ``tracing=True``.

    The span ``process TOPIC`` is a child of the sender's, and has a link to it.

    Examples
    --------
    >>> from pabal.tracing import processing
    >>> _ = producer.send("orders", b"tea").result()
    >>> with cluster.consumer("orders") as consumer:
    ...     for record in consumer.read():
    ...         with processing(record):
    ...             print(record.value)
    b'tea'
    """
    own = _tracer()
    from opentelemetry import context, propagate, trace

    carrier = {name: value.decode(errors="replace") for name, value in record.headers if value}
    sender = propagate.extract(carrier)
    origin = trace.get_current_span(sender).get_span_context()
    attributes = _attributes("process", record.topic)
    attributes["messaging.destination.partition.id"] = str(record.partition)
    attributes["messaging.kafka.offset"] = record.offset
    if group is not None:
        attributes["messaging.consumer.group.name"] = group
    token = context.attach(sender)  # With the sender's baggage.
    try:
        with own.start_as_current_span(
            f"process {record.topic}",
            kind=trace.SpanKind.CONSUMER,
            attributes=attributes,
            links=[trace.Link(origin)] if origin.is_valid else [],
        ) as span:
            try:
                yield span
            except Exception as error:
                _note_error(span, error)
                raise
    finally:
        context.detach(token)


def traced(function: Callable[[Any], Any], group: str | None) -> Callable[[Any], Any]:
    """Return the function of a run, with each call within `processing`."""

    def call(record: Received) -> object:
        with processing(record, group=group):
            return function(record)

    async def awaited(record: Received) -> object:
        with processing(record, group=group):
            return await function(record)

    return awaited if is_async(function) else call


class Sending:
    """The span ``send TOPIC`` around one call. It ends with the block, or with a delivery.

    Attributes
    ----------
    headers : list of pairs
        The given headers, in which the span's context replaces that of a copied record.
    """

    def __init__(self, topic: str, headers: Any, count: int | None = None) -> None:
        from opentelemetry import propagate, trace

        pairs = headers.items() if isinstance(headers, Mapping) else headers
        given: list[Any] = [] if headers is None else items(pairs, "headers")
        attributes = _attributes("send", topic)
        if count is not None:
            attributes["messaging.batch.message_count"] = count
        self._span = _tracer().start_span(
            f"send {topic}", kind=trace.SpanKind.PRODUCER, attributes=attributes
        )
        carrier: dict[str, str] = {}
        propagate.inject(carrier, trace.set_span_in_context(self._span))
        self.headers = [*(pair for pair in given if pair[0] not in carrier), *carrier.items()]
        self._awaits_delivery = False

    def until(self, sent: DeliveryFuture) -> DeliveryFuture:
        """Let the span last until the record is delivered, and return its future."""
        if self._span.is_recording():
            self._awaits_delivery = True
            _core.watch_delivery(sent, self._end)
        return sent

    def _end(self, sent: DeliveryFuture) -> None:
        self._span.set_attribute("messaging.destination.partition.id", str(sent.partition))
        if (error := _core.delivery_error(sent)) is not None:
            _note_error(self._span, error)
        elif (offset := sent.result().offset) >= 0:
            self._span.set_attribute("messaging.kafka.offset", offset)
        self._span.end()

    def __enter__(self) -> Sending:
        return self

    def __exit__(self, _kind: object, error: BaseException | None, _traceback: object) -> None:
        if isinstance(error, Exception):
            _note_error(self._span, error)
        if not self._awaits_delivery:
            self._span.end()


def is_traced(tracing: bool) -> bool:
    """Check a client's argument ``tracing``, and that the extra is there if it is true."""
    return flag(tracing, "tracing") and _tracer() is not None


@cache
def _tracer() -> Tracer:
    """It follows a tracer provider that the program sets later."""
    library("opentelemetry.trace", "'pabal[opentelemetry]'")
    from opentelemetry import trace

    return trace.get_tracer("pabal", __version__)


def _attributes(operation: str, topic: str) -> dict[str, str | int]:
    return {
        "messaging.system": "kafka",
        "messaging.operation.name": operation,
        "messaging.operation.type": operation,
        "messaging.destination.name": topic,
    }


def _note_error(span: Span, error: Exception) -> None:
    from opentelemetry.trace import StatusCode

    span.set_attribute("error.type", type(error).__qualname__)
    span.set_status(StatusCode.ERROR, str(error))
