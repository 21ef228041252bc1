"""Kafka's console tools: effects and messages. conformance/console_test.py has their output."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition

import pabal
from pabal._cli.cli import main
from support.clients_world import eventually

Run = Callable[..., str]


@pytest.fixture
def run(pabal_cluster: pabal.Cluster, capsys: pytest.CaptureFixture[str]) -> Run:
    def run(line: str, status: int = 0) -> str:
        words = [*line.split(), "--bootstrap-server", pabal_cluster.bootstrap_servers]
        assert main(words) == status, capsys.readouterr()
        printed = capsys.readouterr()
        return printed.err if status else printed.out

    return run


@pytest.fixture
def group(pabal_cluster: pabal.Cluster, pabal_topic: pabal.Topic) -> str:
    """A group without members that has committed 5 of the 8 records of partition 0."""
    with pabal_cluster.admin() as admin:  # The records are old.
        admin.alter_configs("topic", pabal_topic.name, {"retention.ms": -1})
    servers = {"bootstrap.servers": pabal_cluster.bootstrap_servers, "log_level": 0}
    producer = Producer(servers)
    for number in range(8):
        producer.produce(pabal_topic.name, str(number), partition=0, timestamp=1000 * (number + 1))
    assert producer.flush(30) == 0
    name = f"readers-of-{pabal_topic.name}"
    consumer = Consumer({**servers, "group.id": name})
    consumer.commit(offsets=[TopicPartition(pabal_topic.name, 0, 5)], asynchronous=False)
    consumer.close()
    return name


@pytest.mark.parametrize(
    ("place", "offset"),
    [
        ("--to-earliest", 0),
        ("--to-latest", 8),
        ("--to-current", 5),
        ("--to-offset 3", 3),
        ("--to-offset 99", 8),
        ("--shift-by -2", 3),
        ("--shift-by -9", 0),
        ("--to-datetime 1970-01-01T00:00:04.000", 3),
        ("--to-datetime 1970-01-01T00:00:03.500+00:00", 3),
        ("--to-datetime 1970-01-01T05:00:04.000+05", 3),
        ("--by-duration PT1H", 8),
    ],
)
def test_resetting_offsets(
    run: Run,
    pabal_cluster: pabal.Cluster,
    pabal_topic: pabal.Topic,
    group: str,
    place: str,
    offset: int,
) -> None:
    reset = f"kafka-consumer-groups --reset-offsets --group {group} --topic {pabal_topic.name}:0"
    planned = run(f"{reset} {place}")
    assert planned.split()[-4:] == [group, pabal_topic.name, "0", str(offset)]
    assert [one.committed for one in pabal_cluster.group(group).partitions()] == [5]
    assert run(f"{reset} {place} --execute") == planned
    assert [one.committed for one in pabal_cluster.group(group).partitions()] == [offset]


def test_a_group_with_members_is_not_reset(
    run: Run, pabal_cluster: pabal.Cluster, pabal_topic: pabal.Topic, group: str
) -> None:
    servers = {"bootstrap.servers": pabal_cluster.bootstrap_servers, "log_level": 0}
    consumer = Consumer({**servers, "group.id": group})
    consumer.subscribe([pabal_topic.name])
    while not consumer.assignment():
        consumer.poll(0.1)
    reset = f"kafka-consumer-groups --reset-offsets --group {group} --all-topics --to-earliest"
    assert "can only be reset if the group" in run(f"{reset} --execute")
    assert [one.committed for one in pabal_cluster.group(group).partitions()] == [5]
    assert "--state" in run(f"kafka-consumer-groups --describe --group {group} --stat", 1)
    consumer.close()
    assert "Error" not in run(f"{reset} --execute")
    with pytest.raises(ValueError, match="Shift"):
        pabal_cluster.group(group).reset(pabal_topic.name, to=-1)
    with pytest.raises(TypeError, match="a position must be"):
        pabal_cluster.group(group).reset(pabal_topic.name, to=1.5)  # type: ignore[arg-type]


@pytest.mark.parametrize(
    "line",
    [
        "kafka-topics",
        "kafka-topics --list --describe",
        "kafka-topics --create",
        "kafka-mirror",
        "kafka-consumer-groups --describe",
        "kafka-configs --describe",
        "kafka-topics --zookeeper x",
        "kafka-topics --create --topic x --config nonsense",
        "kafka-get-offsets --time soon",
        "kafka-topics --create --topic x --partitions 99999999999999",
        "kafka-topics --create --topic x --replica-assignment 0:0",
        "kafka-topics --create --topic x --replica-assignment 0:1,2",
        "kafka-topics --create --topic x --replica-assignment 0,x",
        "kafka-topics --create --topic x --replica-assignment 0 --partitions 1",
        "kafka-topics --alter --topic x",
        "kafka-topics --list --partitions 3",
        "kafka-topics --list --topic (",
        "kafka-topics --describe --topic-id nope",
        "kafka-get-offsets --topic nope",
        "kafka-get-offsets --partitions x",
        "kafka-configs --alter --topic x --add-config nonsense",
        "kafka-consumer-groups --list --state nonsense",
        "kafka-consumer-groups --delete --group x --topic y",
        "kafka-consumer-groups --reset-offsets --group x --topic y",
        "kafka-consumer-groups --reset-offsets --group x --all-topics --to-datetime tomorrow",
        "kafka-consumer-groups --reset-offsets --group x --all-topics --by-duration P999999D",
        "kafka-consumer-groups --reset-offsets --group x --from-file /nowhere",
    ],
)
def test_wrong_usage_exits_with_status_1(run: Run, line: str) -> None:
    assert "Traceback" not in run(line, 1)


def test_replica_assignment_and_eligible_leaders(
    pabal_cluster_factory: Callable[..., pabal.Cluster], capsys: pytest.CaptureFixture[str]
) -> None:
    cluster = pabal_cluster_factory(brokers=3)

    def run(line: str) -> str:
        words = [*line.split(), "--bootstrap-server", cluster.bootstrap_servers]
        assert main(words) == 0, capsys.readouterr()
        return capsys.readouterr().out

    run("kafka-topics --create --topic placed --replica-assignment 0:1,1:2")
    run("kafka-topics --alter --topic placed --partitions 3 --replica-assignment 0:1,1:2,2:0")
    described = "kafka-topics --describe --topic placed"
    head, *rows = run(described).splitlines()
    assert "PartitionCount: 3\tReplicationFactor: 2\t" in head
    replicas = [row.split("\t")[4] for row in rows]
    assert replicas == ["Replicas: 0,1", "Replicas: 1,2", "Replicas: 2,0"]
    assert all(row.endswith("\tElr: \tLastKnownElr: ") for row in rows)
    assert run(f"{described} --under-replicated-partitions") == ""
    # With two min.insync.replicas, a replica that falls behind is still eligible (KIP-966).
    cluster.broker(1).kill()
    under = f"{described} --under-min-isr-partitions"
    eventually(lambda: run(under).count("Elr: 1\t") == 2, "broker 1 is no eligible leader")
    assert run(f"{described} --at-min-isr-partitions").split("\t")[2] == "Partition: 2"
    (only,) = run("kafka-topics --describe --topic placed --topics-with-overrides").splitlines()
    assert only == head


def test_exported_offsets_can_be_restored(
    run: Run, pabal_cluster: pabal.Cluster, pabal_topic: pabal.Topic, group: str, tmp_path: Path
) -> None:
    reset = f"kafka-consumer-groups --reset-offsets --group {group}"
    exported = run(f"{reset} --all-topics --to-current --export --dry-run")
    assert exported == f'"{pabal_topic.name}",0,5\n\n'
    file = tmp_path / "offsets.csv"
    file.write_text(exported.replace(",5\n", ",2\n"))
    run(f"{reset} --from-file {file} --execute")
    assert [one.committed for one in pabal_cluster.group(group).partitions()] == [2]
    two = f"{reset} --group another"
    assert "is not GROUP,TOPIC" in run(f"{two} --from-file {file} --execute", 1)
    file.write_text(f"another,{pabal_topic.name},0,3\n{group},{pabal_topic.name},0,1\n")
    run(f"{two} --from-file {file} --execute")
    assert [one.committed for one in pabal_cluster.group(group).partitions()] == [1]
    assert [one.committed for one in pabal_cluster.group("another").partitions()] == [3]
    listed = run("kafka-consumer-groups --list --type classic --state empty").splitlines()
    assert listed[0].split() == ["GROUP", "TYPE", "STATE"]
    assert [group, "Classic", "Empty"] in [line.split() for line in listed]
    assert group not in run("kafka-consumer-groups --list --state stable")
    # Without --execute, the tool only prints the new offsets, and a warning.
    assert f"{group}" in run(f"{reset} --all-topics --to-earliest")
    assert [one.committed for one in pabal_cluster.group(group).partitions()] == [1]


def test_kafka_configs_of_groups_and_of_all_brokers(run: Run, tmp_path: Path) -> None:
    file = tmp_path / "some.properties"
    file.write_text("# of the group\nconsumer.session.timeout.ms = 46000\n")
    alter = "kafka-configs --alter --entity-type groups --entity-name tuned"
    updated = run(f"{alter} --add-config-file {file}")
    assert updated == "Completed updating config for group tuned.\n"
    shown = run("kafka-configs --describe --group tuned").splitlines()
    assert shown[0] == "Dynamic configs for group tuned are:"
    assert "DYNAMIC_GROUP_CONFIG:consumer.session.timeout.ms=46000" in shown[1]
    run(f"{alter} --delete-config consumer.session.timeout.ms")
    assert run("kafka-configs --describe --group tuned").count("\n") == 1
    for_all = "kafka-configs --alter --entity-type brokers --entity-default"
    assert run(f"{for_all} --add-config min.insync.replicas=1") == (
        "Completed updating default config for brokers in the cluster.\n"
    )
    assert "min.insync.replicas=1" in run("kafka-configs --describe --broker-defaults")
    assert "doesn't exist" in run("kafka-configs --describe --topic nope")


@pytest.mark.parametrize(
    ("text", "encoding"),
    [
        ("{},0,2\r\n\r\n", "utf-8-sig"),
        ("{}\t0\t2\r\n", "utf-8-sig"),
        ('Topic;Partition;Offset\r"{}";"0";"2";\r;;\r', "ascii"),
        (" {} , 0 , 2 ", "ascii"),
    ],
)
def test_a_reset_plan_may_be_saved_by_a_spreadsheet(
    run: Run, pabal_topic: pabal.Topic, group: str, tmp_path: Path, text: str, encoding: str
) -> None:
    (tmp_path / "plan").write_bytes(text.format(pabal_topic.name).encode(encoding))
    reset = f"kafka-consumer-groups --reset-offsets --group {group} --export"
    assert run(f"{reset} --from-file {tmp_path}/plan") == f'"{pabal_topic.name}",0,2\n\n'


@pytest.mark.parametrize("second", ["{},0,3", "{},0", "{},0,1.000", "{},first,1"])
def test_a_reset_plan_with_a_bad_line_changes_nothing(
    run: Run,
    pabal_cluster: pabal.Cluster,
    pabal_topic: pabal.Topic,
    group: str,
    tmp_path: Path,
    second: str,
) -> None:
    (tmp_path / "plan").write_text(f"{pabal_topic.name},0,2\n{second.format(pabal_topic.name)}")
    reset = f"kafka-consumer-groups --reset-offsets --group {group} --execute"
    assert "plan, line 2 " in run(f"{reset} --from-file {tmp_path}/plan", 1)
    assert [one.committed for one in pabal_cluster.group(group).partitions()] == [5]


def test_delete_records_names_the_bad_entry(run: Run, tmp_path: Path) -> None:
    entries = '{"topic": "a", "partition": 0, "offset": 1}, {"topic": "a", "Partition": 1}'
    (tmp_path / "offsets").write_text(f'{{"partitions": [{entries}]}}', "utf-8-sig")
    refusal = run(f"kafka-delete-records --offset-json-file {tmp_path}/offsets", 1)
    assert "entry 2 has no 'partition'" in refusal


@pytest.mark.parametrize(
    ("line", "feature"),
    [
        ("kafka-configs --describe --broker-logger 0", "loggers"),
        ("kafka-configs --describe --bootstrap-controller 127.0.0.1:1", "--bootstrap-controller"),
        ("kafka-jmx", "kafka-jmx"),
    ],
)
def test_missing_features_are_refused_by_name(run: Run, line: str, feature: str) -> None:
    refusal = run(line, 1)
    assert feature in refusal
    assert "not support" in refusal


@pytest.mark.parametrize(
    "tool", ["kafka-get-offsets", "kafka-console-producer", "kafka-console-consumer"]
)
def test_unknown_options_are_errors(run: Run, tool: str) -> None:
    assert "unrecognized arguments: --frobnicate" in run(f"{tool} --topic t --frobnicate", 1)
