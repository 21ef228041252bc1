"""A steady trickle of records through one cluster, and what it costs the brokers and clients."""

import sys
import tempfile
from collections.abc import Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from uuid import uuid4

import pabal
from benchmarks import raw
from benchmarks.clusters import BROKERS, PATIENCE, wait_until
from benchmarks.latency import java_command
from benchmarks.request_counts import ALLOCATIONS, WAKE_UPS, AllocationCounter, wake_ups
from benchmarks.servers import cpu_seconds
from benchmarks.summary.turns import Run, charged

BUSY_PARTITIONS = 12
RECORDS = 2500  # A run of five seconds includes one automatic commit of each group.
CONSUMERS = ("pabal", "librdkafka", "Java")
WRITERS = ("producer", "transactions")  # These run without readers.
MICROSECONDS = "µs"


@dataclass(frozen=True)
class Shape:
    """What exists beside the busy partitions."""

    partitions: int = BUSY_PARTITIONS  # Of all topics together.
    topics: int = 1
    groups: int = 3  # Each has one member, which reads all partitions.
    idle_members: int = 0  # Of a further group. Each waits at an empty partition.
    rate: int = 500  # Records per second.
    shards: int = 1  # Of each broker of pabal.


@dataclass(frozen=True)
class Processes:
    """Processes whose work is added up."""

    pids: Sequence[int]
    counters: Sequence[AllocationCounter] = ()

    def totals(self) -> dict[str, float]:
        """Returns their work since they started."""
        totals = {
            MICROSECONDS: sum(map(cpu_seconds, self.pids)) * 1e6,
            WAKE_UPS: sum(map(wake_ups, self.pids)),
        }
        if self.counters:
            totals[ALLOCATIONS] = sum(counter.total() for counter in self.counters)
        return totals


class Topics:
    """The topics of a shape, which the clients of several cells use one after the other."""

    def __init__(self, servers: str, brokers: Processes, shape: Shape) -> None:
        self.servers, self.brokers, self.shape = servers, brokers, shape
        self.record_count = 0
        self._created: list[str] = []
        self.names = self.create(shape.topics, shape.partitions // shape.topics)

    def create(self, count: int, partitions: int) -> list[str]:
        """Creates topics, and returns their names."""
        names = [f"quiet-{uuid4().hex[:12]}" for _ in range(count)]
        with pabal.Admin(self.servers) as admin:
            for name in names:
                admin.create_topic(name, partitions, BROKERS, timeout=PATIENCE)
        self._created += names
        return names

    def delete(self) -> None:
        """Deletes all topics that were created."""
        with pabal.Admin(self.servers) as admin:
            for name in self._created:
                admin.delete_topic(name, timeout=PATIENCE)


class Traffic:
    """A writer that has written to each partition, and readers that have read everything."""

    def __init__(self, stack: ExitStack, topics: Topics, client: str) -> None:
        self._stack, self._topics, shape = stack, topics, topics.shape
        self._processes = {"brokers": topics.brokers}
        (self._idle_topic,) = topics.create(1, max(shape.idle_members, 1))
        self._writer = self._start("writer", client if client in WRITERS else "producer")
        self._write(shape.partitions, 0, shape.partitions)
        self._readers = None if client in WRITERS else self._start("readers", client)
        self._read(topics.record_count)
        if shape.idle_members:
            wait_until(self._have_idle_members_joined, "the idle members have not joined")

    def measure(self, count: int) -> Run:
        """Sends records at the shape's rate. The cost and the details are for one record."""
        before = self._totals()
        with charged(*self._topics.brokers.pids) as run:
            self._write(count, self._topics.shape.rate, BUSY_PARTITIONS)
            run.p50, run.p99 = self._read(count)
        run.cost = run.cpu_seconds / count * 1e6
        run.details = {name: (now - before[name]) / count for name, now in self._totals().items()}
        return run

    def _start(self, role: str, client: str) -> raw.Program:
        topics, sources, counters = self._topics, Path(__file__).parent, []
        if client == "Java":
            command = java_command(sources / "Readers.java")
        else:
            counters.append(counter := AllocationCounter(self._stack))
            # A killed stream program leaves its temporary files behind.
            folder = self._stack.enter_context(tempfile.TemporaryDirectory())
            command = ["env", f"TMPDIR={folder}", *counter.launcher, sys.executable]
            command += [str(sources / "programs.py"), client]
        command += [topics.servers, str(topics.shape.groups), str(topics.shape.idle_members)]
        command += [self._idle_topic, *topics.names]
        program = self._stack.enter_context(raw.started(command, shows_errors=True))
        self._processes[role] = Processes([program.pid], counters)
        return program

    def _have_idle_members_joined(self) -> bool:
        with pabal.Admin(self._topics.servers) as admin:
            members = admin.describe_group(self._idle_topic).members
        return sum(bool(member.assignment) for member in members) == self._topics.shape.idle_members

    def _write(self, count: int, rate: int, partitions: int) -> None:
        self._writer.send(f"{count} {rate} {partitions}")
        self._writer.receive()
        self._topics.record_count += count

    def _read(self, count: int) -> list[float]:
        if not self._readers:
            return [0, 0]
        self._readers.send(count)
        return [float(word) for word in self._readers.receive().split()]

    def _totals(self) -> dict[str, float]:
        return {
            f"{role}: {name}": total
            for role, processes in self._processes.items()
            for name, total in processes.totals().items()
        }
