"""Jobs that hold ten million keys in too little memory, and receive further payments for them."""

import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import numpy as np
import polars
import pyarrow
from polars import col

import pabal
from benchmarks.streams.bench import AT_LEAST_ONCE, Bench
from benchmarks.streams.keys import PATIENCE_SECONDS
from benchmarks.streams.payments import AMOUNT, FIRST_MS, HOUR_MS, PRICE, Payments, key_of
from benchmarks.streams.records import PARTITIONS, encoded
from benchmarks.streams.systems import PABAL, Application, memory_settings
from pabal.explore import partitions_for

MEMORY_BYTES = 256 << 20
FULL_KEY_COUNT = 10_000_000
KEYS_PER_RECORD = 20  # A run has a twentieth as many records as the state has keys.
SLICE_COUNT = 500_000


class Customers:
    """Makes the input of a job, and computes its results. A customer is a key.

    At first, each customer has paid once, within one hour. Later payments come from customers
    that are drawn at random. In the job ``session``, every second one comes from a new customer
    instead, so that about as many sessions open as close.
    """

    def __init__(self, job: str, count: int) -> None:
        self._job, self._count = job, count
        self._random = np.random.default_rng(1)
        self._step = count  # The clock: an hour has as many steps as there are customers at first.
        self._payment_counts = np.ones(count, np.int64)
        self._last_times = self._time_of(np.arange(count))

    def first_rows(self) -> polars.DataFrame:
        """Return the first payment of each customer; for ``lookup``, a price."""
        rows = _payments(np.arange(self._count), self._last_times)
        return rows.select("key", "timestamp", price=PRICE) if self._job == "lookup" else rows

    def clock_rows(self) -> polars.DataFrame:
        """Return payments of other keys, which move all partitions to the current time."""
        return (
            Payments(self._count).closing_rows().with_columns(timestamp=self._time_of(self._step))
        )

    def pay(self, count: int) -> tuple[polars.DataFrame, polars.DataFrame]:
        """Return the next payments, and their results. No customer pays twice in one call."""
        start, self._step = self._step, self._step + count // 2
        times = self._time_of(start + np.arange(count) // 2)
        if self._job == "session":
            new = np.arange(start, self._step)
            still_open = np.arange(self._step - self._count, start)
            numbers = self._random.choice(still_open, count, replace=False)
            numbers[1::2] = new
            self._payment_counts = np.pad(self._payment_counts, (0, len(new)))
            self._last_times = np.pad(self._last_times, (0, len(new)))
        else:
            numbers = self._random.choice(self._count, count, replace=False)
        self._payment_counts[numbers] += 1
        self._last_times[numbers] = times
        rows = _payments(numbers, times)
        if self._job == "lookup":
            return rows, rows.select("key", "id", price=PRICE)
        return rows, self._totals(numbers) if self._job == "sum" else self._close_sessions()

    def _close_sessions(self) -> polars.DataFrame:
        is_over = self._last_times + HOUR_MS < self._time_of(self._step)
        numbers = np.flatnonzero(is_over & (self._payment_counts > 0))
        totals = self._totals(numbers)
        self._payment_counts[numbers] = 0
        return totals

    def _totals(self, numbers: np.ndarray) -> polars.DataFrame:
        rows = _payments(numbers, self._last_times[numbers])
        return rows.select("key", total=col("amount") * self._payment_counts[numbers])

    def _time_of(self, steps: np.ndarray | int) -> np.ndarray | int:
        # Whole seconds, because Kafka Streams searches for closed sessions whenever time moves.
        return FIRST_MS + steps * (HOUR_MS // 1000) // self._count * 1000


def _payments(numbers: np.ndarray, times: np.ndarray | int) -> polars.DataFrame:
    rows = polars.DataFrame({"id": numbers, "timestamp": times})
    return rows.with_columns(key=key_of(col("id"))).with_columns(amount=AMOUNT)


class Job:
    """A running job of one system, with input topics of its own. It ends with ``stack``."""

    def __init__(
        self, stack: ExitStack, bench: Bench, application: Application, job: str, key_count: int
    ) -> None:
        self.application = application
        self.filled_bytes = 0  # The state on disk, when it has each key once.
        self._bench = bench
        self._customers = Customers(job, key_count)
        self._source = f"large-{job}-{application.pid}"
        table = f"{self._source}-lookup"
        self._inputs = [self._source, table] if job == "lookup" else [self._source]
        for topic in self._inputs:
            stack.callback(bench.admin.delete_topic, bench.create_topic(topic))
        settings = AT_LEAST_ONCE | memory_settings(application.system, MEMORY_BYTES)
        self._task, self._results = stack.enter_context(
            bench.task(f"keys {job}", self._source, **settings)
        )
        self._results.keep = Payments(key_count).is_result(job)

        if application.system == PABAL:
            bench.send(self._inputs[-1], self._customers.first_rows())
        else:
            changelog = bench.create_topic(f"{self._task.id}-state-changelog")
            _write_changelog(bench, changelog, job, self._customers.first_rows())
        bench.send(self._source, self._customers.clock_rows())
        application.start(self._task)
        stack.callback(application.stop)

    def wait_until_filled(self) -> None:
        """Wait until the state has all keys, and measure its size."""
        self._wait_until_committed()
        for path in Path(str(self._task.settings["state_dir"])).rglob("*.sst"):
            with suppress(FileNotFoundError):  # A compaction has deleted it.
                self.filled_bytes += path.stat().st_size

    def process(self, count: int) -> None:
        """Send further payments, wait until the job has committed them, and check its results."""
        rows, wanted = self._customers.pay(count)
        self._results.skip()
        self._bench.send(
            self._source,
            polars.concat([rows, self._customers.clock_rows()], how="diagonal_relaxed"),
        )
        self._wait_until_committed()
        self._results.wait_for(len(wanted))
        self._results.check(wanted)

    def _wait_until_committed(self) -> None:
        admin, deadline = self._bench.admin, time.monotonic() + PATIENCE_SECONDS
        count = sum(
            len(pabal.Cluster.connect(self._bench.servers).topic(topic)) for topic in self._inputs
        )
        while sum(admin.list_group_offsets(self._task.id).values()) < count:
            is_working = self.application.is_alive() and time.monotonic() < deadline
            assert is_working, f"{self.application.system} has not processed its input"
            time.sleep(0.1)


@contextmanager
def filled(
    bench: Bench, applications: Sequence[Application], job: str, run_count: int
) -> Iterator[list[Job]]:
    """Give a job of each application, with the state for runs of ``run_count`` records."""
    key_count = KEYS_PER_RECORD * run_count
    with ExitStack() as stack:
        # Kafka Streams comes last in the list, and takes longest.
        jobs = [Job(stack, bench, each, job, key_count) for each in reversed(applications)][::-1]
        for running in jobs:
            running.wait_until_filled()
            assert running.filled_bytes > MEMORY_BYTES or key_count < FULL_KEY_COUNT, (
                f"the state of {running.application.system} has only {running.filled_bytes:,} "
                "bytes, so it may fit into its memory"
            )
        yield jobs


def _write_changelog(bench: Bench, topic: str, job: str, rows: polars.DataFrame) -> None:
    """Write the records from which Kafka Streams restores the state that these rows would give.

    That takes a fraction of the time in which it would process them, and it puts the same entries
    into RocksDB. The results of later runs show that the state is right.
    """
    for part in rows.iter_slices(SLICE_COUNT):
        records = (
            encoded(part) if job == "lookup" else part.with_columns(value=_longs(part["amount"]))
        )
        if job == "session":
            times = _longs(part["timestamp"])  # The session's end, and its start.
            records = records.with_columns(col("key").cast(polars.Binary) + times + times)
        partitions = polars.Series(partitions_for(part["key"].to_list(), PARTITIONS))
        for partition in range(PARTITIONS):
            chosen = records.select("key", "timestamp", "value").filter(partitions == partition)
            bench.producer.send_arrow(topic, chosen, partition=partition).result()


def _longs(numbers: polars.Series) -> polars.Series:
    """Return the numbers as Java serializes them."""
    data = pyarrow.py_buffer(numbers.to_numpy().astype(">i8").tobytes())
    return polars.Series(pyarrow.Array.from_buffers(pyarrow.binary(8), len(numbers), [None, data]))
