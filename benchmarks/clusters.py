"""Clusters of three processes, of pabal and of Kafka, with a common interface."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Protocol

import pabal
from benchmarks.servers import makers
from support.kafka import FULL_SPEED, KafkaNode, KafkaReference, free_ports

BROKERS = 3
PATIENCE = 120.0


class Cluster(Protocol):
    """Three running brokers, with ids from 0."""

    @property
    def name(self) -> str: ...
    @property
    def bootstrap_servers(self) -> str: ...
    @property
    def ports(self) -> list[int]: ...
    @property
    def pids(self) -> list[int]: ...
    def kill(self, broker: int) -> None: ...
    def stop(self, broker: int) -> None: ...
    def start(self, broker: int) -> None: ...
    def controller(self) -> int: ...
    def close(self) -> None: ...


class Pabal:
    """Three ``pabal-server`` processes with one shard each, the default of `pabal.Cluster`."""

    name = "pabal"

    def __init__(
        self, config: Mapping[str, str] | None = None, *, like_kafka: bool = False
    ) -> None:
        self._cluster = pabal.Cluster(
            brokers=BROKERS, isolation="process", config=config, like_kafka=like_kafka
        )

    @property
    def bootstrap_servers(self) -> str:
        return self._cluster.bootstrap_servers

    @property
    def ports(self) -> list[int]:
        addresses = self._cluster.bootstrap_servers.split(",")
        return [int(address.rpartition(":")[2]) for address in addresses]

    @property
    def pids(self) -> list[int]:
        return [broker.pid for broker in self._cluster.brokers if broker.is_running]

    @property
    def log_dirs(self) -> list[Path]:
        return [broker.directory for broker in self._cluster.brokers]

    def kill(self, broker: int) -> None:
        self._cluster.broker(broker).kill()

    def stop(self, broker: int) -> None:
        self._cluster.broker(broker).stop()

    def start(self, broker: int) -> None:
        self._cluster.broker(broker).start()

    def controller(self) -> int:
        return self._cluster.controller().id

    def close(self) -> None:
        # A clean shutdown would sync every partition.
        for broker in self._cluster.brokers:
            if broker.is_running:
                broker.kill()
        self._cluster.close()


class Kafka:
    """Three Apache Kafka processes in combined mode, with Kafka's default settings."""

    name = "kafka"

    def __init__(
        self, config: Mapping[str, str] | None = None, java_options: Sequence[str] = FULL_SPEED
    ) -> None:
        self._config = config or {}
        self._kafka = KafkaReference(java_options)
        ports = free_ports(2 * BROKERS)
        self._ports, controllers = ports[:BROKERS], ports[BROKERS:]
        voters = ",".join(f"{index}@127.0.0.1:{port}" for index, port in enumerate(controllers))
        self._nodes: list[KafkaNode] = []
        try:
            for index in range(BROKERS):
                self._start(index, controllers[index], voters)
            for port, node in zip(self._ports, self._nodes, strict=True):
                node.wait(port, PATIENCE)
        except BaseException:
            self.close()
            raise

    def _start(self, index: int, controller_port: int, voters: str) -> None:
        properties = {
            "process.roles": "broker,controller",
            "node.id": str(index),
            "listeners": f"PLAINTEXT://127.0.0.1:{self._ports[index]},"
            f"CONTROLLER://127.0.0.1:{controller_port}",
            "controller.listener.names": "CONTROLLER",
            "controller.quorum.voters": voters,
            "min.insync.replicas": "2",
            **self._config,
        }
        self._nodes.append(KafkaNode(self._kafka, properties))

    @property
    def bootstrap_servers(self) -> str:
        return ",".join(f"127.0.0.1:{port}" for port in self._ports)

    @property
    def ports(self) -> list[int]:
        return self._ports

    @property
    def pids(self) -> list[int]:
        return [node.pid for node in self._nodes if node.is_running]

    @property
    def log_dirs(self) -> list[Path]:
        return [node.log_dir for node in self._nodes]

    def kill(self, broker: int) -> None:
        self._nodes[broker].kill()

    def stop(self, broker: int) -> None:
        self._nodes[broker].stop()

    def start(self, broker: int) -> None:
        self._nodes[broker].start()
        self._nodes[broker].wait(self._ports[broker], PATIENCE)

    def controller(self) -> int:
        described = self._kafka.tool(
            "org.apache.kafka.tools.MetadataQuorumCommand",
            *("--bootstrap-server", self.bootstrap_servers, "describe", "--status"),
        )
        for line in described.stdout.splitlines():
            name, _, value = line.partition(":")
            if name == "LeaderId":
                return int(value)
        raise RuntimeError(f"found no leader in: {described.stdout}{described.stderr}")

    def close(self) -> None:
        for node in self._nodes:
            node.close()


def cluster_makers(*, kafka: bool = True) -> list[Callable[..., Cluster]]:
    """Functions that create each cluster: Kafka's first, if it is wanted and available."""
    return [Kafka, Pabal] if len(makers(kafka=kafka)) == 2 else [Pabal]


def create_topic(
    servers: str, name: str, partitions: int, config: Mapping[str, str] | None = None
) -> None:
    """Creates a topic with a replica on every broker and min.insync.replicas=2."""
    from confluent_kafka.admin import AdminClient, NewTopic

    admin = AdminClient({"bootstrap.servers": servers})
    config = {"min.insync.replicas": "2", **(config or {})}
    topic = NewTopic(name, partitions, BROKERS, config=config)
    admin.create_topics([topic])[name].result(PATIENCE)


def wait_until(holds: Callable[[], bool], what: str) -> None:
    """Polls until a condition holds."""
    deadline = time.monotonic() + PATIENCE
    while not holds():
        if time.monotonic() > deadline:
            raise TimeoutError(what)
        time.sleep(0.01)
