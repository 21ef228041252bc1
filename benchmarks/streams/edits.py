"""The run after an edit of a program over a table, beside its first run."""

import dataclasses
from collections.abc import Iterator

import polars
from polars import col

from benchmarks.servers import peak_megabytes
from benchmarks.streams import records
from benchmarks.streams.bench import Bench
from benchmarks.streams.figures import Figure
from benchmarks.streams.keys import MEMORY_BYTES
from benchmarks.streams.systems import PABAL, Application, Task

JOBS = ("sums by customer", "filtered rows", "sums by order")


def edits(bench: Bench, count: int) -> Iterator[Figure]:
    """Each job runs to the end of a table of ``count`` orders, is edited, and runs again."""
    orders = records.orders(count).with_columns(key=col("id").cast(polars.String))
    source = bench.create_topic("order-table")
    bench.send(source, orders)
    for job in JOBS:
        firsts, seconds = [], []
        for _ in bench.runs:
            with bench.task(f"table {job}", source) as (task, results):
                firsts.append(_run(bench, task))
                seconds.append(_run(bench, dataclasses.replace(task, is_edited=True)))
                results.check_latest(_expected(job, orders))
        (first_cpu, first_growth), (cpu, growth) = (
            zip(*runs, strict=True) for runs in (firsts, seconds)
        )
        what = f"{job}, {count:,} rows"
        yield Figure(f"{what}: CPU seconds after an edit", cpu, "first run", first_cpu, most=1.5)
        for run, values in ("in the first run", first_growth), ("after an edit", growth):
            name = f"{what}: peak MB above idle {run}"
            yield Figure(name, values, "`memory`", [MEMORY_BYTES / 1e6], most=1)
    bench.admin.delete_topic(source)


def _run(bench: Bench, task: Task) -> tuple[float, float]:
    """Return the CPU seconds of a new process that runs to the end, and its peak MB above idle."""
    with Application(PABAL, bench.servers) as application:
        idle = peak_megabytes(application.pid)
        application.start(task)
        application.stop()
        return application.cpu_seconds(), peak_megabytes(application.pid) - idle


def _expected(job: str, orders: polars.DataFrame) -> polars.DataFrame:
    if job == "sums by customer":
        kept = orders.filter(col("amount") >= 100)
        return kept.group_by(key="customer").agg(total=col("amount").sum())
    kept = orders.filter(col("paid"))
    if job == "filtered rows":
        return kept.select("key", "id", "amount")
    return kept.select("key", total="amount")
