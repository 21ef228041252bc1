"""What a request costs: its counts, and its time by perf's samples of the server's call stacks."""

from __future__ import annotations

import re
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

from benchmarks import request_counts, request_instructions
from benchmarks.load import Figures, loading, medians
from benchmarks.options import Options
from benchmarks.plots import stacks
from benchmarks.raw import CORES
from benchmarks.report import progress, table
from benchmarks.targets import RawServer, Target, pinned_pabal
from benchmarks.workload import Workload

Table = dict[str, dict[str, Figures]]

BATCH = Workload(record_bytes=100, producers=1, partitions=1, in_flight=1)
WORKLOADS = {
    "one record": replace(BATCH, batch_bytes=0),
    "one record, 64 in flight": replace(BATCH, batch_bytes=0, in_flight=64),
    "16 KB batch": BATCH,
    "16 KB zstd batch": replace(BATCH, codec="zstd"),
}
# A sample belongs to the first stage whose pattern occurs in its call stack.
STAGES = {
    "wait for events": (r"sys_epoll", "epoll, and switching to and from the server's thread"),
    "read the request": (r"sys_recv|sock_read_iter", "copying from the socket"),
    "send the response": (r"sys_send|sock_write_iter", "TCP, including delivery on loopback"),
    "append to the log": (r"sys_p?write", "the file system, and copying into the page cache"),
    "other kernel work": (r"kernel\.kallsyms", "entering system calls, page faults, interrupts"),
    "decompress": (r"libzstd|liblz4", "needed to check the records"),
    "C and C++ libraries": (r"libc\.so|libstdc|vdso", "memory, clocks, system call wrappers"),
    "server's own code": (r"", "decoding, checksum, checking records, index, encoding"),
}
SERVER, CLIENT, REST = "server", "client", "rest"
MEANINGS = {
    **{stage: meaning for stage, (_, meaning) in STAGES.items()},
    SERVER: "not divided, because perf could not sample the kernel",
    CLIENT: "sending the request, including delivery; reading the response",
    REST: "other processes, idle time",
}


def sample_stacks(pid: int, seconds: float) -> list[str]:
    """Returns samples of a process: the kernel's call stack, or the function in user space."""
    with tempfile.TemporaryDirectory(prefix="pabal-perf-") as folder:
        record = f"perf record -N -e cpu-clock -F 5000 -g -o data -p {pid} -- sleep {seconds}"
        for command in (record, "perf script -i data -F ip,sym,dso"):
            done = subprocess.run(
                command.split(), cwd=folder, capture_output=True, text=True, check=True
            )
    samples = (sample.strip() for sample in done.stdout.split("\n\n"))
    # Without frame pointers, the callers in user space are arbitrary.
    return [text if "kallsyms" in text else text.splitlines()[0] for text in samples if text]


def stage_shares(samples: list[str]) -> Figures:
    """The share of the samples in each stage; undivided if they do not cover the kernel."""
    if not any("sys_" in sample for sample in samples):
        return {SERVER: 1.0}
    counts = Counter(
        next(stage for stage, (pattern, _) in STAGES.items() if re.search(pattern, sample))
        for sample in samples
    )
    return {stage: counts[stage] / len(samples) for stage in STAGES}


def microseconds(target: Target, workload: Workload, seconds: float, runs: int) -> Figures:
    """The time of each stage per request. Totals are measured without perf, which costs time."""
    measured = []
    for _ in range(runs):
        with loading(target, workload, CORES[:1]) as clients:
            clients.measure(seconds / 4)
            measured.append(clients.measure(seconds).throughput())
    with loading(target, workload, CORES[:1]) as clients, clients.sampling():
        try:
            samples = sample_stacks(clients.topic.pids[0], min(seconds, 1))
        except (FileNotFoundError, subprocess.CalledProcessError) as error:
            print(f"THE SERVER'S TIME IS NOT DIVIDED: {error}", file=sys.stderr)
            samples = []
    figures = medians(measured)
    cores = {
        stage: share * figures["server_cores"] for stage, share in stage_shares(samples).items()
    }
    cores[CLIENT] = figures["client_cores"]
    cores[REST] = max(0.0, 1 - sum(cores.values()))
    return {stage: share * 1e6 / figures["requests"] for stage, share in cores.items()}


def measure_times(options: Options) -> Table:
    """Returns microseconds by workload, server and stage."""
    with pinned_pabal(CORES[:1]) as pabal:
        targets: dict[str, Target] = {"pabal": pabal, "raw": RawServer(CORES[:1])}
        return {
            name: {
                server: microseconds(target, WORKLOADS[name], options.seconds or 0.5, options.runs)
                for server, target in targets.items()
            }
            for name in progress("request_cost", WORKLOADS)
        }


def measure(options: Options) -> Iterator[dict[str, Any]]:
    """Yields the counts, and the times unless ``--cell`` selects some of the counts."""
    cells = options.select([*request_counts.LOADS, *request_instructions.ROWS])
    yield {
        "counts": request_counts.measure(options, cells),
        "instructions": request_instructions.measure(options, cells),
        "times": {} if options.cells else measure_times(options),
    }


def describe(results: dict[str, Any], folder: Path) -> Iterator[str]:
    """Yields the paragraphs of the page."""
    if results["counts"]:
        yield from request_counts.describe(results["counts"])
    if results.get("instructions"):
        yield from request_instructions.describe(results["instructions"])
    if results["times"]:
        yield from describe_times(results["times"], folder)


def describe_times(results: Table, folder: Path) -> Iterator[str]:
    """Yields the paragraphs on the stages of a produce request."""
    yield "## Where the time of a produce request goes"
    yield (
        "One connection writes 100 B records to one partition. The client and one shard are pinned "
        "to the same core, so the stages add up to the time per request; with one request in "
        "flight, that is the round trip. The server's CPU time is divided by samples of `perf`. "
        "Entries are **pabal's µs (the raw server's µs)**."
    )
    yield stacks(folder / "request_cost.svg", "µs per request", results)
    pairs = [(servers["pabal"], servers["raw"]) for servers in results.values()]
    rows = [
        [
            stage,
            *(f"{pabal.get(stage, 0):.2f} ({raw.get(stage, 0):.2f})" for pabal, raw in pairs),
            meaning,
        ]
        for stage, meaning in MEANINGS.items()
        if any(stage in pabal for pabal, _ in pairs)
    ]
    totals = (f"{sum(pabal.values()):.2f} ({sum(raw.values()):.2f})" for pabal, raw in pairs)
    yield table(["stage", *results, "what it is"], [*rows, ["**total**", *totals, ""]])
