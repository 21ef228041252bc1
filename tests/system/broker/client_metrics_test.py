"""The metrics that clients send to a broker (KIP-714), and how they appear on /metrics."""

import gzip
import struct

import pytest
from confluent_kafka import Producer

import pabal
from pabal._cli.cli import main
from support.clients_world import eventually
from support.wire import Wire
from system.conformance.scripts.telemetry import Client

GZIP = 1
INCREASES = b"\x10\x01"


@pytest.fixture
def cluster():
    config = {
        "pabal.client.metrics.enable": True,
        "pabal.client.metrics.max.clients": 2,
        "telemetry.max.bytes": 500_000,
    }
    with pabal.Cluster(config=config) as running:
        yield running


@pytest.fixture
def wire(cluster):
    with cluster.admin() as admin:
        admin.alter_configs("client-metrics", "all", {"metrics": "*", "interval.ms": 100})
    with Wire(int(cluster.bootstrap_servers.rpartition(":")[2])) as connected:
        yield connected


def field(number, *parts):
    """A field of Protocol Buffers with a string or a message."""
    content = b"".join(parts)
    head, size = [number << 3 | 2], len(content)
    while size > 127:
        head.append(size & 127 | 128)
        size >>= 7
    return bytes([*head, size]) + content


def point(value, *attributes):
    labels = [field(7, field(1, key), field(2, field(1, text))) for key, text in attributes]
    return field(1, struct.pack("<Bd", 4 << 3 | 1, value), *labels)


def message(name, *points, kind=5):
    return field(1, field(2, field(2, field(1, name), field(kind, *points))))


def subscribed(wire):
    client = Client(wire)
    client.subscribe()
    return client


def push(client, metrics, **fields):
    """Pushes as soon as the interval allows, and returns the error."""
    errors = []

    def is_answered():
        errors.append(client.push(metrics=metrics, **fields)["error_code"])
        return errors[-1] != "throttling_quota_exceeded"

    eventually(is_answered)
    return errors[-1]


def shown(cluster):
    lines = cluster.broker(0).metrics().split("\n")
    return [line for line in lines if line.startswith("kafka_client_")]


def dropped(cluster):
    return int(cluster.broker(0).metrics().split("\npabal_client_metrics_dropped_total ")[1][0])


def test_telemetry_is_not_advertised_by_default():
    with pabal.Cluster() as plain, Wire(int(plain.bootstrap_servers.rpartition(":")[2])) as wire:
        assert not {71, 72} & {one["api_key"] for one in wire.ask("api_versions", 0)["api_keys"]}


def test_gauges_are_replaced_and_increases_added(cluster, wire):
    client = subscribed(wire)
    for value in (1.5, 2):
        gauge = message(b"org.apache.kafka.producer.queue-time", point(value, (b"topic", b"a")))
        assert push(client, gauge + message(b"sent", point(value), INCREASES, kind=7)) == "none"
    gauge, total = shown(cluster)
    assert gauge.startswith('kafka_client_producer_queue_time{client_id="conformance",client_inst')
    assert gauge.endswith(',topic="a"} 2') and total.endswith("} 3.5")


def test_attributes_may_be_numbers_and_booleans(cluster, wire):
    values = {
        b"node.id": b"\x18" + b"\xff" * 9 + b"\x01",
        b"on": b"\x10\x01",
        b"share": struct.pack("<Bd", 4 << 3 | 1, 0.5),
    }
    labels = [field(7, field(1, key), field(2, value)) for key, value in values.items()]
    latency = message(b"latency", field(1, struct.pack("<Bd", 4 << 3 | 1, 3), *labels))
    assert push(subscribed(wire), latency) == "none"
    (line,) = shown(cluster)
    assert line.endswith(',node_id="-1",on="true",share="0.5"} 3')
    assert dropped(cluster) == 0


def test_odd_names_and_values_leave_the_page_valid(cluster, wire):
    labels = [(b"1 a", b'"\n\xff'), (b"client.id", b"other"), (b"b.c", b"x"), (b"b-c", b"y")]
    odd = message(b"a\n{b}", point(float("-inf"), *labels), point(1, *labels))
    assert push(subscribed(wire), odd + message(b"histogram", kind=9)) == "none"
    (line,) = shown(cluster)
    assert line.startswith('kafka_client_a__b_{client_id="conformance",client_instance_id="')
    assert line.endswith('",b_c="y",label_1_a="\\"\\n\ufffd"} -Inf')
    assert dropped(cluster) == 1


def test_malformed_metrics_are_rejected(cluster, wire):
    valid = message(b"size", point(1, (b"topic", b"orders")))
    for size in range(1, len(valid)):
        client = subscribed(wire)
        assert push(client, valid[:size]) == "invalid_record"
    assert push(subscribed(wire), valid, compression_type=GZIP) == "invalid_record"
    bomb = gzip.compress(bytes(500_001))
    assert push(subscribed(wire), bomb, compression_type=GZIP) == "telemetry_too_large"
    assert not shown(cluster)


def test_clients_and_their_values_are_bounded(cluster, wire):
    first, second, third = (subscribed(wire) for _ in range(3))
    push(first, message(b"first", *(point(1, (b"n", b"%d" % n)) for n in range(10_000))))
    assert 1000 < len(shown(cluster)) < 4000 and dropped(cluster) == 1
    push(second, message(b"second", point(1)))
    push(third, message(b"third", point(1)))
    assert "third" not in str(shown(cluster)) and dropped(cluster) == 2
    push(first, b"", terminating=True)
    push(third, message(b"third", point(1)))
    assert [line.partition("{")[0] for line in shown(cluster)] == [
        "kafka_client_second",
        "kafka_client_third",
    ]


def test_confluent_kafka_sends_what_kafka_configs_subscribes_to(cluster, capsys):
    tool = ["kafka-configs", "--bootstrap-server", cluster.bootstrap_servers]
    settings = "metrics=org.apache.kafka.producer.,interval.ms=100,match=[client_id=bill.*]"
    assert main([*tool, "--alter", "--client-metrics", "bills", "--add-config", settings]) == 0
    assert main([*tool, "--describe", "--entity-type", "client-metrics"]) == 0
    assert "client-metric bills are:\n  interval.ms=100 " in capsys.readouterr().out
    producer = Producer({"bootstrap.servers": cluster.bootstrap_servers, "client.id": "billing"})
    producer.produce("orders", b"tea")
    producer.flush()
    wanted = 'kafka_client_producer_connection_creation_total{client_id="billing"'
    eventually(lambda: wanted in str(shown(cluster)))


@pytest.mark.reference
def test_javas_tool_subscribes_and_its_client_sends(cluster, kafka):
    servers = ["--bootstrap-server", cluster.bootstrap_servers]

    def tool(line):
        done = kafka.tool("org.apache.kafka.tools.ClientMetricsCommand", *servers, *line.split())
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    tool("--alter --name java --metrics org.apache.kafka.producer. --interval 100")
    assert tool("--list").split() == ["java"]
    assert "interval.ms=100" in tool("--describe --name java")
    load = [*servers, "--topic", "orders", "--record-size", "10", "--throughput", "10"]
    for count in (20, 100, 400):  # On a busy machine, a short run ends before its first push.
        producer = "org.apache.kafka.tools.ProducerPerformance"
        kafka.tool(producer, *load, "--num-records", str(count), own_jvm=True)
        if totals := [line for line in shown(cluster) if "producer_record_send_total{" in line]:
            break
    assert [0 < float(line.split()[-1]) <= count for line in totals] == [True]
    tool("--delete --name java")
    assert not tool("--list").split()
