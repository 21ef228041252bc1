"""The cost of `explore.advise` for a frame and a topic, and how close its replay comes.

Each measurement has a process of its own, so that the peak of its memory is its own.
"""

import time
from collections.abc import Callable
from concurrent.futures import ProcessPoolExecutor
from contextlib import closing
from multiprocessing import get_context
from pathlib import Path
from typing import Any

import pabal
from benchmarks.options import Options
from benchmarks.report import Report
from benchmarks.servers import Pabal
from benchmarks.tables import RECORDS, SHORT_RECORDS
from pabal import explore

KEYS = ["id", "customer", "shop", "country", ["shop", "country"]]


def orders(count: int) -> Any:
    """Returns rising ids, many customers and a hot shop, at about 500 a second with bursts."""
    import polars as pl

    number = pl.col("id")
    gap = pl.when(number // 2000 % 10 == 3).then(200).otherwise(2000)
    return pl.select(id=pl.int_range(count)).with_columns(
        at=pl.from_epoch(gap.cast(pl.Int64).cum_sum() + 1_790_000_000 * 10**6, "us"),
        customer=pl.format("customer-{}", number.hash(1) % 200_000),
        shop=(1000 / (1 + number.hash(2) % 100_000 / 100)).cast(pl.Int64),
        country=pl.format("C{}", number.hash(3) % 40),
        amount=number.hash(4) % 10_000 / 100,
    )


def memory(name: str) -> int:
    """Returns the bytes of ``VmRSS`` or ``VmHWM``."""
    return 1024 * int(Path("/proc/self/status").read_text().split(f"{name}:")[1].split()[0])


def of_frame(count: int) -> tuple[float, float, float]:
    """Returns the processor seconds without and with all options, and the growth of memory."""
    frame = orders(count)
    explore.advise(frame[:1000], KEYS)  # Loads the libraries.
    Path("/proc/self/clear_refs").write_text("5")  # Resets the peak.
    before, began = memory("VmRSS"), time.process_time()
    advice = explore.advise(frame, KEYS)
    seconds = time.process_time() - began
    _ = advice.options  # Computes those that the recommendation did not need.
    return seconds, time.process_time() - began, (memory("VmHWM") - before) / frame.estimated_size()


def of_topic(function: Callable[[pabal.Topic], object], address: str) -> float:
    """Returns the peak memory in MB."""
    function(pabal.Cluster.connect(address).topic("orders"))
    return memory("VmHWM") / 1e6


def apart(function: Callable[..., Any], *arguments: object) -> Any:
    """Returns the result of a call in a new process."""
    with ProcessPoolExecutor(1, get_context("spawn")) as pool:
        return pool.submit(function, *arguments).result()


def run(options: Options) -> None:
    """Prints the table."""
    count = options.records or (SHORT_RECORDS if options.short else RECORDS)
    report = Report(f"Advice on {count:,} rows, five keys and twenty numbers of partitions")
    for _ in range(options.runs):
        seconds, with_options, growth = apart(of_frame, count)
        report.add("a frame: processor s", "pabal", seconds, "≤ 15")
        report.add("a frame, with all options: processor s", "pabal", with_options, "≤ 15")
        report.add("a frame: growth of peak memory / its size", "pabal", growth, "≤ 2")
    with closing(Pabal()) as server:
        with pabal.Admin(address := f"127.0.0.1:{server.port}") as admin:
            admin.create_topic("orders", 12, config={"retention.ms": -1})
        pabal.Cluster.connect(address).topic("orders").write(orders(count), key="id", time="at")
        for function in (explore.advise, explore.examine):
            peak = apart(of_topic, function, address)
            report.add(f"a topic: peak MB of {function.__name__}", "pabal", peak, "< 500")
    advice = explore.advise(orders(min(count, 30_000)), KEYS)
    for key, partitions in [("id", 6), ("customer", 24), ("shop", 12)] * options.runs:
        replay = advice.replay(key, partitions)
        error = 100 * abs(replay.predicted.work_off / replay.measured.work_off - 1)
        report.add(
            f"the peak of {key} in {partitions} partitions: error, %", "pabal", error, "≤ 15"
        )
    report.print()
