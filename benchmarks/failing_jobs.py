"""What failing jobs cost the others, and how many bytes a worker receives for its jobs.

One `pabal.Queue` works off a backlog twice, each time on a new server. The second time, one job in
a hundred fails on each try, and waits a minute for the next. The clock stops at the last good job.
"""

import itertools
import logging
import math
import time
from contextlib import closing
from typing import NamedTuple

import pabal
from benchmarks.durability import counters
from benchmarks.options import Options
from benchmarks.queues import VALUE, Jobs
from benchmarks.report import Report
from benchmarks.servers import Pabal, peak_megabytes
from support.kafka import free_ports

RECORDS, SHORT_RECORDS = 1_000_000, 50_000
BATCH_RECORDS = 1_000
FAILING_EVERY = 100
DELAY_SECONDS = 60
CONCURRENCY = 16
SINGLE_RECORDS = 5_000  # For a worker that takes one job at a time.
SENT_BYTES = "pabal_network_sent_bytes_total"


class Result(NamedTuple):
    """The figures of one backlog."""

    good_per_second: float
    broker_megabytes: float
    bytes_per_job_byte: float


def work_off(record_count: int, concurrency: int, has_failures: bool) -> Result:
    """Runs the good jobs of a new backlog, which is rounded up to whole batches."""
    batch_count = math.ceil(record_count / BATCH_RECORDS)
    job_count = batch_count * BATCH_RECORDS
    good_count = job_count - (job_count // FAILING_EVERY if has_failures else 0)
    done, times = itertools.count(1), []

    def work(job: pabal.Job) -> None:
        if has_failures and job.offset % FAILING_EVERY == 0:
            raise ConnectionRefusedError
        if (number := next(done)) in (1, good_count):
            times.append(time.perf_counter())
        if number == good_count:
            worker.stop()

    (metrics,) = free_ports(1)
    with closing(Pabal({"pabal.metrics.listener": f"127.0.0.1:{metrics}"})) as server:
        jobs = Jobs(server)
        jobs.fill(batch_count, BATCH_RECORDS)
        before = counters(metrics)[SENT_BYTES]
        with pabal.Queue(
            jobs.address, jobs.name, group=jobs.name, retry_delay=DELAY_SECONDS
        ) as worker:
            worker.run(work, concurrency=concurrency)
        sent_bytes = counters(metrics)[SENT_BYTES] - before
        return Result(
            (good_count - 1) / abs(times[1] - times[0]),
            peak_megabytes(server.pid),
            sent_bytes / (job_count * len(VALUE)),
        )


def run(options: Options) -> None:
    """Prints the table."""
    record_count = options.records or (SHORT_RECORDS if options.short else RECORDS)
    logging.getLogger("pabal").setLevel(logging.CRITICAL)  # Each failure would print a traceback.
    report = Report(f"Failing jobs in a backlog of {record_count:,}")
    for _ in range(options.runs):
        usual = work_off(record_count, CONCURRENCY, has_failures=False)
        failing = work_off(record_count, CONCURRENCY, has_failures=True)
        single = work_off(min(record_count, SINGLE_RECORDS), 1, has_failures=False)
        for what, result in (("no job fails", usual), ("1 % fail", failing)):
            report.add(f"{what}: good jobs per second", Pabal.name, result.good_per_second)
            report.add(
                f"{what}: peak memory of the broker, MB", Pabal.name, result.broker_megabytes
            )
        share = failing.good_per_second / usual.good_per_second
        report.add("rate of good jobs with failures, to that without", Pabal.name, share, "≥ 0.8")
        for concurrency, result in ((CONCURRENCY, usual), (1, single)):
            what = (
                f"concurrency {concurrency}: bytes received per byte of jobs of {len(VALUE)} bytes"
            )
            report.add(what, Pabal.name, result.bytes_per_job_byte, "≤ 3")
    report.print()
