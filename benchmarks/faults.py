"""What faults cost: setting one, a whole search, a connection, and a produce request beside them.

The requests are small, so that the hook weighs most, and come from a client on the
server's core. The servers take turns, and each figure is divided by that of the same turn.
"""

import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from xml.etree import ElementTree

import pabal
from benchmarks.load import Clients, loading
from benchmarks.raw import CORES
from benchmarks.report import Report
from benchmarks.request_cost import WORKLOADS
from benchmarks.targets import Brokers, pinned_pabal
from benchmarks.workload import Workload
from pabal.cluster._cluster import parts_of

EXAMPLES = Path(__file__).parents[1] / "docs" / "examples" / "bugs"
PLANTED = Path(__file__).parents[1] / "tests" / "python" / "cluster" / "faults" / "planted"
SERVICES = {
    "copies four records": "[commit_before_delivery-",
    "copies six of two partitions": "delivery_error_only_logged",
    "adds these up": "cache_kept_for_a_lost_partition",
}
# Many short turns, because the speed of a shared machine changes by more than the hook costs.
TURNS, WARM_UP_TURNS, TURN_SECONDS = 40, 4, 0.03
# For each line of its input, it connects twenty times.
CONNECTING = """
import sys, pabal
for servers, work in map(str.split, sys.stdin):
    for _ in range(20):
        with pabal.Producer(servers, linger_ms=0) as producer:
            if producer.partitions_for("orders") and work == "writes":
                producer.send("orders", b"tea")
    print(flush=True)
"""
NEIGHBOUR = """
import resource, socket, sys
resource.setrlimit(resource.RLIMIT_NOFILE, (6000, 6000))
server = socket.create_server(("127.0.0.1", 0))
for sockets in map(int, sys.stdin):
    kept = [(socket.create_connection(server.getsockname()), server.accept())
            for _ in range(sockets // 2)]
    print(flush=True)
"""


def setting(report: Report) -> None:
    """Measures a block that is empty, on three brokers."""
    for isolation in ("thread", "process"):
        with pabal.Cluster(3, isolation=isolation) as cluster:
            taken = []
            for _ in range(1000):
                began = time.perf_counter()
                cluster.fail("Produce", topic="orders", error="NotEnoughReplicas").end()
                taken.append((time.perf_counter() - began) * 1000)
        report.add(f"set and end a fault, {isolation}, ms", "pabal", statistics.mean(taken), "≤ 1")


@contextmanager
def child(script: str) -> Iterator[Callable[[object], float]]:
    """Yields a function that gives a script a line, and returns this process's time meanwhile."""
    pipe = subprocess.PIPE
    with subprocess.Popen(
        [sys.executable, "-c", script], stdin=pipe, stdout=pipe, text=True
    ) as run:

        def ask(line: object) -> float:
            began = time.process_time()
            print(line, file=run.stdin, flush=True)
            if not (run.stdout and run.stdout.readline()):
                raise RuntimeError("the child has ended")
            return time.process_time() - began

        yield ask


def connecting(report: Report) -> None:
    """Compares a broker that identifies its clients, as under pytest, with one that does not."""
    with ExitStack() as stack:
        plain, watched = (stack.enter_context(pabal.Cluster()) for _ in range(2))
        parts_of(watched).fault_table.file.identify_processes()
        connect, open_sockets = map(stack.enter_context, (child(CONNECTING), child(NEIGHBOUR)))
        for sockets in (0, 5000):
            open_sockets(sockets)
            for work in ("asks", "writes"):
                ratio = statistics.median(
                    connect(f"{watched.bootstrap_servers} {work}")
                    / connect(f"{plain.bootstrap_servers} {work}")
                    for _ in range(15)
                )
                name = f"a client that {work} once, beside {sockets} sockets: plugin ÷ without"
                report.add(name, "pabal", ratio, "≤ 1.5")


def search_seconds(folder: Path, name: str) -> float:
    """The elapsed time of the search of a corrected application: its rounds mostly wait."""
    with tempfile.NamedTemporaryFile() as results:
        options = ["-k", f"{name} and corrected", f"--junitxml={results.name}"]
        command = [sys.executable, "-m", "pytest", "-p", "no:cacheprovider", *options]
        environment = {**os.environ, "PYTHONDONTWRITEBYTECODE": "1"}
        subprocess.run(command, cwd=folder, env=environment, capture_output=True, check=True)
        return float(ElementTree.parse(results.name).getroot()[0].attrib["time"])


def searching(report: Report) -> None:
    """Measures the applications of the manual, and services in child processes."""
    for name in ("payment", "order", "sale"):
        report.add(f"twenty rounds, {name}s, s", "pabal", search_seconds(EXAMPLES, name), "≤ 40")
    for work, name in SERVICES.items():
        seconds = search_seconds(PLANTED, name)
        report.add(f"default search, a service that {work}, s", "pabal", seconds, "≤ 60")


def microseconds(clients: Clients) -> float:
    """The server's processor time for a request, during one turn."""
    while not (figures := clients.measure(TURN_SECONDS).throughput())["requests"]:
        continue  # The machine has stalled.
    clients.pause()
    return figures["server_cores"] * 1e6 / figures["requests"]


def turns(first: Brokers, second: Brokers, workload: Workload) -> list[tuple[float, float]]:
    """The microseconds of both servers in each turn, after some turns that warm them up."""
    with loading(first, workload, CORES[:1]) as one, loading(second, workload, CORES[:1]) as other:
        pairs = [(microseconds(one), microseconds(other)) for _ in range(WARM_UP_TURNS + TURNS)]
    return pairs[WARM_UP_TURNS:]


def requests(report: Report) -> None:
    """Compares a server that accepts faults, and so logs requests, with one that does not."""
    with ExitStack() as stack:
        file = stack.enter_context(tempfile.NamedTemporaryFile())
        plain = stack.enter_context(pinned_pabal(CORES[:1]))
        hooked = stack.enter_context(pinned_pabal(CORES[:1], arguments=[f"--faults={file.name}"]))
        for name in ("one record", "one record, 64 in flight", "16 KB batch"):
            for without, logged in turns(plain, hooked, WORKLOADS[name]):
                report.add(f"{name}: µs without --faults", "pabal", without)
                report.add(
                    f"{name}: % more with --faults", "pabal", (logged / without - 1) * 100, "≤ 3"
                )


def run(runs: int) -> None:
    """Prints the table."""
    report = Report("Faults")
    for _ in range(runs):
        setting(report)
        connecting(report)
        searching(report)
        requests(report)
    report.print()
