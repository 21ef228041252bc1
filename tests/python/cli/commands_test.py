"""`pabal topic`, `group` and `config` with a broker: their output and error messages."""

from __future__ import annotations

import json
import re
import time
from collections.abc import Callable
from pathlib import Path

import pytest

import pabal
from pabal._cli.cli import main
from support.kafka import KafkaBroker
from support.manual import blocks, read_page, save

Run = Callable[..., str]


@pytest.fixture
def run(
    pabal_cluster: pabal.Cluster,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> Run:
    """Runs a command line and returns its output, or its error message if it fails."""
    monkeypatch.setenv("PABAL_BOOTSTRAP_SERVER", pabal_cluster.bootstrap_servers)

    def run(line: str, status: int = 0) -> str:
        assert main(line.split()) == status, capsys.readouterr()
        printed = capsys.readouterr()
        assert not (printed.out and printed.err)
        return printed.err if status else printed.out

    return run


def test_topic_commands(run: Run, pabal_cluster: pabal.Cluster) -> None:
    created = "topic create orders --partitions 3 --config retention.ms=60000"
    assert run(created) == "orders has 3 partitions\n"
    assert run(created + " --if-not-exists") == "orders has 3 partitions\n"
    assert "already exists" in run(created, 1)
    assert run("topic list") == "orders\n"
    assert json.loads(run("topic list --json"))[0]["name"] == "orders"
    assert run("topic alter orders --partitions 4") == "orders has 4 partitions\n"
    described = run("topic describe orders").splitlines()
    assert described[1] == "  retention.ms=60000"
    assert described[2].split() == [
        "PARTITION",
        "LEADER",
        "REPLICAS",
        "IN",
        "SYNC",
        "LOG",
        "START",
        "LOG",
        "END",
    ]
    assert described[6].split() == ["3", "0", "0", "0", "0", "0"]
    (orders,) = json.loads(run("topic describe orders --json"))
    assert orders["config"] == {"retention.ms": "60000"}
    assert [row["partition"] for row in orders["partitions"]] == [0, 1, 2, 3]
    assert run("topic delete orders") == "deleted orders\n"
    assert run("topic list") == ""


def test_config_commands(run: Run, pabal_topic: pabal.Topic) -> None:
    name = pabal_topic.name
    one_for_all, retention = json.loads(run(f"config get topic {name} --json"))
    assert retention == {"name": "retention.ms", "value": "-1", "from": "file"}
    assert (one_for_all["name"], one_for_all["from"]) == ("min.insync.replicas", "brokers")
    assert run(f"config set topic {name} retention.ms=5 cleanup.policy=delete")
    assert run(f"config get topic {name} retention.ms") == "5\n"
    assert [row["name"] for row in json.loads(run(f"config get topic {name} --json"))] == [
        "cleanup.policy",
        "min.insync.replicas",
        "retention.ms",
    ]
    assert run(f"config unset topic {name} retention.ms") == "retention.ms is back to its default\n"
    assert run(f"config get topic {name} retention.ms") == "-1\n"
    assert "segment.bytes" in run(f"config get topic {name} --all")
    assert "node.id" in run("config get broker 0")
    assert "did you mean retention.ms?" in run(f"config get topic {name} retention.mss", 1)
    assert run(f"config set topic {name} retention.mss=1", 1).count("did you mean") == 1
    assert "NAME=VALUE" in run(f"config set topic {name} retention.ms", 1)
    assert "broker 7 is not alive" in run("config get broker 7", 1)


def test_group_commands(run: Run, pabal_cluster: pabal.Cluster, pabal_topic: pabal.Topic) -> None:
    from confluent_kafka import Consumer, Producer

    client = {"bootstrap.servers": pabal_cluster.bootstrap_servers, "log_level": 0}
    producer = Producer(client)
    for _ in range(10):
        producer.produce(pabal_topic.name, b"order")
    assert producer.flush(30) == 0
    consumer = Consumer(
        {
            **client,
            "group.id": "shipping",
            "client.id": "packer",
            "auto.offset.reset": "earliest",
            "enable.auto.commit": False,
        }
    )
    consumer.subscribe([pabal_topic.name])
    messages = consumer.consume(4, 30)
    consumer.commit(messages[-1], asynchronous=False)
    try:
        group = pabal_cluster.groups()["shipping"]
        assert group.state == "Stable"
        assert group.lag == 6
        (member,) = group.members
        assert member.client_id == "packer"
        assert member.assignment == ((pabal_topic.name, 0),)
        (partition,) = group.partitions()
        assert (partition.committed, partition.end, partition.member) == (4, 10, member)
        assert "packer" in group._repr_html_()

        listed = [line.split() for line in run("group list").splitlines()]
        assert ["shipping", "classic", "Stable"] in listed
        (described,) = json.loads(run("group describe shipping --json"))
        assert described["partitions"][0]["lag"] == 6
        assert described["members"][0]["client_id"] == "packer"
        assert run("group describe shipping").splitlines()[2].split()[:5] == [
            pabal_topic.name,
            *("0", "4", "10", "6"),
        ]
        assert "group" in run("group delete shipping", 1)
    finally:
        consumer.close()
    assert "did you mean shipping?" in run("group describe shiping", 1)
    assert run("group delete shipping") == "deleted shipping\n"
    assert "shipping" not in run("group list --names")


def test_offsets_and_partitions_of_a_topic(
    pabal_cluster: pabal.Cluster, pabal_topic: pabal.Topic
) -> None:
    from confluent_kafka import Producer

    producer = Producer({"bootstrap.servers": pabal_cluster.bootstrap_servers})
    producer.produce(pabal_topic.name, b"order")
    assert producer.flush(30) == 0
    assert pabal_topic.offsets() == ((0, 1),)
    pabal_topic.add_partitions(3)
    assert pabal_topic.offsets() == ((0, 1), (0, 0), (0, 0))
    with pytest.raises(pabal.errors.InvalidPartitionsError):
        pabal_topic.add_partitions(2)


def test_errors_are_one_line(run: Run, pabal_topic: pabal.Topic) -> None:
    wrong = pabal_topic.name[:-1]
    assert run(f"topic describe {wrong}", 1) == (
        f"pabal: there is no topic {wrong}; did you mean {pabal_topic.name}?\n"
    )
    assert run(f"topic delete {wrong}", 1).startswith("pabal: there is no topic")
    assert "host:port" in run("topic list --bootstrap-server nowhere", 1)
    assert "localhost:1" in run("topic list --bootstrap-server localhost:1", 1)
    assert "has 1 partition already" in run(f"topic alter {pabal_topic.name} -p 1", 1)


def test_unknown_names_are_errors(run: Run, pabal_topic: pabal.Topic) -> None:
    unset = f"config unset topic {pabal_topic.name} retention.mss"
    assert "did you mean retention.ms?" in run(unset, 1)
    assert "a group has no setting nonsense" in run("config unset group readers nonsense", 1)
    assert "a broker has no setting nonsense" in run("config unset broker 0 nonsense", 1)
    wrong = run("config set group readers consumer.session.timeout=5", 1)
    assert "did you mean 'consumer.session.timeout.ms'?" in wrong
    assert "did you mean" not in run("config set group readers retention.ms=5", 1)
    assert "there is no group nobody" in run("group reset nobody --to earliest", 1)


@pytest.mark.parametrize(
    ("line", "usage"),
    [
        ("topic", "pabal topic [-h]"),
        ("no", "pabal [-h]"),
        ("topic create", "pabal topic create"),
        ("topic list --timeout soon", "pabal topic list"),
        ("topic list --timeout -1", "pabal topic list"),
        ("topic list --timeout inf", "pabal topic list"),
        ("topic list --frob", "pabal topic list"),
        ("topic create a b", "pabal topic create"),
        ("topic create a --partitions 99999999999999", "pabal topic create"),
        ("topic create a --partitions 0", "pabal topic create"),
        ("topic create a --replication-factor 70000", "pabal topic create"),
        ("topic alter a -p 99999999999", "pabal topic alter"),
        ("group --frob", "pabal group [-h]"),
        ("consume a --limit 0", "pabal consume"),
        ("consume a --limit -1", "pabal consume"),
        ("consume a --partition 99999999999", "pabal consume"),
        ("perf produce a --record-size 99999999999", "pabal perf produce"),
        ("perf produce a --throughput 1e-300", "pabal perf produce"),
        ("cluster up --port 70000", "pabal cluster up"),
        ("cluster up --brokers 0", "pabal cluster up"),
    ],
)
def test_wrong_usage_exits_with_status_2(
    line: str, usage: str, capsys: pytest.CaptureFixture[str]
) -> None:
    try:
        status: object = main(line.split())
    except SystemExit as end:
        status = end.code
    assert status == 2
    printed = capsys.readouterr()
    assert (printed.out + printed.err).startswith(f"usage: {usage}")


def test_arguments_must_be_utf_8(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["group", "delete", "\udcff"]) == 2
    assert "is not valid UTF-8" in capsys.readouterr().err


def test_the_nearest_option_is_suggested(
    capsys: pytest.CaptureFixture[str],
) -> None:
    with pytest.raises(SystemExit):
        main(["topic", "create", "orders", "--partition-count", "3"])
    assert "did you mean --partitions?" in capsys.readouterr().err


def test_the_nearest_command_is_suggested(
    capsys: pytest.CaptureFixture[str],
) -> None:
    for line, near in (("topics list", "topic"), ("group ls", "list"), ("config sett", "set")):
        with pytest.raises(SystemExit):
            main(line.split())
        assert f"did you mean {near}?" in capsys.readouterr().err


@pytest.mark.reference
def test_the_commands_work_with_apache_kafka(
    kafka_broker: KafkaBroker, capsys: pytest.CaptureFixture[str]
) -> None:
    from confluent_kafka import Consumer

    servers = kafka_broker.bootstrap_servers

    def run(line: str, status: int = 0) -> str:
        family, action, *rest = line.split()
        assert main([family, action, "--bootstrap-server", servers, *rest]) == status
        printed = capsys.readouterr()
        return printed.err if status else printed.out

    assert run("topic create pabal-orders -p 2 -c retention.ms=60000")
    assert "pabal-orders" in run("topic list").splitlines()
    assert run("topic alter pabal-orders -p 3") == "pabal-orders has 3 partitions\n"
    (orders,) = json.loads(run("topic describe pabal-orders --json"))
    assert orders["config"]["retention.ms"] == "60000"
    assert [row["log_end_offset"] for row in orders["partitions"]] == [0, 0, 0]
    assert run("config set topic pabal-orders retention.ms=5") == "retention.ms=5\n"
    assert run("config get topic pabal-orders retention.ms") == "5\n"
    assert "did you mean retention.ms?" in run("config set topic pabal-orders retention.mss=5", 1)
    assert "did you mean pabal-orders?" in run("topic describe pabal-order", 1)

    consumer = Consumer(
        {"bootstrap.servers": servers, "group.id": "pabal-readers", "client.id": "reader"}
    )
    consumer.subscribe(["pabal-orders"])
    deadline = time.monotonic() + 60
    while not consumer.assignment() and time.monotonic() < deadline:
        consumer.poll(0.1)
    (described,) = json.loads(run("group describe pabal-readers --json"))
    assert described["state"] == "Stable"
    assert [row["partition"] for row in described["partitions"]] == [0, 1, 2]
    consumer.close()
    assert run("group delete pabal-readers") == "deleted pabal-readers\n"
    assert "there is no group" in run("group describe pabal-readers", 1)
    assert run("topic delete pabal-orders") == "deleted pabal-orders\n"


def test_the_examples_of_the_command_line_page(
    run: Run, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    page = read_page("guides/cli")
    sessions = "".join(re.findall(r"```console\n(.*?)```", page, re.DOTALL))
    monkeypatch.chdir(tmp_path)
    save("sales.csv", *blocks(page, "csv"))
    with pabal.Cluster() as cluster:  # Without the groups and topics of other tests.
        monkeypatch.setenv("PABAL_BOOTSTRAP_SERVER", cluster.bootstrap_servers)
        for step in sessions.split("$ pabal ")[1:]:
            line, _, expected = step.partition("\n")
            printed = run(line, 1 if expected.startswith("pabal: ") else 0)
            if not line.endswith("--json"):
                assert printed == expected, line


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_groups_of_both_protocols_are_described(
    run: Run, pabal_cluster: pabal.Cluster, pabal_topic: pabal.Topic, protocol: str
) -> None:
    from confluent_kafka import Consumer

    pabal_topic.add_partitions(2)
    consumer = Consumer(
        {
            "bootstrap.servers": pabal_cluster.bootstrap_servers,
            "group.id": protocol,
            "group.protocol": protocol,
            "client.id": "reader",
        }
    )
    consumer.subscribe([pabal_topic.name])
    try:
        deadline = time.monotonic() + 30
        while len(consumer.assignment()) < 2 and time.monotonic() < deadline:
            consumer.poll(0.05)
        group = pabal_cluster.group(protocol)
        assert group.type == protocol
        assert group.members[0].assignment == ((pabal_topic.name, 0), (pabal_topic.name, 1))
        assert (group.epoch > 0) == (protocol == "consumer")
        (described,) = json.loads(run(f"group describe {protocol} --json"))
        assert described["members"][0]["client_id"] == "reader"
        assert group.summary().count("read by reader") == 2
    finally:
        consumer.close()
    group.delete()
