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

from support.kafka import QUICK_START, KafkaMissing, free_ports, install_jars, wait_until_served

# The oldest release that pabal's clients support.
VERSION = os.environ.get("PABAL_OLD_KAFKA", "2.5.1")


@dataclass(frozen=True)
class OldKafka:
    """A running broker."""

    bootstrap_servers: str


@contextlib.contextmanager
def started(directory: Path) -> Iterator[OldKafka]:
    """Runs the broker, with its files in ``directory``."""
    if shutil.which("java") is None:
        raise KafkaMissing("Java is not installed")
    libs = Path.home() / ".cache" / "pabal" / f"kafka-{VERSION}" / "libs"
    if not libs.exists():
        install_jars(libs, [("org.apache.kafka", "kafka_2.13", VERSION)])
    port, zookeeper_port = free_ports(2)
    zookeeper = {
        "dataDir": directory / "zookeeper",
        "clientPortAddress": "127.0.0.1",
        "clientPort": zookeeper_port,
        "admin.enableServer": "false",
        "forceSync": "no",
    }
    broker = {
        "broker.id": 1,
        "log.dirs": directory / "data",
        "listeners": f"PLAINTEXT://127.0.0.1:{port}",
        "zookeeper.connect": f"127.0.0.1:{zookeeper_port}",
        "zookeeper.connection.timeout.ms": 60_000,
        "group.initial.rebalance.delay.ms": 0,
        "offsets.topic.num.partitions": 1,
        "offsets.topic.replication.factor": 1,
        "transaction.state.log.num.partitions": 1,
        "transaction.state.log.replication.factor": 1,
        "transaction.state.log.min.isr": 1,
    }
    with (
        _running(libs, "org.apache.zookeeper.server.ZooKeeperServerMain", zookeeper, directory),
        _running(libs, "kafka.Kafka", broker, directory) as process,
    ):
        wait_until_served(port, process, 90)
        yield OldKafka(f"127.0.0.1:{port}")


@contextlib.contextmanager
def _running(
    libs: Path, main: str, settings: Mapping[str, object], directory: Path
) -> Iterator[subprocess.Popen[bytes]]:
    file = directory / f"{main}.properties"
    file.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
    command = ["java", *QUICK_START, "-Xmx512m", "-cp", f"{libs}/*", main, str(file)]
    with subprocess.Popen(command, stdin=subprocess.DEVNULL) as process:
        try:
            yield process
        finally:
            process.kill()
