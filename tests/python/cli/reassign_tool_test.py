"""``pabal kafka-reassign-partitions``. The expected output is that of Kafka 4.4's tool."""

import json
import random
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

import pabal
from pabal._cli.cli import main
from support.clients_world import eventually

PLAN = "--reassignment-json-file FILE"
GENERATE = "--generate --topics-to-move-json-file FILE --broker-list"
LEADERS = "leader.replication.throttled.replicas"
FOLLOWERS = "follower.replication.throttled.replicas"
RATES = ("leader.replication.throttled.rate", "follower.replication.throttled.rate")
RACKS = ["a", "a", "b", "b", None]


@dataclass
class Tool:
    """Runs command lines, in which FILE stands for what was last given to `write`."""

    cluster: pabal.Cluster
    admin: pabal.Admin
    capsys: pytest.CaptureFixture[str]
    file: Path
    errors: str = ""

    def write(self, document: object) -> None:
        self.file.write_text(document if isinstance(document, str) else json.dumps(document))

    def run(self, line: str, status: int = 0) -> str:
        words = [str(self.file) if word == "FILE" else word for word in line.split()]
        if "--bootstrap-controller" not in words:
            words += ["--bootstrap-server", self.cluster.broker(0).address]
        ended = main(["kafka-reassign-partitions", *words])
        output, self.errors = self.capsys.readouterr()
        assert ended == status, output + self.errors
        return output

    def throttles(self, kind: Any, name: str | int) -> dict[str, str]:
        settings = self.admin.describe_configs(kind, name)
        return {
            key: one.value
            for key, one in settings.items()
            if "throttled" in key and one.value and one.value != str(2**63 - 1)
        }

    def await_completion(self) -> None:
        verify = f"--verify --preserve-throttles {PLAN}"
        eventually(lambda: "is completed" in self.run(verify))


def plan(topic: str, replicas: object, **more: object) -> dict[str, Any]:
    return {"partitions": [{"topic": topic, "partition": 0, "replicas": replicas, **more}]}


@pytest.fixture(scope="module")
def cluster() -> Iterator[pabal.Cluster]:
    with pabal.Cluster(brokers=len(RACKS)) as started:
        for broker, rack in zip(started.brokers, RACKS, strict=True):
            if rack:
                broker._config["broker.rack"] = rack
                broker.restart()
        with started.admin() as admin:
            admin.create_topic("orders", replicas=[[0, 1]] * 12)
        yield started


