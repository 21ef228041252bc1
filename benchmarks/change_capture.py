"""Changes of PostgreSQL into a topic: `PostgresSource` beside Debezium, in the column "kafka".

Both read the same changes exactly once, one after the other, and write JSON without schemas to the
same broker, each in its own format. CPU time and memory are those of the worker's process. Each
load runs twice and the second counts, without the time of Java's compiler. The latency is from the
return of a commit to a ``read_committed`` consumer; Debezium polls every 10 ms instead of its 500.
"""

from __future__ import annotations

import json
import random
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path

import pabal
from benchmarks.report import Report
from benchmarks.servers import Kafka, compiler_seconds, cpu_seconds, makers, peak_megabytes
from python.connect.databases import Postgres
from support.kafka import FULL_SPEED
from system.ecosystem import kafka_connect

SNAPSHOT_ROWS = 10_000_000
LOADS = {1000: 200_000, 1: 100_000}  # Rows in a transaction, and in all.
LATENCY_SAMPLES = 100
TIMEOUT = 600
TABLE = """
    create table orders (id bigint generated always as identity primary key, customer int,
        item text, price numeric(8, 2), paid boolean, created timestamptz)
"""
INSERT = """
    insert into orders (customer, item, price, paid, created)
    select n % 9973, 'item ' || n, n % 10000 / 100.0, n % 2 = 0, clock_timestamp()
    from generate_series(1, {rows}) n
"""

# Runs a worker for a dsn and a name, and gives its process id.
Start = Callable[[pabal.Cluster, str, str], AbstractContextManager[int]]


@contextmanager
def pabal_worker(cluster: pabal.Cluster, dsn: str, name: str) -> Iterator[int]:
    """Runs ``pabal connect run``."""
    with tempfile.TemporaryDirectory() as directory:
        file = Path(directory, "shop.toml")
        file.write_text(f'[connectors.{name}]\nclass = "postgres"\ndsn = {json.dumps(dsn)}\n')
        command = [sys.executable, "-m", "pabal", "connect", "run", str(file)]
        command += ["--bootstrap-server", cluster.bootstrap_servers]
        with subprocess.Popen(command, stdout=sys.stderr) as process:
            try:
                yield process.pid
            finally:
                process.terminate()


@contextmanager
def debezium_worker(cluster: pabal.Cluster, dsn: str, name: str) -> Iterator[int]:
    """Runs Kafka Connect with the heap that its start script gives it."""
    servers, options = cluster.bootstrap_servers, [*FULL_SPEED, "-Xms256m", "-Xmx2g"]
    with (
        tempfile.TemporaryDirectory() as directory,
        kafka_connect.started(servers, Path(directory), java_options=options) as worker,
    ):
        worker.create(name, kafka_connect.debezium_config(dsn, name) | {"poll.interval.ms": 10})
        yield worker.process.pid


def consumer_of(cluster: pabal.Cluster, name: str) -> pabal.Consumer:
    """Creates the table's topic, and returns a consumer of it."""
    topic = cluster.create_topic(f"{name}.public.orders").name
    return cluster.consumer(topic, isolation_level="read_committed", auto_offset_reset="earliest")


def receive(consumer: pabal.Consumer, count: int) -> None:
    """Waits for exactly this many records."""
    while count:
        received = len(consumer.poll_arrow(TIMEOUT, min(count, 100_000)))
        assert received, f"{count} records are missing"
        count -= received


def inserts(size: int, total: int) -> str:
    """A statement that inserts ``total`` rows, in transactions of ``size`` rows."""
    loop = f"for i in 1..{total // size} loop {INSERT.format(rows=size)}; commit; end loop"
    return f"do $$ begin {loop}; end $$"


def changes(
    report: Report, cluster: pabal.Cluster, server: Postgres, who: str, start: Start
) -> None:
    """Measures one worker that follows the log."""
    name = server.create_database()
    with server.connect(name) as database, consumer_of(cluster, name) as consumer:
        database.execute(f"{TABLE}; {INSERT.format(rows=1)}")
        with start(cluster, server.dsn(name), name) as pid:
            receive(consumer, 1)
            for size, total in LOADS.items():
                for _ in ("warm-up", "measurement"):
                    before = cpu_seconds(pid) - compiler_seconds(pid)
                    database.execute(inserts(size, total))
                    receive(consumer, total)
                    spent = cpu_seconds(pid) - compiler_seconds(pid) - before
                report.add(f"rows per CPU second, {size} per commit", who, total / spent, "≥ 3×")
            report.add("peak memory, MB", who, peak_megabytes(pid), "≤ 0.1×")
            delays = []
            for _ in range(LATENCY_SAMPLES):
                time.sleep(random.uniform(0.02, 0.15))  # Out of step with the workers' timers.
                database.execute(INSERT.format(rows=1))
                committed = time.perf_counter()
                receive(consumer, 1)
                delays.append((time.perf_counter() - committed) * 1000)
            percentiles = statistics.quantiles(delays, n=100)
            for rank in (50, 95):
                report.add(f"commit to consumer, p{rank} ms", who, percentiles[rank - 1], "≤ 50")


def snapshot(report: Report, cluster: pabal.Cluster, server: Postgres) -> None:
    """Measures a first snapshot, including the worker's start. The floor is COPY to a file."""
    name, speed = server.create_database(), "snapshot: rows/s"
    with server.connect(name) as database:
        # The table fills faster without its index.
        database.execute(f"{TABLE}; alter table orders drop constraint orders_pkey")
        database.execute(INSERT.format(rows=SNAPSHOT_ROWS))
        database.execute("alter table orders add primary key (id)")
        database.execute("vacuum orders")
        began = time.perf_counter()
        database.execute(f"copy orders to '{server.directory}/orders.tsv'")
        report.add(speed, "floor", SNAPSHOT_ROWS / (time.perf_counter() - began))
    with (
        consumer_of(cluster, name) as consumer,
        pabal_worker(cluster, server.dsn(name), name) as pid,
    ):
        began, topic = time.perf_counter(), cluster.topic(f"{name}.public.orders")
        # A consumer of all records would take CPU time from the worker.
        cluster.wait_until(lambda: topic.offsets()[0][1] >= SNAPSHOT_ROWS, timeout=TIMEOUT)
        report.add(speed, "pabal", SNAPSHOT_ROWS / (time.perf_counter() - began), "≥ floor / 2")
        report.add("snapshot: rows per CPU second", "pabal", SNAPSHOT_ROWS / cpu_seconds(pid))
        report.add("snapshot: peak memory, MB", "pabal", peak_megabytes(pid))
        receive(consumer, SNAPSHOT_ROWS)


def run(runs: int) -> None:
    """Prints the table."""
    report = Report("Changes of PostgreSQL")
    for _ in range(runs):
        with (
            pabal.Cluster(isolation="process") as cluster,
            Postgres(max_slot_wal_keep_size="1GB") as server,
        ):
            changes(report, cluster, server, "pabal", pabal_worker)
            if Kafka in makers():
                changes(report, cluster, server, "kafka", debezium_worker)
            snapshot(report, cluster, server)
    report.print()
