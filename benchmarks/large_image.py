"""A node with 200,000 partitions in its metadata image: changes, a snapshot and restarts."""

from __future__ import annotations

import socket
import statistics
import struct
import time
import uuid
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from dataclasses import asdict
from pathlib import Path
from typing import Any

from benchmarks.options import Options
from benchmarks.report import Report
from benchmarks.servers import Server, makers, resident_bytes
from benchmarks.wire import CREATE_TOPICS, Connection, record_batch, text
from support.wire import Wire

PARTITIONS = 200_000
PER_TOPIC = 100
NODE = 1
OTHERS = (101, 102, 103)
# The other brokers stay unfenced without regular heartbeats.
CONFIG = {"broker.session.timeout.ms": "3600000"}
# Creating this many topics writes more than the 20 MiB after which a snapshot is due.
CHANGES = 2_000
DELETE_TOPICS = 20
BATCH = record_batch(1, b"x" * 100)


class OtherBrokers:
    """Brokers that are registered with `server` as listening at `port`, and unfenced."""

    def __init__(self, server: Server, port: int) -> None:
        self._server = server
        with Wire(server.port) as broker:
            cluster_id = broker.ask("metadata", 12, topics=[])["cluster_id"]
            versions = broker.ask(
                "api_versions", 4, client_software_name="benchmark", client_software_version="1"
            )
        features = [
            {
                "name": feature["name"],
                "min_supported_version": feature["min_version"],
                "max_supported_version": feature["max_version"],
            }
            for feature in versions["supported_features"]
        ]
        with self._controller() as controller:
            self._epochs = {
                other: controller.ask(
                    "broker_registration",
                    4,
                    broker_id=other,
                    cluster_id=cluster_id,
                    incarnation_id=uuid.uuid4(),
                    listeners=[{"name": "PLAINTEXT", "host": "127.0.0.1", "port": port}],
                    features=features,
                    log_dirs=[uuid.uuid4()],
                )["broker_epoch"]
                for other in OTHERS
            }
        self.send_heartbeats()

    def send_heartbeats(self) -> None:
        """Claims to have seen all future metadata, because a broker that stops waits for that."""
        with self._controller() as controller:
            for other, epoch in self._epochs.items():
                response = controller.ask(
                    "broker_heartbeat",
                    1,
                    broker_id=other,
                    broker_epoch=epoch,
                    current_metadata_offset=2**62,
                )
                assert not response["is_fenced"], response

    def _controller(self) -> Wire:
        log = {"topic_name": "__cluster_metadata", "partitions": [{"partition_index": 0}]}
        with Wire(self._server.port) as broker:
            (voter,) = broker.ask("describe_quorum", 2, topics=[log])["nodes"]
        return Wire(voter["listeners"][0]["port"])


def create(connection: Connection, topic: str, partitions: int, replicas: Sequence[int]) -> None:
    """Creates a topic whose partitions all have these replicas (version 4)."""
    assigned = struct.pack(f">i{len(replicas)}i", len(replicas), *replicas)
    body = (
        struct.pack(">i", 1)
        + text(topic)
        + struct.pack(">ihi", -1, -1, partitions)
        + b"".join(struct.pack(">i", index) + assigned for index in range(partitions))
        + struct.pack(">iib", 0, 60_000, 0)
    )
    expect_success(connection.request(CREATE_TOPICS, 4, body), topic)


def delete(connection: Connection, topic: str) -> None:
    """Deletes a topic (version 3)."""
    body = struct.pack(">i", 1) + text(topic) + struct.pack(">i", 60_000)
    expect_success(connection.request(DELETE_TOPICS, 3, body), topic)


def expect_success(response: memoryview, topic: str) -> None:
    """Checks the error code in a response to CreateTopics or DeleteTopics with one topic."""
    (error,) = struct.unpack_from(">h", response, 8 + len(text(topic)))
    assert error == 0, f"topic {topic}: error {error}"


