"""Runs the selected cells, each a client with a shape, and prints their table."""

import tempfile
import time
from collections.abc import Sequence
from contextlib import ExitStack, closing
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from statistics import median

from benchmarks import clusters
from benchmarks.options import Options
from benchmarks.quiet.traffic import (
    CONSUMERS,
    MICROSECONDS,
    RECORDS,
    WRITERS,
    Processes,
    Shape,
    Topics,
    Traffic,
)
from benchmarks.report import number, progress, table
from benchmarks.request_counts import ALLOCATIONS, WAKE_UPS, AllocationCounter
from benchmarks.summary.brokers import CONFIG, JAVA_OPTIONS, KAFKA
from benchmarks.summary.results import percent
from benchmarks.summary.turns import PABAL, Run, Stage, compare, compiler_share
from pabal.cluster._process import ServerProcess
from support.server_processes import CLUSTER_ID, Servers, launcher_of

BASELINE = "baseline"
CELL_SECONDS = 600  # Bounds the warm-up of Kafka.
# Markers of transactions would add to the work of later readers, so the writers come last.
CLIENTS = (*CONSUMERS, "asyncio", "run", "commit", "queue", "stream", *WRITERS)
SIZES = {f"{count:,} partitions": Shape(count) for count in (12, 120, 1200, 6000)}
OTHER_SHAPES = {
    **{f"{count:,} topics": Shape(1200, topics=count) for count in (12, 120, 1200)},
    # All groups together receive as many records in a second as three do.
    **{f"{count} groups": Shape(groups=count, rate=1500 // count) for count in (30, 300)},
    **{f"{count} idle members": Shape(idle_members=count) for count in (10, 100)},
    "2 shards": Shape(1200, shards=2),
}
DETAILS = [
    f"{role}: {name}"
    for name in (MICROSECONDS, ALLOCATIONS, WAKE_UPS)
    for role in ("brokers", "readers", "writer")
]


@dataclass(frozen=True)
class Cell:
    """A client and what it runs on."""

    client: str
    shape: Shape


CELLS = {
    f"{client}, {name}": Cell(client, shape)
    for shapes, clients in ((SIZES, CLIENTS), (OTHER_SHAPES, CONSUMERS))
    for name, shape in shapes.items()
    for client in clients
}


def _on_pabal(stage: Stage, shape: Shape, program: Path | None) -> Topics:
    folder = Path(stage.enter_context(tempfile.TemporaryDirectory(prefix="pabal-benchmark-")))
    settings = {"pabal.shards": str(shape.shards), "min.insync.replicas": "2"}
    servers = Servers(folder).cluster(*["broker,controller"] * clusters.BROKERS, settings=settings)
    counters, processes = [AllocationCounter(stage) for _ in servers], []
    for server, counter in zip(servers, counters, strict=True):
        launcher = counter.launcher + launcher_of(program)
        processes.append(ServerProcess(server.properties, CLUSTER_ID, (), launcher))
        stage.callback(processes[-1].kill)
    for process in processes:
        process.wait(clusters.PATIENCE)
    brokers = Processes([process.pid for process in processes], counters)
    return Topics(",".join(server.address for server in servers), brokers, shape)


def _kafka(stage: Stage) -> clusters.Kafka:
    return stage.enter_context(closing(clusters.Kafka(CONFIG, JAVA_OPTIONS)))


def _on_kafka(stage: Stage, shape: Shape, kafka: clusters.Kafka) -> Topics:
    topics = Topics(kafka.bootstrap_servers, Processes(kafka.pids), shape)
    stage.callback(topics.delete)
    return topics


def _measure(cell: Cell, topics: dict[str, Topics], options: Options) -> dict[str, list[Run]]:
    deadline = time.monotonic() + (options.seconds or CELL_SECONDS)
    count = options.records or RECORDS * cell.shape.rate // Shape.rate
    with ExitStack() as stack:
        sides = {
            side: partial(Traffic(stack, each, cell.client).measure, count)
            for side, each in topics.items()
        }
        return compare(sides, options.runs, deadline)


def _entries(runs: Sequence[Run]) -> list[str]:
    rows = ([run.p50, run.p99, *(run.details.get(name, 0) for name in DETAILS)] for run in runs)
    medians, share = map(median, zip(*rows, strict=True)), compiler_share(runs)
    return [*(number(value) if value else "" for value in medians), percent(share) if share else ""]


def run(options: Options) -> None:
    """Prints each cell as soon as it is measured."""
    names, shape = options.select(CELLS), None
    has_kafka = clusters.Kafka in clusters.cluster_makers(kafka=options.kafka)
    header = table(["cell", "brokers", "p50 ms", "p99 ms", *DETAILS, "compiler"], [])
    print(f"\n## Quiet partitions: the latency and the work of one record\n\n{header}", flush=True)
    # Kafka runs throughout, to stay warm. Each shape has new topics and new brokers of pabal.
    with Stage(options) as throughout, Stage(options) as stage:
        for name in progress("quiet", names):
            cell = CELLS[name]
            if cell.shape != shape:
                shape = cell.shape
                stage.close()
            topics = {PABAL: stage.shared(_on_pabal, shape, None)}
            if options.baseline:
                topics[BASELINE] = stage.shared(_on_pabal, shape, options.baseline)
            if has_kafka and cell.client in CONSUMERS:
                topics[KAFKA] = stage.shared(_on_kafka, shape, throughout.shared(_kafka))
            for side, runs in _measure(cell, topics, options).items():
                print(f"| {' | '.join([name, side, *_entries(runs)])} |", flush=True)
