"""What a server does for one request, in counts that depend little on the machine's noise."""

import re
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from dataclasses import replace
from pathlib import Path

from benchmarks import raw, servers
from benchmarks.durability import counters
from benchmarks.load import CLOSED_LOOP, Clients, Figures, loading
from benchmarks.matrix import LOAD_CORES, MAIN_CELLS, ONE_RECORD, RATE
from benchmarks.options import Options
from benchmarks.report import progress, table
from benchmarks.targets import CONFIG, Brokers, RawServer, Target
from benchmarks.workload import Workload
from support.kafka import free_ports
from support.server_processes import launcher_of

SINGLE = replace(ONE_RECORD, producers=1, partitions=1)
# Each load with its Produce requests per second.
LOADS = {
    **{
        f"Produce, {cell}": (MAIN_CELLS[cell], CLOSED_LOOP)
        for cell in ("base", "1 partition", "50 connections", "5,000 connections", "lz4")
    },
    "Fetch, 1 partition": (replace(SINGLE, catching_up=1), 0),
    "Fetch, 10 partitions": (replace(SINGLE, catching_up=1, partitions=10), 0),
    "Produce and the Fetch that waits for it": (replace(SINGLE, tailing=1), RATE),
}
COUNTS = ALLOCATIONS, CALLS, WAKE_UPS, MESSAGES = (
    "allocations",
    "system calls",
    "wake-ups",
    "messages between shards",
)


def wake_ups(pid: int) -> int:
    """How often the threads of a process have slept."""
    total = 0
    for status in Path(f"/proc/{pid}/task").glob("*/status"):
        with suppress(FileNotFoundError, ProcessLookupError):  # The thread has ended.
            total += int(re.findall(r"\nvoluntary_ctxt_switches:\s*(\d+)", status.read_text())[0])
    return total


@contextmanager
def counting_system_calls(pid: int, counts: Figures) -> Iterator[None]:
    """Adds the system calls during the block to ``counts``, if perf may trace the kernel."""
    command = f"perf stat -x, -e raw_syscalls:sys_enter -p {pid} -- sh -c 'echo; cat'"
    pipe = subprocess.PIPE
    with subprocess.Popen(
        ["sh", "-c", command], stdin=pipe, stdout=pipe, stderr=pipe, text=True
    ) as perf:
        assert perf.stdout
        perf.stdout.readline()  # It counts from here until its input ends.
        yield
        _, report = perf.communicate()
    if found := re.search(r"^(\d+),", report, re.MULTILINE):
        counts[CALLS] = int(found[1])
    else:
        print(f"SYSTEM CALLS ARE NOT COUNTED: {report}", file=sys.stderr)


class AllocationCounter:
    """The allocations of the process whose command begins with `launcher`."""

    def __init__(self, stack: ExitStack) -> None:
        self._file = Path(stack.enter_context(tempfile.TemporaryDirectory()), "count")
        self._file.write_bytes(bytes(8))
        library = raw.compiled("count_allocations")
        self.launcher = ["env", f"LD_PRELOAD={library}", f"ALLOCATION_COUNT={self._file}"]

    def total(self) -> int:
        """Returns their number so far."""
        return int.from_bytes(self._file.read_bytes(), sys.byteorder)


class CountedServer:
    """The raw server, or else a ``pabal-server``, with the means to count its work."""

    def __init__(self, stack: ExitStack, *, is_raw: bool, program: Path | None = None) -> None:
        self._allocations = AllocationCounter(stack)
        launcher = self._allocations.launcher
        self._metrics_port = 0
        self._target: Target = RawServer(launcher=launcher)
        if not is_raw:
            (self._metrics_port,) = free_ports(1)
            config = {**CONFIG, "pabal.metrics.listener": f"127.0.0.1:{self._metrics_port}"}
            server = servers.Pabal(config, launcher + launcher_of(program))
            self._target = Brokers.single(stack.enter_context(closing(server)))

    def per_request(self, workload: Workload, rate: int, seconds: float) -> Figures:
        """The counts for each Produce request; at a rate of 0, for each Fetch."""
        counts: Figures = {}
        with loading(self._target, workload, LOAD_CORES) as clients:
            (pid,) = clients.topic.pids
            clients.measure(seconds, rate)
            with counting_system_calls(pid, counts):
                before = self._totals(pid)
                sample = clients.measure(seconds, rate)
                counts |= {name: total - before[name] for name, total in self._totals(pid).items()}
            requests = sample.latencies.total() if rate else sample.fetch_count
            counts = {name: count / max(requests, 1) for name, count in counts.items()}
            return {**counts, MESSAGES: self._messages_per_request(clients, rate, seconds / 4)}

    def _totals(self, pid: int) -> Figures:
        return {ALLOCATIONS: self._allocations.total(), WAKE_UPS: wake_ups(pid)}

    def _messages_per_request(self, clients: Clients, rate: int, seconds: float) -> float:
        """Has a run of its own, because answering for the metrics would add to the other counts."""
        if not self._metrics_port:
            return 0
        before = Counter(counters(self._metrics_port))
        clients.measure(seconds, rate)
        added = Counter(counters(self._metrics_port)) - before
        return added["pabal_shard_messages_total"] / max(added["pabal_requests_total"], 1)


def measure(options: Options, cells: list[str]) -> dict[str, dict[str, Figures]]:
    """Returns the counts of those cells that are in `LOADS`, by load and server."""
    loads = [cell for cell in cells if cell in LOADS]
    with ExitStack() as stack:
        counted = {"pabal": CountedServer(stack, is_raw=False)}
        if options.baseline:
            counted["the baseline"] = CountedServer(stack, is_raw=False, program=options.baseline)
        counted["the raw server"] = CountedServer(stack, is_raw=True)
        return {
            load: {
                name: server.per_request(*LOADS[load], options.seconds or 0.5)
                for name, server in counted.items()
            }
            for load in progress("request_cost, counts", loads)
        }


def describe(results: dict[str, dict[str, Figures]]) -> Iterator[str]:
    """Yields the paragraphs of the page."""

    def entry(count: str, by_server: dict[str, Figures]) -> str:
        return " / ".join(
            f"{counts[count]:.2f}" if count in counts else "-" for counts in by_server.values()
        )

    yield "## What one request takes"
    yield (
        "The Produce loads are cells of the matrix. A Fetch has no session, and reads a few small "
        "batches. Allocations are calls of `malloc` and `calloc`, and a request for another shard "
        "takes two messages; in the last row, these are averaged over both requests. "
        f"Entries are those of **{' / '.join(next(iter(results.values())))}**."
    )
    yield table(
        ["request", *COUNTS],
        ([load, *(entry(count, results[load]) for count in COUNTS)] for load in results),
    )