def until_acknowledged(server: Server, topics: Sequence[str]) -> None:
    """Waits until each topic acknowledges a record."""
    with Connection(server.port) as connection:
        for topic in topics:
            while connection.produce(topic, 0, BATCH) != 0:
                time.sleep(0.005)


def change_metadata(server: Server) -> list[float]:
    """Creates and deletes topics on the other brokers. Returns the seconds of each creation."""
    seconds = []
    with Connection(server.port) as connection:
        for number in range(CHANGES):
            topic = f"other.brief.{number}"
            began = time.perf_counter()
            create(connection, topic, PER_TOPIC, OTHERS)
            seconds.append(time.perf_counter() - began)
            delete(connection, topic)
    return seconds


def measure_changes(report: Report, label: str, server: Server, topic: str) -> None:
    """Measures changes of the metadata, and one-record requests to `topic` beside them."""
    produced = []
    with ThreadPoolExecutor(1) as pool, Connection(server.port) as connection:
        changes = pool.submit(change_metadata, server)
        while not changes.done():
            began = time.perf_counter()
            assert connection.produce(topic, 0, BATCH) == 0
            produced.append(time.perf_counter() - began)
            time.sleep(0.001)
    for what, seconds in (
        ("create a topic, median", statistics.median(changes.result())),
        ("produce meanwhile, p99", statistics.quantiles(produced, n=100, method="inclusive")[-1]),
        ("produce meanwhile, longest", max(produced)),
    ):
        report.add(f"{label}: {what}, ms", server.name, seconds * 1000)


def measure_restart(report: Report, label: str, server: Server, topics: Sequence[str]) -> None:
    """Measures the time until `topics` accept records, after a clean stop."""
    server.stop()
    began = time.perf_counter()
    server.start()
    until_acknowledged(server, topics)
    seconds = time.perf_counter() - began
    report.add(f"{label}: start after a clean stop, s", server.name, seconds, "≤ 3")
    report.add(f"{label}: resident, MB", server.name, resident_bytes(server.pid) / 1e6)


def one(report: Report, server: Server, brokers: OtherBrokers, runs: int, partitions: int) -> None:
    """Measures a server with its own partitions, and again after adding those of the others."""
    topic_count = partitions // PER_TOPIC
    own = [f"own.{number}" for number in range(max(1, topic_count // 20))]
    others = [f"other.{number}" for number in range(topic_count - len(own))]
    total = 0
    for topics, replicas in ((own, (NODE,)), (others, OTHERS)):
        with Connection(server.port) as connection:
            for topic in topics:
                create(connection, topic, PER_TOPIC, replicas)
        until_acknowledged(server, own)
        total += len(topics) * PER_TOPIC
        label = f"{total:,} partitions"
        for _ in range(runs):
            measure_changes(report, label, server, own[0])
            brokers.send_heartbeats()
            measure_restart(report, label, server, own)


def measure(options: Options) -> Iterator[dict[str, Any]]:
    """Yields the figures of every run."""
    report = Report("A large metadata image")
    # pabal fences a broker whose port refuses connections.
    with socket.create_server(("127.0.0.1", 0)) as listener:
        for make in makers(kafka=options.kafka):
            with closing(make(CONFIG)) as server:
                brokers = OtherBrokers(server, listener.getsockname()[1])
                one(report, server, brokers, options.runs, options.records or PARTITIONS)
            yield asdict(report)


def describe(results: dict[str, Any], _folder: Path) -> Iterator[str]:
    """Yields the paragraphs of the page."""
    report = Report(**results)
    yield f"## {report.title}"
    yield (
        "One node is controller and broker, and holds a twentieth of the partitions. The others "
        "have three replicas on brokers that are only registered. The node is measured with its "
        "own partitions alone, and with the whole image. A client writes single records while "
        f"{CHANGES:,} topics are created and deleted, which also causes a snapshot. A start ends "
        "when each of the node's topics has acknowledged a record."
    )
    yield report.table()
