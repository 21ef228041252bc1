"""What it costs to find and heal damage, beside an older server that is given with --baseline."""

import mmap
import os
import statistics
import subprocess
import tempfile
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from dataclasses import replace
from pathlib import Path

import pabal
from benchmarks import failover, servers
from benchmarks.clusters import create_topic, wait_until
from benchmarks.load import loading, touch_free_memory
from benchmarks.options import Options
from benchmarks.report import Report
from benchmarks.targets import CONFIG, Brokers
from benchmarks.workload import Workload
from support.server_processes import Server, Servers, launcher_of, start

SEGMENTS = 10_000
SEGMENTS_PER_PARTITION = 100
RECORD_BYTES = 500_000  # With one for each of `SEGMENTS`, a partition has 5 GB.
SCRUB_RATE = 4 << 20  # The default.
PRODUCED = Workload(partitions=10, segment_bytes=64 << 20)
WORKLOADS = {
    "16 KB batches": PRODUCED,
    "100 B batches": replace(PRODUCED, record_bytes=100, batch_bytes=100),
    "16 KB batches with a reader at the end": replace(PRODUCED, tailing=1),
}


def turns(options: Options) -> Iterator[tuple[str, Path | None]]:
    """Yields the name and program for each run. The two take turns at going first."""
    programs: list[tuple[str, Path | None]] = [("pabal", None)]
    if options.baseline:
        programs.append(("baseline", options.baseline))
    for _ in range(options.runs):
        yield from programs
        programs.reverse()


@contextmanager
def running(
    count: int, settings: Mapping[str, str] | None = None, program: Path | None = None
) -> Iterator[list[Server]]:
    """Runs a cluster of servers with one shard each."""
    with tempfile.TemporaryDirectory() as folder, Servers(Path(folder)) as world:
        nodes = world.cluster(*["broker,controller"] * count, settings=settings)
        for node in nodes:
            node.program = program
        start(*nodes)
        yield nodes


def producing(report: Report, options: Options) -> None:
    """The server's processor time for each GB."""
    for title, workload in WORKLOADS.items():
        for name, program in turns(options):
            server = servers.Pabal({**CONFIG, "pabal.shards": "1"}, launcher_of(program))
            touch_free_memory()
            with closing(server), loading(Brokers.single(server), workload) as clients:
                cost = clients.measure(options.seconds or 3).throughput()["cpu_per_gb"]
            report.add(f"producing {title}: processor s/GB", name, cost, "ratio ≤ 1.03")


