"""Many committed offsets: their cost for a start, a move of the coordinator, memory, a commit."""

from __future__ import annotations

import contextlib
import os
import statistics
import time
from collections.abc import Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict
from pathlib import Path
from typing import Any
from unittest import mock

from benchmarks.clusters import Cluster, cluster_makers, wait_until
from benchmarks.group_scale import FIND_COORDINATOR, OFFSET_COMMIT, commit_body, position
from benchmarks.options import Options
from benchmarks.report import Report, progress
from benchmarks.servers import Server, makers, resident_bytes
from benchmarks.wire import Connection, text

TOPIC = "orders"
OFFSETS, OFFSETS_OF_GROUP = 10_000_000, 100
OFFSET = 9
MOVE, MOVE_AIM_MS = "move of a broker's coordinators, ms", 300
COORDINATOR_PARTITIONS = 50
WRITERS = 4
TIMED_COMMITS = 2_000
KAFKA_HEAP = "4g"  # With the 1 GB of the other benchmarks, Kafka stops answering.


class Client:
    """Connections to some brokers; each request is tried on them until one is the coordinator."""

    def __init__(self, ports: Iterable[int]) -> None:
        self._connections = [Connection(port) for port in ports]

    def create_topics(self) -> None:
        first = self._connections[0]
        replicas = len(self._connections)
        wait_until(lambda: first.create_topic(TOPIC, OFFSETS_OF_GROUP, None, replicas) == 0, TOPIC)
        first.request(FIND_COORDINATOR, 1, text("any") + b"\0")

    def commit(self, group: str, partitions: int) -> None:
        body = commit_body(group, TOPIC, range(partitions), OFFSET)

        def is_accepted(connection: Connection) -> bool:
            return bytes(connection.request(OFFSET_COMMIT, 2, body)[-2:]) == b"\0\0"

        wait_until(lambda: any(map(is_accepted, self._connections)), f"a commit of {group}")

    def await_offset(self, group: str, offset: int) -> None:
        wait_until(
            lambda: any(position(each, group, TOPIC) == offset for each in self._connections),
            f"the offset of {group}",
        )

    def close(self) -> None:
        for connection in self._connections:
            connection.close()


def fill(ports: Sequence[int], groups: Sequence[str]) -> None:
    def write(first: int) -> None:
        with contextlib.closing(Client(ports)) as client:
            for group in groups[first::WRITERS]:
                client.commit(group, OFFSETS_OF_GROUP)

    with ThreadPoolExecutor(WRITERS) as pool:
        list(pool.map(write, range(WRITERS)))


def partition_of(group: str) -> int:
    """The partition of ``__consumer_offsets`` that holds a group, by Java's hash of its name."""
    code = 0
    for byte in group.encode():
        code = (31 * code + byte) % 2**31
    return code % COORDINATOR_PARTITIONS


def await_sample(ports: Sequence[int], groups: Sequence[str], offset: int) -> None:
    """Waits until a group of each partition returns its offset."""
    sample = {partition_of(group): group for group in groups[:1000]}
    with contextlib.closing(Client(ports)) as client:
        for group in sample.values():
            client.await_offset(group, offset)


def restart_ms(server: Server, groups: Sequence[str], offset: int) -> float:
    server.stop()
    began = time.perf_counter()
    server.start()
    await_sample([server.port], groups, offset)
    return (time.perf_counter() - began) * 1000


def measure_commits(report: Report, server: Server, what: str, groups: Sequence[str]) -> None:
    times = []
    with contextlib.closing(Client([server.port])) as client:
        for group in groups:
            began = time.perf_counter()
            client.commit(group, 1)
            times.append((time.perf_counter() - began) * 1e6)
    percentiles = statistics.quantiles(times, n=100)
    report.add(f"commit {what}, p50, µs", server.name, percentiles[49])
    report.add(f"commit {what}, p99, µs", server.name, percentiles[98])


def measure_server(report: Report, server: Server, groups: Sequence[str]) -> None:
    with contextlib.closing(Client([server.port])) as client:
        client.create_topics()
    await_sample([server.port], groups, -1)
    empty_ms = restart_ms(server, groups, -1)
    empty_bytes = resident_bytes(server.pid)

    def report_memory(when: str) -> None:
        grown = (resident_bytes(server.pid) - empty_bytes) / 1e6
        report.add(f"memory above an empty broker {when}, MB", server.name, grown, "≤ 64")

    fill([server.port], groups)
    report_memory("after the commits")
    full_ms = restart_ms(server, groups, OFFSET)
    report.add("clean start without offsets, ms", server.name, empty_ms)
    report.add("clean start with offsets, ms", server.name, full_ms, "≤ 500 more")
    measure_commits(report, server, "to a group in use", [groups[0]] * TIMED_COMMITS)
    measure_commits(report, server, "to an idle group", groups[:TIMED_COMMITS])
    report_memory("after a start")


def measure_move(report: Report, cluster: Cluster, groups: Sequence[str]) -> None:
    ports = list(cluster.ports)
    with contextlib.closing(Client(ports)) as client:
        client.create_topics()
    fill(ports, groups)
    # Stopping the active controller would add an election.
    leaving = (cluster.controller() + 1) % len(ports)
    del ports[leaving]
    with ThreadPoolExecutor(1) as pool:
        began = time.perf_counter()
        stopped = pool.submit(cluster.stop, leaving)
        await_sample(ports, groups, OFFSET)
        taken_ms = (time.perf_counter() - began) * 1000
        stopped.result()
    report.add(MOVE, cluster.name, taken_ms, f"≤ {MOVE_AIM_MS}")


def measure(options: Options) -> Iterator[dict[str, Any]]:
    """Yields the figures of every run."""
    group_count = max(1, (options.records or OFFSETS) // OFFSETS_OF_GROUP)
    report = Report(f"{group_count * OFFSETS_OF_GROUP:,} offsets in {group_count:,} groups")
    groups = [f"group-{number}" for number in range(group_count)]
    config = {"offsets.topic.num.partitions": str(COORDINATOR_PARTITIONS)}
    alone = {**config, "offsets.topic.replication.factor": "1"}
    with mock.patch.dict(os.environ, _JAVA_OPTIONS=f"-Xmx{KAFKA_HEAP}"):
        for step in progress("offsets", ["one broker", "three brokers"] * options.runs):
            if step == "one broker":
                for make in makers(kafka=options.kafka):
                    with contextlib.closing(make(alone)) as server:
                        measure_server(report, server, groups)
            else:
                for make_cluster in cluster_makers(kafka=options.kafka):
                    with contextlib.closing(make_cluster(config)) as cluster:
                        measure_move(report, cluster, groups)
            yield asdict(report)


def describe(results: dict[str, Any], _folder: Path) -> Iterator[str]:
    """Yields the paragraphs of the page."""
    report = Report(**results)
    yield f"## {report.title}"
    yield (
        "The groups have no members. A *start* runs from the launch of a cleanly stopped broker "
        f"until a group of each of the {COORDINATOR_PARTITIONS} partitions of `__consumer_offsets` "
        "has returned its offsets. A *move* runs from the request to stop one of three brokers "
        "until the others have done the same. pabal reads an idle group from its store before "
        "the first commit; Kafka keeps all in memory."
    )
    yield report.table()
    if statistics.median(report.figures.get(MOVE, {}).get("pabal", [0])) > MOVE_AIM_MS:
        yield (
            "▼ The move misses its aim. It includes reading the sample from the stores, on a disk "
            "that all three brokers share and to which the stopping one syncs its logs."
        )
