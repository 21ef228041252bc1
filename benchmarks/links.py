"""A link between two servers, beside MirrorMaker 2 with Apache Kafka in the column "kafka".

Both copy from a pabal server, whose cost is not counted. They are paused while a backlog is
written, and the third backlog counts, without the time of Java's compiler. A MB is 1e6 bytes of
batches as the source stores them. MirrorMaker has one task for each topic and copies at least once;
its producer keeps the source's codec, and has larger batches and no linger, unlike its defaults.
"""

import math
import random
import statistics
import tempfile
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractContextManager, closing, contextmanager
from dataclasses import dataclass
from pathlib import Path

import pabal
from benchmarks.clusters import wait_until
from benchmarks.load import touch_free_memory
from benchmarks.options import Options
from benchmarks.report import Report, progress
from benchmarks.servers import (
    Kafka,
    Pabal,
    Server,
    compiler_seconds,
    cpu_seconds,
    makers,
    peak_megabytes,
)
from benchmarks.wire import Connection, record_batch
from benchmarks.workload import Workload
from support.kafka import FULL_SPEED
from system.ecosystem import kafka_connect

PLAIN = Workload(partitions=8)
BACKLOGS = {"uncompressed": PLAIN, "zstd": Workload(partitions=8, codec="zstd")}
SINGLE = "single"  # The topic whose records are sent one by one.
TOPICS = {**BACKLOGS, SINGLE: Workload(partitions=1)}
RECORDS, SHORT_RECORDS = 500_000, 100_000  # Of a backlog.
SECONDS, SHORT_SECONDS = 10.0, 2.0  # Of the measurement of delays.
RATE = 100  # Single records per second.
WARM_UP_ROUNDS = 2
TIMEOUT = 600


@dataclass(frozen=True)
class Copy:
    """A broker that receives the topics, and the means to hold a topic back."""

    broker: Server
    pid: int  # Of the process that reads the source.
    pause: Callable[[str], object]
    resume: Callable[[str], object]

    def cpu_seconds(self) -> dict[int, float]:
        """The CPU time of each of its processes so far."""
        pids = {self.pid, self.broker.pid}
        return {pid: cpu_seconds(pid) - compiler_seconds(pid) for pid in pids}


def address(server: Server) -> str:
    """``host:port`` for clients."""
    return f"127.0.0.1:{server.port}"


@contextmanager
def source_with(topics: Mapping[str, Workload]) -> Iterator[Server]:
    """Runs a server with these empty topics. A sync for each batch would slow `fill` down."""
    with closing(Pabal({"pabal.sync.replicas": "none"})) as source:
        with pabal.Admin(address(source)) as admin:
            for topic, workload in topics.items():
                admin.create_topic(topic, workload.partitions)
        yield source


@contextmanager
def linked(source: Server) -> Iterator[tuple[Server, pabal.Link]]:
    """Runs a new server, once it has copied all that the source has."""
    with closing(Pabal()) as broker, pabal.Admin(address(broker)) as admin:
        link = admin.create_link("source", address(source))
        link.wait_until_in_sync(timeout=TIMEOUT)
        yield broker, link


@contextmanager
def pabal_copy(source: Server) -> Iterator[Copy]:
    """Copies through a link."""
    with linked(source) as (broker, link):
        yield Copy(broker, broker.pid, link.pause, link.resume)


@contextmanager
def mirror_maker_copy(source: Server) -> Iterator[Copy]:
    """Copies with a connector for each topic, in a worker with the heap of its start script."""
    settings = {"exactly.once.source.support": "disabled"}
    options = [*FULL_SPEED, "-Xms256m", "-Xmx2g"]
    with (
        closing(Kafka()) as broker,
        tempfile.TemporaryDirectory() as directory,
        kafka_connect.started(address(broker), Path(directory), settings, options) as worker,
    ):

        def await_state(topic: str, state: str) -> None:
            worker.wait_until(lambda: worker.states(topic) == [state, state])

        def pause(topic: str) -> None:
            worker.change("PUT", f"/connectors/{topic}/pause")
            await_state(topic, "PAUSED")

        def resume(topic: str) -> None:
            worker.change("PUT", f"/connectors/{topic}/resume")

        for topic in TOPICS:
            worker.create(topic, mirror_maker_config(source, broker, topic))
        for topic in TOPICS:
            await_state(topic, "RUNNING")
        yield Copy(broker, worker.process.pid, pause, resume)


def mirror_maker_config(source: Server, target: Server, topic: str) -> dict[str, object]:
    """The settings of the connector that copies a topic under its own name."""
    package = "org.apache.kafka.connect"
    return {
        "connector.class": "MirrorSourceConnector",
        "topics": topic,
        "source.cluster.alias": "source",
        "source.cluster.bootstrap.servers": address(source),
        "target.cluster.alias": "target",
        "target.cluster.bootstrap.servers": address(target),
        "key.converter": f"{package}.converters.ByteArrayConverter",
        "value.converter": f"{package}.converters.ByteArrayConverter",
        "replication.policy.class": f"{package}.mirror.IdentityReplicationPolicy",
        "replication.factor": 1,
        "offset-syncs.topic.replication.factor": 1,
        "sync.topic.acls.enabled": "false",
        "producer.override.compression.type": TOPICS[topic].codec,
        "producer.override.batch.size": 262_144,
        "producer.override.linger.ms": 0,
    }


