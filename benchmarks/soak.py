"""Costs over time: at a fixed rate while retention deletes segments, and under churn."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import ExitStack, closing, suppress
from pathlib import Path

from benchmarks import churn, clusters
from benchmarks.load import Clients, Figures, loading, medians
from benchmarks.matrix import is_worse, warm_up
from benchmarks.options import Options
from benchmarks.plots import timelines
from benchmarks.report import number, progress, ratio, table
from benchmarks.servers import cpu_seconds, resident_bytes
from benchmarks.targets import Brokers, started
from benchmarks.workload import Workload

WORKLOAD = Workload(partitions=4, groups=1, retention_bytes=16 << 20)
RATE = 1000
INTERVAL_COUNT = 60
PLOTTED = {
    "memory": "resident MB",
    "p99": "p99 ms",
    "p99.9": "p99.9 ms",
    "disk": "log MB",
    "stolen_cores": "cores taken by the host",
}
LISTED = {**PLOTTED, "p50": "p50 ms", "server_cores": "cores", "requests": "requests/s"}
# A broker does better if these are lower.
COSTS = ("memory", "p99", "p99.9", "p50", "server_cores")
# A cost counts as flat up to this ratio of the last quarter to the second.
FLAT_RATIO = 1.5
CHURN_COSTS = {"memory": "resident MB", "descriptors": "descriptors", "cpu": "CPU ms per cycle"}


def segment_bytes(log_dir: Path, topic: str) -> int:
    """The size of a topic's segments, including those that wait for their deletion."""
    total = 0
    for path in log_dir.glob(f"{topic}-*/*.log*"):
        with suppress(FileNotFoundError):
            total += path.stat().st_size
    return total


def take_turn(broker: Brokers, clients: Clients, seconds: float) -> Figures:
    """Loads the broker for one interval, and returns its figures."""
    sample = clients.measure(seconds, RATE)
    clients.pause()
    return {
        "memory": resident_bytes(broker.pids[0]) / 1e6,
        "disk": segment_bytes(broker.log_dirs[0], clients.topic.name) / 1e6,
        **sample.latency(),
        **sample.throughput(),
    }


def measure(options: Options) -> Iterator[dict[str, list[Figures]]]:
    """Yields the intervals of each broker at the fixed rate, and those of pabal under "churn"."""
    results: dict[str, list[Figures]] = {}
    if "churn" not in options.cells:
        for results in measure_fixed_rate(options):
            yield results
    for points in measure_churn(options.records or (500 if options.short else 110_000)):
        yield {**results, "churn": points}


def measure_churn(cycle_count: int) -> Iterator[list[Figures]]:
    """Yields the intervals so far. Each figure is the sum over three brokers."""
    points: list[Figures] = []
    with closing(clusters.Pabal(churn.CONFIG)) as cluster:
        pids, last_count, last_cpu = cluster.pids, 0, 0.0
        for count in churn.run_cycles(cluster.ports, cycle_count):
            if count * INTERVAL_COUNT < (len(points) + 1) * cycle_count:
                continue
            cpu = sum(map(cpu_seconds, pids))
            figures = {
                "cycles": count,
                "memory": sum(map(resident_bytes, pids)) / 1e6,
                "descriptors": sum(len(os.listdir(f"/proc/{pid}/fd")) for pid in pids),
                "cpu": 1000 * (cpu - last_cpu) / (count - last_count),
            }
            points.append(figures)
            last_count, last_cpu = count, cpu
            yield points


def measure_fixed_rate(options: Options) -> Iterator[dict[str, list[Figures]]]:
    """Yields the intervals of each broker. The short form has no time to warm Kafka up."""
    minutes = options.soak_minutes or (0.5 if options.short else 30)
    count = max(4, min(INTERVAL_COUNT, round(minutes * 30)))
    ends = [minutes * (index + 1) / count for index in range(count)]
    with ExitStack() as stack:
        sides = {}
        for name in ["pabal"] if options.short else options.brokers:
            broker = stack.enter_context(started(name))
            if name == "Kafka":
                warm_up(broker, 60 * (options.seconds or 1))
            sides[name] = broker, stack.enter_context(loading(broker, WORKLOAD))
        results: dict[str, list[Figures]] = {name: [] for name in sides}
        steps = progress("soak", [f"until minute {end:.2f}" for end in ends])
        for end, _ in zip(ends, steps, strict=True):
            for name, (broker, clients) in sides.items():
                figures = take_turn(broker, clients, minutes * 60 / count)
                results[name].append({"minute": end, **figures})
            yield results


