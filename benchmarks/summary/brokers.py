"""The loads of the rows on brokers: the same client against pabal and against Kafka."""

import random
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass, field
from functools import cache, partial
from pathlib import Path
from uuid import uuid4

from benchmarks import clusters, raw, servers
from benchmarks.clients import LONGEST, send_by_confluent
from benchmarks.java_producer import produce_by_java
from benchmarks.latency import Probe, Schedule, java_probe
from benchmarks.quiet.traffic import Processes, Shape, Topics, Traffic
from benchmarks.summary.turns import PABAL, Run, Sides, Stage, charged
from benchmarks.targets import Brokers
from benchmarks.workload import Workload, event_text
from pabal.cluster._certificates import LOOPBACK, CertificateAuthority
from support.kafka import FULL_SPEED, KafkaReference, free_ports

KAFKA = "Kafka"
RECORD_BYTES = 1024
PARTITIONS = 6
# The load of the rows on latency. More requests would keep the cores busy with the client alone, so
# large records fill the segment. Its size is that after which pabal syncs a partition. Kafka syncs
# a full segment, so both sides sync the same bytes at the same point of a run.
PACED_RATE = 1000
PACED_RECORD_BYTES = 8192
PACED_SEGMENT_BYTES = 64 << 20
QUIET_PARTITIONS = 1200
# Each run has a new topic, whose files are deleted at once.
CONFIG = {
    "log.segment.delete.delay.ms": "100",
    "log.initial.task.delay.ms": "0",
    "pabal.deleted.topics.retention.ms": "0",
}
# The collector's settings are those of Kafka's start script, and the heap starts at its full size.
# The time of a compiler thread that has ended could not be counted.
JAVA_OPTIONS = (
    *FULL_SPEED,
    *("-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35"),
    *("-XX:InitialRAMPercentage=100", "-XX:-UseDynamicNumberOfCompilerThreads"),
)
SMALL_FETCH_BYTES = 16_384
# Java compiles code by the number of its calls, so small requests warm Kafka up much sooner.
WARM_UP_RECORDS = 50_000
# Keys of `Run.controls`: the limit for compressed batches and its parts, in the unit of the cost.
LIMIT, DECOMPRESSING, WRITING = "limit", "decompressing", "writing"


@dataclass(frozen=True)
class Side:
    """The brokers of pabal or of Kafka."""

    brokers: Brokers
    tls_properties: Sequence[str] = ()  # Of a Java client.
    tls_config: Mapping[str, str] = field(default_factory=dict)  # Of librdkafka.

    @property
    def address(self) -> str:
        """The bootstrap servers without TLS."""
        return ",".join(f"127.0.0.1:{port}" for port in self.brokers.ports.values())

    @contextmanager
    def topic(
        self, partitions: int = PARTITIONS, segment_bytes: int = 0, flush_messages: int = 0
    ) -> Iterator[str]:
        """Gives a new topic with a replica on each broker, and deletes it afterwards."""
        replicas = len(self.brokers.ports)
        workload = Workload(
            partitions=partitions,
            replicas=replicas,
            segment_bytes=segment_bytes,
            flush_messages=flush_messages,
        )
        with self.brokers.topic(workload) as topic:
            yield topic.name


Start = Callable[[Stage], dict[str, Side]]
Client = Callable[..., float]  # Takes a side, a topic and a count; returns records per second.


def start_broker(stage: ExitStack, name: str, settings: Mapping[str, str] | None = None) -> Side:
    """Starts a broker of one side, with a second listener for TLS."""
    folder = Path(stage.enter_context(tempfile.TemporaryDirectory(prefix="pabal-benchmark-")))
    authority = CertificateAuthority(folder, "ca")
    (port,) = free_ports(1)
    config = {
        **CONFIG,
        **(settings or {}),
        "listeners": f"SSL://127.0.0.1:{port}",
        "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL",
        "ssl.keystore.type": "PEM",
        "ssl.keystore.location": str(authority.issue(folder / "server.pem", "localhost", LOOPBACK)),
    }
    server = servers.Pabal(config) if name == PABAL else servers.Kafka(config, JAVA_OPTIONS)
    stage.enter_context(closing(server))
    client = {"bootstrap.servers": f"127.0.0.1:{port}", "security.protocol": "SSL"}
    properties = (
        *(f"{setting}={value}" for setting, value in client.items()),
        *("ssl.truststore.type=PEM", f"ssl.truststore.location={authority.certificate}"),
    )
    client["ssl.ca.location"] = str(authority.certificate)
    return Side(Brokers.single(server), properties, client)


