"""A worker of Apache Kafka Connect, with the file connectors, MirrorMaker 2 and Debezium."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from urllib.parse import urlsplit

from support.kafka import LOG4J_VERSION, LOGGING, QUICK_START, free_ports
from system.ecosystem.programs import Service, java_command

VERSION = "4.3.0"
DEBEZIUM_VERSION = "3.6.3.Final"
JARS = [
    *(("org.apache.kafka", f"connect-{name}", VERSION) for name in ("runtime", "file", "mirror")),
    ("org.apache.logging.log4j", "log4j-core", LOG4J_VERSION),
    ("org.apache.logging.log4j", "log4j-slf4j-impl", LOG4J_VERSION),
    ("io.debezium", "debezium-connector-postgres", DEBEZIUM_VERSION),
]


class KafkaConnect(Service):
    """A running worker in distributed mode."""

    def create(self, name: str, config: Mapping[str, object]) -> None:
        """Creates a connector, without waiting for its tasks."""
        settings = {key: str(value) for key, value in config.items()}
        self.change("PUT", f"/connectors/{name}/config", settings)

    def change(self, method: str, path: str, body: object = None) -> None:
        """Repeats a request while a rebalance or a stopping task is in the way."""

        def is_accepted() -> bool:
            status, response = self.request(method, path, body)
            assert status < 300 or status in (409, 500), response
            return status < 300

        self.wait_until(is_accepted)

    def offsets(self, name: str) -> list[object]:
        """Returns the offset of each partition of a connector."""
        return [one["offset"] for one in self.get(f"/connectors/{name}/offsets").get("offsets", ())]

    def states(self, name: str) -> list[str]:
        """Returns the state of a connector, followed by those of its tasks."""
        status = self.get(f"/connectors/{name}/status")
        parts = [status["connector"], *status["tasks"]] if "connector" in status else []
        assert all(part["state"] != "FAILED" for part in parts), status
        return [part["state"] for part in parts]


@contextlib.contextmanager
def started(
    bootstrap_servers: str,
    directory: Path,
    settings: Mapping[str, object] | None = None,
    java_options: Sequence[str] = (*QUICK_START, "-Xmx512m"),
) -> Iterator[KafkaConnect]:
    """Runs a worker with exactly-once sources and plain JSON, or raises `KafkaMissing`."""
    java = java_command(f"connect-{VERSION}-debezium-{DEBEZIUM_VERSION}", JARS, java_options)
    (port,) = free_ports(1)
    properties: dict[str, object] = {
        "bootstrap.servers": bootstrap_servers,
        "group.id": "kafka-connect",
        "listeners": f"http://127.0.0.1:{port}",
        "plugin.discovery": "service_load",  # Scanning all classes takes many seconds.
        "exactly.once.source.support": "enabled",
        "scheduled.rebalance.max.delay.ms": 0,
        "offset.storage.partitions": 1,
        "status.storage.partitions": 1,
    }
    for field in ("key", "value"):
        properties[f"{field}.converter"] = "org.apache.kafka.connect.json.JsonConverter"
        properties[f"{field}.converter.schemas.enable"] = "false"
    for store in ("config", "offset", "status"):
        properties[f"{store}.storage.topic"] = f"kafka-connect-{store}"
        properties[f"{store}.storage.replication.factor"] = 1
    properties.update(settings or {})
    file = directory / "worker.properties"
    file.write_text("".join(f"{name}={value}\n" for name, value in properties.items()))
    log, logging = directory / "worker.log", directory / "log4j2.properties"
    logging.write_text(LOGGING.format(file=log, level="warn"))
    main = "org.apache.kafka.connect.cli.ConnectDistributed"
    command = [*java, f"-Dlog4j2.configurationFile={logging}", main, str(file)]
    with KafkaConnect(command, port, log) as worker:
        worker.wait_until(lambda: worker.get("/health"))
        yield worker


def debezium_config(dsn: str, prefix: str) -> dict[str, object]:
    """Returns the settings that capture a database into the topics ``prefix.schema.table``."""
    address = urlsplit(dsn)
    return {
        "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
        "database.hostname": address.hostname,
        "database.port": address.port,
        "database.user": address.username,
        "database.password": address.password,
        "database.dbname": address.path.removeprefix("/"),
        "plugin.name": "pgoutput",
        "slot.name": prefix,
        "topic.prefix": prefix,
    }
