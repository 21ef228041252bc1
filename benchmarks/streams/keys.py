"""Six jobs with state, exactly once: with ever more keys, and with too little `memory`."""

import dataclasses
import math
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass

from benchmarks.servers import peak_megabytes
from benchmarks.streams.bench import EXACTLY_ONCE, Bench
from benchmarks.streams.figures import Figure
from benchmarks.streams.payments import Payments
from benchmarks.streams.systems import KAFKA, PABAL, Application, memory_settings
from benchmarks.streams.throughput import RATE

MEMORY_BYTES = 512 << 20
SMALL_MEMORY_BYTES = MEMORY_BYTES // 8
FEW_KEYS = 10_000  # Up to here, one record for each key would be too little to measure.
WARM_UP_COUNT = 200_000
PATIENCE_SECONDS = 900  # A run without a time limit fails after this.
SETTINGS: dict[str, dict[str, object]] = {
    PABAL: {},
    KAFKA: {
        **EXACTLY_ONCE,
        **memory_settings(KAFKA, MEMORY_BYTES),
        # One record closes all windows of its partition, in one transaction.
        "producer_transaction_timeout_ms": 900_000,
        "max_poll_interval_ms": 900_000,
    },
}


@dataclass(frozen=True)
class _Run:
    record_count: int  # Of both topics.
    cpu_seconds: float
    peak_megabytes: float
    committed_count: int | None  # Only if the time limit has ended the run.

    @property
    def rate(self) -> float:
        return self.record_count / self.cpu_seconds


