"""Runs the rows within their time, saves each as soon as it is measured, and writes the page."""

from __future__ import annotations

import json
import re
import shutil
import subprocess
import sys
import time
import traceback
from collections.abc import Callable, Iterator
from dataclasses import asdict, dataclass
from functools import partial
from importlib.metadata import version
from pathlib import Path
from typing import Any

import pabal
from benchmarks.options import Options
from benchmarks.page import machine
from benchmarks.quiet.traffic import RECORDS
from benchmarks.report import progress
from benchmarks.summary import calls, frames, objects, page, programs, warm_producer
from benchmarks.summary.brokers import (
    PACED_RATE,
    Client,
    compressing,
    confluent_consumer,
    confluent_producer,
    consuming,
    java_consumer,
    java_producer,
    one_broker,
    paced,
    producing,
    quiet,
    three_brokers,
)
from benchmarks.summary.cold_reads import COLD_COUNT, late_consumer, new_replica
from benchmarks.summary.turns import Run, Sides, Stage, compare
from support.kafka import VERSION
from system.ecosystem.kafka_connect import DEBEZIUM_VERSION

BACKLOG_COUNT = 2_000_000
BASELINE = "other release"  # Ends the names of the rows that need --baseline-python.
OBJECT_COUNT = 200_000
PACED = f"{PACED_RATE:,} records/s"
PACED_COUNT = 10 * PACED_RATE  # Enough to fill a segment.
WARM_COUNT = 500_000  # Eight times the size of a journal.


@dataclass(frozen=True)
class Row:
    """A load with its size and its time."""

    stage: str  # Consecutive rows of one stage share their servers.
    sides: Callable[[Stage, int], Sides]
    count: int  # Records in a run, unless --records is given.
    seconds: float  # Including start and warm-up. Time that is left goes to the next row.
    is_quiet: bool = False
    program: str = ""  # A peer that may be missing. The row is then skipped.


def _producer(client: Client, count: int, seconds: float, **settings: object) -> Row:
    return Row("one", partial(producing, one_broker, partial(client, **settings)), count, seconds)


def _equally_durable(flush_messages: int, count: int) -> Row:
    sides = partial(producing, one_broker, java_producer, flush_messages=flush_messages)
    return Row("one", sides, count, 200)


def _warm(producers: int, *, has_keys: bool = False) -> Row:
    sides = partial(warm_producer.beside_kafka, producers=producers, has_keys=has_keys)
    return Row("one", sides, WARM_COUNT, 200)


def _compressed(client: Client, codec: str, count: int) -> Row:
    return Row("one", partial(compressing, client, codec), count, 240)


def _consumer(client: Client, count: int, seconds: float) -> Row:
    return Row("one", partial(consuming, client, BACKLOG_COUNT), count, seconds)


def _large_state(job: str, seconds: float) -> Row:
    return Row("streams", partial(programs.streams_with_large_state, job), 500_000, seconds)


def _frame(sides: Callable[..., Sides], *, latest: bool) -> Row:
    return Row("frames", partial(sides, latest=latest), 1_000_000, 30)


def _writing(write: objects.Write, kind: objects.Kind = objects.DICTS) -> Row:
    return Row("objects", partial(objects.writing, write, kind), OBJECT_COUNT, 15)


def _reading(read: objects.Read, kind: objects.Kind = objects.DICTS) -> Row:
    return Row("objects", partial(objects.reading, read, kind), OBJECT_COUNT, 15)


def _quiet(consumer: str, seconds: float) -> Row:
    return Row("three", partial(quiet, consumer), RECORDS, seconds, is_quiet=True)


def _call(call: calls.Call, count: int) -> Row:
    program = calls.KCAT if call.peer == calls.KCAT else ""
    return Row("calls", partial(calls.sides, call), count, 10, program=program)


