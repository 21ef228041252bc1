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
        "messaging.client.id": "pabal",
        "server.address": "127.0.0.1",
        "server.port": int(cluster.bootstrap_servers.rpartition(":")[2]),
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


@pytest.mark.parametrize("has_parent", [False, True])
def test_a_context_in_the_given_headers_is_linked(cluster, topic, spans, has_parent):
    relay = trace.get_tracer("test").start_span("relay") if has_parent else trace.INVALID_SPAN
    with cluster.producer(tracing=True) as producer, trace.use_span(relay):
        producer.send(topic, None, headers={"traceparent": f"00-{7:032x}-{8:016x}-01"})
    sent = spans()[f"send {topic}"]
    assert [link.context.span_id for link in sent.links] == [8]
    assert sent.parent.span_id == (relay.context.span_id if has_parent else 8)
    assert sent.attributes["messaging.kafka.message.tombstone"] is True


@pytest.mark.parametrize("kind", ["consumer", "queue"])
def test_an_unreadable_record_has_a_failed_span(cluster, topic, spans, kind):
    settings = {"since": "earliest", "tracing": True, "key_deserializer": int}
    with getattr(cluster, kind)(topic, group=topic, **settings) as reader:
        reader.run(
            print, until_empty=True, **({"dead_letters": True} if kind == "consumer" else {})
        )
    assert spans()[f"process {topic}"].attributes["error.type"] == "SerializationError"


def test_the_span_of_a_batch_links_to_each_sender(cluster, spans):
    orders = fresh()
    with cluster.producer(tracing=True) as producer:
        producer.send(orders, b"tea")
        producer.send_many(orders, [b"cake", b"mate"])
    with cluster.consumer(orders, since="earliest", tracing=True) as reader:
        reader.run(len, batch_size=3, batch_wait="1h", until_empty=True)
    handled = spans()[f"process {orders}"]
    assert (len(handled.links), handled.attributes["messaging.batch.message_count"]) == (2, 3)
