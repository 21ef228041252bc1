"""A trace passes from sender to handler, as OpenTelemetry's SDK sees it."""

import pytest
from opentelemetry import baggage, context, trace
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter

from pabal import aio, errors
from support.clients_world import fresh


@pytest.fixture(scope="module")
def exporter():
    provider, kept = TracerProvider(), InMemorySpanExporter()
    provider.add_span_processor(SimpleSpanProcessor(kept))
    trace.set_tracer_provider(provider)
    return kept


@pytest.fixture
def spans(exporter):
    exporter.clear()
    return lambda: {span.name: span for span in exporter.get_finished_spans()}


@pytest.mark.parametrize("kind", ["consumer", "queue"])
def test_a_trace_and_its_baggage_pass_through_a_service(cluster, spans, kind):
    orders, bills, guests = fresh(), fresh(), []

    def handle(record):
        guests.append(baggage.get_baggage("guest"))
        producer.send_many(bills, [record.value], headers=record.headers)

    with cluster.producer(tracing=True) as producer:
        token = context.attach(baggage.set_baggage("guest", "ann"))
        with trace.get_tracer("test").start_as_current_span("request"):
            producer.send(orders, b"tea", headers={"own": b"\xff", "none": None}).result()
        context.detach(token)
        with getattr(cluster, kind)(orders, group=orders, since="earliest", tracing=True) as reader:
            reader.run(handle, until_empty=True)
    names = ["request", f"send {orders}", f"process {orders}", f"send {bills}"]
    _, sent, handled, billed = chain = [spans()[name] for name in names]
    assert [span.parent.span_id for span in chain[1:]] == [s.context.span_id for s in chain[:-1]]
    assert (sent.kind, handled.kind) == (trace.SpanKind.PRODUCER, trace.SpanKind.CONSUMER)
    assert handled.links[0].context.span_id == sent.context.span_id
    assert dict(sent.attributes) == {
        "messaging.system": "kafka",
        "messaging.operation.name": "send",
        "messaging.operation.type": "send",
        "messaging.destination.name": orders,
        "messaging.destination.partition.id": "0",
        "messaging.kafka.offset": 0,
    }
    assert (handled.attributes["messaging.consumer.group.name"], guests) == (orders, ["ann"])
    with cluster.consumer(bills) as reader:
        (bill,) = reader.read()
    assert sorted(name for name, _ in bill.headers) == ["baggage", "none", "own", "traceparent"]
    assert b"%016x" % billed.context.span_id in dict(bill.headers)["traceparent"]


async def test_a_trace_reaches_a_coroutine_that_fails(cluster, spans):
    async def handle(_):
        raise OSError("no route")

    async with aio.Producer(cluster, tracing=True) as producer:
        await producer.send_and_wait(orders := fresh(), b"tea")
    async with aio.Consumer(cluster, orders, since="earliest", tracing=True) as reader:
        with pytest.raises(OSError, match="no route"):
            await reader.run(handle)
    handled = spans()[f"process {orders}"]
    assert handled.parent.span_id == spans()[f"send {orders}"].context.span_id
    assert (handled.status.is_ok, handled.attributes["error.type"]) == (False, "OSError")


def test_the_span_of_a_send_has_the_error_of_its_delivery(cluster, topic, spans):
    with (
        cluster.fail("Produce", error="TopicAuthorizationFailed"),
        pytest.raises(errors.TopicAuthorizationFailedError),
        cluster.producer(tracing=True) as producer,
    ):
        producer.send(topic, b"tea")
    assert spans()[f"send {topic}"].attributes["error.type"] == "TopicAuthorizationFailedError"