def keys(bench: Bench, count: int) -> Iterator[Figure]:
    """Measure pabal and then Kafka Streams. ``count`` is the number of records for few keys.

    Examples
    --------
    ``python -m benchmarks streams --cell keys --jobs sum join --keys 100000 1000000``
    """

    def inputs(key_counts: list[int]) -> list[Payments]:
        return [Payments(n, max(1, count // n) if n <= FEW_KEYS else 1) for n in key_counts]

    options, ours = bench.options, dict[tuple[str, Payments], list[float]]()
    for job in options.jobs:
        yield from _pabal(bench, job, inputs(sorted(options.keys)), ours)
    for job in (options.kafka_jobs or options.jobs) if bench.others(KAFKA) else ():
        warm_up = Payments(FEW_KEYS, max(1, min(count, WARM_UP_COUNT) // FEW_KEYS))
        sizes = inputs(sorted(options.kafka_keys or options.keys))
        yield from _kafka(bench, job, sizes, warm_up, ours)


def evicted(bench: Bench, count: int) -> Iterator[Figure]:
    """Measure ``count`` keys in an eighth of the default `memory`, and in all of it, by turns."""
    loads = {job: (job, Payments(count)) for job in bench.options.jobs}
    if "sum" in loads:
        loads["sum, each key twice"] = "sum", Payments(count, round_count=2)
    small, growths = f"{count:,} keys in {SMALL_MEMORY_BYTES >> 20} MiB", []
    for name, (job, payments) in loads.items():
        pairs = [
            _in_new_process(bench, job, payments, memory)
            for _ in bench.runs
            for memory in (SMALL_MEMORY_BYTES, MEMORY_BYTES)
        ]
        rates = [run.rate for run, _ in pairs]
        growths += [growth for _, growth in pairs[::2]]
        yield Figure(f"{name}, {small}: {RATE}", rates[::2], "the default `memory`", rates[1::2])
    what = f"the largest of these jobs, {small}: peak MB above idle"
    yield Figure(what, [max(growths)], "`memory`", [SMALL_MEMORY_BYTES / 1e6])


def _in_new_process(bench: Bench, job: str, payments: Payments, memory: int) -> tuple[_Run, float]:
    """Return a run of pabal, and its peak MB above idle."""
    with Application(PABAL, bench.servers) as application:
        idle = peak_megabytes(application.pid)
        run = _measure(bench, application, job, payments, memory=memory)
    return run, run.peak_megabytes - idle


def _pabal(
    bench: Bench, job: str, sizes: list[Payments], rates: dict[tuple[str, Payments], list[float]]
) -> Iterator[Figure]:
    smaller: tuple[Payments, list[float]] | None = None
    for payments in sizes:
        measured = [_in_new_process(bench, job, payments, MEMORY_BYTES) for _ in bench.runs]
        runs, growths = zip(*measured, strict=True)
        what = f"{job}, {payments.key_count:,} keys"
        rates[job, payments] = [run.rate for run in runs]
        yield Figure(f"{what}: {RATE}", rates[job, payments])
        yield Figure(f"{what}: peak MB", [run.peak_megabytes for run in runs])
        yield Figure(
            f"{what}: peak MB above idle", growths, "`memory`", [MEMORY_BYTES / 1e6], most=1
        )
        seconds = [run.cpu_seconds / payments.round_count for run in runs]
        if smaller:
            base, base_seconds = smaller
            # Further rounds find their keys, and so cost less than the first: there is no goal.
            most = 1.5 * payments.key_count / base.key_count if base.round_count == 1 else math.inf
            what += ": CPU seconds for one record of each key"
            yield Figure(what, seconds, f"{base.key_count:,} keys", base_seconds, most=most)
        smaller = payments, seconds


def _kafka(
    bench: Bench,
    job: str,
    sizes: list[Payments],
    warm_up: Payments,
    ours: dict[tuple[str, Payments], list[float]],
) -> Iterator[Figure]:
    limit, application = bench.options.kafka_seconds, None
    with ExitStack() as stack:
        for payments in sizes:
            if not application:
                application = stack.enter_context(Application(KAFKA, bench.servers))
                _measure(bench, application, job, warm_up)
            runs = []
            for _ in bench.runs:
                runs.append(last := _measure(bench, application, job, payments, limit))
                if last.committed_count is not None:
                    runs, application = [last], None
                    break
            what = f"{job}, {payments.key_count:,} keys"
            yield Figure(
                f"{what}: {RATE}",
                ours.get((job, payments), []),
                KAFKA,
                [run.rate for run in runs],
                least=10 if payments.key_count <= FEW_KEYS else 5,
                base_is_bound=last.committed_count is not None,
            )
            if last.committed_count is not None:
                share = last.committed_count / last.record_count
                base = f"{KAFKA}, stopped unchecked after {limit:g} s and {share:.0%} of the input"
                yield Figure(f"{what}: {RATE} so far", [], base, [last.rate * share])
            yield Figure(f"{what}: peak MB", [], KAFKA, [run.peak_megabytes for run in runs])


def _measure(
    bench: Bench,
    application: Application,
    job: str,
    payments: Payments,
    limit: float | None = None,
    **settings: object,
) -> _Run:
    """Run a job until its last result can be read. Only a JVM within the limit stays alive."""
    source, count = _input(bench, job, payments)
    wanted, settings = payments.expected(job), SETTINGS[application.system] | settings
    with bench.task(f"keys {job}", source, **settings) as (task, results):
        results.keep = payments.is_result(job)
        application.start(dataclasses.replace(task, within_ms=payments.round_ms))
        began = time.monotonic()
        deadline = began + (limit or PATIENCE_SECONDS)
        while results.count < len(wanted) and time.monotonic() < deadline:
            results.poll(0.1)
            assert application.is_alive(), f"{application.system} has failed in {job}"
        seconds, peak = application.cpu_seconds(), peak_megabytes(application.pid)
        took = f"{time.monotonic() - began:.1f} s, {seconds:.1f} CPU s"
        print(f"{application.system}, {job}, {count:,} records: {took}", file=sys.stderr)
        if results.count < len(wanted):
            assert limit, f"{job}: only {results.count} of {len(wanted)} results have come"
            application.kill()
            committed = sum(bench.admin.list_group_offsets(task.id).values())
            return _Run(count, seconds, peak, min(committed, count))
        if application.system == KAFKA:
            application.stop()
        else:
            application.kill()  # A stop would first save the state.
        results.check(wanted)
    return _Run(count, seconds, peak, None)


def _input(bench: Bench, job: str, payments: Payments) -> tuple[str, int]:
    """Write the topics that are missing. Return that of the payments, and the records to read."""
    source, topics = (
        f"payments-{payments.key_count}-{payments.round_count}",
        bench.admin.list_topics(),
    )
    count = payments.key_count * payments.round_count
    if source not in topics:
        bench.send(bench.create_topic(source), payments.rows())
        bench.send(source, payments.closing_rows())
    if job in ("lookup", "join") and f"{source}-{job}" not in topics:
        bench.send(bench.create_topic(f"{source}-{job}"), payments.prices(job))
    return source, count + {"lookup": payments.key_count, "join": count}.get(job, 0)
