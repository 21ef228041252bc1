"""How soon a wait returns after its record, and what the plugin costs a run that does not use it.

A delay is elapsed time. A bare `poll` takes turns with the wait, to show what the machine adds.
"""

import random
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

import pabal
from benchmarks.report import Report

TURNS = 50
UNRELATED_TEST = """
import sys
def test_nothing():
    print("native:", int("pabal._core" in sys.modules))
"""


def milliseconds(producer: pabal.Producer, topic: str, wait: Callable[[], object]) -> float:
    """The time from a `send`, at a random moment of a wait, until that returns."""

    def send() -> float:
        time.sleep(random.uniform(0.03, 0.06))
        sent = time.perf_counter()
        producer.send(topic, b'{"cups": 2}')
        return sent

    with ThreadPoolExecutor(1) as pool:
        sending = pool.submit(send)
        wait()
        return (time.perf_counter() - sending.result()) * 1000


def delays(report: Report) -> None:
    """Measures topics of six partitions."""
    with pabal.Cluster() as cluster, cluster.producer(linger_ms=0) as producer:
        orders, bills = cluster.create_topic("orders", 6), cluster.create_topic("bills", 6)
        waits, polls = [], []
        with cluster.consumer(bills.name, auto_offset_reset="earliest") as consumer:
            for count in range(1, TURNS + 1):
                waits.append(milliseconds(producer, orders.name, partial(orders.wait_for, count)))
                polls.append(milliseconds(producer, bills.name, partial(consumer.poll, 30)))
    for name, taken, aim in (("wait_for", waits, "≤ 10"), ("poll", polls, "")):
        report.add(f"send to {name}, median, ms", "pabal", statistics.median(taken), aim)
        report.add(f"send to {name}, p90, ms", "pabal", statistics.quantiles(taken, n=10)[-1], aim)


def unrelated_run(report: Report) -> None:
    """Runs a test that uses no fixture."""
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "test_nothing.py").write_text(UNRELATED_TEST)
        command = [sys.executable, "-m", "pytest", "-qs", "-p", "no:asyncio"]
        words = subprocess.check_output(command, cwd=folder, text=True).split()
    loaded = int(words[words.index("native:") + 1])
    report.add("native modules in an unrelated pytest run", "pabal", loaded, "0")


def run(runs: int) -> None:
    """Prints the table."""
    report = Report("Waits")
    for _ in range(runs):
        delays(report)
        unrelated_run(report)
    report.print()
