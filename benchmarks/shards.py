"""One shard against two, and the latency of small requests beside large ones."""

from __future__ import annotations

import math
import statistics
from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any

from benchmarks.load import Figures, loading, medians, touch_free_memory
from benchmarks.options import Options
from benchmarks.plots import bars
from benchmarks.raw import CORES
from benchmarks.report import number, progress, spread, table
from benchmarks.targets import (
    Brokers,
    RawServer,
    SeparateBrokers,
    Target,
    pinned_pabal,
    started,
)
from benchmarks.workload import Workload

SMALL = Workload(record_bytes=100, batch_bytes=0, producers=8, partitions=8, in_flight=64)
LARGE = Workload(batch_bytes=1_000_000, producers=8, partitions=8, in_flight=2)
WORKLOADS = {
    "100 B, one partition per connection": replace(SMALL, sticky=True),
    "100 B, all partitions in turn": SMALL,
    "100 B, all partitions in each request": replace(SMALL, batches_per_request=8),
    "1 MB, one partition per connection": replace(LARGE, sticky=True),
    "1 MB, all partitions in turn": LARGE,
}
# The two partitions are on different shards, so one of these shares a shard with the neighbour.
PROBE = replace(SMALL, producers=2, partitions=2, sticky=True)
PROBE_RATE = 2000
NEIGHBOUR = replace(LARGE, codec="zstd", producers=1, partitions=1, in_flight=5)

ONE, TWO, UNMOVED = "1 shard", "2 shards", "2 shards, connections stay"
RAW_ONE, RAW_TWO, BASELINE = "raw, 1 thread", "raw, 2 threads", "baseline"
SEPARATE = "2 separate brokers"
SPARE = ", load on a spare core"
# The least ratios of two servers' throughput, and the most for p99 beside the neighbour.
AIMS = {(TWO, ONE): 1.7, (ONE, BASELINE): 1.0}
P99_AIM_MS = 1
COLUMNS = {
    "produced_mb": "MB/s",
    "server_cores": "server cores",
    "client_cores": "client cores",
    "stolen_cores": "cores taken by the host",
}
RATIOS = {
    "2 / 1 shards (aim ≥ 1.7)": (TWO, ONE),
    "if connections stay": (UNMOVED, ONE),
    "2 separate brokers / 1": (SEPARATE, ONE),
    "raw 2 / 1": (RAW_TWO, RAW_ONE),
    "2 / 1 with a spare core": (TWO, ONE + SPARE),
    "raw 2 / 1 with a spare core": (RAW_TWO, RAW_ONE + SPARE),
    "1 shard / baseline (aim ≥ 1)": (ONE, BASELINE),
}


def setups(
    targets: dict[str, Target], workload: Workload
) -> Iterator[tuple[str, Target, Sequence[int]]]:
    """The name, server and load cores of each measurement of a workload."""
    shares_cores = len(CORES) < 4
    load_cores = CORES[:2] if shares_cores else CORES[2:4]
    for name, target in targets.items():
        if workload.sticky or isinstance(target, Brokers):
            yield name, target, load_cores[: 1 if name in (ONE, RAW_ONE, BASELINE) else 2]
        if workload.sticky and shares_cores and name in (ONE, RAW_ONE):
            yield name + SPARE, target, CORES[1:2]


def scaling(
    targets: dict[str, Target], workload: Workload, seconds: float, runs: int
) -> dict[str, list[Figures]]:
    """Measures the throughput of the servers in turn."""
    results = defaultdict(list)
    for _ in range(runs):
        for name, target, cores in setups(targets, workload):
            with loading(target, workload, cores) as clients:
                if workload.batch_bytes:
                    touch_free_memory()
                clients.measure(min(seconds / 3, 0.3))
                results[name].append(clients.measure(seconds).throughput())
    return results


def beside_neighbour(target: Target, seconds: float) -> Figures:
    """Measures the latency of small requests, first alone and then beside the neighbour."""
    with loading(target, PROBE) as probe, loading(target, NEIGHBOUR) as neighbour:
        probe.measure(seconds / 10, PROBE_RATE)
        alone = probe.measure(seconds / 3, PROBE_RATE)
        with probe.sampling(PROBE_RATE) as beside:
            large = neighbour.measure(seconds)
    return {**beside.latency(), "alone": alone.percentile_ms(0.99), **large.throughput()}