# A row ends as soon as it has enough warm runs, which usually takes a part of its time. Small
# batches come first, because they warm Kafka up for the other rows.
ROWS = {
    "Streams, filter and map": Row("streams", partial(programs.streams, "map"), 1_000_000, 300),
    "Streams, windowed sums": Row("streams", partial(programs.streams, "window"), 1_000_000, 300),
    "Streams, large state, sums": _large_state("sum", 240),
    "Streams, large state, sessions": _large_state("session", 360),
    "Streams, large state, join with a table": _large_state("lookup", 200),
    "changes of PostgreSQL": Row("postgres", programs.postgres_changes, 100_000, 300),
    "JSON into Parquet": Row("python", programs.parquet_files, 500_000, 15),
    "Python producer": Row("python", programs.python_producers, 1_000_000, 20),
    "Python consumer": Row("python", programs.python_consumers, 2_000_000, 15),
    "objects: write, list of dicts": _writing(objects.write_list),
    "objects: write, iterator of dicts": _writing(objects.write_iterator),
    "objects: write, dataclasses": _writing(objects.write_list, objects.DATACLASSES),
    "objects: write, pydantic models": _writing(objects.write_list, objects.MODELS),
    "objects: send, dicts": _writing(objects.send_dicts),
    "objects: send, Protobuf": _writing(objects.send_messages, objects.MESSAGES),
    "objects: send in asyncio, bytes": Row("objects", objects.awaited_sends, OBJECT_COUNT, 15),
    "objects: read().values": _reading(objects.read_values),
    "objects: loop over a topic": _reading(objects.loop_over_topic),
    "objects: consumer, JSON": _reading(objects.consume_json),
    "objects: consumer, Protobuf": _reading(objects.consume_messages, objects.MESSAGES),
    "objects: consumer.run, JSON": _reading(objects.run_handler),
    "objects: read of three records, by the clock": Row("objects", objects.small_read, 50, 15),
    **{call.row("small"): _call(call, call.small) for call in calls.CALLS},
    **{call.row("large"): _call(call, call.large) for call in calls.CALLS},
    "frame of JSON": _frame(frames.beside_confluent, latest=False),
    "frame of JSON, latest": _frame(frames.beside_confluent, latest=True),
    f"frame of JSON, {BASELINE}": _frame(frames.beside_baseline, latest=False),
    f"frame of JSON, latest, {BASELINE}": _frame(frames.beside_baseline, latest=True),
    "broker under a raw client": Row("raw", programs.raw_client, 1_000_000, 20),
    "librdkafka producer, small batches": _producer(confluent_producer, 30_000, 300, small=True),
    "Java producer, small batches": _producer(java_producer, 60_000, 200, small=True),
    "Java producer": _producer(java_producer, 1_000_000, 300),
    "Java producer, both sync": _equally_durable(1, 300_000),
    "Java producer, neither syncs": _equally_durable(2**62, 1_000_000),
    "warm Java producer": _warm(1),
    "warm Java producer, keys": _warm(1, has_keys=True),
    "4 warm Java producers": _warm(4),
    "4 warm Java producers, keys": _warm(4, has_keys=True),
    "commits under the warm producer": Row("one", warm_producer.commits, WARM_COUNT, 60),
    "librdkafka producer": _producer(confluent_producer, 500_000, 200),
    "Java producer, lz4": _compressed(java_producer, "lz4", 400_000),
    "librdkafka producer, zstd": _compressed(confluent_producer, "zstd", 300_000),
    "Java producer, TLS": _producer(java_producer, 400_000, 300, tls=True),
    f"1 replica, {PACED}": Row("one", partial(paced, one_broker), PACED_COUNT, 300),
    "Java consumer": _consumer(java_consumer, 2_000_000, 300),
    "librdkafka consumer": _consumer(confluent_consumer, 400_000, 200),
    "catching up, consumer": Row("one", late_consumer, COLD_COUNT, 180),
    "catching up, consumer with TLS": Row("one", partial(late_consumer, tls=True), COLD_COUNT, 200),
    "3 replicas, full speed": Row(
        "three", partial(producing, three_brokers, java_producer), 400_000, 900
    ),
    f"3 replicas, {PACED}": Row("three", partial(paced, three_brokers), PACED_COUNT, 600),
    "catching up, new replica": Row("three", new_replica, COLD_COUNT, 260),
    "quiet partitions, pabal": _quiet("pabal", 300),
    "quiet partitions, Java": _quiet("Java", 80),
    "quiet partitions, librdkafka": _quiet("librdkafka", 80),
}