def one_broker(stage: Stage) -> dict[str, Side]:
    """Starts a broker for each side."""
    return {name: start_broker(stage, name) for name in stage.options.brokers}


def start_three(stage: ExitStack, name: str, settings: Mapping[str, str] | None = None) -> Side:
    """Starts three brokers of one side."""
    config = {**CONFIG, "min.insync.replicas": "2", **(settings or {})}
    three = clusters.Pabal(config) if name == PABAL else clusters.Kafka(config, JAVA_OPTIONS)
    stage.enter_context(closing(three))
    return Side(Brokers(dict(enumerate(three.ports)), three.pids, three.log_dirs))


def three_brokers(stage: Stage) -> dict[str, Side]:
    """Starts three brokers for each side."""
    return {name: start_three(stage, name) for name in stage.options.brokers}


@cache
def _values(codec: str) -> list[bytes]:
    """Equal values would compress to almost nothing."""
    generator = random.Random(0)
    return [event_text(generator, RECORD_BYTES) for _ in range(1 if codec == "none" else 1000)]


def java_producer(
    side: Side,
    topic: str,
    count: int,
    *,
    tls: bool = False,
    codec: str = "none",
    small: bool = False,
) -> float:
    """Runs ``kafka-producer-perf-test`` at full speed. A small batch has one record."""
    properties = [f"compression.type={codec}", *(side.tls_properties if tls else ())]
    if small:
        properties += ["batch.size=0", "linger.ms=0"]
    produced = produce_by_java(
        side.address, (), topic, RECORD_BYTES, count, properties=properties, values=_values(codec)
    )
    assert produced, "the Java producer needs Java and Kafka's jars"
    return produced.records_per_second


def java_consumer(side: Side, topic: str, count: int, *, fetch_bytes: int = 0) -> float:
    """Runs ``kafka-consumer-perf-test`` in a new group; the time for joining does not count."""
    done = KafkaReference().tool(
        "org.apache.kafka.tools.ConsumerPerformance",
        *("--bootstrap-server", side.address, "--topic", topic, "--group", str(uuid4())),
        *("--num-records", str(count), "--timeout", "60000"),
        *(("--fetch-size", str(fetch_bytes)) if fetch_bytes else ()),
    )
    assert done.returncode == 0, done.stdout[-2000:] + done.stderr[-2000:]
    names, values = (line.split(", ") for line in done.stdout.splitlines()[-2:])
    result = dict(zip(names, values, strict=True))
    assert int(result["data.consumed.in.nMsg"]) >= count, done.stdout
    return float(result["fetch.nMsg.sec"])


def confluent_producer(
    side: Side, topic: str, count: int, *, codec: str = "none", small: bool = False
) -> float:
    """Produces with idempotence; the time until the first acknowledgement does not count."""
    from confluent_kafka import Producer

    config = {"bootstrap.servers": side.address, "enable.idempotence": True}
    if small:
        config |= {"batch.num.messages": 1, "linger.ms": 0}
    producer = Producer({**config, "compression.type": codec})
    send_by_confluent(producer, topic, 1, *_values(codec))
    began = time.perf_counter()
    send_by_confluent(producer, topic, count, *_values(codec))
    return count / (time.perf_counter() - began)


def confluent_consumer(side: Side, topic: str, count: int, *, fetch_bytes: int = 0) -> float:
    """Consumes in a new group; the time until the first record does not count."""
    from confluent_kafka import Consumer

    config = {"bootstrap.servers": side.address, "group.id": str(uuid4())}
    config["auto.offset.reset"] = "earliest"
    if fetch_bytes:
        config["max.partition.fetch.bytes"] = str(fetch_bytes)
    with closing(Consumer(config)) as consumer:
        consumer.subscribe([topic])
        assert consumer.poll(LONGEST) is not None, f"no record of {topic} has arrived"
        began, missing = time.perf_counter(), count - 1
        while missing:
            messages = consumer.consume(min(missing, 1000), LONGEST)
            assert messages, f"{missing} records of {topic} are missing"
            missing -= sum(message.error() is None for message in messages)
        return count / (time.perf_counter() - began)


