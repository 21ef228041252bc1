"""Runs a workload with the raw client, and measures it. A GB is 1e9 bytes of batches as sent."""

from __future__ import annotations

import json
import math
import mmap
import statistics
import tempfile
import time
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path

from benchmarks import raw
from benchmarks.clusters import wait_until
from benchmarks.servers import measured, stolen_seconds
from benchmarks.targets import Target, Topic
from benchmarks.wire import PRODUCE, frame, produce_body
from benchmarks.workload import Workload

CLOSED_LOOP = -1
# A closed loop ends early when the replicas have stored this much. That bounds the disk space, and
# keeps the speed of the disk out of the result.
STORED_LIMIT_BYTES = 1_000_000_000
POLL_SECONDS = 0.1

Figures = dict[str, float]


@dataclass
class Sample:
    """The counts of one interval."""

    seconds: float = 0.0
    produced_bytes: int = 0
    fetched_bytes: int = 0
    fetch_count: int = 0
    server_cpu: float = 0.0
    client_cpu: float = 0.0
    stolen_cpu: float = 0.0  # Taken by the host of a virtual machine.
    latencies: Counter[int] = field(default_factory=Counter)  # Produce requests by nanoseconds.

    def percentile_ms(self, share: float) -> float:
        """The latency that this share of the requests kept; the whole interval if none ended."""
        remaining = math.ceil(share * self.latencies.total())
        for nanoseconds, count in sorted(self.latencies.items()):
            remaining -= count
            if remaining <= 0:
                return nanoseconds / 1e6
        return self.seconds * 1000

    def latency(self) -> Figures:
        """Percentiles in ms."""
        return {f"p{percent}": self.percentile_ms(percent / 100) for percent in (50, 99, 99.9)}

    def throughput(self) -> Figures:
        """Rates per second, and their cost."""
        total_bytes = self.produced_bytes + self.fetched_bytes
        return {
            "requests": self.latencies.total() / self.seconds,
            "produced_mb": self.produced_bytes / self.seconds / 1e6,
            "fetched_mb": self.fetched_bytes / self.seconds / 1e6,
            "cpu_per_gb": self.server_cpu / max(total_bytes, 1) * 1e9,
            "server_cores": self.server_cpu / self.seconds,
            "client_cores": self.client_cpu / self.seconds,
            "stolen_cores": self.stolen_cpu / self.seconds,
        }


def medians(runs: Sequence[Figures]) -> Figures:
    """The median of each figure."""
    return {name: statistics.median(run[name] for run in runs) for name in runs[0]}


def touch_free_memory() -> None:
    """Uses the memory that a closed loop will fill, and frees it again.

    A virtual machine may return free memory to its host. Without this, a run would measure how fast
    the host provides it.
    """
    page_count = 2 * STORED_LIMIT_BYTES // mmap.PAGESIZE
    with mmap.mmap(-1, page_count * mmap.PAGESIZE, mmap.MAP_PRIVATE) as memory:
        with suppress(OSError):  # Huge pages only make this faster.
            memory.madvise(mmap.MADV_HUGEPAGE)
        memory[:: mmap.PAGESIZE] = bytes(page_count)