def conditions(options: Options) -> str:
    """The machine and the versions."""
    versions = [f"{name} {version(name)}" for name in ("confluent-kafka", "orjson")]
    versions.insert(0, f"pabal {pabal.__version__}")
    if options.kafka:
        said = subprocess.run(["java", "-version"], capture_output=True, text=True, check=True)
        java = re.findall(r'version "([^"]+)', said.stderr)[0]
        versions += [f"Kafka {VERSION}", f"Debezium {DEBEZIUM_VERSION}", f"Java {java}"]
    return f"{machine()}; {', '.join(versions)}"


def measure(names: list[str], options: Options) -> Iterator[tuple[str, dict[str, list[Run]]]]:
    """Yields the runs of each row. A row that fails is reported and left out."""
    deadline, current = time.monotonic(), ""
    with Stage(options) as stage:
        for name in progress("summary", names):
            row = ROWS[name]
            deadline = max(deadline, time.monotonic()) + (options.seconds or row.seconds)
            try:
                if row.stage != current:
                    current = row.stage
                    stage.close()
                with stage.row:
                    sides = row.sides(stage, options.records or row.count)
                    runs = compare(sides, options.runs, deadline)
            except Exception:
                traceback.print_exc()
                current = ""
            else:
                yield name, runs


def run(options: Options, folder: Path, path: Path | None, *, resume: bool) -> None:
    """Measures the selected rows. With --cell but without --resume, it only prints them."""
    possible = [name for name in ROWS if options.baseline_python or not name.endswith(BASELINE)]
    names, file = options.select(possible), folder / "summary.json"
    for name in [name for name in names if ROWS[name].program]:
        if not shutil.which(ROWS[name].program):
            print(f"{name}: skipped, because {ROWS[name].program} is not installed")
            names.remove(name)
    saved: dict[str, Any] = {"conditions": conditions(options), "rows": {}}
    if resume and file.exists():
        saved = json.loads(file.read_text(encoding="utf-8"))
        names = [name for name in names if options.cells or name not in saved["rows"]]
    is_kept, failed = resume or not options.cells, list(names)
    folder.mkdir(parents=True, exist_ok=True)
    for name, runs in measure(names, options):
        failed.remove(name)
        print(page.Result(name, runs).line(), flush=True)
        saved["rows"][name] = {side: list(map(asdict, each)) for side, each in runs.items()}
        if is_kept:
            file.write_text(json.dumps(saved) + "\n", encoding="utf-8")
    if failed:
        sys.exit(f"these rows failed: {'; '.join(failed)}. --resume measures the missing rows")
    if is_kept:
        draw(folder, path)


def draw(folder: Path, path: Path | None) -> None:
    """Writes the page with the rows that are saved in the folder."""
    file, path = folder / "summary.json", path or folder / "summary.md"
    if not file.exists():
        sys.exit(f"{file} does not exist: run `python -m benchmarks summary` first")
    saved = json.loads(file.read_text(encoding="utf-8"))
    results = [
        page.Result(
            name,
            {side: [Run(**run) for run in runs] for side, runs in sides.items()},
            is_of_brokers=row.stage in ("one", "three") and not row.is_quiet,
            is_quiet=row.is_quiet,
            is_of_objects=row.stage == "objects",
            is_of_calls=row.stage == "calls",
        )
        for name, row in ROWS.items()
        if (sides := saved["rows"].get(name))
    ]
    has_only_calls = path.exists() and all(result.is_of_calls for result in results)
    (page.replace_calls if has_only_calls else page.write)(path, results, saved["conditions"])
    print(f"Wrote {path}, {path.stat().st_size:,} bytes\n", flush=True)