def _measure(client: Client, side: Side, topic: str, count: int) -> Run:
    with charged(*side.brokers.pids) as run:
        run.rate = client(side, topic, count)
    run.cost = run.cpu_seconds / (count * RECORD_BYTES / 1e9)
    return run


def producing(
    start: Start, client: Client, stage: Stage, count: int, flush_messages: int = 0
) -> Sides:
    """Each run fills a new topic."""

    def measure(side: Side) -> Run:
        with side.topic(flush_messages=flush_messages) as topic:
            return _measure(client, side, topic, count)

    if kafka := stage.shared(start).get(KAFKA):
        with kafka.topic() as topic:
            client(kafka, topic, min(count, WARM_UP_RECORDS), small=True)
    return {name: partial(measure, side) for name, side in stage.shared(start).items()}


def compressing(client: Client, codec: str, stage: Stage, count: int) -> Sides:
    """Like `producing` with a codec. Each run of pabal also measures its limit."""
    compressed, side = partial(client, codec=codec), stage.shared(one_broker)[PABAL]
    program, gigabytes = raw.compiled("decompress"), count * RECORD_BYTES / 1e9

    def measure() -> Run:
        with side.topic() as topic:
            run = _measure(compressed, side, topic, count)
            segments = list(side.brokers.log_dirs[0].glob(f"{topic}-*/*.log"))
            written = sum(segment.stat().st_size for segment in segments) / 1e9
            seconds = float(subprocess.check_output([program, *segments]))
        with side.topic() as topic:
            uncompressed = _measure(client, side, topic, count)
        decompressing, writing = seconds / gigabytes, uncompressed.cost * written / gigabytes
        run.controls = {DECOMPRESSING: (0, decompressing), WRITING: (0, writing)}
        run.controls[LIMIT] = run.cost, decompressing + writing
        return run

    return {**producing(one_broker, compressed, stage, count), PABAL: measure}


def _probe(stage: Stage) -> Probe:
    return stage.enter_context(java_probe())


def paced(start: Start, stage: Stage, count: int) -> Sides:
    """Each run sends records through a new topic at a fixed rate. Both sides share the client."""
    probe, uncounted = stage.shared(_probe), count // 5

    def measure(side: Side) -> Run:
        with side.topic(1, PACED_SEGMENT_BYTES) as topic, charged(*side.brokers.pids) as run:
            schedule = Schedule(
                side.address, topic, 1, PACED_RATE, PACED_RECORD_BYTES, uncounted, count
            )
            delays = probe(schedule).end_to_end
        run.cost = run.cpu_seconds / ((uncounted + count) * PACED_RECORD_BYTES / 1e9)
        run.p50, run.p99, run.p999 = delays["p50"], delays["p99"], delays["p99.9"]
        return run

    return {name: partial(measure, side) for name, side in stage.shared(start).items()}


def _quiet_topics(stage: Stage, name: str) -> Topics:
    side = stage.shared(three_brokers)[name]
    return Topics(side.address, Processes(side.brokers.pids), Shape(QUIET_PARTITIONS))


def quiet(consumer: str, stage: Stage, count: int) -> Sides:
    """A cell of `benchmarks.quiet`. Its topic stays until the stage ends."""
    sides = {}
    for name in stage.options.brokers:
        traffic = Traffic(stage.row, stage.shared(_quiet_topics, name), consumer)
        sides[name] = partial(traffic.measure, count)
    return sides


def _backlog(stage: Stage, name: str, count: int) -> str:
    side = stage.shared(one_broker)[name]
    topic = stage.enter_context(side.topic())
    java_producer(side, topic, count)
    return topic


def consuming(client: Client, backlog_count: int, stage: Stage, count: int) -> Sides:
    """Each run reads the start of a topic that the Java producer has filled."""
    sides, backlog_count = {}, stage.options.records or backlog_count
    for name, side in stage.shared(one_broker).items():
        topic = stage.shared(_backlog, name, backlog_count)
        if name == KAFKA:  # A usual run has too few requests for the JVM to compile their code.
            client(side, topic, backlog_count, fetch_bytes=SMALL_FETCH_BYTES)
        sides[name] = partial(_measure, client, side, topic, count)
    return sides
