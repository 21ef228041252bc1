"""A count of many keys: its memory, a restart after SIGKILL, and a start on a new disk."""

from __future__ import annotations

import shutil
import time
from collections import defaultdict
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import polars

from benchmarks.servers import peak_megabytes
from benchmarks.streams import records
from benchmarks.streams.bench import Bench
from benchmarks.streams.figures import Figure
from benchmarks.streams.systems import PABAL, Application

MEMORY_BYTES = 128 << 20  # Small enough that a tenth of the keys fills it.
PROBE_COUNT = 100  # Enough keys to reach every partition.


def state(bench: Bench, count: int) -> Iterator[Figure]:
    """All figures come from the same runs, because building the state takes longest."""
    few, many = defaultdict(list), defaultdict(list)
    for _ in bench.runs:
        for figures, keys in (few, count // 10), (many, count):
            for name, value in _measure(bench, keys, restarts=figures is many):
                figures[name].append(value)
    keys, budget = f"{count:,} keys", [MEMORY_BYTES / 1e6]
    yield Figure(f"{keys}: peak MB", many["peak"], f"{count // 10:,} keys", few["peak"], most=1.1)
    yield Figure(f"{keys}: peak MB above idle", many["growth"], "`memory`", budget, most=1)
    yield Figure(f"{keys}: restart after SIGKILL, s", many["restart"], most=1)
    what = f"{keys}: restore on a new disk, records per second"
    yield Figure(what, many["restore"], "reading the changelog", many["read"], least=0.5)
    # A restore writes only what does not fit into memory, so this says which case was measured.
    yield Figure(f"{keys}: MB on disk at the end of that restore", many["written"])


def _measure(bench: Bench, count: int, *, restarts: bool) -> Iterator[tuple[str, float]]:
    visits, source = records.visits(count), bench.create_topic("visits")
    bench.send(source, visits)
    wanted = [records.expected("count", visits)]
    with bench.task("count", source, memory=MEMORY_BYTES) as (task, results):
        folder = Path(str(task.settings["state_dir"]))

        def count_on() -> tuple[float, float]:
            """Returns the seconds until a new process has counted on, and its MB on disk then."""
            bench.send(source, visits.head(PROBE_COUNT))
            total = polars.lit(len(wanted) + 1, polars.Int64)
            wanted.append(visits.head(PROBE_COUNT).select("key", count=total))
            with Application(PABAL, bench.servers) as application:
                began = time.perf_counter()
                application.start(task)
                results.wait_for(sum(map(len, wanted)))
                elapsed = time.perf_counter() - began
                megabytes = _megabytes_in(folder)
                application.stop()
            return elapsed, megabytes

        with Application(PABAL, bench.servers) as application:
            idle = peak_megabytes(application.pid)
            application.start(task)
            results.wait_for(count)
            peak = peak_megabytes(application.pid)
        yield from (("peak", peak), ("growth", peak - idle))
        if restarts:
            yield "restart", count_on()[0]
            length, seconds = _read_changelog(bench, task.id)
            yield "read", length / seconds
            shutil.rmtree(folder)
            seconds, megabytes = count_on()
            yield from (("restore", length / seconds), ("written", megabytes))
        results.check(polars.concat(wanted))
    bench.admin.delete_topic(source)


def _megabytes_in(folder: Path) -> float:
    size = 0
    for path in folder.rglob("*"):
        with suppress(FileNotFoundError):  # A compaction has deleted it.
            size += path.stat().st_size
    return size / 1e6


def _read_changelog(bench: Bench, id: str) -> tuple[int, float]:
    """Returns the number of its records, and the seconds in which a consumer reads them."""
    topics = bench.admin.list_topics()
    (topic,) = (name for name in topics if name.startswith(id) and name.endswith("-changelog"))
    began = time.perf_counter()
    with bench.results(topic) as changelog:
        changelog.read_to_end()
        return changelog.count, time.perf_counter() - began
