"""Runs the rows within their time, and saves each as soon as it is measured."""

import re
import shutil
import subprocess
import sys
import time
import traceback
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from importlib.metadata import version
from pathlib import Path

import pabal
from benchmarks.options import Options
from benchmarks.page import machine
from benchmarks.quiet.traffic import RECORDS
from benchmarks.report import progress
from benchmarks.summary import calls, frames, objects, programs, results, starts, warm_producer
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
JAVA_STAGES = ("streams", "postgres", "one", "three", "start")  # Their peers need Kafka's jars.
LEAST_RUNS = 3
MEASURED = "summary.jsonl"  # In the folder of --output.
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
    table: str = "others"  # Of the long page.
    program: str = ""  # A peer that may be missing. The row is then skipped.


_one = partial(Row, "one", table="brokers")
_three = partial(Row, "three", table="brokers")
_objects = partial(Row, "objects", count=OBJECT_COUNT, seconds=15, table="objects")


def _producer(client: Client, count: int, seconds: float, **settings: object) -> Row:
    return _one(partial(producing, one_broker, partial(client, **settings)), count, seconds)


def _equally_durable(flush_messages: int, count: int) -> Row:
    sides = partial(producing, one_broker, java_producer, flush_messages=flush_messages)
    return _one(sides, count, 200)


def _warm(producers: int, *, has_keys: bool = False) -> Row:
    sides = partial(warm_producer.beside_kafka, producers=producers, has_keys=has_keys)
    return _one(sides, WARM_COUNT, 200)


def _compressed(client: Client, codec: str, count: int) -> Row:
    return _one(partial(compressing, client, codec), count, 240)


def _consumer(client: Client, count: int, seconds: float) -> Row:
    return _one(partial(consuming, client, BACKLOG_COUNT), count, seconds)


def _large_state(job: str, seconds: float) -> Row:
    return Row("streams", partial(programs.streams_with_large_state, job), 500_000, seconds)


def _frame(sides: Callable[..., Sides], *, latest: bool) -> Row:
    return Row("frames", partial(sides, latest=latest), 1_000_000, 30)


def _writing(write: objects.Write, kind: objects.Kind = objects.DICTS) -> Row:
    return _objects(partial(objects.writing, write, kind))


def _reading(read: objects.Read, kind: objects.Kind = objects.DICTS) -> Row:
    return _objects(partial(objects.reading, read, kind))


def _quiet(consumer: str, seconds: float) -> Row:
    return Row("three", partial(quiet, consumer), RECORDS, seconds, "quiet")


def _failover(*, is_controller: bool) -> Row:
    return Row("start", partial(starts.killed_leader, is_controller=is_controller), 1, 200, "start")


