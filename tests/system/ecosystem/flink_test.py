"""Apache Flink's Avro serializers, which contain Confluent's Java client, use pabal's registry."""

from __future__ import annotations

import json
import subprocess
from pathlib import Path

import pytest

import pabal
from pabal.registry import Registry
from pabal.schemas import AvroDeserializer, AvroSerializer
from python.registry.server.samples import record
from support.kafka import KafkaMissing
from system.ecosystem.programs import TIMEOUT, java_command

pytestmark = [pytest.mark.reference, pytest.mark.timeout(900)]

VERSION = "2.1.0"
JARS = [
    ("org.apache.flink", artifact, VERSION)
    for artifact in ("flink-core", "flink-sql-avro-confluent-registry")
]


def test_java_reads_a_record_and_writes_it_with_a_newer_schema() -> None:
    try:
        java = java_command(f"flink-{VERSION}", JARS)
    except KafkaMissing as missing:
        pytest.skip(f"NOT TESTED WITH JAVA SERIALIZERS: {missing}")
    program = Path(__file__).with_name("AvroExchange.java")
    newer = json.dumps(record(cups="long", size=("string", "large")))
    with pabal.Cluster() as cluster, Registry(cluster.bootstrap_servers) as registry:
        sent = AvroSerializer(record(cups="int"), registry=registry.url, subject="a")({"cups": 2})
        command = [*java, program, registry.url, "a", newer, sent.hex()]
        received = bytes.fromhex(subprocess.check_output(command, text=True, timeout=TIMEOUT))
        assert AvroDeserializer(registry=registry.url)(received) == {"cups": 2, "size": "large"}
