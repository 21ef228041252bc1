"""The cost of syncing to disk before each acknowledgement: ``flush.messages=1``, acks=all.

The first figures are the disk's own: how long an fdatasync of 4 KiB takes over existing blocks and
at the end of a growing file, and how fast sequential writes are. Then come one record at a time,
many partitions at once, and half of the disk's rate, each with and without the setting. The syncs
per thousand acknowledgements come from pabal's metrics. The last figures are for one record at a
time with three replicas, two of which must be durable.
"""

from __future__ import annotations

import os
import re
import statistics
import tempfile
import time
import urllib.request
from collections import Counter, deque
from pathlib import Path

from benchmarks.clusters import Cluster, cluster_makers, create_topic
from benchmarks.data_path import round_trips
from benchmarks.report import Report
from benchmarks.servers import Server, makers
from benchmarks.wire import PRODUCE, Connection, produce_body, record_batch
from support.kafka import free_ports

BLOCK = 4096
PARTITIONS = 50
PACED_PARTITIONS = 8
PACED_BATCH = record_batch(60, b"x" * 1012)
PACED_SECONDS = 4.0
IN_FLIGHT = 5
TOPICS = {"plain": {}, "synced": {"flush.messages": "1"}}
SYNCS = ("pabal_log_file_syncs_total", "pabal_journal_syncs_total")


def sync_times(overwrite: bool, count: int = 300) -> list[float]:
    """Durations in seconds of writing 4 KiB and calling fdatasync, sorted."""
    times = []
    with tempfile.TemporaryDirectory(prefix="pabal-benchmark-") as directory:
        descriptor = os.open(Path(directory, "file"), os.O_RDWR | os.O_CREAT)
        try:
            if overwrite:
                os.pwrite(descriptor, bytes(count * BLOCK), 0)
                os.fdatasync(descriptor)
            block = os.urandom(BLOCK)
            for index in range(count):
                began = time.perf_counter()
                os.pwrite(descriptor, block, index * BLOCK)
                os.fdatasync(descriptor)
                times.append(time.perf_counter() - began)
        finally:
            os.close(descriptor)
    return sorted(times)


def sequential_rate(total: int = 512 << 20) -> float:
    """Bytes written to the disk per second."""
    chunk = os.urandom(4 << 20)
    with tempfile.TemporaryDirectory(prefix="pabal-benchmark-") as directory:
        descriptor = os.open(Path(directory, "file"), os.O_WRONLY | os.O_CREAT)
        try:
            began = time.perf_counter()
            for position in range(0, total, len(chunk)):
                os.pwrite(descriptor, chunk[: total - position], position)
                os.fdatasync(descriptor)
            return total / (time.perf_counter() - began)
        finally:
            os.close(descriptor)


def spread_rounds(server: Server, topic: str, rounds: int) -> float:
    """Produces a record to each partition, one connection each; returns acknowledgements/s."""
    batch = record_batch(1, b"x" * 100)
    connections = [Connection(server.port) for _ in range(PARTITIONS)]
    try:
        frames = [
            connection.frame(PRODUCE, 7, produce_body(topic, index, batch, -1))
            for index, connection in enumerate(connections)
        ]
        began = time.perf_counter()
        for _ in range(rounds):
            for connection, frame in zip(connections, frames, strict=True):
                connection.send_frame(frame)
            for connection in connections:
                assert connection.produce_error(connection.receive()) == 0
        return rounds * PARTITIONS / (time.perf_counter() - began)
    finally:
        for connection in connections:
            connection.close()


def paced(server: Server, topic: str, bytes_per_second: float) -> tuple[float, float]:
    """Produces batches at this rate, with several in flight; returns MB/s and the p50 in ms."""
    connections = [Connection(server.port) for _ in range(PACED_PARTITIONS)]
    waiting: list[deque[float]] = [deque() for _ in connections]
    times: list[float] = []
    try:
        frames = [
            memoryview(connection.frame(PRODUCE, 7, produce_body(topic, index, PACED_BATCH, -1)))
            for index, connection in enumerate(connections)
        ]
        began = time.perf_counter()
        number = 0

        def take(index: int) -> None:
            assert connections[index].produce_error(connections[index].receive()) == 0
            times.append(time.perf_counter() - waiting[index].popleft())

        while time.perf_counter() - began < PACED_SECONDS:
            due = began + number * len(PACED_BATCH) / bytes_per_second
            while (left := due - time.perf_counter()) > 0:
                time.sleep(min(left, 0.0005))
            index = number % PACED_PARTITIONS
            if len(waiting[index]) == IN_FLIGHT:
                take(index)
            waiting[index].append(time.perf_counter())
            connections[index].send_frame(frames[index])
            number += 1
        for index, sent in enumerate(waiting):
            while sent:
                take(index)
        elapsed = time.perf_counter() - began
    finally:
        for connection in connections:
            connection.close()
    return number * len(PACED_BATCH) / elapsed / 1e6, statistics.median(times) * 1000


