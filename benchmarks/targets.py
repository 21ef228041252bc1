"""Targets of the raw client: brokers or the raw server, with a new topic for each measurement."""

from __future__ import annotations

import itertools
import tempfile
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass
from pathlib import Path

from benchmarks import clusters, raw, servers
from benchmarks.clusters import wait_until
from benchmarks.servers import Server
from benchmarks.wire import Connection
from benchmarks.workload import Workload
from support.server_processes import launcher_of

# Settings of both brokers, so that they free disk space promptly.
CONFIG = {
    "log.segment.delete.delay.ms": "100",
    "log.retention.check.interval.ms": "250",
    "pabal.deleted.topics.retention.ms": "0",
}
# By default, Kafka deletes nothing in its first 30 s, and drops bursts of new connections.
KAFKA_CONFIG = {**CONFIG, "log.initial.task.delay.ms": "0", "socket.listen.backlog.size": "4096"}

_topic_numbers = itertools.count()


@dataclass(frozen=True)
class Topic:
    """A topic that is ready for its workload."""

    name: str
    pids: Sequence[int]  # Of the servers.
    port: Callable[[int, int], int]  # For the number of a client, and a partition.


@dataclass(frozen=True)
class RawServer:
    """The raw server, with a thread on each of these cores."""

    cores: Sequence[int] = raw.CORES
    direct: bool = False  # Whether it writes past the page cache.
    launcher: Sequence[str] = ()

    @contextmanager
    def topic(self, workload: Workload) -> Iterator[Topic]:
        """Runs a server for this workload. Clients are spread evenly over its threads."""
        with raw.running(
            "server",
            self.cores,
            self.launcher,
            directory=tempfile.gettempdir(),
            direct=int(self.direct),
            partitions=workload.partitions,
            replicas=workload.replicas,
            retention_bytes=workload.retention_bytes,
            batch_bytes=len(workload.batch),
            batch_records=workload.batch_records,
        ) as server:
            ports = [int(port) for port in server.receive().split()]
            yield Topic("load", [server.pid], lambda client, _: ports[client % len(ports)])


@dataclass(frozen=True)
class Brokers:
    """The running brokers of one cluster, which were started with `CONFIG`."""

    ports: dict[int, int]  # By broker id.
    pids: Sequence[int]
    log_dirs: Sequence[Path]

    @staticmethod
    def single(server: Server) -> Brokers:
        """The cluster that consists of this server."""
        return Brokers({1: server.port}, [server.pid], [server.log_dir])

    @contextmanager
    def topic(self, workload: Workload, name: str = "") -> Iterator[Topic]:
        """Creates a topic. Afterwards, deletes it and waits until its files are gone."""
        name = name or f"load{next(_topic_numbers)}"
        leaders = self.create(name, workload)
        try:
            yield Topic(name, self.pids, lambda _, partition: self.ports[leaders[partition]])
        finally:
            with Connection(self.ports[leaders[0]]) as connection:
                error = connection.delete_topic(name)
            assert error == 0, f"DeleteTopics answered {error} for {name} in {self.log_dirs[0]}"
            wait_until(
                lambda: not any(any(folder.glob(f"{name}-*")) for folder in self.log_dirs),
                f"the files of the deleted topic {name} still exist",
            )

    def create(self, name: str, workload: Workload) -> dict[int, int]:
        """Returns the leader of each partition, once all of them have accepted a batch."""
        sizes = {
            "retention.bytes": workload.retention_bytes,
            "segment.bytes": workload.segment_bytes or workload.retention_bytes,
            "flush.messages": workload.flush_messages,
        }
        config = {setting: str(size) for setting, size in sizes.items() if size}
        with ExitStack() as stack:
            brokers = {
                broker: stack.enter_context(Connection(port)) for broker, port in self.ports.items()
            }
            first = brokers[min(brokers)]
            error = first.create_topic(name, workload.partitions, config, workload.replicas)
            assert error == 0, f"CreateTopics answered {error}"
            wait_until(
                lambda: first.has_leaders(name, workload.partitions), f"{name} has no leaders"
            )
            leaders = {state.index: state.leader for state in first.partitions(name)}
            # The second round waits for the followers, which the first one has woken all at once.
            for acks, index in itertools.product((1, -1), leaders):
                _retry(brokers[leaders[index]].produce, name, index, workload.batch, acks)
            for group in workload.group_ids:
                _retry(first.find_coordinator, group)
                _retry(first.commit_offset, group, name, 0, 0)
        return leaders


def _retry(request: Callable[..., int], *arguments: object) -> None:
    """Repeats a request until its error code is 0."""
    wait_until(lambda: request(*arguments) == 0, f"{request.__name__} fails for {arguments[0]}")


@dataclass(frozen=True)
class SeparateBrokers:
    """Two brokers that share nothing but the machine, and so show the limit for two shards."""

    first: Brokers
    second: Brokers

    @contextmanager
    def topic(self, workload: Workload) -> Iterator[Topic]:
        """Creates the topic on both. Clients are spread evenly over them."""
        with self.first.topic(workload) as even, self.second.topic(workload, even.name) as odd:
            yield Topic(
                even.name,
                [*even.pids, *odd.pids],
                lambda client, partition: (odd if client % 2 else even).port(client, partition),
            )


Target = RawServer | Brokers | SeparateBrokers


@contextmanager
def started(name: str, replicas: int = 1) -> Iterator[Brokers]:
    """Runs "pabal" or "Kafka", with a broker for each replica."""
    is_kafka = name == "Kafka"
    if replicas == 1:
        with closing(servers.Kafka(KAFKA_CONFIG) if is_kafka else servers.Pabal(CONFIG)) as server:
            yield Brokers.single(server)
    else:
        with closing(clusters.Kafka(KAFKA_CONFIG) if is_kafka else clusters.Pabal(CONFIG)) as three:
            yield Brokers(dict(enumerate(three.ports)), three.pids, three.log_dirs)


@contextmanager
def pinned_pabal(
    cores: Sequence[int],
    *,
    move: bool = True,
    program: Path | None = None,
    arguments: Sequence[str] = (),
) -> Iterator[Brokers]:
    """Runs a server with a shard on each of these cores."""
    config = {
        **CONFIG,
        "pabal.shards": str(len(cores)),
        "pabal.shards.pin": "true",
        "pabal.shards.balance.interval.ms": "0",  # The loads rely on where partitions begin.
        "pabal.shards.move.connections": str(move).lower(),
    }
    launcher = raw.pinned(cores) + launcher_of(program)
    with closing(servers.Pabal(config, launcher, arguments)) as server:
        yield Brokers.single(server)