@pytest.fixture
def tool(
    cluster: pabal.Cluster, capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> Iterator[Tool]:
    with cluster.admin() as admin:
        yield Tool(cluster, admin, capsys, tmp_path / "file.json")


@pytest.mark.parametrize("brokers", ["0,1,2,3", "1,2,3,4 --disable-rack-aware"])
def test_a_generated_plan_is_balanced(tool: Tool, brokers: str) -> None:
    tool.write({"version": 1, "topics": [{"topic": "orders"}]})
    title, current, empty, second_title, proposed = tool.run(f"{GENERATE} {brokers}").splitlines()
    assert (title, empty) == ("Current partition replica assignment", "")
    assert second_title == "Proposed partition reassignment configuration"
    assert [one["replicas"] for one in json.loads(current)["partitions"]] == [[0, 1]] * 12
    placed = [one["replicas"] for one in json.loads(proposed)["partitions"]]
    wanted = json.loads(f"[{brokers.split()[0]}]")
    for replicas in zip(*placed, strict=True):
        assert Counter(replicas) == dict.fromkeys(wanted, 3)
    if "disable" not in brokers:
        assert all(RACKS[leader] != RACKS[follower] for leader, follower in placed)


def test_a_move_is_verified_and_rolled_back(tool: Tool) -> None:
    tool.admin.create_topic("moved", replicas=[[0, 1]])
    tool.write(plan("moved", [2, 1]))
    rollback = (
        '{"version":1,"partitions":'
        '[{"topic":"moved","partition":0,"replicas":[0,1],"log_dirs":["any","any"]}]}'
    )
    eventually(lambda: "replica set is 0,1 rather than 2,1." in tool.run(f"--verify {PLAN}"))
    assert tool.run(f"--execute --disallow-replication-factor-change {PLAN}") == (
        f"Current partition replica assignment\n\n{rollback}\n\n"
        "Save this to use as the --reassignment-json-file option during rollback\n"
        "Successfully started partition reassignment for moved-0\n"
    )
    tool.await_completion()
    assert tool.run(f"--verify {PLAN}") == (
        "Status of partition reassignment:\nReassignment of partition moved-0 is completed.\n\n"
        "Clearing broker-level throttles on brokers 0,1,2,3,4\n"
        "Clearing topic-level throttles on topic moved\n"
    )
    tool.write(rollback)
    tool.run(f"--execute {PLAN}")
    tool.await_completion()


def test_a_throttled_move_is_listed_and_cancelled(tool: Tool) -> None:
    tool.admin.create_topic("slow", replicas=[[0], [0]])
    with tool.cluster.producer() as producer:
        for _ in range(12):
            producer.send("slow", random.Random(1).randbytes(500_000), partition=0)
    tool.write(plan("slow", [1]))
    assert "throttle limit was set to 1 B/s\n" in tool.run(f"--execute --throttle 1 {PLAN}")
    listed = "Current partition reassignments:\nslow-0: replicas: 1,0. adding: 1. removing: 0.\n"
    assert tool.run("--list") == listed
    controller = tool.cluster.controller().controller_address
    assert tool.run(f"--list --bootstrap-controller {controller}") == listed
    assert tool.run(f"--verify {PLAN}").endswith("slow-0 is still in progress.\n\n")

    tool.write(plan("slow", [2], partition=1))
    tool.run(f"--execute {PLAN}", 1)
    assert "Use --additional" in tool.errors
    tool.run(f"--execute --additional --throttle 2 {PLAN}")
    both = {LEADERS: "0:0,1:0", FOLLOWERS: "0:1,1:2"}
    eventually(lambda: tool.throttles("topic", "slow") == both)
    eventually(lambda: tool.throttles("broker", 1) == dict.fromkeys(RATES, "2"))
    tool.run(f"--cancel --preserve-throttles {PLAN}")
    assert "Clearing" not in tool.run(f"--verify {PLAN}")  # The other move needs the throttles.

    tool.write(plan("slow", [1]))
    assert tool.run(f"--cancel {PLAN}").startswith(
        "Successfully cancelled partition reassignment for: slow-0\n"
    )
    assert tool.run("--list") == "No partition reassignments found.\n"
    eventually(lambda: not tool.throttles("topic", "slow") and not tool.throttles("broker", 1))


@pytest.mark.parametrize(
    ("line", "document", "message"),
    [
        ("", "{", "file.json: Expecting"),
        ("", {"partitions": []}, "lists no partitions"),
        ("", plan("orders", []), "at least one broker"),
        ("", plan("orders", [1, 1]), "repeats a broker"),
        ("", plan("orders", ["1"]), "must be an integer"),
        ("", plan("orders", [9]), "Unknown broker id 9"),
        ("", plan("orders", [1], partition=12), "there is no partition orders-12"),
        ("", plan("missing", [1]), "there is no partition missing-0"),
        ("", plan("orders", [1], log_dirs=["/data"]), "broker 1 has no log directory /data"),
        ("", plan("orders", [1], log_dirs=["any", "any"]), "for each replica"),
        ("--disallow-replication-factor-change", plan("orders", [1]), "changed from 2 to 1"),
        ("--preserve-throttles", plan("orders", [1]), "can't be used with"),
    ],
)
def test_a_bad_plan_changes_nothing(tool: Tool, line: str, document: object, message: str) -> None:
    tool.write(document)
    assert tool.run(f"--execute --throttle 1 {PLAN} {line}", 1) == ""
    assert message in tool.errors
    assert not tool.throttles("topic", "orders")
    assert not tool.admin.list_partition_reassignments()


@pytest.mark.parametrize(
    ("brokers", "topics", "message"),
    [
        ("0,4", ["orders"], "--disable-rack-aware"),
        ("0,9", ["orders"], "only 1 running broker"),
        ("0,0", ["orders"], "repeats a broker"),
        ("0,1", ["orders", "orders"], "entry 2 repeats orders"),
        ("0,1", ["missing"], "there is no topic missing"),
    ],
)
def test_no_plan_is_generated(tool: Tool, brokers: str, topics: list[str], message: str) -> None:
    tool.write({"topics": [{"topic": topic} for topic in topics]})
    assert tool.run(f"{GENERATE} {brokers}", 1) == ""
    assert message in tool.errors


def test_a_broker_that_is_down_is_left_out(
    capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    with pabal.Cluster(brokers=3) as cluster, cluster.admin() as admin:
        tool = Tool(cluster, admin, capsys, tmp_path / "file.json")
        admin.create_topic("orders", replicas=[[0, 2]])
        cluster.broker(2).stop()
        tool.write(plan("orders", [0, 1]))
        tool.run(f"--execute --throttle 1000000 {PLAN}")
        assert "broker 2 is down or unreachable and was left out" in tool.errors
        tool.await_completion()
        assert "throttles on brokers 0,1\n" in tool.run(f"--verify {PLAN}")
        assert "broker 2 is down or unreachable and was left out" in tool.errors
