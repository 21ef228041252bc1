"""One broker with the input topics, on which jobs are run and checked."""

from __future__ import annotations

import itertools
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass

import polars

import pabal
from benchmarks.options import Options
from benchmarks.servers import Pabal
from benchmarks.streams import records
from benchmarks.streams.systems import KAFKA, Application, Task, is_available

TIMEOUT = 120  # Seconds without a result.
WARM_UP_COUNT = 500_000
AT_LEAST_ONCE = {"processing_guarantee": "at_least_once", "commit_interval_ms": 1000}
EXACTLY_ONCE = {"processing_guarantee": "exactly_once_v2", "commit_interval_ms": 100}
BROKER = {"group.initial.rebalance.delay.ms": "0", "pabal.deleted.topics.retention.ms": "0"}


@dataclass(frozen=True)
class Rates:
    """Input records per second of the clock, and per second of the application's CPU time."""

    wall: float
    cpu: float


class Results:
    """The committed records of a topic."""

    def __init__(self, consumer: pabal.Consumer, topic: str) -> None:
        self._consumer = consumer
        self._partitions = [(topic, index) for index in range(records.PARTITIONS)]
        self._batches: list[pabal.ArrowBatch | polars.DataFrame] = []
        self.count = 0
        self.keep: polars.Expr | None = None  # Other records are neither counted nor checked.
        consumer.assign(self._partitions)

    def wait_for(self, count: int) -> None:
        """Reads until there are at least this many records."""
        while self.count < count:
            assert self.poll(TIMEOUT), f"{count - self.count} of {count} results are missing"

    def read_to_end(self) -> None:
        """Reads the records that the topic has now."""
        for partition, end in self._consumer.end_offsets(*self._partitions).items():
            while self._consumer.position(partition) < end:
                self.poll(0.01)

    def skip(self) -> None:
        """Continues after the records that the topic has now, and forgets those that were read."""
        for partition, end in self._consumer.end_offsets(*self._partitions).items():
            self._consumer.seek(partition, end)
        self._batches, self.count = [], 0

    def check(self, wanted: polars.DataFrame) -> None:
        """Asserts that the topic has these results and no others."""
        self.read_to_end()
        records.check(polars.concat(map(_frame, self._batches)), wanted)

    def check_latest(self, wanted: polars.DataFrame) -> None:
        """Asserts that the topic, read as a table, has these rows and no others."""
        self.keep = polars.lit(True)  # Frees the headers.
        self.read_to_end()
        latest = polars.concat(map(_frame, self._batches)).unique("key", keep="last")
        records.check(latest.drop_nulls("value"), wanted)

    def poll(self, timeout: float) -> int:
        """Reads one batch, and returns its number of records."""
        if batch := self._consumer.poll_arrow(timeout):
            kept = batch if self.keep is None else _frame(batch).filter(self.keep)
            self._batches.append(kept)
            self.count += len(kept)
        return len(batch)


def _frame(batch: pabal.ArrowBatch | polars.DataFrame) -> polars.DataFrame:
    return polars.DataFrame(batch).select("key", "value")


class Bench:
    """The broker. It ends with ``stack``."""

    def __init__(self, stack: ExitStack, options: Options, *, syncs: bool = True) -> None:
        self.runs = range(options.runs)
        self.options = options
        self._numbers = itertools.count()
        config = BROKER if syncs else {**BROKER, "pabal.sync.replicas": "none"}
        self.servers = f"127.0.0.1:{stack.enter_context(closing(Pabal(config))).port}"
        self.admin = stack.enter_context(pabal.Admin(self.servers))
        self.producer = stack.enter_context(pabal.Producer(self.servers, batch_size=256 << 10))
        self.create_topic("customers")
        self.send("customers", records.customers())

    def others(self, *systems: str) -> list[str]:
        """Returns those of the systems that pabal is compared with."""
        if self.options.short:  # There is no time to warm up a JVM.
            systems = tuple(system for system in systems if system != KAFKA)
        return [system for system in systems if self.options.kafka and is_available(system)]

    def create_topic(self, name: str) -> str:
        """Creates a topic, and returns its name."""
        self.admin.create_topic(name, partitions=records.PARTITIONS)
        return name

    def send(self, topic: str, rows: polars.DataFrame, partition: int | None = None) -> None:
        """Writes rows as records."""
        for part in rows.iter_slices(500_000):
            self.producer.send_arrow(topic, records.encoded(part), partition=partition).result()

    def orders(self, count: int, job: str) -> str:
        """Returns the topic with this many orders for a job."""
        has_windows = job.endswith("window")
        topic = f"orders-{count}-{job.replace(' ', '-')}" if has_windows else f"orders-{count}"
        if topic not in self.admin.list_topics():
            rows = records.orders(count)
            if job == "decimal window":
                rows = rows.with_columns(records.in_euros("amount"))
            self.send(self.create_topic(topic), rows)
            for partition in range(records.PARTITIONS if has_windows else 0):
                self.send(topic, records.closing_order(count), partition)
        return topic

    @contextmanager
    def results(self, topic: str) -> Iterator[Results]:
        """Reads a topic from its start."""
        with pabal.Consumer(
            bootstrap_servers=self.servers,
            isolation_level="read_committed",
            auto_offset_reset="earliest",
        ) as consumer:
            yield Results(consumer, topic)

    @contextmanager
    def task(self, job: str, source: str, **settings: object) -> Iterator[tuple[Task, Results]]:
        """Gives a task with a new id and an empty disk, and deletes its topics afterwards."""
        id = self.create_topic(f"run-{next(self._numbers):04}")
        with tempfile.TemporaryDirectory() as folder, self.results(id) as results:
            yield Task(job, id, source, {"state_dir": folder, **settings}), results
        for topic in self.admin.list_topics():
            if topic.startswith(id):
                self.admin.delete_topic(topic, force=True)

    def warmed_up(self, system: str, job: str, count: int, **settings: object) -> Application:
        """Returns a new process. A JVM has run the job once, so that its code is compiled."""
        application = Application(system, self.servers)
        if system == KAFKA:
            self.measure(application, job, min(count, WARM_UP_COUNT), **settings)
        return application

    def measure(self, application: Application, job: str, count: int, **settings: object) -> Rates:
        """Runs a job from its start until its last result can be read."""
        wanted = records.expected(job, records.orders(count))
        with self.task(job, self.orders(count, job), **settings) as (task, results):
            began = time.perf_counter()
            application.start(task)
            results.wait_for(len(wanted))
            rates = Rates(count / (time.perf_counter() - began), count / application.cpu_seconds())
            application.stop()
            results.check(wanted)
        return rates