def counters(port: int) -> dict[str, int]:
    """The counters in the broker's metrics, summed over their labels."""
    with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=10) as answer:
        text = answer.read().decode()
    totals: Counter[str] = Counter()
    for name, value in re.findall(r"^(pabal_\w+)(?:\{.*\})? (\d+)$", text, re.MULTILINE):
        totals[name] += int(value)
    return dict(totals)


def syncs_per_thousand(before: dict[str, int], after: dict[str, int]) -> float:
    """Syncs of files and journals per thousand acknowledgements that waited for them."""
    syncs = sum(after[name] - before[name] for name in SYNCS)
    name = "pabal_durable_acknowledgements_total"
    return 1000 * syncs / max(after[name] - before[name], 1)


def measure(server: Server, report: Report, rate: float, metrics: int | None) -> None:
    """Runs every measurement once on one server."""
    single: dict[str, float] = {}
    for topic in TOPICS:
        single[topic], p99 = round_trips(server.port, topic, 1000)
        report.add(f"one record at a time, {topic}: p50 ms", server.name, single[topic])
        report.add(f"one record at a time, {topic}: p99 ms", server.name, p99)
        before = counters(metrics) if metrics else {}
        per_second = spread_rounds(server, topic, 60)
        report.add(f"{PARTITIONS} partitions, {topic}: acknowledgements/s", server.name, per_second)
        if metrics and topic == "synced":
            syncs = syncs_per_thousand(before, counters(metrics))
            what = f"{PARTITIONS} partitions: fdatasyncs per 1,000 acknowledgements"
            report.add(what, server.name, syncs)
        speed, p50 = paced(server, topic, rate / 2)
        report.add(f"half the disk's rate, {topic}: MB/s", server.name, speed)
        report.add(f"half the disk's rate, {topic}: p50 ms", server.name, p50)
    report.add("added to one record's p50: ms", server.name, single["synced"] - single["plain"])


def leader_port(cluster: Cluster, topic: str) -> int:
    """The port of the broker that leads partition 0."""
    with Connection(cluster.ports[0]) as connection:
        while not connection.has_leaders(topic, 1):
            time.sleep(0.01)
        return cluster.ports[connection.partitions(topic)[0].leader]


def measure_replicated(cluster: Cluster, report: Report, runs: int) -> None:
    """Produces one record at a time with three replicas."""
    for topic, config in TOPICS.items():
        create_topic(cluster.bootstrap_servers, topic, 1, config)
        round_trips(leader_port(cluster, topic), topic, 2000)
    for _ in range(runs):
        single: dict[str, float] = {}
        for topic in TOPICS:
            single[topic], p99 = round_trips(leader_port(cluster, topic), topic, 1000)
            report.add(f"three replicas, {topic}: p50 ms", cluster.name, single[topic])
            report.add(f"three replicas, {topic}: p99 ms", cluster.name, p99)
        added = single["synced"] - single["plain"]
        report.add("three replicas, added to one record's p50: ms", cluster.name, added)


def run(runs: int) -> None:
    """Prints the disk's figures and the table."""
    report = Report("Sync before each acknowledgement: flush.messages=1")
    overwriting = statistics.median(sync_times(overwrite=True))
    extending = statistics.median(sync_times(overwrite=False))
    rate = sequential_rate()
    print(
        f"\nThe disk: fdatasync of 4 KiB {overwriting * 1e6:.0f} µs p50 over existing blocks, "
        f"{extending * 1e6:.0f} µs at the end of a file; {rate / 1e6:.0f} MB/s sequentially. "
        f"Aim: added p50 ≤ {2 * overwriting * 1000 + 0.2:.2f} ms."
    )
    for make in makers():
        metrics = free_ports(1)[0] if make.__name__ == "Pabal" else None
        extra = {"pabal.metrics.listener": f"127.0.0.1:{metrics}"} if metrics else {}
        server = make(extra)
        try:
            with Connection(server.port) as connection:
                for topic, config in TOPICS.items():
                    assert connection.create_topic(topic, PARTITIONS, config) == 0
                    while not connection.has_leaders(topic, PARTITIONS):
                        time.sleep(0.01)
            for topic in TOPICS:
                round_trips(server.port, topic, 2000)
                spread_rounds(server, topic, 20)
            for _ in range(runs):
                measure(server, report, rate, metrics)
        finally:
            server.close()
    for make_cluster in cluster_makers():
        cluster = make_cluster()
        try:
            measure_replicated(cluster, report, runs)
        finally:
            cluster.close()
    report.print()
