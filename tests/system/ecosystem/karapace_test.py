"""Karapace runs on pabal, and it and pabal's registry read each other's topic.

Karapace is not on PyPI. ``$PABAL_KARAPACE_PYTHON`` names an interpreter that has it; by default
this one is tried. ``karapace_records.tsv`` has the keys and values that Karapace stored for `fill`,
so that one direction is tested everywhere.
"""

from __future__ import annotations

import importlib.util
import json
import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

import pabal
from pabal.registry import Registry
from pabal.registry_client import RegistryClient
from python.registry.server.samples import closed, record, refused
from support.kafka import free_ports
from system.ecosystem.programs import Service

PYTHON = os.environ.get("PABAL_KARAPACE_PYTHON")
needs_karapace = pytest.mark.skipif(
    not PYTHON and not importlib.util.find_spec("karapace"),
    reason="NOT TESTED WITH KARAPACE: it is not installed, and PABAL_KARAPACE_PYTHON is not set",
)

# Subject, type, schema and references, in the order of their ids.
SCHEMAS = [
    ("orders", "AVRO", record(cups="int"), {}),
    ("orders", "AVRO", record(cups="long"), {}),
    ("café", "JSON", closed(cups={"type": "integer"}), {}),
    ("item", "PROTOBUF", 'syntax = "proto3"; message Item { string name = 1; }', {}),
    (
        "bill",
        "PROTOBUF",
        'syntax = "proto3"; import "item.proto"; message Bill { Item item = 1; }',
        {"item.proto": ("item", 1)},
    ),
    ("hidden", "AVRO", record("Hidden"), {}),
    ("removed", "AVRO", record("Removed"), {}),
]


def fill(client: RegistryClient) -> None:
    for subject, kind, schema, references in SCHEMAS:
        client.register(subject, schema, schema_type=kind, references=references)
    for path in ("orders/versions/1", "hidden", "removed", "removed?permanent=true"):
        client.request("DELETE", f"/subjects/{path}")
    client.request("PUT", "/config", {"compatibility": "FULL"})
    client.request("PUT", "/config/orders", {"compatibility": "FORWARD"})


def check_and_continue(client: RegistryClient) -> None:
    live = {"orders", "café", "item", "bill"}
    assert set(client.request("GET", "/subjects")) == live
    assert set(client.request("GET", "/subjects?deleted=true")) == live | {"hidden"}
    assert client.request("GET", "/subjects/orders/versions") == [2]
    assert client.request("GET", "/subjects/item/versions/1/referencedby") == [5]
    assert client.request("GET", "/config") == {"compatibilityLevel": "FULL"}
    assert json.loads(client.schema(1).text) == record(cups="int")
    for schema_id, (subject, kind, schema, references) in enumerate(SCHEMAS[1:5], 2):
        found = client.look_up(subject, schema, schema_type=kind, references=references)
        assert found.id == schema_id
    with refused(409, "cups"):
        client.register("orders", record())
    assert client.register("orders", record(cups="long", size="int")).id == len(SCHEMAS) + 1


@contextmanager
def karapace(cluster: pabal.Cluster, directory: Path) -> Iterator[RegistryClient]:
    (port,) = free_ports(1)
    settings = {
        "KARAPACE_REGISTRY": "true",
        "BOOTSTRAP_URI": cluster.bootstrap_servers,
        "HOST": "127.0.0.1",
        "ADVERTISED_HOSTNAME": "127.0.0.1",
        "PORT": str(port),
        "LOG_LEVEL": "WARNING",
        "KAFKA_SCHEMA_READER_STRICT_MODE": "true",  # Ends at a record that it cannot read.
        "WAITING_TIME_BEFORE_ACTING_AS_MASTER_MS": "100",
    }
    env = os.environ | {f"KARAPACE_{name}": value for name, value in settings.items()}
    command = [PYTHON or sys.executable, "-m", "karapace"]
    with Service(command, port, directory / "karapace.log", env) as service:
        service.wait_until(lambda: service.get("/master_available").get("master_available"))
        yield RegistryClient(f"http://127.0.0.1:{port}")


@pytest.fixture
def cluster() -> Iterator[pabal.Cluster]:
    with pabal.Cluster(config={"group.initial.rebalance.delay.ms": 0}) as running:
        yield running


@needs_karapace
def test_karapace_takes_over_from_pabal(cluster: pabal.Cluster, tmp_path: Path) -> None:
    with Registry(cluster.bootstrap_servers) as registry:
        fill(RegistryClient(registry.url))
    with karapace(cluster, tmp_path) as client:
        check_and_continue(client)


@needs_karapace
def test_pabal_takes_over_from_karapace(cluster: pabal.Cluster, tmp_path: Path) -> None:
    with karapace(cluster, tmp_path) as client:
        fill(client)
    with Registry(cluster.bootstrap_servers) as registry:
        check_and_continue(RegistryClient(registry.url))


def test_pabal_reads_the_records_that_karapace_wrote(cluster: pabal.Cluster) -> None:
    cluster.create_topic("_schemas", config={"cleanup.policy": "compact"})
    with cluster.producer() as producer:
        for line in Path(__file__).with_name("karapace_records.tsv").read_bytes().splitlines():
            key, _, value = line.partition(b"\t")
            producer.send("_schemas", value or None, key=key)
    with Registry(cluster.bootstrap_servers) as registry:
        check_and_continue(RegistryClient(registry.url))
