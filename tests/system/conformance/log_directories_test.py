"""Moves between two log directories, beside Apache Kafka: its responses, tool and folders."""

import json
import os
import random
from collections.abc import Iterator
from pathlib import Path

import pytest

import pabal
from pabal._cli.cli import main
from support.clients_world import eventually, read
from support.kafka import KafkaReference
from support.propagation import await_applied
from support.wire import Plain, Wire
from support.wire_requests import create
from system.conformance.answers import as_json, differing, keep, kept, normal

RATE = "replica.alter.log.dirs.io.max.bytes.per.second"
REASSIGN = "org.apache.kafka.tools.reassign.ReassignPartitionsCommand"


def two_directories(root: Path) -> dict[str, str]:
    return {"node.id": "1", "log.dirs": f"{root / 'a'},{root / 'b'}"}


def port_of(address: str) -> int:
    return int(address.rpartition(":")[2])


def places(wire: Wire, topic: str) -> list[str]:
    """The names of the directories with the topic's first partition."""
    asked = [{"topic": topic, "partitions": [0]}]
    return sorted(
        Path(directory["log_dir"]).name + " future" * partition["is_future_key"]
        for directory in wire.ask("describe_log_dirs", 4, topics=asked)["results"]
        for each in directory["topics"]
        for partition in each["partitions"]
    )


def set_broker(wire: Wire, name: str, value: str | None) -> None:
    change = {"name": name, "value": value, "config_operation": int(value is None)}
    resource = {"resource_type": 4, "resource_name": "1", "configs": [change]}
    answer = wire.ask("incremental_alter_configs", 1, resources=[resource])
    assert answer["responses"][0]["error_code"] == "none"
    await_applied(wire)


def move(wire: Wire, path: object, topic: str, *partitions: int, version: int = 2) -> Plain:
    topics = [{"name": topic, "partitions": list(partitions or [0])}]
    return wire.ask("alter_replica_log_dirs", version, dirs=[{"path": str(path), "topics": topics}])


def fill(address: str, topic: str) -> None:
    """Writes more than Kafka copies before it looks at the throttle."""
    with pabal.Producer(address) as producer:
        for _ in range(300):
            producer.send(topic, random.Random(1).randbytes(100_000))


def alter_replica_log_dirs(wire: Wire, root: Path, address: str) -> Iterator[tuple[str, Plain]]:
    a, b = root / "a", root / "b"
    for version in (1, 2):
        yield f"v{version} nothing", wire.ask("alter_replica_log_dirs", version, dirs=[])
        yield f"v{version} absent topic", move(wire, b, "early", version=version)
    create(wire, "early")
    yield "named before its creation", places(wire, "early")
    yield "absent partitions", move(wire, b, "early", 0, 1, -1)
    for label, path in {"unknown": root / "c", "relative": "a", "slash": f"{a}/", "": ""}.items():
        yield f"{label} directory", move(wire, path, "early")
    for length in (213, 214):
        yield f"name of {length}", move(wire, a, "x" * length)
    set_broker(wire, "cordoned.log.dirs", str(a))
    yield "cordoned", move(wire, a, "early")
    create(wire, "late")
    yield "created beside a cordoned directory", places(wire, "late")
    set_broker(wire, "cordoned.log.dirs", None)

    fill(address, "early")
    set_broker(wire, RATE, "1")
    for label, path in {"start": a, "repeat": a, "cancel": b, "start again": a}.items():
        yield label, move(wire, path, "early")
        yield f"after {label}", places(wire, "early")
    set_broker(wire, RATE, None)
    eventually(lambda: places(wire, "early") == ["a"])


def transcript(address: str, root: Path) -> dict[str, Plain]:
    with Wire(port_of(address)) as wire:
        answers = alter_replica_log_dirs(wire, root, address)
        return as_json({label: normal(answer, {}) for label, answer in answers})


def test_pabal_responds_as_kafka_does(tmp_path):
    with pabal.Cluster(config=two_directories(tmp_path)) as cluster:
        ours = transcript(cluster.bootstrap_servers, tmp_path)
    assert not differing(kept(alter_replica_log_dirs), ours)


@pytest.mark.reference
def test_kafkas_responses_and_unfinished_moves(kafka: KafkaReference, tmp_path):
    config = two_directories(tmp_path)
    with kafka.broker(config) as broker:
        address = broker.bootstrap_servers
        answers = transcript(address, tmp_path)
        if os.environ.get("PABAL_REWRITE"):
            keep(alter_replica_log_dirs, answers)
        assert answers == kept(alter_replica_log_dirs)

        def begin(target):
            with Wire(broker.port) as wire:
                set_broker(wire, RATE, "1000")
                move(wire, tmp_path / target, "early")
                assert f"{target} future" in places(wire, "early")

        def finish(target):
            with Wire(broker.port) as wire:
                set_broker(wire, RATE, None)
                eventually(lambda: places(wire, "early") == [target])
            with pabal.Consumer(
                "early", bootstrap_servers=address, auto_offset_reset="earliest"
            ) as consumer:
                assert [one.offset for one in read(consumer, 300)] == list(range(300))

        # Each broker completes the move that the other has begun.
        begin("b")
        with broker.replaced_by_pabal(config):
            finish("b")
            begin("a")
        broker.start()
        finish("a")


@pytest.mark.reference
def test_both_tools_print_the_same(kafka: KafkaReference, tmp_path, capsys):
    plan = tmp_path / "plan.json"
    entry = {"topic": "orders", "partition": 0, "replicas": [1], "log_dirs": [str(tmp_path / "b")]}
    plan.write_text(json.dumps({"version": 1, "partitions": [entry]}))

    def kafkas(*words):
        done = kafka.tool(REASSIGN, *words)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def ours(*words):
        assert main(["kafka-reassign-partitions", *words]) == 0
        return capsys.readouterr().out

    with (
        pabal.Cluster(config=two_directories(tmp_path)) as cluster,
        Wire(port_of(cluster.bootstrap_servers)) as wire,
    ):
        cluster.create_topic("orders")
        usual = ["--bootstrap-server", cluster.bootstrap_servers, "--reassignment-json-file"]

        def outputs(tool):
            move(wire, tmp_path / "a", "orders")
            eventually(lambda: places(wire, "orders") == ["a"])
            throttled = "--execute --replica-alter-log-dirs-throttle 0"
            for line in (throttled, "--verify", "--cancel", "--verify", "--execute"):
                yield tool(*usual, str(plan), *line.split())
            eventually(lambda: places(wire, "orders") == ["b"])
            yield tool(*usual, str(plan), "--verify")

        assert list(outputs(ours)) == list(outputs(kafkas))
