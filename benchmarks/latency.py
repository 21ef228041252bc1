"""Latency from send to poll: 10,000 records/s of 100 bytes, three replicas, acks=all.

One process contains a producer and a consumer. It uses pabal's C++ client or Kafka's Java client,
with linger.ms=0 and otherwise the defaults. The three brokers are separate processes. The load is
an open loop: the sender keeps its schedule and never waits for responses. The Kafka brokers are
warmed up first, because the JVM compiles its code. Each run starts with five seconds that are not
counted, followed by ten that are. Latency counts from the time at which a record was due, so a
stall that holds up the sender is not omitted. `late` is the part of it for which the sender was
behind its schedule; high values mean that the machine is too small or too busy.
"""

from __future__ import annotations

import os
import subprocess
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from dataclasses import astuple, dataclass
from functools import partial
from pathlib import Path

from benchmarks.clusters import Cluster, cluster_makers, create_topic
from benchmarks.java_producer import produce_by_java
from benchmarks.raw import started
from benchmarks.report import Report
from support.kafka import QUICK_START, KafkaMissing, KafkaReference

ROOT = Path(__file__).parent.parent
BUILD = ROOT / "build" / "release"  # The build directory of `make build`.
JAVA_SOURCE = Path(__file__).parent / "latency_probe" / "LatencyProbe.java"
# Without the optimizing compiler, the client is warm within seconds. Its heap is touched in advance
# and large enough that collections are rare. Its log would mix with its figures.
JAVA_OPTIONS = (
    *QUICK_START,
    *("-Xms1g", "-Xmx1g", "-Xmn900m", "-XX:+AlwaysPreTouch", "-Dlog4j2.level=off"),
)
PARTITIONS = 6
RATE = 10_000
VALUE_BYTES = 100
UNCOUNTED = 5 * RATE
COUNTED = 10 * RATE
WARM_UP_RECORDS = 2_000_000
AIMS = {"p50": "≤ 1", "p99": "≤ 3", "p99.9": "≤ 5", "max": ""}


@dataclass(frozen=True)
class Schedule:
    """The arguments of a probe, in their order."""

    bootstrap_servers: str
    topic: str
    partitions: int = PARTITIONS
    rate: int = RATE  # Records per second.
    value_bytes: int = VALUE_BYTES
    uncounted: int = UNCOUNTED  # Records that come before the counted ones.
    counted: int = COUNTED

    @property
    def arguments(self) -> list[str]:
        """The fields as text."""
        return [str(value) for value in astuple(self)]


@dataclass(frozen=True)
class Delays:
    """The result of a probe, in milliseconds by the keys of `AIMS`."""

    end_to_end: dict[str, float]
    late: dict[str, float]

    @staticmethod
    def parse(*lines: str) -> Delays:
        """Reads the two lines that a probe prints."""
        milliseconds = ([float(word) / 1000 for word in line.split()[1:]] for line in lines)
        return Delays(*(dict(zip(AIMS, values, strict=True)) for values in milliseconds))


Probe = Callable[[Schedule], Delays]


def native_probe() -> Path:
    """Builds the program with the C++ client and returns its path."""
    if not (BUILD / "CMakeCache.txt").exists():
        raise SystemExit(f"{BUILD} is missing: run `make build` first")
    subprocess.run(
        ["cmake", "--build", str(BUILD), "--target", "latency_probe"],
        check=True,
        stdout=subprocess.DEVNULL,
    )
    return BUILD / "bin" / "latency_probe"


def by_native(probe: Path, schedule: Schedule) -> Delays:
    """Runs the C++ client's program."""
    done = subprocess.run(
        [probe, *schedule.arguments], capture_output=True, text=True, timeout=300, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return Delays.parse(*done.stdout.splitlines())


def java_command(source: Path) -> list[str]:
    """Returns the command that runs a Java client from its source."""
    return ["java", *JAVA_OPTIONS, "-cp", f"{KafkaReference().libs}/*", str(source)]


@contextmanager
def java_probe() -> Iterator[Probe]:
    """Gives the Java client's probe. All its runs share one JVM, which the first one warms up."""
    with started(java_command(JAVA_SOURCE)) as program:

        def probe(schedule: Schedule) -> Delays:
            program.send(" ".join(schedule.arguments))
            return Delays.parse(program.receive(), program.receive())

        yield probe


def measure(report: Report, cluster: Cluster, client: str, probe: Probe, topic: str) -> None:
    """Runs one client once on one cluster."""
    create_topic(cluster.bootstrap_servers, topic, PARTITIONS)
    delays = probe(Schedule(cluster.bootstrap_servers, topic))
    for name, value in delays.end_to_end.items():
        aim = AIMS[name] if client.startswith("C++") else ""
        report.add(f"{client}: {name} ms", cluster.name, value, aim)
    report.add(f"{client}: late, p99.9 ms", cluster.name, delays.late["p99.9"])


def run(runs: int) -> None:
    """Prints the table."""
    report = Report("End to end: 10,000 records/s of 100 B, three replicas, acks=all, linger 0")
    clients: dict[str, Probe] = {"C++ client": partial(by_native, native_probe())}
    with ExitStack() as stack:
        with suppress(KafkaMissing):  # `cluster_makers` reports the missing comparison.
            clients["Java client"] = stack.enter_context(java_probe())
        for make in cluster_makers():
            print(f"load average before {make.__name__}: {os.getloadavg()[0]:.1f}", flush=True)
            with closing(make()) as cluster:
                create_topic(cluster.bootstrap_servers, "warm-up", PARTITIONS)
                produce_by_java(
                    cluster.bootstrap_servers, cluster.pids, "warm-up", VALUE_BYTES, WARM_UP_RECORDS
                )
                for number in range(runs):
                    for index, (client, probe) in enumerate(clients.items()):
                        measure(report, cluster, client, probe, f"latency-{index}-{number}")
    report.print()
