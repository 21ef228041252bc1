"""Time to the first acknowledgement, memory and CPU time of an idle broker, duration of a command.

The time to the first acknowledgement includes formatting, starting, creating a topic and producing
one record with a raw client. pabal is measured as a server process with one shard per core, from
its exec, and inside this process with one shard, from the ``Cluster()`` call.

Short scripts and commands are measured as whole processes, beside scripts with confluent-kafka.
"""

from __future__ import annotations

import gc
import os
import resource
import statistics
import subprocess
import sys
import sysconfig
import time
from concurrent.futures import ProcessPoolExecutor
from multiprocessing import get_context
from pathlib import Path

import pabal
from benchmarks.report import Report
from benchmarks.servers import Make, cpu_seconds, makers, resident_bytes
from benchmarks.wire import Connection, record_batch

IDLE_SECONDS = 10.0
BATCH = record_batch(1, b"x" * 100)
FIRST_EXAMPLE = """
import pabal
with pabal.Cluster(brokers=3) as cluster:
    orders = cluster.create_topic("orders", partitions=6)
    orders.write([{"guest": "ann", "cups": 2}], key="guest")
    print(orders.tail(5))
"""


def first_acknowledgement(port: int) -> None:
    """Creates a topic with one partition and produces a record."""
    with Connection(port) as connection:
        error = connection.create_topic("first", 1)
        assert error == 0, f"CreateTopics answered {error}"
        while (error := connection.produce("first", 0, BATCH)) != 0:
            assert error in (3, 5, 6), f"Produce answered {error}"


def server(report: Report, make: Make) -> None:
    """Measures one broker process, starting with its exec."""
    began = time.perf_counter()
    broker = make(None)
    try:
        first_acknowledgement(broker.port)
        report.add(
            "process: start to first ack, ms",
            broker.name,
            (time.perf_counter() - began) * 1000,
            "≤ 60",
        )
        report.add("process: resident, MB", broker.name, resident_bytes(broker.pid) / 1e6)
        time.sleep(1)
        before = cpu_seconds(broker.pid)
        time.sleep(IDLE_SECONDS)
        idle = (cpu_seconds(broker.pid) - before) / IDLE_SECONDS * 100
        report.add("process: idle CPU, % of a core", broker.name, idle, "≤ 0.1")
    finally:
        broker.close()


def embedded() -> tuple[float, float]:
    """Measures one broker in this process: ms to the first acknowledgement, and MB of memory."""
    gc.collect()
    before = resident_bytes(os.getpid())
    began = time.perf_counter()
    with pabal.Cluster(brokers=1) as cluster:
        first_acknowledgement(int(cluster.bootstrap_servers.rsplit(":", 1)[1]))
        milliseconds = (time.perf_counter() - began) * 1000
        time.sleep(1)
        return milliseconds, (resident_bytes(os.getpid()) - before) / 1e6


def topic_list(report: Report) -> None:
    """Measures the command ``pabal topic list``, including the start of the interpreter."""
    program = Path(sysconfig.get_path("scripts")) / "pabal"
    with pabal.Cluster(brokers=1) as cluster:
        began = time.perf_counter()
        subprocess.run(
            [program, "topic", "list", "--bootstrap-server", cluster.bootstrap_servers], check=True
        )
        report.add("pabal topic list, ms", "pabal", (time.perf_counter() - began) * 1000, "≤ 150")


def processor_seconds(command: list[str]) -> float:
    """Runs a command with one line of input, and with cached bytecode as after an installation."""
    environment = os.environ | {"PYTHONDONTWRITEBYTECODE": ""}
    before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
    subprocess.run(command, input=b"one\n", env=environment, capture_output=True, check=True)
    return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before


def short_scripts(report: Report) -> None:
    """Measures whole processes, in turns with a script that uses confluent-kafka."""
    python = [sys.executable, "-c"]
    program = str(Path(sysconfig.get_path("scripts")) / "pabal")
    with pabal.Cluster(isolation="process") as cluster:
        cluster.create_topic("a").write(["one"])
        address = cluster.bootstrap_servers
        bare = "import confluent_kafka as kafka"
        client = f"{bare}; p = kafka.Producer({{'bootstrap.servers': '{address}'}})"
        rows = {
            "an empty cluster": ([*python, "import pabal; pabal.Cluster().close()"], bare, 1.2),
            "the first example": ([*python, FIRST_EXAMPLE], bare, 2.5),
            "pabal topic list": (
                [program, "topic", "list", "-b", address],
                f"{client}; print(p.list_topics())",
                0.75,
            ),
            "pabal produce": (
                [program, "produce", "a", "-b", address],
                f"{client}; p.produce('a', 'one'); p.flush()",
                1.1,
            ),
        }
        for name, (ours, theirs, aim) in rows.items():
            turns = [
                processor_seconds(ours) / processor_seconds([*python, theirs]) for _ in range(5)
            ]
            ratio = statistics.median(turns)
            report.add(f"{name}: CPU time to confluent-kafka's", "pabal", ratio, f"≤ {aim}")


def run(runs: int) -> None:
    """Prints the table."""
    report = Report("Start, memory, idle")
    for _ in range(runs):
        # Each run needs a new interpreter, because a second start reuses memory of the first one.
        with ProcessPoolExecutor(1, mp_context=get_context("spawn")) as interpreter:
            milliseconds, megabytes = interpreter.submit(embedded).result()
        report.add("in process: start to first ack, ms", "pabal", milliseconds, "≤ 25")
        report.add("in process: resident over the interpreter, MB", "pabal", megabytes, "≤ 15")
        topic_list(report)
        short_scripts(report)
        for make in makers():
            server(report, make)
    report.print()
