"""The loads of the other rows. All of them use a broker of pabal."""

import os
import time
from collections.abc import Callable
from contextlib import closing
from functools import partial
from uuid import uuid4

import pabal
from benchmarks import change_capture, clients, lake
from benchmarks.load import loading, touch_free_memory
from benchmarks.matrix import BASE, LOAD_CORES
from benchmarks.servers import Pabal, compiler_seconds, cpu_seconds, resident_bytes
from benchmarks.streams import large_state, systems
from benchmarks.streams.bench import AT_LEAST_ONCE, Bench
from benchmarks.summary.turns import PABAL, Run, Sides, Stage, charged
from benchmarks.targets import Target, started
from python.connect.databases import Postgres

CONFLUENT, DEBEZIUM = "confluent-kafka", "Debezium"
ROWS_PER_COMMIT = 1000


def _broker(stage: Stage) -> str:
    return f"127.0.0.1:{stage.enter_context(closing(Pabal())).port}"


def _python_client(work: clients.Work, address: str, topic: str, count: int) -> Run:
    with charged(os.getpid()) as run:
        began = time.perf_counter()
        work(address, topic, count)
        run.rate = count / (time.perf_counter() - began)
    run.cost = run.cpu_seconds / count * 1e6
    return run


def _topic(stage: Stage) -> tuple[str, str]:
    address, topic = stage.shared(_broker), str(uuid4())
    with pabal.Admin(address) as admin:
        admin.create_topic(topic, partitions=1)
    return address, topic


def python_producers(stage: Stage, count: int) -> Sides:
    """One call for each record."""
    works = {PABAL: clients.produce_pabal, CONFLUENT: clients.produce_confluent}
    return {
        name: partial(_python_client, work, *_topic(stage), count) for name, work in works.items()
    }


def python_consumers(stage: Stage, count: int) -> Sides:
    """One call for many records, each of which becomes an object."""
    address, topic = _topic(stage)
    # confluent-kafka waits until it has 500 records, also in its last call.
    clients.produce_pabal_many(address, topic, count + 500)
    works = {PABAL: clients.consume_pabal, CONFLUENT: clients.consume_confluent_batch}
    return {
        name: partial(_python_client, work, address, topic, count) for name, work in works.items()
    }


def _bench(stage: Stage) -> Bench:
    return Bench(stage, stage.options)


def _application(stage: Stage, system: str) -> systems.Application:
    return stage.enter_context(systems.Application(system, stage.shared(_bench).servers))


def streams(job: str, stage: Stage, count: int) -> Sides:
    """A job of `benchmarks.streams`, at least once."""
    bench = stage.shared(_bench)
    bench.orders(count, job)

    def measure(application: systems.Application) -> Run:
        with charged(application.pid) as run:
            run.cost = 1e6 / bench.measure(application, job, count, **AT_LEAST_ONCE).cpu
        return run

    names = [PABAL, *bench.others(systems.KAFKA)]
    return {name: partial(measure, stage.shared(_application, name)) for name in names}


def streams_with_large_state(job: str, stage: Stage, count: int) -> Sides:
    """A job whose state exceeds its memory. Each run continues with the state of the last one."""
    bench = stage.shared(_bench)
    applications = [
        stage.shared(_application, name) for name in (PABAL, *bench.others(systems.KAFKA))
    ]
    jobs = stage.row.enter_context(large_state.filled(bench, applications, job, count))

    def side(running: large_state.Job) -> Callable[[], Run]:
        pid = running.application.pid
        last = cpu_seconds(pid), compiler_seconds(pid)

        def measure() -> Run:
            # Both sides save and compact their state later, so the time between runs counts too.
            nonlocal last
            running.process(count)
            before, last = last, (cpu_seconds(pid), compiler_seconds(pid))
            cpu, compiler = last[0] - before[0], last[1] - before[1]
            sizes = {"state_mb": running.filled_bytes / 1e6, "memory_mb": resident_bytes(pid) / 1e6}
            cost = (cpu - compiler) / count * 1e6
            return Run(cost=cost, cpu_seconds=cpu, compiler_seconds=compiler, details=sizes)

        return measure

    return {running.application.system: side(running) for running in jobs}


def postgres_changes(stage: Stage, count: int) -> Sides:
    """Inserted rows into a topic, exactly once. Each worker follows a database of its own."""
    cluster = stage.enter_context(pabal.Cluster(isolation="process"))
    server = stage.enter_context(Postgres())
    size = min(count, ROWS_PER_COMMIT)
    total = count // size * size

    def follow(start: change_capture.Start) -> Callable[[], Run]:
        name = server.create_database()
        database = stage.enter_context(server.connect(name))
        consumer = stage.enter_context(change_capture.consumer_of(cluster, name))
        database.execute(f"{change_capture.TABLE}; {change_capture.INSERT.format(rows=1)}")
        pid = stage.enter_context(start(cluster, server.dsn(name), name))
        change_capture.receive(consumer, 1)

        def measure() -> Run:
            with charged(pid) as run:
                database.execute(change_capture.inserts(size, total))
                change_capture.receive(consumer, total)
            run.cost = (run.cpu_seconds - run.compiler_seconds) / total * 1e6
            return run

        return measure

    sides = {PABAL: follow(change_capture.pabal_worker)}
    if stage.options.kafka:
        sides[DEBEZIUM] = follow(change_capture.debezium_worker)
    return sides


def parquet_files(stage: Stage, count: int) -> Sides:
    """JSON rows into Parquet files."""
    address = stage.shared(_broker)
    lake.fill(address, "rows", count)

    def measure() -> Run:
        rate = lake.records_per_cpu_second(address, f"lake-{uuid4()}", "rows", "rows", count)
        return Run(cost=1e6 / rate)

    return {PABAL: measure}


def raw_client(stage: Stage, count: int) -> Sides:
    """The base cell of `benchmarks.matrix`, for a microsecond per record, at most a second."""

    def measure(target: Target) -> Run:
        with loading(target, BASE, LOAD_CORES) as load:
            touch_free_memory()
            load.measure(0.3)
            figures = load.measure(min(1, count / 1e6)).throughput()
        return Run(figures["requests"] * BASE.batch_records, figures["cpu_per_gb"])

    return {PABAL: partial(measure, stage.enter_context(started(PABAL)))}