@contextmanager
def warm_kafka(seconds: float) -> Iterator[Brokers]:
    """Runs Kafka, after a load that lets the JVM compile its code."""
    with started("Kafka") as kafka:
        for workload, share in ((NEIGHBOUR, 0.2), (PROBE, 0.8)):
            with loading(kafka, workload) as clients:
                clients.measure(seconds * share)
        yield kafka


def pabal_servers(options: Options) -> dict[str, AbstractContextManager[Target]]:
    """The servers of both measurements. Each starts when it is entered."""
    servers: dict[str, AbstractContextManager[Target]] = {
        ONE: pinned_pabal(CORES[:1]),
        TWO: pinned_pabal(CORES[:2]),
    }
    if options.baseline:
        servers[BASELINE] = pinned_pabal(CORES[:1], program=options.baseline)
    return servers


@contextmanager
def scaling_targets(options: Options) -> Iterator[dict[str, Target]]:
    """Runs new servers, so that partition 0 of each topic is on the first shard.

    Shards get new partitions in turn. After a topic with an odd number of them, each load thread
    would write to the shard on the other core, unlike with all other servers.
    """
    with ExitStack() as stack:
        start = stack.enter_context
        yield {
            **{name: start(server) for name, server in pabal_servers(options).items()},
            UNMOVED: start(pinned_pabal(CORES[:2], move=False)),
            SEPARATE: SeparateBrokers(*(start(pinned_pabal([core])) for core in CORES[:2])),
            RAW_ONE: RawServer(CORES[:1]),
            RAW_TWO: RawServer(CORES[:2]),
        }


def measure(options: Options) -> Iterator[dict[str, Any]]:
    """Yields the figures of every run."""
    if len(CORES) < 2:
        raise SystemExit("the benchmark shards needs two cores, but only one is available")
    rows = options.select([*WORKLOADS, "neighbour"])
    seconds = options.seconds or 0.4
    results: dict[str, Any] = {"scaling": {}, "neighbour": {}}
    # Latency comes first, before the machine has gigabytes to write back and to free.
    if "neighbour" in rows:
        servers = pabal_servers(options)
        if options.kafka:
            servers["Kafka"] = warm_kafka(25 * seconds)
        for name in progress("neighbour", servers):
            with servers[name] as target:
                results["neighbour"][name] = [
                    beside_neighbour(target, 3 * seconds) for _ in range(options.runs)
                ]
            yield results
    if names := [row for row in rows if row in WORKLOADS]:
        with scaling_targets(options) as targets:
            for name in progress("shards", names):
                results["scaling"][name] = scaling(targets, WORKLOADS[name], seconds, options.runs)
                yield results


def describe(results: dict[str, Any], folder: Path) -> Iterator[str]:
    """Yields the paragraphs of the page."""
    if results["scaling"]:
        yield from describe_scaling(results["scaling"], folder)
    if results["neighbour"]:
        yield from describe_neighbour(results["neighbour"], folder)


def speedup(servers: dict[str, list[Figures]], pair: tuple[str, str]) -> tuple[float, float]:
    """The ratio of two servers' mean rates, and its standard error; that is 0 for a single run.

    A virtual machine may change between two speeds, and a median would take just one of them.
    """
    new, old = ([run["requests"] for run in servers[name]] for name in pair)
    value = statistics.mean(new) / statistics.mean(old)
    if len(new) == 1:
        return value, 0
    deviations = (statistics.stdev(rates) / statistics.mean(rates) for rates in (new, old))
    return value, value * math.hypot(*deviations) / math.sqrt(len(new))


def reason(workload: Workload, servers: dict[str, list[Figures]], pair: tuple[str, str]) -> str:
    """What the runs show about a ratio that misses its aim."""
    value, error = speedup(servers, pair)
    findings = []
    if value + 2 * error >= AIMS[pair]:
        findings.append("the aim is within two standard errors")
    elif TWO in pair and not workload.sticky:
        findings.append("requests wait for the other shard, to keep their order")
    if TWO in pair and SEPARATE in servers:
        share, share_error = speedup(servers, (TWO, SEPARATE))
        findings.append(f"two shards reach {share:.2f} ± {share_error:.2f} of two separate brokers")
    for key in ("server_cores", "stolen_cores"):
        counts = " against ".join(f"{medians(servers[name])[key]:.2f}" for name in pair)
        findings.append(f"{COLUMNS[key]}: {counts}")
    return "; ".join(findings)