def _call(call: calls.Call, count: int) -> Row:
    program = calls.KCAT if call.peer == calls.KCAT else ""
    return Row("calls", partial(calls.sides, call), count, 10, "calls", program)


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
    "objects: send in asyncio, bytes": _objects(objects.awaited_sends),
    "objects: read().values": _reading(objects.read_values),
    "objects: loop over a topic": _reading(objects.loop_over_topic),
    "objects: consumer, JSON": _reading(objects.consume_json),
    "objects: consumer, Protobuf": _reading(objects.consume_messages, objects.MESSAGES),
    "objects: consumer.run, JSON": _objects(objects.handling),
    "objects: read of three records, by the clock": _objects(objects.small_read, count=50),
    **{call.row("small"): _call(call, call.small) for call in calls.CALLS},
    **{call.row("large"): _call(call, call.large) for call in calls.CALLS},
    "frame of JSON": _frame(frames.beside_confluent, latest=False),
    "frame of JSON, latest": _frame(frames.beside_confluent, latest=True),
    f"frame of JSON, {BASELINE}": _frame(frames.beside_baseline, latest=False),
    f"frame of JSON, latest, {BASELINE}": _frame(frames.beside_baseline, latest=True),
    "broker under a raw client": Row("raw", programs.raw_client, 1_000_000, 20, "brokers"),
    "librdkafka producer, small batches": _producer(confluent_producer, 30_000, 300, small=True),
    "Java producer, small batches": _producer(java_producer, 60_000, 200, small=True),
    "Java producer": _producer(java_producer, 1_000_000, 300),
    "Java producer, both sync": _equally_durable(1, 300_000),
    "Java producer, neither syncs": _equally_durable(2**62, 1_000_000),
    "warm Java producer": _warm(1),
    "warm Java producer, keys": _warm(1, has_keys=True),
    "4 warm Java producers": _warm(4),
    "4 warm Java producers, keys": _warm(4, has_keys=True),
    "commits under the warm producer": _one(warm_producer.commits, WARM_COUNT, 60, table="commits"),
    "librdkafka producer": _producer(confluent_producer, 500_000, 200),
    "Java producer, lz4": _compressed(java_producer, "lz4", 400_000),
    "librdkafka producer, zstd": _compressed(confluent_producer, "zstd", 300_000),
    "Java producer, TLS": _producer(java_producer, 400_000, 300, tls=True),
    f"1 replica, {PACED}": _one(partial(paced, one_broker), PACED_COUNT, 300),
    "Java consumer": _consumer(java_consumer, 2_000_000, 300),
    "librdkafka consumer": _consumer(confluent_consumer, 400_000, 200),
    "catching up, consumer": _one(late_consumer, COLD_COUNT, 180),
    "catching up, consumer with TLS": _one(partial(late_consumer, tls=True), COLD_COUNT, 200),
    "3 replicas, full speed": _three(
        partial(producing, three_brokers, java_producer), 400_000, 900
    ),
    f"3 replicas, {PACED}": _three(partial(paced, three_brokers), PACED_COUNT, 600),
    "catching up, new replica": _three(new_replica, COLD_COUNT, 260),
    "quiet partitions, pabal": _quiet("pabal", 300),
    "quiet partitions, Java": _quiet("Java", 80),
    "quiet partitions, librdkafka": _quiet("librdkafka", 80),
    "start of a broker": Row("start", starts.start, 1, 30, "start"),
    "failover of a leader": _failover(is_controller=False),
    "failover of the controller": _failover(is_controller=True),
}


def conditions(options: Options) -> str:
    """The machine, and the versions of the other programs."""
    versions = [f"{name} {version(name)}" for name in ("confluent-kafka", "orjson")]
    if options.kafka:
        said = subprocess.run(["java", "-version"], capture_output=True, text=True, check=True)
        java = re.findall(r'version "([^"]+)', said.stderr)[0]
        versions += [f"Kafka {VERSION}", f"Debezium {DEBEZIUM_VERSION}", f"Java {java}"]
    return f"{machine()}, with {', '.join(versions)}"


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


def _trial_reason(name: str, options: Options) -> str:
    """Says why a measurement is not the one that the pages describe; empty if it is."""
    if options.records not in (None, ROWS[name].count):
        return "--records has changed its size"
    if options.runs < LEAST_RUNS:
        return f"it has fewer than {LEAST_RUNS} runs"
    if not options.kafka and ROWS[name].stage in JAVA_STAGES:
        return "Kafka did not run"
    return "it compares two releases" if name.endswith(BASELINE) else ""


def run(options: Options, folder: Path, *, resume: bool) -> None:
    """Measures and prints the selected rows, and adds them to those that the folder has."""
    possible = [name for name in ROWS if options.baseline_python or not name.endswith(BASELINE)]
    saved = results.load(folder / MEASURED) if resume or options.cells else {}
    names = [name for name in options.select(possible) if not (resume and name in saved)]
    for name in [name for name in names if ROWS[name].program]:
        if not shutil.which(ROWS[name].program):
            print(f"{name}: skipped, because {ROWS[name].program} is not installed")
            names.remove(name)
    failed, where = list(names), conditions(options)
    for name, runs in measure(names, options):
        failed.remove(name)
        count = options.records or ROWS[name].count
        result = results.reduced(name, runs, count, pabal.__version__, where)
        print(result.line(), flush=True)
        if reason := _trial_reason(name, options):
            print(f"  not saved, because {reason}", flush=True)
        else:
            saved[name] = result
            results.save(folder / MEASURED, saved.values())
    if failed:
        sys.exit(f"these rows failed: {'; '.join(failed)}. --resume measures the missing rows")
