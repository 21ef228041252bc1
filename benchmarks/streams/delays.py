"""The time from a record to its result, and from the start to the first result."""

from __future__ import annotations

import random
import statistics
import time
from collections.abc import Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import polars

import pabal
from benchmarks.streams import records
from benchmarks.streams.bench import AT_LEAST_ONCE, EXACTLY_ONCE, Bench
from benchmarks.streams.figures import Figure
from benchmarks.streams.systems import PABAL, Application

TICK_SECONDS = 0.002


def latency(bench: Bench, count: int) -> Iterator[Figure]:
    """Single records pass the job map, while its thread handles half of what it could."""
    with ExitStack() as stack:
        sides = [
            (side, stack.enter_context(Application(PABAL, side.servers)))
            for side in (bench, Bench(stack, bench.options, syncs=False))
        ]
        rates = [side.measure(one, "map", count, **AT_LEAST_ONCE).wall for side, one in sides]
        half, orders = rates[0] / 2, records.orders(count)
        pairs = [[_probe(*side, orders, half) for side in sides] for _ in bench.runs]
    runs, unsynced = zip(*pairs, strict=True)
    yield Figure("record to result: p50, ms", _percentiles(runs, 50), most=2)
    tails = _percentiles(runs, 99), _percentiles(unsynced, 99)
    yield Figure("record to result: p99, ms", tails[0], "without syncs", tails[1], most=3)
    loads = [load for _, load in runs]
    yield Figure("its load: records per second", loads, "half the capacity", [half])


def _percentiles(runs: Iterable[tuple[list[float], float]], rank: int) -> list[float]:
    return [statistics.quantiles(ms, n=100, method="inclusive")[rank - 1] for ms, _ in runs]


def _probe(
    bench: Bench, application: Application, orders: polars.DataFrame, rate: float
) -> tuple[list[float], float]:
    """Returns the milliseconds of each probe, and the rate that the load has reached."""
    probe = records.encoded(orders.filter(polars.col("amount") >= 500).head(1))["value"].item()
    source, load = bench.create_topic("load"), records.encoded(orders)
    with (
        bench.task("probed map", source, **AT_LEAST_ONCE) as (task, results),
        bench.results(bench.create_topic(f"{task.id}-echoes")) as echoes,
        pabal.Producer(bench.servers, linger_ms=0) as producer,
        ThreadPoolExecutor() as pool,
    ):

        def milliseconds() -> float:
            time.sleep(random.uniform(0, TICK_SECONDS))  # Out of step with the load.
            began = time.perf_counter()
            producer.send(probes, probe)
            echoes.wait_for(echoes.count + 1)
            return (time.perf_counter() - began) * 1000

        probes = bench.create_topic(f"{task.id}-probes")
        application.start(task)
        milliseconds()  # Waits for the start.
        reached = pool.submit(_send_evenly, bench.servers, source, load, rate)
        delays = [milliseconds(), milliseconds()]
        while not reached.done():
            delays.append(milliseconds())
        wanted = records.expected("map", orders)
        results.wait_for(len(wanted))
        application.stop()
        results.check(wanted)
    bench.admin.delete_topic(source)
    return delays, reached.result()


def _send_evenly(servers: str, topic: str, load: polars.DataFrame, rate: float) -> float:
    """Sends the records at this rate if it can, and returns the rate that it has reached."""
    parts = [part.to_arrow() for part in load.iter_slices(round(rate * TICK_SECONDS))]
    with pabal.Producer(servers, linger_ms=0, batch_size=256 << 10) as producer:
        began = time.perf_counter()
        for tick, part in enumerate(parts):
            time.sleep(max(0, began + tick * TICK_SECONDS - time.perf_counter()))
            producer.send_arrow(topic, part)
        producer.flush()
        return len(load) / (time.perf_counter() - began)


def start(bench: Bench, count: int) -> Iterator[Figure]:
    """A new program with state starts in a process that has imported pabal."""

    def milliseconds(settings: dict[str, object]) -> float:
        with (
            Application(PABAL, bench.servers) as application,
            bench.task("join", bench.orders(count, "join"), **settings) as (task, results),
        ):
            began = time.perf_counter()
            application.start(task)
            results.wait_for(1)
            elapsed = time.perf_counter() - began
            results.wait_for(count)
            application.stop()
            results.check(records.expected("join", records.orders(count)))
        return elapsed * 1000

    milliseconds(EXACTLY_ONCE)  # The broker creates the topics of its coordinators.
    for name, settings in ("at least once", AT_LEAST_ONCE), ("exactly once", EXACTLY_ONCE):
        values = [milliseconds(settings) for _ in bench.runs]
        yield Figure(f"start to first result, {name}: ms", values, most=100)