def describe_scaling(results: dict[str, dict[str, list[Figures]]], folder: Path) -> Iterator[str]:
    """Yields the section on throughput."""
    yield "## One shard against two"
    yield (
        f"{SMALL.producers} connections write to {SMALL.partitions} partitions: "
        "batches of one 100 B record with "
        f"{SMALL.in_flight} requests in flight, or 1 MB batches with {LARGE.in_flight}. "
        "Each shard is pinned to a core, and there is one pinned load thread per shard. With fewer "
        "than four cores, the load threads run on the shards' cores, so the ratio compares one "
        "core with two; a connection with one partition has its load thread on that partition's "
        "core. *Separate brokers* have one shard each and share nothing, so they show how far this "
        "machine lets pabal's code scale. *With a spare core*, the single shard's load runs on the "
        "other core instead, while two shards still share theirs with the load. *Connections stay* "
        "means `pabal.shards.move.connections=false`. The *baseline* is the server that was given "
        "with `--baseline`. Ratios are those of the mean rates, with their standard error. ▼ marks "
        "a missed aim."
    )
    yield (
        "With 1 MB batches, pabal writes to the disk during a run, and the raw "
        "server does not. On a virtual machine, the host may take the time for that from the two "
        "busy cores. `TMPDIR=/dev/shm` measures without the disk."
    )
    shown = {
        title: pair
        for title, pair in RATIOS.items()
        if any(servers.keys() >= set(pair) for servers in results.values())
    }
    rows, missed = [], []
    for workload, servers in results.items():
        row = [workload]
        for title, pair in shown.items():
            if not servers.keys() >= set(pair):
                row.append("-")
                continue
            value, error = speedup(servers, pair)
            text = f"{value:.2f} ± {error:.2f}" if error else f"{value:.2f}"
            if value < AIMS.get(pair, 0):
                text = f"**{text}** ▼"
                missed.append([workload, title, reason(WORKLOADS[workload], servers, pair)])
            row.append(text)
        rows.append(row)
    yield table(["batches", *shown], rows)
    if missed:
        yield table(["▼ batches", "ratio", "what the measurements show"], missed)
    speedups = {
        workload: {
            new: speedup(servers, (new, old))[0]
            for new, old in ((TWO, ONE), (UNMOVED, ONE), (SEPARATE, ONE), (RAW_TWO, RAW_ONE))
            if new in servers
        }
        for workload, servers in results.items()
    }
    yield bars(folder / "shards.svg", "throughput of two threads / one", speedups, mark=1.7)
    rows = []
    for workload, servers in results.items():
        for name, runs in servers.items():
            costs = (medians(runs)[key] for key in COLUMNS)
            requests = spread(run["requests"] / 1000 for run in runs)
            rows.append([workload if name == ONE else "", name, requests, *map(number, costs)])
    yield table(["batches", "server", "1,000 requests/s", *COLUMNS.values()], rows)


def describe_neighbour(results: dict[str, list[Figures]], folder: Path) -> Iterator[str]:
    """Yields the section on latency."""
    figures = {name: medians(runs) for name, runs in results.items()}
    yield "## Small requests beside large ones"
    yield (
        f"One client sends {PROBE_RATE:,} one-record requests per second, to a partition on each "
        "shard. Its neighbour sends zstd batches of 1 MB after compression as fast as it can. "
        "The shards are pinned; the two clients and Kafka are not. Kafka has only a short "
        "warm-up here. Latencies are in ms."
    )
    keys = ("alone", "p50", "p99", "p99.9", "produced_mb")
    missed = [name for name in (ONE, TWO) if figures.get(name, {}).get("p99", 0) > P99_AIM_MS]
    yield table(
        ["server", "p99 alone", "p50", "p99 (aim ≤ 1)", "p99.9", "neighbour's MB/s"],
        (
            [f"**{name}** ▼" if name in missed else name, *(number(each[key]) for key in keys)]
            for name, each in figures.items()
        ),
    )
    for name in missed:
        yield (
            f"▼ With {name}, the host of the machine took {figures[name]['stolen_cores']:.2f} "
            "cores meanwhile. Its pauses last milliseconds, so more than 0.01 can decide p99."
        )
    if missed and all(each["alone"] > P99_AIM_MS for each in figures.values()):
        yield (
            "▼ Every server misses the aim even without the neighbour, so the machine was too "
            "busy to show whether pabal meets it."
        )
    p99 = {
        name: {"alone": each["alone"], "beside the neighbour": each["p99"]}
        for name, each in figures.items()
    }
    yield bars(folder / "neighbour.svg", "p99 of one-record requests, ms", p99, mark=1)
