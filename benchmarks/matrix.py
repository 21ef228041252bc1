"""Common workloads on pabal, Kafka and the raw server, which take turns in each cell."""

from __future__ import annotations

import itertools
from collections import defaultdict
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import asdict, replace
from pathlib import Path
from typing import Any

from benchmarks.load import (
    STORED_LIMIT_BYTES,
    Clients,
    Figures,
    Sample,
    connected,
    loading,
    medians,
    touch_free_memory,
)
from benchmarks.options import Options
from benchmarks.plots import factors
from benchmarks.raw import CORES
from benchmarks.report import number, progress, ratio, spread, table
from benchmarks.servers import compiler_seconds
from benchmarks.targets import RawServer, Target, started
from benchmarks.workload import Workload

Cell = dict[str, list[Figures]]  # The runs of each server.

BASE = Workload()
ONE_RECORD = Workload(record_bytes=100, batch_bytes=0, in_flight=1, sticky=True)
# For each field of a workload, its values and their names.
DIMENSIONS: dict[str, dict[Any, str]] = {
    "record_bytes": {100: "100 B", 1024: "1 KiB"},
    "producers": {1: "1 producer", 10: "10 producers", 50: "50 producers"},
    "partitions": {1: "1 partition", 100: "100 partitions", 1000: "1,000 partitions"},
    "codec": {"none": "uncompressed", "lz4": "lz4", "zstd": "zstd"},
    "acks": {1: "acks=1", -1: "acks=all"},
    "replicas": {1: "1 replica", 3: "3 replicas"},
}
SCENARIOS = {
    "tailing and catching-up readers": Workload(partitions=10, tailing=2, catching_up=2),
    "ten groups": Workload(partitions=10, groups=10),
    "retention deleting": Workload(partitions=4, retention_bytes=8 << 20),
    "1 connection": replace(ONE_RECORD, producers=1),
    **{f"{count:,} connections": replace(ONE_RECORD, producers=count) for count in (50, 500, 5000)},
}
WARM_UP = (
    Workload(partitions=10, record_bytes=100, codec="lz4", acks=1),
    Workload(partitions=10, codec="zstd"),
    replace(ONE_RECORD, partitions=10, in_flight=5),
    Workload(partitions=10, batch_bytes=2500, tailing=2),
)
RATE = 1000  # Requests per second while latency is measured.
LATENCY_ATTEMPTS = 5
MOST_STOLEN_CORES = 0.02
BACKLOG_BYTES = 200_000_000
LOAD_CORES = CORES[-max(2, len(CORES) // 4) :]
RATES = {"produced_mb": "throughput", "fetched_mb": "read throughput"}
COSTS = {"cpu_per_gb": "CPU per GB", "p99": "p99", "p99.9": "p99.9"}
LABELS = RATES | COSTS
COLUMNS = ("produced_mb", *COSTS)


def combinations(max_changes: int) -> dict[str, Workload]:
    """The workloads that differ from the base in so many dimensions, named by the differences."""
    base, cells = asdict(BASE), {}
    for count in range(max_changes + 1):
        for fields in itertools.combinations(DIMENSIONS, count):
            others = ([v for v in DIMENSIONS[field] if v != base[field]] for field in fields)
            for values in itertools.product(*others):
                changes = dict(zip(fields, values, strict=True))
                name = ", ".join(DIMENSIONS[field][value] for field, value in changes.items())
                cells[name or "base"] = replace(BASE, **changes)
    return cells


# With one replica, both values of acks mean the same.
MAIN_CELLS = combinations(1) | {"acks=1, 3 replicas": Workload(acks=1, replicas=3)} | SCENARIOS
FURTHER_CELLS = {
    name: workload
    for name, workload in combinations(len(DIMENSIONS)).items()
    if name not in MAIN_CELLS and (workload.replicas > 1 or workload.acks == BASE.acks)
}
ALL_CELLS = MAIN_CELLS | FURTHER_CELLS


def warm_up(target: Target, seconds: float, replicas: int = 1) -> None:
    """Runs each kind of request twice: the JVM compiles its code again after it has seen all."""
    workloads = 2 * WARM_UP
    for workload in workloads:
        with loading(target, replace(workload, replicas=replicas)) as clients:
            clients.measure(seconds / len(workloads))


def measure_latency(clients: Clients, seconds: float) -> Sample:
    """Returns the first interval in which the host left the machine its cores, or else the last.

    A virtual machine can stall for tens of milliseconds soon after a run has freed its memory, and
    that would be the p99 of every server.
    """
    for _ in range(LATENCY_ATTEMPTS):
        sample = clients.measure(seconds, RATE)
        if sample.stolen_cpu <= MOST_STOLEN_CORES * sample.seconds:
            break
    return sample


def measure_cell(target: Target, workload: Workload, seconds: float) -> Figures:
    """Measures latency at a fixed rate, then throughput in a closed loop."""
    with target.topic(workload) as topic:
        if workload.catching_up or workload.retention_bytes:
            with connected(topic, replace(workload, tailing=0, catching_up=0)) as writers:
                written_bytes = 0
                while written_bytes < BACKLOG_BYTES:
                    written_bytes += writers.measure(0.05).produced_bytes
        with connected(topic, workload, LOAD_CORES) as clients:
            clients.measure(seconds / 4, RATE)
            steady = measure_latency(clients, seconds)
            touch_free_memory()
            clients.measure(min(seconds / 4, 0.3))
            before = sum(map(compiler_seconds, topic.pids))
            full = clients.measure(seconds / 2)
            compiling = max(0, sum(map(compiler_seconds, topic.pids)) - before)
    share = compiling / full.server_cpu if compiling else 0
    return {**steady.latency(), **full.throughput(), "compiler_share": share}


def position(name: str) -> int:
    """Main cells come when the JVMs are warm, but before those that take Kafka long to set up."""
    return 1 if name in MAIN_CELLS else 0 if ALL_CELLS[name].partitions < 1000 else 2


def measure(options: Options) -> Iterator[dict[str, Any]]:
    """Yields the figures of every run."""
    saved = options.resumed or {}
    seconds = options.seconds or saved.get("seconds") or (1.5 if options.short else 4)
    if seconds != saved.get("seconds", seconds):
        raise SystemExit(f"the saved cells have --seconds {saved['seconds']:g}; resume with that")
    cells: dict[str, Cell] = defaultdict(dict, saved.get("cells", {}))
    selected = options.select(MAIN_CELLS if options.short else ALL_CELLS)
    names = [name for name in selected if name not in cells]
    cell_count = len(cells) + len(names)
    for replicas in sorted({ALL_CELLS[name].replicas for name in names}):
        title = f"matrix with {DIMENSIONS['replicas'][replicas]}"
        with ExitStack() as stack:
            targets: dict[str, Target] = {"raw": RawServer()}
            for server in progress(f"{title}, warm-up", options.brokers):
                targets[server] = stack.enter_context(started(server, replicas))
                # Three JVMs compile on the same cores.
                factor = 1 if server == "pabal" else 30 if replicas == 1 else 40
                warm_up(targets[server], factor * seconds, replicas)
            due = [name for name in names if ALL_CELLS[name].replicas == replicas]
            for name in progress(title, sorted(due, key=position)):
                is_brief = name in FURTHER_CELLS and not options.cells
                length = seconds / 2 if is_brief else seconds
                for run in range(options.runs):
                    if is_brief and run == 1 and not shortfalls(cells[name]):
                        break
                    for server, target in targets.items():
                        figures = measure_cell(target, ALL_CELLS[name], length)
                        cells[name].setdefault(server, []).append(figures)
                yield {"seconds": seconds, "selected": cell_count, "cells": cells}


def is_worse(key: str, figures: Figures, other: Figures) -> bool:
    """Whether a rate is lower, or a cost higher, than the other server's."""
    return figures[key] < other[key] if key in RATES else figures[key] > other[key]


def shortfalls(cell: Cell) -> list[str]:
    """The figures in which pabal is worse than Kafka."""
    if "Kafka" not in cell:
        return []
    return [key for key in LABELS if is_worse(key, medians(cell["pabal"]), medians(cell["Kafka"]))]


def reason(key: str, cell: Cell) -> str:
    """What the other figures of a cell say about a shortfall."""
    pabal, kafka, raw = (medians(cell[server]) for server in ("pabal", "Kafka", "raw"))
    if not all(is_worse(key, *pair) for pair in itertools.product(cell["pabal"], cell["Kafka"])):
        return "the runs of the two brokers overlap"
    if is_worse(key, raw, kafka):
        return f"the raw server ({number(raw[key])}) is behind Kafka as well"
    if key in ("p99", "p99.9"):
        cause = "most requests are slower" if is_worse("p50", pabal, kafka) else "rare stalls"
        return f"{cause}: p50 is {number(pabal['p50'])} against {number(kafka['p50'])} ms"
    if is_worse("cpu_per_gb", pabal, kafka):
        factor = ratio(pabal["cpu_per_gb"], raw["cpu_per_gb"])
        return f"pabal needs more CPU per GB, {factor} times as much as the raw server"
    if sum(pabal[rate] - kafka[rate] for rate in RATES) > 0:
        return "pabal moves more bytes in all, with another balance of reads and writes"
    return (
        f"pabal used {number(pabal['server_cores'])} cores, Kafka {number(kafka['server_cores'])}"
    )


def cell_table(cells: dict[str, Cell]) -> str:
    """A row for each cell: pabal's figures, with their ratios to the other servers'."""
    rows = []
    for name, cell in cells.items():
        pabal, short = medians(cell["pabal"]), shortfalls(cell)
        others = [medians(cell[server]) if server in cell else {} for server in ("Kafka", "raw")]
        row = [f"**{name}** ▼" if short else name]
        for key in LABELS:
            ratios = " / ".join(ratio(pabal[key], other.get(key)) for other in others)
            text = f"{number(pabal[key])} ({ratios})"
            row.append(f"**{text}**" if key in short else text if pabal[key] else "")
        rows.append([*row, f"{others[0]['compiler_share']:.0%}" if others[0] else "-"])
    return table(
        ["cell", "written MB/s", "read MB/s", "CPU s/GB", "p99 ms", "p99.9 ms", "JIT"], rows
    )


def advantages(cell: Cell) -> Figures:
    """How many times better than Kafka pabal is, by label. Values are kept finite for the plot."""
    pabal, kafka = medians(cell["pabal"]), medians(cell["Kafka"])
    ratios = {key: max(pabal[key], 1e-3) / max(kafka[key], 1e-3) for key in COLUMNS}
    return {LABELS[key]: value if key in RATES else 1 / value for key, value in ratios.items()}


def describe(results: dict[str, Any], folder: Path) -> Iterator[str]:
    """Yields the paragraphs of the page."""
    cells, seconds = results["cells"], results["seconds"]
    main, others = (
        {name: cells[name] for name in names if name in cells}
        for names in (MAIN_CELLS, FURTHER_CELLS)
    )
    yield "## Beside Kafka and the raw limit"
    yield (
        "In the *base* cell, 10 producers write 1 KiB records to 100 partitions with one replica "
        "and `acks=all`, one uncompressed 16 KB batch per request and five requests in flight. The "
        "other cells are named after their differences. Cells with readers have 10 partitions and "
        "read from the page cache; each group is one reader that assigns itself all partitions and "
        "commits every second. Retention keeps 8 MiB of each of 4 partitions. In the cells on "
        "connections, each connection sends one 100 B record at a time."
    )
    yield (
        f"A run measures the latency of {RATE * seconds:,.0f} produce requests at {RATE:,} per "
        f"second, then throughput and CPU in a closed loop for {seconds / 2:g} s or "
        f"{STORED_LIMIT_BYTES / 1e9:g} GB. Latency gets up to {LATENCY_ATTEMPTS} attempts while "
        f"the host of a virtual machine takes more than {MOST_STOLEN_CORES} cores. "
        "Kafka is warmed up first and has a heap of 1 GB. The "
        "load threads are pinned, the brokers are not. A single pabal broker has a shard on each "
        "core; three brokers have one each. The raw server does not decompress, and copies to its "
        "replicas batch by batch, so brokers whose followers fetch many batches at once, or lag "
        "behind with `acks=1`, can beat it."
    )
    if len(cells) < results["selected"]:
        yield f"**The run ended after {len(cells)} of {results['selected']} cells.**"
    if compared := {name: advantages(cell) for name, cell in main.items() if "Kafka" in cell}:
        yield factors(folder / "matrix.svg", "times better than Kafka", compared)
    yield (
        "Each entry is **pabal's figure (ratio to Kafka / ratio to the raw server)**. "
        "▼ marks cells in which pabal is behind Kafka. *JIT* is the share of Kafka's CPU time "
        "that went into compiling; unless it is near 0, the ratios favour pabal."
    )
    if main:
        yield from cell_tables(main)
    if others:
        yield from describe_further(others, seconds / 2)


def describe_further(cells: dict[str, Cell], seconds: float) -> Iterator[str]:
    """Yields the section on the remaining combinations: a summary, and their tables folded."""
    yield "### All other combinations"
    repeated = sum(len(cell["pabal"]) > 1 for cell in cells.values())
    yield (
        f"These {len(cells)} cells have runs of half the length. That is {RATE * seconds:,.0f} "
        "latencies, so a single stall of the machine decides p99.9. A cell has one run, unless "
        f"pabal is behind in it. Then all servers get further runs, as they did in {repeated} "
        "cells, and the medians include the first. A lucky first run is not repeated, so this "
        "favours pabal in close cells. With one replica, `acks=1` is the same as `acks=all` and "
        "is left out."
    )
    if compared := [advantages(cell) for cell in cells.values() if "Kafka" in cell]:
        rows = []
        for label in compared[0]:
            times = [cell[label] for cell in compared]
            rows.append([label, spread(times), str(sum(each < 1 for each in times))])
        yield table(["", "times better than Kafka: median (range)", "cells behind"], rows)
    tables = "\n\n".join(cell_tables(cells))
    yield f"<details><summary>The figures of each cell</summary>\n\n{tables}\n\n</details>"


def cell_tables(cells: dict[str, Cell]) -> Iterator[str]:
    """Yields the table of the cells, and one with the reasons for their shortfalls."""
    yield cell_table(cells)
    behind = [
        [
            name,
            LABELS[key],
            *(number(medians(cell[server])[key]) for server in ("pabal", "Kafka")),
            reason(key, cell),
        ]
        for name, cell in cells.items()
        for key in shortfalls(cell)
    ]
    if behind:
        yield table(["▼ cell", "figure", "pabal", "Kafka", "what the measurements show"], behind)
