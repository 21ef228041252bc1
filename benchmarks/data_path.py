"""CPU time of the broker per GB (1e9 bytes of batches) produced and consumed, and MB/s.

The broker has one shard, and the load is one connection of the raw client or of Kafka's producer.
The floor is the raw server. It is measured between the brokers' runs, because the cost of memory on
a virtual machine varies with its host: floors between 0.35 and 2.6 s/GB were observed within one
minute. Both brokers are warmed up with the same load, because the JVM compiles its code.
"""

from __future__ import annotations

import time
from contextlib import closing
from dataclasses import replace

from benchmarks.java_producer import produce_by_java
from benchmarks.load import connected, loading
from benchmarks.report import Report
from benchmarks.servers import Pabal, Server, makers
from benchmarks.targets import CONFIG, KAFKA_CONFIG, Brokers, RawServer, Target
from benchmarks.wire import PRODUCE, Connection, produce_body, record_batch
from benchmarks.workload import Workload

MIDDLE = Workload(producers=1, partitions=1, acks=1)
LARGE = replace(MIDDLE, batch_bytes=1_000_000)
SECONDS = 1.0
JAVA_RECORDS = 1_000_000
WARM_UP_RUNS = 3


def round_trips(port: int, topic: str, count: int) -> tuple[float, float]:
    """Produces records one at a time; returns the p50 and p99 of a round trip in ms."""
    batch = record_batch(1, b"x" * 100)
    times = []
    with Connection(port) as connection:
        frame = memoryview(connection.frame(PRODUCE, 7, produce_body(topic, 0, batch, -1)))
        for _ in range(count):
            began = time.perf_counter()
            connection.send_frame(frame)
            reply = connection.receive()
            times.append(time.perf_counter() - began)
            assert connection.produce_error(reply) == 0
    times.sort()
    return times[count // 2] * 1000, times[count * 99 // 100] * 1000


def measure_raw_client(report: Report, name: str, target: Target) -> None:
    """Produces batches of both sizes, and consumes the large ones."""
    with target.topic(LARGE) as topic:
        with connected(topic, LARGE) as producer:
            produced = producer.measure(SECONDS).throughput()
        with connected(topic, replace(LARGE, producers=0, catching_up=1)) as reader:
            fetched = reader.measure(SECONDS).throughput()
    with loading(target, MIDDLE) as producer:
        middle = producer.measure(SECONDS).throughput()
    report.add("produce, 1 MB batches: CPU s/GB", name, produced["cpu_per_gb"], "≤ 0.8")
    report.add("produce, 1 MB batches: MB/s", name, produced["produced_mb"])
    report.add("consume, 1 MB fetches: CPU s/GB", name, fetched["cpu_per_gb"], "≤ 0.15")
    report.add("consume, 1 MB fetches: MB/s", name, fetched["fetched_mb"])
    report.add("produce, 16 KB batches: CPU s/GB", name, middle["cpu_per_gb"])


def measure_broker(report: Report, server: Server) -> None:
    """Measures throughput and round trips."""
    measure_raw_client(report, server.name, Brokers.single(server))
    with Brokers.single(server).topic(MIDDLE) as topic:
        p50, p99 = round_trips(server.port, topic.name, 20_000)
    report.add("produce and acknowledgement: p50 ms", server.name, p50, "≤ 0.1")
    report.add("produce and acknowledgement: p99 ms", server.name, p99, "≤ 0.3")


def measure_java_producer(report: Report, server: Server) -> None:
    """Measures the cost of Kafka's producer for the broker, if Kafka is available."""
    with Brokers.single(server).topic(MIDDLE) as topic:
        address = f"127.0.0.1:{server.port}"
        if java := produce_by_java(address, topic.pids, topic.name, 1024, JAVA_RECORDS):
            what = "produce, Java's 16 KB batches of 1 KiB: CPU s/GB"
            report.add(what, server.name, java.cpu_seconds_per_gigabyte, "≤ 1.0")


def run(runs: int) -> None:
    """Prints the table."""
    report = Report("The data path of one broker with one shard")
    for make in makers():
        config = {**CONFIG, "pabal.shards": "1"} if make is Pabal else KAFKA_CONFIG
        with closing(make(config)) as server:
            for _ in range(WARM_UP_RUNS):
                measure_broker(Report("warm-up"), server)
            for _ in range(runs):
                measure_broker(report, server)
                measure_raw_client(report, "floor", RawServer())
                measure_java_producer(report, server)
    report.print()