def quarters(points: list[Figures]) -> tuple[Figures, Figures]:
    """The medians of the second and of the last quarter of the intervals."""
    count = len(points)
    return medians(points[count // 4 : (count + 1) // 2]), medians(points[3 * count // 4 :])


def shortfalls(results: dict[str, list[Figures]]) -> Iterator[str]:
    """Describes each cost that is higher for pabal than for Kafka in one of the quarters."""
    if "Kafka" not in results:
        return
    sides = zip(quarters(results["pabal"]), quarters(results["Kafka"]), strict=True)
    for quarter, (pabal, kafka) in zip(("second", "last"), sides, strict=True):
        yield from (
            f"{LISTED[key]} in the {quarter} quarter, {ratio(pabal[key], kafka[key])} times Kafka's"
            for key in COSTS
            if is_worse(key, pabal, kafka)
        )


def rises(points: list[Figures]) -> Iterator[str]:
    """Describes each cost that is not flat."""
    early, late = quarters(points)
    for key in COSTS:
        if late[key] > FLAT_RATIO * early[key]:
            yield f"{LISTED[key]}, {ratio(late[key], early[key])} times the second quarter's"


def describe(results: dict[str, list[Figures]], folder: Path) -> Iterator[str]:
    """Yields the paragraphs of the page."""
    yield "## Soak"
    if brokers := {name: points for name, points in results.items() if name != "churn"}:
        yield from describe_fixed_rate(brokers, folder)
    if "churn" in results:
        yield from describe_churn(results["churn"])


def describe_churn(points: list[Figures]) -> Iterator[str]:
    """Yields the method, and a table with about ten rows."""
    yield (
        "Under churn, each cycle has a new topic, transactional id, client id and connections, and "
        "a new classic, consumer or share group. All are deleted, or expire within about a minute. "
        "A quarter of the topics have three replicas. Figures are sums over three pabal servers, "
        "and medians of the intervals since the previous row."
    )
    size = max(1, len(points) // 10)
    parts = [points[first : first + size] for first in range(0, len(points), size)]
    rows = [
        [number(part[-1]["cycles"]), *(number(medians(part)[key]) for key in CHURN_COSTS)]
        for part in parts
    ]
    yield table(["cycles", *CHURN_COSTS.values()], rows)


def describe_fixed_rate(results: dict[str, list[Figures]], folder: Path) -> Iterator[str]:
    """Yields the method, the plots and the comparison of the brokers."""
    yield (
        f"For {results['pabal'][-1]['minute']:g} minutes, {WORKLOAD.producers} producers write "
        f"{RATE:,} batches of 16 KB per second to {WORKLOAD.partitions} partitions. A group reads "
        f"them, and retention keeps {WORKLOAD.retention_bytes >> 20} MiB of each partition. The "
        "first quarter of the time counts as warm-up. The brokers take turns, one interval "
        "each, so that a busy period of a virtual machine's host hits both. Meanwhile the other "
        "broker keeps running with its connections open, and only minutes under load are counted."
    )
    yield timelines(folder / "soak.svg", "memory and latency over time", PLOTTED, results)
    rows = []
    for name, points in results.items():
        early, late = quarters(points)
        rows += [
            [f"{name}, second quarter", *(number(early[key]) for key in LISTED)],
            [f"{name}, last quarter", *(number(late[key]) for key in LISTED)],
            ["last / second", *(ratio(late[key], early[key]) for key in LISTED)],
            ["highest interval", *(number(max(each[key] for each in points)) for key in LISTED)],
        ]
    yield table(["", *LISTED.values()], rows)
    if behind := list(shortfalls(results)):
        yield f"▼ pabal is behind in {'; '.join(behind)}."
    if risen := list(rises(results["pabal"])):
        early, late = (number(quarter["stolen_cores"]) for quarter in quarters(results["pabal"]))
        yield (
            f"▼ pabal is not flat in {'; '.join(risen)}. The host took {early} cores in the second "
            f"quarter and {late} in the last."
        )
