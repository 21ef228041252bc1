"""The metadata log: Kafka reads what pabal wrote, and pabal reads what Kafka wrote."""

from __future__ import annotations

import json
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from support.built import BUILD, needs_build
from support.kafka import KafkaBroker, KafkaReference
from support.propagation import await_applied_at

pytestmark = [pytest.mark.reference, needs_build]

SAMPLES = BUILD / "tests" / "system" / "conformance" / "metadata_samples"

DUMP = "org.apache.kafka.tools.DumpLogSegments"
SHELL = "org.apache.kafka.shell.MetadataShell"
TOPICS = "org.apache.kafka.tools.TopicCommand"

# A controller that ran twice, and each time created twelve topics and deleted one of them.
EXPECTED_TOPICS = {
    f"{prefix}-{i}": 1 + i % 3 for prefix in ("first", "second") for i in range(12) if i != 3
}


def samples(*arguments: object) -> list[str]:
    result = subprocess.run(
        [str(SAMPLES), *map(str, arguments)],
        capture_output=True,
        text=True,
        check=False,
        timeout=60,
    )
    assert result.returncode == 0, result.stderr
    return result.stdout.splitlines()


@pytest.fixture(scope="module")
def ours(tmp_path_factory: pytest.TempPathFactory) -> Path:
    if not SAMPLES.exists():
        pytest.skip(f"{SAMPLES} is not built")
    directory = tmp_path_factory.mktemp("metadata")
    samples("write", directory)
    return directory


def dump(kafka: KafkaReference, *files: Path) -> str:
    result = kafka.tool(DUMP, "--cluster-metadata-decoder", "--files", ",".join(map(str, files)))
    assert result.returncode == 0, result.stderr
    return result.stdout


def payloads(said: str) -> list[dict[str, object]]:
    return [json.loads(found) for found in re.findall(r"payload: (\{.*\})", said)]


def test_kafka_dump_log_decodes_pabals_metadata_log(kafka: KafkaReference, ours: Path) -> None:
    logs = sorted((ours / "__cluster_metadata-0").glob("*.log"))
    assert logs
    said = dump(kafka, *logs)
    assert "isvalid: false" not in said
    assert "Could not decode" not in said and "Error" not in said, said[:2000]
    assert "LeaderChange" in said
    records = payloads(said)
    assert {"TOPIC_RECORD", "PARTITION_RECORD", "REGISTER_BROKER_RECORD"} <= {
        str(record["type"]) for record in records
    }


def test_kafka_dump_log_decodes_pabals_snapshots(kafka: KafkaReference, ours: Path) -> None:
    snapshots = sorted((ours / "__cluster_metadata-0").glob("*.checkpoint"))
    assert len(snapshots) == 1
    said = dump(kafka, snapshots[0])
    assert "isvalid: false" not in said
    assert said.count("SnapshotHeader") == 1 and said.count("SnapshotFooter") == 1
    # The level of the records must come first, because readers need it to decode the others.
    first = payloads(said)[0]
    assert first["type"] == "FEATURE_LEVEL_RECORD"
    assert first["data"] == {"name": "metadata.version", "featureLevel": 33}


def test_kafka_metadata_shell_lists_pabals_snapshot(kafka: KafkaReference, ours: Path) -> None:
    snapshot = next((ours / "__cluster_metadata-0").glob("*.checkpoint"))
    shown: set[str] = set()
    # The shell lists nothing if it runs the command before it has loaded the snapshot.
    for _ in range(10):
        result = kafka.tool(
            SHELL, "--snapshot", str(snapshot), "ls", "/image/topics/byName", own_jvm=True
        )
        assert result.returncode == 0, result.stderr
        if shown := set(result.stdout.split()):
            break
    assert shown and shown <= set(EXPECTED_TOPICS) | {"second-3"}
    assert {"first-0", "first-11"} <= shown


def test_pabal_reads_its_own_metadata_log(ours: Path) -> None:
    lines = samples("read", ours, 0)
    topics = {line.split()[1]: int(line.split()[3]) for line in lines if line[:6] == "topic "}
    assert topics == EXPECTED_TOPICS
    assert "feature metadata.version 33" in lines
    assert "config 4  log.retention.ms=7200000" in lines
    assert "config 2 second-2 retention.ms=60000" in lines


def test_pabal_reads_kafkas_metadata_log(
    kafka: KafkaReference, kafka_broker: KafkaBroker, tmp_path: Path
) -> None:
    if not SAMPLES.exists():
        pytest.skip(f"{SAMPLES} is not built")
    bootstrap = ("--bootstrap-server", kafka_broker.bootstrap_servers)
    created = kafka.tool(
        TOPICS,
        *bootstrap,
        *("--create", "--topic", "metadata-of-kafka", "--partitions", "5"),
        *("--config", "retention.ms=12345"),
    )
    assert created.returncode == 0, created.stdout + created.stderr
    await_applied_at(kafka_broker.port)
    described = kafka.tool(TOPICS, *bootstrap, "--describe", "--topic", "metadata-of-kafka")
    topic_id = re.search(r"TopicId: (\S+)", described.stdout)
    assert topic_id, described.stdout
    copy = tmp_path / "copy"
    copy.mkdir()
    shutil.copytree(kafka_broker.log_dir / "__cluster_metadata-0", copy / "__cluster_metadata-0")
    lines = samples("read", copy, 1)
    assert f"topic metadata-of-kafka {topic_id[1]} 5" in lines
    assert "config 2 metadata-of-kafka retention.ms=12345" in lines
    assert "broker 1 unfenced" in lines
    assert "feature metadata.version 33" in lines
