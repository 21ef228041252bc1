"""What a server costs that is half alive, and what the watch for such servers costs.

In `resuming`, one of three servers falls sick for good. It leads one partition and follows two.
Each client writes or reads ten records a second in each, and a figure is the longest time in which
no record took less than a second. The impatient producer asks for leaders five times a second, so
it shows when the servers take acks=all writes again; the other clients have default timeouts.
"""

import sys
import tempfile
import time
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from multiprocessing import get_context
from pathlib import Path
from threading import Barrier

import pabal
from benchmarks import raw
from benchmarks.damage import running, turns
from benchmarks.load import Clients, loading, touch_free_memory
from benchmarks.options import Options
from benchmarks.report import Report
from benchmarks.targets import CONFIG, Brokers
from benchmarks.workload import Workload
from support.kafka import QUICK_START, KafkaMissing, KafkaNode, KafkaReference
from system.chaos.network import NetworkMissing
from system.chaos.sickness import PATIENCE_SECONDS, SERVERS, SICKNESSES, Hosts

CASES = ("cut off", "closed port", "hung sync", "hung write")
LONGEST_WAIT_SECONDS = 60
SHORTEST_WATCH_SECONDS = 15
BUSY_PROCESSES = 20
WORKLOADS = {
    "16 KB batches": Workload(partitions=6, replicas=3),
    "100 B batches": Workload(partitions=6, replicas=3, record_bytes=100, batch_bytes=100),
}


class KafkaOnHost(KafkaReference):
    """Apache Kafka, whose commands get a prefix."""

    def __init__(self, launcher: Sequence[str]) -> None:
        super().__init__(QUICK_START)
        self._java[:0] = launcher


def start_kafka(hosts: Hosts, stack: ExitStack) -> None:
    """The hosts cannot be reached from this process, so their logs tell when they serve."""
    logs = []
    for host in SERVERS:
        node = KafkaNode(KafkaOnHost(hosts.launcher(host)), hosts.properties(host), heap="384m")
        logs.append(stack.enter_context(node).directory / "server.log")
    deadline = time.monotonic() + 3 * PATIENCE_SECONDS
    while not all(log.exists() and "Kafka Server started" in log.read_text() for log in logs):
        assert time.monotonic() < deadline, "Kafka has not started"
        time.sleep(1)


def outages(sickness: str, server: str, program: Path | None, ready: Barrier) -> dict[str, float]:
    """Returns the seconds by role and client. A process can have only one set of hosts."""
    with ExitStack() as stack:
        stack.callback(ready.abort)  # The other cases must not wait for one that has failed.
        hosts = Hosts(Path(stack.enter_context(tempfile.TemporaryDirectory())), stack)
        if server == "kafka":
            start_kafka(hosts, stack)
        else:
            hosts.start_pabal(program)
        hosts.create_topic("orders", syncs="sync" in sickness)
        traffic = hosts.traffic
        traffic.start_librdkafka("impatient-producer")
        traffic.start_java(KafkaReference())
        assert not traffic.await_service(0, time.monotonic() + PATIENCE_SECONDS)
        ready.wait()
        sick = hosts.victim(is_controller=False)
        partitions = hosts.ask(sick, "topic", "describe", "orders")[0]["partitions"]
        began = time.monotonic()
        SICKNESSES[sickness](hosts, sick)
        traffic.await_service(began + SHORTEST_WATCH_SECONDS, began + LONGEST_WAIT_SECONDS)
        longest: dict[str, float] = {}
        for flow, seconds in traffic.longest_outages(began).items():
            role = "leader" if partitions[flow.partition]["leader"] == sick else "follower"
            title = f"{role}: {flow.client.replace('-', ' ')}"
            longest[title] = max(longest.get(title, 0), min(seconds, LONGEST_WAIT_SECONDS))
        return longest


