"""A broker of an old release of Apache Kafka, with its ZooKeeper, on loopback ports.

``$PABAL_OLD_KAFKA`` names another release between 2.4 and 3.9.
"""

from __future__ import annotations

import contextlib
import os
import shutil
import subprocess
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path

from support.kafka import (
    QUICK_START,
    SMALL_BROKER,
    KafkaMissing,
    free_ports,
    install_jars,
    wait_until_served,
)

# The oldest release that pabal's clients support.
VERSION = os.environ.get("PABAL_OLD_KAFKA", "2.5.1")
LIBS = Path.home() / ".cache" / "pabal" / f"kafka-{VERSION}" / "libs"


@dataclass(frozen=True)
class OldKafka:
    """A running broker, and the address of its ZooKeeper."""

    bootstrap_servers: str
    zookeeper: str


@contextlib.contextmanager
def started(directory: Path) -> Iterator[OldKafka]:
    """Runs the broker, with its files in ``directory``."""
    if shutil.which("java") is None:
        raise KafkaMissing("Java is not installed")
    if not LIBS.exists():
        install_jars(LIBS, [("org.apache.kafka", "kafka_2.13", VERSION)])
    (port,) = free_ports(1)
    settings = {
        "dataDir": directory / "zookeeper",
        "clientPortAddress": "127.0.0.1",
        "clientPort": port,
        "admin.enableServer": "false",
        "forceSync": "no",
    }
    main, zookeeper = "org.apache.zookeeper.server.ZooKeeperServerMain", f"127.0.0.1:{port}"
    with (
        _running(main, settings, directory / "zookeeper.properties"),
        broker(1, zookeeper, directory) as address,
    ):
        yield OldKafka(address, zookeeper)


@contextlib.contextmanager
def broker(node_id: int, zookeeper: str, directory: Path) -> Iterator[str]:
    """Runs a broker and yields its address. Each path behind ``zookeeper`` is another cluster."""
    (port,) = free_ports(1)
    settings = {
        **SMALL_BROKER,
        "broker.id": node_id,
        "log.dirs": directory / f"broker-{node_id}",
        "listeners": f"PLAINTEXT://127.0.0.1:{port}",
        "zookeeper.connect": zookeeper,
        "zookeeper.connection.timeout.ms": 60_000,
        "group.initial.rebalance.delay.ms": 0,
        "offsets.topic.num.partitions": 1,
        "offsets.topic.replication.factor": 1,
        "transaction.state.log.num.partitions": 1,
        "transaction.state.log.replication.factor": 1,
        "transaction.state.log.min.isr": 1,
    }
    with _running("kafka.Kafka", settings, directory / f"broker-{node_id}.properties") as process:
        wait_until_served(port, process, 90)
        yield f"127.0.0.1:{port}"


@contextlib.contextmanager
def _running(
    main: str, settings: Mapping[str, object], file: Path
) -> Iterator[subprocess.Popen[bytes]]:
    file.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
    command = ["java", *QUICK_START, "-Xmx512m", "-cp", f"{LIBS}/*", main, str(file)]
    with subprocess.Popen(command, stdin=subprocess.DEVNULL) as process:
        try:
            yield process
        finally:
            process.kill()