class Clients:
    """Connected processes of the raw client. They keep their rate between measurements."""

    def __init__(self, topic: Topic, workload: Workload, programs: Sequence[raw.Program]) -> None:
        self.topic = topic
        self._workload = workload
        self._programs = programs
        self._rate = 0

    def await_responses(self, count: int) -> None:
        """Waits for so many responses to produce requests."""
        sample = Sample()

        def have_arrived() -> bool:
            self._collect(sample)
            return sample.latencies.total() >= count

        wait_until(have_arrived, f"the server did not answer {count} requests")

    def pause(self) -> None:
        """Sends no further produce requests until the next measurement."""
        self._rate = 0
        self._collect(Sample())

    def measure(self, seconds: float, rate: int = CLOSED_LOOP) -> Sample:
        """Sends ``rate`` produce requests per second, or as many as the server takes."""
        deadline = time.monotonic() + seconds
        with self.sampling(rate) as sample:
            if rate != CLOSED_LOOP:
                time.sleep(seconds)
            while (remaining := deadline - time.monotonic()) > 0:
                time.sleep(min(remaining, POLL_SECONDS))
                self._collect(sample)
                stored_bytes = sample.produced_bytes * self._workload.replicas
                if stored_bytes >= STORED_LIMIT_BYTES and not self._workload.retention_bytes:
                    break
        return sample

    @contextmanager
    def sampling(self, rate: int = CLOSED_LOOP) -> Iterator[Sample]:
        """Sets the rate, and counts while the block runs."""
        producing = min(len(self._programs), self._workload.producers)
        self._rate = math.ceil(rate / producing) if rate > 0 else rate
        self._collect(Sample())
        sample = Sample()
        pids = [program.pid for program in self._programs]
        stolen_before = stolen_seconds()
        with measured(*self.topic.pids) as server, measured(*pids) as client:
            yield sample
            self._collect(sample)
        sample.stolen_cpu = stolen_seconds() - stolen_before
        sample.seconds, sample.server_cpu, sample.client_cpu = (
            client.seconds,
            server.cpu,
            client.cpu,
        )

    def _collect(self, sample: Sample) -> None:
        for program in self._programs:
            program.send(self._rate)
        for program in self._programs:
            counts = json.loads(program.receive())
            sample.fetched_bytes += counts["fetched_bytes"]
            sample.fetch_count += counts["fetch_count"]
            sample.latencies.update(dict(counts["latencies"]))
        request_bytes = len(self._workload.batch) * self._workload.batches_per_request
        sample.produced_bytes = sample.latencies.total() * request_bytes


def _frames(topic: Topic, workload: Workload) -> Iterator[bytes]:
    """A request for each partition, with further batches for the partitions after it."""
    for first in range(workload.partitions):
        indexes = [
            (first + step) % workload.partitions for step in range(workload.batches_per_request)
        ]
        yield frame(PRODUCE, 7, produce_body(topic.name, indexes, workload.batch, workload.acks))


def _plans(topic: Topic, workload: Workload) -> Iterator[str]:
    """For each producer and reader, its lines of the plan: a connection to each leader."""

    def lines(client: int, role: str, group: str, partitions: Iterable[int]) -> str:
        by_port = defaultdict(list)
        for partition in partitions:
            by_port[topic.port(client, partition)].append(str(partition))
        return "".join(f"{role} {port} {group} {' '.join(led)}\n" for port, led in by_port.items())

    count = workload.partitions
    for client in range(workload.producers):
        if workload.sticky:
            # Even clients take the first half of the partitions; of eight, that is one shard.
            own = client % 2 * (count // 2) + client // 2
            yield lines(client, "produce", "", [own % count])
        else:
            first = client * count // workload.producers
            yield lines(client, "produce", "", [*range(first, count), *range(first)])
    readers = [("tail", group) for group in workload.group_ids + ["-"] * workload.tailing]
    readers += [("catch-up", "-")] * workload.catching_up
    for client, (role, group) in enumerate(readers, workload.producers):
        yield lines(client, role, group, range(count))


@contextmanager
def connected(topic: Topic, workload: Workload, cores: Sequence[int] = ()) -> Iterator[Clients]:
    """Connects the clients: one process on each of ``cores``, or else one that is not pinned."""
    affinities: list[Sequence[int]] = [(core,) for core in cores] or [raw.CORES]
    plans = list(_plans(topic, workload))
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="pabal-load-")))
        size = (folder / "frames").write_bytes(b"".join(_frames(topic, workload)))
        programs = []
        for index, affinity in enumerate(affinities):
            plan = folder / f"plan-{index}"
            plan.write_text("".join(plans[index :: len(affinities)]))
            program = raw.running(
                "client",
                affinity,
                plan=plan,
                topic=topic.name,
                frames=folder / "frames",
                frame_bytes=size // workload.partitions,
                in_flight=workload.in_flight,
                batch_bytes=len(workload.batch),
                batch_records=workload.batch_records,
            )
            programs.append(stack.enter_context(program))
        clients = Clients(topic, workload, programs)
        # Each producing connection starts with one request, which shows that it is being served.
        clients.await_responses(sum(plan.count("\n") for plan in plans[: workload.producers]))
        yield clients


@contextmanager
def loading(target: Target, workload: Workload, cores: Sequence[int] = ()) -> Iterator[Clients]:
    """Connects the clients to a new topic, which is deleted afterwards."""
    with target.topic(workload) as topic, connected(topic, workload, cores) as clients:
        yield clients
