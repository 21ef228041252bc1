"""A topic with tiered storage keeps its history, although pabal has no tiered storage."""

import subprocess
from pathlib import Path

import pytest

from pabal.cluster._process import ServerProcess
from pabal.errors import PabalError
from support.clients_world import eventually
from support.kafka import CLUSTER_ID
from support.propagation import await_applied_at
from support.wire_requests import create
from system.conformance.handover.directories import (
    HOUSEKEEPING,
    PATIENCE,
    ago,
    batch_of,
    connect,
    files_in,
    read,
    write_history,
)

pytestmark = [pytest.mark.reference, pytest.mark.exhaustive]

TIERED = {"remote.storage.enable": " True", "retention.ms": "-1", "local.retention.bytes": "1"}


@pytest.fixture
def broker(kafka, tmp_path):
    source = Path(__file__).with_name("DirectoryStorage.java")
    javac = ["javac", "-J-XX:TieredStopAtLevel=1", "-proc:none", "-cp", f"{kafka.libs}/*"]
    subprocess.run([*javac, "-d", tmp_path, source], check=True)
    tiers = {
        "remote.log.storage.system.enable": "true",
        "remote.log.storage.manager.class.name": source.stem,
        "remote.log.storage.manager.class.path": f"{tmp_path}/",
        "remote.log.metadata.manager.listener.name": "PLAINTEXT",
        "remote.log.manager.task.interval.ms": "200",
        "rsm.config.root": str(tmp_path / "remote"),
        "rlmm.config.remote.log.metadata.topic.num.partitions": "1",
        "rlmm.config.remote.log.metadata.topic.replication.factor": "1",
        "rlmm.config.remote.log.metadata.topic.min.isr": "1",
        "replica.lag.time.max.ms": "3000",
    }
    with kafka.broker(HOUSEKEEPING | tiers) as started:
        with connect(started) as wire:
            read(wire, "__remote_log_metadata")
        yield started


def write_tiered_history(broker, wire):
    """Returns the records, once the oldest are only in the remote storage."""
    assert not read(wire, "history")
    write_history(wire, ["history"])
    first_segment = broker.log_dir / "history-0" / f"{0:020}.log"
    eventually(lambda: not first_segment.exists(), "nothing is tiered", PATIENCE)
    eventually(lambda: len(read(wire, "history")) == 15, "records are missing", PATIENCE)
    return read(wire, "history")


def test_a_directory_with_a_tiered_topic_is_refused_unchanged(broker):
    with connect(broker) as wire:
        create(wire, "history", **TIERED)
        expected = write_tiered_history(broker, wire)
    broker.stop()
    before = files_in(broker.log_dir)
    with pytest.raises(PabalError, match=r"history.*link"), broker.replaced_by_pabal(HOUSEKEEPING):
        pass
    assert files_in(broker.log_dir) == before
    broker.start()
    with connect(broker) as wire:
        assert read(wire, "history") == expected


@pytest.fixture
def pabal_broker(broker, tmp_path):
    lines = (broker.directory / "server.properties").read_text().splitlines()
    settings = dict(line.split("=", 1) for line in lines) | {
        "process.roles": "broker",
        "node.id": "2",
        "listeners": "PLAINTEXT://127.0.0.1:0",
        "log.dirs": str(tmp_path / "pabal"),
    }
    server = ServerProcess(settings, CLUSTER_ID)
    try:
        server.wait(PATIENCE)
        await_applied_at(broker.port, server.port)
        yield server
    finally:
        server.kill()


def state_of(wire):
    (topic,) = wire.ask("metadata", 9, topics=[{"name": "history"}])["topics"]
    return [(each["leader_id"], each["isr_nodes"]) for each in topic["partitions"]]


def elect_kafka(wire):
    order = [{"name": "history", "partitions": [{"partition_index": 0, "replicas": [1, 2]}]}]
    wire.ask("alter_partition_reassignments", 0, topics=order)
    wire.ask("elect_leaders", 2, topic_partitions=[{"topic": "history", "partitions": [0]}])
    eventually(lambda: state_of(wire)[0][0] == 1, "Kafka does not lead", PATIENCE)


@pytest.mark.parametrize("replicas", [[1, 2], [2, 1]], ids=["follower", "preferred leader"])
@pytest.mark.parametrize("is_tiered_at_once", [True, False], ids=["created", "altered"])
def test_a_running_broker_keeps_out_of_a_tiered_topic(
    broker, pabal_broker, tmp_path, replicas, is_tiered_at_once
):
    configs = [{"name": name, "value": value} for name, value in TIERED.items()]
    topic = {
        "name": "history",
        "num_partitions": -1,
        "replication_factor": -1,
        "assignments": [{"partition_index": 0, "broker_ids": replicas}],
        "configs": configs if is_tiered_at_once else [],
    }
    with connect(broker) as wire, connect(pabal_broker) as to_pabal:
        wire.ask("create_topics", 7, topics=[topic], timeout=PATIENCE * 1000)
        await_applied_at(broker.port, pabal_broker.port)
        change = {"resource_type": 2, "resource_name": "history", "configs": configs}
        wire.ask("incremental_alter_configs", 1, resources=[change])
        await_applied_at(broker.port, pabal_broker.port)
        before = files_in(tmp_path / "pabal" / "history-0")

        partitions = [{"index": 0, "records": batch_of([(b"key", b"value")], ago(0))}]
        data = [{"name": "history", "partition_data": partitions}]
        response = to_pabal.ask("produce", 9, acks=1, timeout=1000, topic_data=data)
        assert response["responses"][0]["partition_responses"][0]["error_code"] != "none"

        # Kafka's controller does not replace a leader whose replica is offline.
        elect_kafka(wire)
        expected = write_tiered_history(broker, wire)
        assert state_of(wire) == [(1, [1])]
        pabal_broker.stop(PATIENCE)
        assert read(wire, "history") == expected
    assert files_in(tmp_path / "pabal" / "history-0") == before
    checkpoints = list((tmp_path / "pabal").glob("*-checkpoint"))
    assert [file.name for file in checkpoints if "history" in file.read_text()] == []
