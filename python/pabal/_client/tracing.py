"""OpenTelemetry's spans for sent and handled records."""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager
from functools import cache
from typing import TYPE_CHECKING, Any, Protocol

from pabal import _core
from pabal._base.arguments import GroupName, flag, items, named
lazy from pabal._base.libraries import library
lazy from pabal._base.version import __version__
lazy from pabal._client.running.results import await_result, wait_for_result
lazy from pabal._client.running.work import is_async
lazy from pabal._core import DeliveryFuture

if TYPE_CHECKING:
    from opentelemetry.context import Context
    from opentelemetry.trace import Link, Span, Tracer

__all__ = ["processing"]

Attributes = dict[str, str | int]

_TOMBSTONE = "messaging.kafka.message.tombstone"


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
def processing(record: Received, *, group: GroupName | None = None) -> "Iterator[Span]":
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
    with _processing(record, _of_group(named(group))) as span:
        yield span


class Spans:
    """Makes the spans of one client."""

    def __init__(self, servers: str, client_id: str, group: str | None) -> None:
        host, _, port = servers.split(",")[0].strip().rpartition(":")
        self._client = _of_group(group) | {"messaging.client.id": client_id}
        self._client["server.address"] = (host or port).strip("[]")
        if host and port.isdecimal():
            self._client["server.port"] = int(port)

    def traced(self, function: Callable[[Any], Any]) -> Callable[[Any], Any]:
        """Return the function of a run, with a span for each call."""

        def call(given: Received | list[Received]) -> None:
            with self._processing(given):
                wait_for_result(function(given))

        async def awaited(given: Received | list[Received]) -> None:
            with self._processing(given):
                await await_result(await function(given))

        return awaited if is_async(function) else call

    def note_unreadable(self, record: Received, error: Exception) -> None:
        """Make a failed span for a record that cannot be deserialized."""
        with self._processing(record) as span:
            _note_error(span, error)

    def sending(self, topic: str, value: object, headers: Any) -> Sending:
        """Begin the span of one record."""
        return Sending(topic, headers, self._client | ({_TOMBSTONE: True} if value is None else {}))

    def sending_many(self, topic: str, count: int, headers: Any) -> Sending:
        """Begin the span of several records."""
        return Sending(topic, headers, self._client | {"messaging.batch.message_count": count})

    def _processing(self, given: Received | list[Received]) -> AbstractContextManager[Span]:
        if not isinstance(given, list):
            return _processing(given, self._client)
        attributes = self._client | {"messaging.batch.message_count": len(given)}
        return _process_span(given[0], attributes, [_sender(record.headers) for record in given])


class Sending:
    """The span ``send TOPIC`` around one call. It ends with the block, or with a delivery.

    Attributes
    ----------
    headers : list of pairs
        The given headers, in which the span's context replaces the one that it links to.
    """

    def __init__(self, topic: str, headers: Any, attributes: Attributes) -> None:
        from opentelemetry import propagate, trace

        pairs = headers.items() if isinstance(headers, Mapping) else headers
        given: list[Any] = [] if headers is None else items(pairs, "headers")
        origin = _sender(given)  # The headers may carry a trace, as for a row of an outbox.
        has_parent = trace.get_current_span().get_span_context().is_valid
        self._span = _tracer().start_span(
            f"send {topic}",
            context=None if has_parent else origin,
            kind=trace.SpanKind.PRODUCER,
            attributes=_attributes("send", topic) | attributes,
            links=_links([origin]),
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


def spans_of(tracing: bool, servers: str, client_id: str, group: str | None = None) -> Spans | None:
    """Check a client's argument ``tracing``, and that the extra is there if it is true."""
    return Spans(servers, client_id, group) if flag(tracing, "tracing") and _tracer() else None


@contextmanager
def _processing(record: Received, client: Attributes) -> Iterator[Span]:
    _tracer()  # Names the extra if it is missing.
    from opentelemetry import context

    attributes = client | {"messaging.kafka.offset": record.offset}
    if getattr(record, "value", b"") is None:
        attributes[_TOMBSTONE] = True
    token = context.attach(sender := _sender(record.headers))  # With the sender's baggage.
    try:
        with _process_span(record, attributes, [sender]) as span:
            yield span
    finally:
        context.detach(token)


@contextmanager
def _process_span(first: Received, own: Attributes, senders: Sequence[Context]) -> Iterator[Span]:
    from opentelemetry.trace import SpanKind

    attributes = _attributes("process", first.topic) | own
    attributes["messaging.destination.partition.id"] = str(first.partition)
    with _tracer().start_as_current_span(
        f"process {first.topic}",
        kind=SpanKind.CONSUMER,
        attributes=attributes,
        links=_links(senders),
    ) as span:
        try:
            yield span
        except Exception as error:
            _note_error(span, error)
            raise


def _sender(headers: Iterable[tuple[str, object]]) -> Context:
    from opentelemetry import propagate

    carrier = {
        name: value if isinstance(value, str) else value.decode(errors="replace")
        for name, value in headers
        if isinstance(value, str | bytes) and value
    }
    return propagate.extract(carrier)


def _links(senders: Sequence[Context]) -> list[Link]:
    from opentelemetry import trace

    origins = (trace.get_current_span(sender).get_span_context() for sender in senders)
    distinct = {origin.span_id: origin for origin in origins if origin.is_valid}
    return [trace.Link(origin) for origin in distinct.values()]


def _of_group(group: str | None) -> Attributes:
    return {} if group is None else {"messaging.consumer.group.name": group}


@cache
def _tracer() -> Tracer:
    """It follows a tracer provider that the program sets later."""
    library("opentelemetry.trace", "opentelemetry-api")
    from opentelemetry import trace

    return trace.get_tracer("pabal", __version__)


def _attributes(operation: str, topic: str) -> Attributes:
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