def fill(source: Server, topic: str, record_count: int) -> float:
    """Writes at least so many records, and returns their MB."""
    workload = TOPICS[topic]
    batch_count = math.ceil(record_count / workload.batch_records)
    with Connection(source.port) as connection:
        for number in range(batch_count):
            error = connection.produce(topic, number % workload.partitions, workload.batch)
            assert error == 0, f"Produce answered {error}"
    return batch_count * len(workload.batch) / 1e6


def catching_up(report: Report, source: Server, copy: Copy, topic: str, record_count: int) -> None:
    """Measures the copying of one backlog."""
    copy.pause(topic)
    megabytes = fill(source, topic, record_count)
    with pabal.Admin(address(source)) as there, pabal.Admin(address(copy.broker)) as here:
        ends = there.list_offsets(topic)
        if record_count >= SHORT_RECORDS:  # Only now: the source has just used up such memory.
            touch_free_memory()
        before, began = copy.cpu_seconds(), time.perf_counter()
        copy.resume(topic)
        while here.list_offsets(ends) != ends:
            assert time.perf_counter() < began + TIMEOUT, f"{topic} was not copied"
            time.sleep(0.02)  # More questions would add to the broker's CPU time.
        seconds = time.perf_counter() - began
        spent = {pid: total - before[pid] for pid, total in copy.cpu_seconds().items()}
    who, what = copy.broker.name, f"{topic}: MB per CPU second"
    report.add(what, who, megabytes / sum(spent.values()))
    report.add(f"{what}, without MirrorMaker's broker", who, megabytes / spent[copy.pid])
    report.add(f"{topic}: MB/s", who, megabytes / seconds)


def delays(report: Report, source: Server, copy: Copy, seconds: float) -> None:
    """Measures the time from the source's acknowledgement to a consumer of the copy."""
    servers, batch, taken = address(copy.broker), record_batch(1, b"x" * 100), []
    with (
        Connection(source.port) as connection,
        pabal.Consumer(bootstrap_servers=servers) as consumer,
    ):
        consumer.assign([(SINGLE, 0)])
        consumer.seek((SINGLE, 0), consumer.end_offsets((SINGLE, 0))[SINGLE, 0])
        for _ in range(max(2, round(seconds * RATE))):
            time.sleep(random.uniform(0.5, 1.5) / RATE)  # Out of step with any timer.
            assert connection.produce(SINGLE, 0, batch) == 0
            acknowledged = time.perf_counter()
            assert len(consumer.poll(TIMEOUT)) == 1
            taken.append((time.perf_counter() - acknowledged) * 1000)
    percentiles = statistics.quantiles(taken, n=100, method="inclusive")
    for rank in (50, 99):
        what = f"acknowledgement to consumer of the copy, p{rank} ms"
        report.add(what, copy.broker.name, percentiles[rank - 1])


def copying(
    report: Report,
    start: Callable[[Server], AbstractContextManager[Copy]],
    record_count: int,
    seconds: float,
) -> None:
    """Measures backlogs and delays of one way to copy."""
    reports = [*[Report("warm-up")] * WARM_UP_ROUNDS, report]
    with source_with(TOPICS) as source, start(source) as copy:
        for each in reports:
            for topic in BACKLOGS:
                catching_up(each, source, copy, topic, record_count)
        for each in reports[-2:]:
            delays(each, source, copy, seconds)


def memory_and_fail_over(report: Report, record_count: int) -> None:
    """Measures a new server that copies a backlog, and that then loses its source."""
    topic = "uncompressed"
    with source_with({topic: PLAIN}) as source:
        fill(source, topic, record_count)
        with linked(source) as (broker, link), Connection(broker.port) as connection:
            peak = peak_megabytes(broker.pid)
            source.kill()
            began = time.perf_counter()
            link.fail_over()
            wait_until(lambda: connection.produce(topic, 0, PLAIN.batch) == 0, "writes are refused")
            taken = (time.perf_counter() - began) * 1000
    report.add("fail_over to the first accepted write, ms", "pabal", taken)
    report.add(f"peak memory for a backlog of {record_count:,} records of 1 KiB, MB", "pabal", peak)


def run(options: Options) -> None:
    """Prints the table."""
    record_count = options.records or (SHORT_RECORDS if options.short else RECORDS)
    seconds = options.seconds or (SHORT_SECONDS if options.short else SECONDS)
    starts = {"pabal": pabal_copy}
    if Kafka in makers(kafka=options.kafka):
        starts["MirrorMaker"] = mirror_maker_copy
    report = Report("A link beside MirrorMaker 2")
    for _ in range(options.runs):
        for name in progress("links", starts):
            copying(report, starts[name], record_count, seconds)
        for size in (math.ceil(record_count / 10), record_count):
            memory_and_fail_over(report, size)
    report.print()