def starting(report: Report, options: Options) -> None:
    """The time until a server with many segments is ready after a clean stop."""
    partitions = max(1, (options.records or SEGMENTS) // SEGMENTS_PER_PARTITION)
    for name, program in turns(options):
        with running(1, program=program) as (node,):
            with pabal.Admin(node.address) as admin, pabal.Producer(node.address) as producer:
                admin.create_topic("log", partitions, config={"segment.ms": 1000})
                first = int(time.time() - 3600) * 1000
                for step in range(SEGMENTS_PER_PARTITION):
                    for index in range(partitions):
                        producer.send("log", b"x", partition=index, timestamp=first + 2000 * step)
                    producer.flush()
            seconds, cpu_seconds = [], []
            for _ in range(5):
                node.stop()
                began = time.perf_counter()
                start(node)
                seconds.append(time.perf_counter() - began)
                cpu_seconds.append(servers.cpu_seconds(node.process.pid))
            title = f"clean start with {len(segments_of(node)):,} segments"
            report.add(f"{title}, ms", name, statistics.median(seconds) * 1000, "ratio ≤ 1.1")
            report.add(f"{title}, processor ms", name, statistics.median(cpu_seconds) * 1000)


def failing_over(report: Report, options: Options) -> None:
    """The time without acknowledgements after a leader is killed, as `failover` measures it."""
    for name, program in turns(options):
        with running(3, program=program) as nodes:
            addresses = ",".join(node.address for node in nodes)
            create_topic(addresses, failover.TOPIC, failover.PARTITIONS)
            failover.first_acknowledgement(addresses)
            with pabal.Admin(addresses) as admin:
                victim = (admin.describe_quorum().leader + 1) % len(nodes)
            seconds, _ = failover.gap(addresses, victim, lambda index: nodes[index].kill())
        report.add("SIGKILL of a leader: no ack for, ms", name, seconds * 1000, "ratio ≤ 1.1")


def fill(nodes: Sequence[Server], record_count: int) -> None:
    """Writes a partition of about fifty segments, with a replica on each node."""
    config = {"segment.bytes": max(1 << 20, record_count * RECORD_BYTES // 50)}
    value = os.urandom(RECORD_BYTES)
    with pabal.Admin(nodes[0].address) as admin, pabal.Producer(nodes[0].address) as producer:
        admin.create_topic("log", replicas=[list(range(len(nodes)))], config=config)
        for _ in range(record_count):
            producer.send("log", value).result()


def segments_of(node: Server) -> list[Path]:
    """The segments of the topic, oldest first."""
    return sorted(Path(node.properties["log.dirs"]).glob("log-*/*.log"))


def cached_megabytes(paths: Sequence[Path]) -> float:
    """How much of these files is in the page cache."""
    command = ["fincore", "--noheadings", "--output", "PAGES", *map(str, paths)]
    return sum(map(int, subprocess.check_output(command).split())) * mmap.PAGESIZE / 1e6


def scrubbing(report: Report, options: Options) -> None:
    """The rate of the background pass, and what it does to a page cache that has only the tail."""
    seconds = options.seconds or 20
    with running(1) as (node,):
        fill([node], max(5, int(0.7 * seconds * SCRUB_RATE / RECORD_BYTES)))  # Over one pass.
        node.stop()
        node.properties["pabal.scrub.interval.ms"] = "1"
        start(node)
        *old, tail = segments_of(node)
        for path in old:
            with path.open("rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        tail.read_bytes()
        old_before, tail_before = cached_megabytes(old), cached_megabytes([tail])
        before = node.metric("pabal_log_scrubbed_bytes_total")
        with servers.measured(node.process.pid) as load:
            time.sleep(seconds)
        rate = (node.metric("pabal_log_scrubbed_bytes_total") - before) / load.seconds
        for what, value, aim in (
            ("rate / pabal.scrub.bytes.per.second", rate / SCRUB_RATE, "≤ 1"),
            ("% of a core", 100 * load.cpu / load.seconds, ""),
            ("old segments that enter the page cache, MB", cached_megabytes(old) - old_before, "0"),
            ("tail that leaves the page cache, MB", tail_before - cached_megabytes([tail]), "0"),
        ):
            report.add(f"background pass: {what}", "pabal", value, aim)


def healing(report: Report, options: Options) -> None:
    """What a replica fetches after one segment in the middle of its log was deleted."""
    record_count = options.records or SEGMENTS
    with running(3) as nodes:
        victim = nodes[0]
        fill(nodes[:2], record_count)
        victim.stop()
        segments = segments_of(victim)
        lost = segments[len(segments) // 2]
        size = lost.stat().st_size
        lost.unlink()
        began = time.perf_counter()
        start(victim)
        wait_until(lambda: victim.metric("pabal_log_repairs_total") > 0, "nothing is healed")
        wait_until(lambda: victim.get("/ready")[0] == 200, "the replica is not in sync")
        seconds = time.perf_counter() - began
        copied = victim.metric("pabal_log_repair_bytes_total")
    title = f"healing {size / 1e6:.0f} MB of {record_count * RECORD_BYTES / 1e9:g} GB"
    report.add(f"{title}: segments copied", "pabal", copied / size, "about 1")
    report.add(f"{title}: start until in sync, s", "pabal", seconds)


def run(options: Options) -> None:
    """Prints the table."""
    parts = {
        each.__name__: each for each in (producing, starting, failing_over, scrubbing, healing)
    }
    report = Report("Finding and healing damage", peer="baseline")
    for name in options.select(parts):
        parts[name](report, options)
    report.print()
