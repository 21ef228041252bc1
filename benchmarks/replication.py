"""CPU time and throughput of three brokers with three replicas of every record.

Kafka's kafka-producer-perf-test with acks=all writes to six partitions of three brokers in separate
processes. The results are CPU seconds of all brokers per GB (1e9 bytes of values), and records per
second. The producer shares the machine with the brokers, so its own cost limits the throughput on
few cores. The floor is the raw server, which copies batches of 16 KB three times from a socket to
a file and twice from a file with sendfile. Both clusters are warmed up with the same load, because
the JVM compiles its code.
"""

from __future__ import annotations

import os
from dataclasses import dataclass

from benchmarks.clusters import Cluster, cluster_makers, create_topic
from benchmarks.java_producer import Produced, produce_by_java
from benchmarks.load import loading
from benchmarks.report import Report
from benchmarks.targets import RawServer
from benchmarks.workload import Workload

PARTITIONS = 6
TOPIC = "replicated"
FLOOR = Workload(producers=1, partitions=PARTITIONS, replicas=3)


@dataclass(frozen=True)
class Cell:
    """A record size and its number of records."""

    name: str
    record_bytes: int
    count: int
    warm_up: int
    aim: str


CELLS = (
    Cell("1 KiB", 1024, 300_000, 600_000, "≤ 0.1 × Kafka's"),
    Cell("100 B", 100, 1_500_000, 2_000_000, "≤ 0.1 × Kafka's"),
)


def measure(report: Report, cluster: Cluster, runs: int) -> None:
    """Measures every record size several times."""
    create_topic(cluster.bootstrap_servers, TOPIC, PARTITIONS)

    def produce(record_bytes: int, count: int) -> Produced | None:
        return produce_by_java(cluster.bootstrap_servers, cluster.pids, TOPIC, record_bytes, count)

    for cell in CELLS:
        produce(cell.record_bytes, cell.warm_up)
    for _ in range(runs):
        for cell in CELLS:
            produced = produce(cell.record_bytes, cell.count)
            if produced is None:
                return
            cost = f"{cell.name} records: CPU s/GB, three brokers"
            report.add(cost, cluster.name, produced.cpu_seconds_per_gigabyte, cell.aim)
            with loading(RawServer(), FLOOR) as producer:
                report.add(cost, "floor", producer.measure(1).throughput()["cpu_per_gb"])
            speed = f"{cell.name} records: thousand records/s"
            report.add(speed, cluster.name, produced.records_per_second / 1000, "> Kafka's")


def run(runs: int) -> None:
    """Prints the table."""
    report = Report("Three replicas, acks=all, Kafka's own producer")
    for make in cluster_makers():
        print(f"load average before {make.__name__}: {os.getloadavg()[0]:.1f}", flush=True)
        cluster = make()
        try:
            measure(report, cluster, runs)
        finally:
            cluster.close()
    report.print()