def resuming(cases: Sequence[str], options: Options) -> None:
    """The cases mostly wait, so they run together once all have started. Kafka has one run."""
    report = Report(f"Seconds until clients resume; the wait ends after {LONGEST_WAIT_SECONDS}")
    context = get_context("spawn")
    with context.Manager() as manager, ProcessPoolExecutor(len(cases), context) as pool:
        for server, program in [*turns(options), *[("kafka", None)] * options.kafka]:
            ready = manager.Barrier(len(cases))
            runs = {case: pool.submit(outages, case, server, program, ready) for case in cases}
            for case, future in runs.items():
                for title, seconds in sorted(future.result().items()):
                    aim = "≤ 10" if "impatient" in title else "≤ 15"
                    report.add(f"{case}, {title}", server, seconds, aim)
    report.print()
    if options.baseline:
        report.peer = "baseline"
        report.print()


def epochs(admin: pabal.Admin) -> dict[str, int]:
    """Each election raises one of these."""
    partitions = admin.describe_topic("load").partitions
    return {
        "elections of leaders": sum(partition.leader_epoch for partition in partitions),
        "elections of controllers": admin.describe_quorum().leader_epoch,
    }


def elections(report: Report, options: Options) -> None:
    """A producer writes as fast as it can, on a machine that is overloaded."""
    seconds, value = options.seconds or 600, bytes(16_000)
    sizes = {"retention.bytes": 32 << 20, "segment.bytes": 32 << 20}
    for name, program in turns(replace(options, runs=1)):
        with running(3, {**CONFIG, "pabal.shards": "0"}, program) as nodes, ExitStack() as stack:
            addresses = [node.address for node in nodes]
            admin = stack.enter_context(pabal.Admin(addresses))
            admin.create_topic("load", 6, replication_factor=3, config=sizes)
            producer = stack.enter_context(pabal.Producer(addresses))
            producer.send("load", value).result()
            before, end, count = epochs(admin), time.monotonic() + seconds, 0
            for _ in range(BUSY_PROCESSES):
                # Linux may share the cores among sessions, and each server has its own.
                stack.enter_context(raw.started(["setsid", "sh", "-c", "while :; do :; done"]))
            while time.monotonic() < end:
                producer.send("load", value, partition=count % 6)
                count += 1
            title = f"{seconds:g} s beside {BUSY_PROCESSES} busy processes"
            report.add(f"{title}: MB/s", name, count * len(value) / seconds / 1e6)
            for what, epoch in epochs(admin).items():
                report.add(f"{title}: {what}", name, epoch - before[what], "≤ baseline")


@contextmanager
def loaded(program: Path | None, workload: Workload) -> Iterator[Clients]:
    """Runs a server for each replica, and connects the clients."""
    with running(workload.replicas, CONFIG, program) as nodes:
        brokers = Brokers(
            {int(node.properties["node.id"]): int(node.address.split(":")[1]) for node in nodes},
            [node.process.pid for node in nodes],
            [Path(node.properties["log.dirs"]) for node in nodes],
        )
        with loading(brokers, workload) as clients:
            yield clients


def costs(programs: Mapping[str, Path | None], workload: Workload) -> dict[str, float]:
    """Loads all programs at once: the price of a page of memory varies too much between runs."""
    with ExitStack() as stack, ThreadPoolExecutor(len(programs)) as pool:
        clients = {
            name: stack.enter_context(loaded(program, workload))
            for name, program in programs.items()
        }
        touch_free_memory()
        samples = {name: pool.submit(clients[name].measure, 3) for name in programs}
        return {name: samples[name].result().throughput()["cpu_per_gb"] for name in programs}


def producing(report: Report, options: Options) -> None:
    """The processor time of three servers for each GB."""
    programs = list(turns(replace(options, runs=1)))
    for title, workload in WORKLOADS.items():
        for _ in range(options.runs):
            for name, cost in costs(dict(programs), workload).items():
                report.add(f"producing {title}: processor s/GB", name, cost, "ratio ≤ 1.02")
            programs.reverse()


def run(options: Options) -> None:
    """Prints the tables."""
    cases = {f"resuming: {case}": case for case in CASES}
    selected = options.select([*cases, "elections", "producing"])
    if wanted := [cases[name] for name in selected if name in cases]:
        try:
            resuming(wanted, options)
        except (NetworkMissing, KafkaMissing) as missing:
            print(f"SICK SERVERS ARE NOT MEASURED: {missing}", file=sys.stderr)
    report = Report("Three healthy servers", peer="baseline")
    for measure in (elections, producing):
        if measure.__name__ in selected:
            measure(report, options)
    if report.figures:
        report.print()
