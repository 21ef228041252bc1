"""The metadata quorum of several server processes: elections, fail-over, diverging logs, snapshots,
nodes with a single role, and Kafka's tools."""

from __future__ import annotations

import base64
import re
import shutil
import time
import uuid
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

import pabal
from pabal.cluster._process import ServerProcess
from pabal.errors import PabalError
from support.clients_world import eventually
from support.kafka import KafkaNode, KafkaReference, free_ports
from support.wire import Closed, Wire

CLUSTER_ID = "PfFqbXW2TlyfGmj5mHU5Og"
QUORUM_TOOL = "org.apache.kafka.tools.MetadataQuorumCommand"
CLUSTER_TOOL = "org.apache.kafka.tools.ClusterTool"
DUMP_TOOL = "org.apache.kafka.tools.DumpLogSegments"
LOG = "__cluster_metadata-0/00000000000000000000.log"

Replica = dict[str, Any]


@dataclass
class Nodes:
    """The nodes of one cluster, each with its roles; the first ones are voters."""

    directory: Path
    roles: list[str]
    settings: dict[str, str] = field(default_factory=dict)
    # With dynamic voters, only the first node starts as a voter. The others know its address.
    dynamic: bool = False
    first: int = 0
    running: dict[int, ServerProcess] = field(default_factory=dict)
    properties: dict[int, dict[str, str]] = field(default_factory=dict)

    def __post_init__(self) -> None:
        ports = free_ports(2 * len(self.roles))
        self.broker_ports = ports[: len(self.roles)]
        self.controller_ports = ports[len(self.roles) :]

    @property
    def voters(self) -> list[int]:
        return [node for node, role in enumerate(self.roles) if "controller" in role]

    def log_directory(self, node: int) -> Path:
        return self.directory / str(node)

    def properties_of(self, node: int) -> dict[str, str]:
        listeners = []
        if "broker" in self.roles[node]:
            listeners.append(f"PLAINTEXT://127.0.0.1:{self.broker_ports[node]}")
        if "controller" in self.roles[node]:
            listeners.append(f"CONTROLLER://127.0.0.1:{self.controller_ports[node]}")
        voters = (f"{voter}@127.0.0.1:{self.controller_ports[voter]}" for voter in self.voters)
        servers = ",".join(f"127.0.0.1:{self.controller_ports[voter]}" for voter in self.voters)
        members = (
            {"controller.quorum.bootstrap.servers": servers}
            if self.dynamic
            else {"controller.quorum.voters": ",".join(voters)}
        )
        return {
            "process.roles": self.roles[node],
            "node.id": str(node),
            "listeners": ",".join(listeners),
            "controller.listener.names": "CONTROLLER",
            **members,
            "log.dirs": str(self.log_directory(node)),
            **self.settings,
        }

    def begin(self, node: int, cluster_id: str = CLUSTER_ID) -> None:
        first = "--standalone" if node == self.first else "--no-initial-controllers"
        properties = self.properties[node] = self.properties_of(node)
        self.running[node] = ServerProcess(properties, cluster_id, [first] if self.dynamic else [])

    def start(self, *nodes: int) -> None:
        for node in nodes:
            self.begin(node)
        for node in nodes:
            self.running[node].wait(30)

    def kill(self, node: int) -> None:
        self.running.pop(node).kill()

    def stop(self, *nodes: int) -> None:
        for node in nodes:
            self.running.pop(node).stop(30)

    def quorum(self, voter: int) -> dict[str, Any]:
        topics = [{"topic_name": "__cluster_metadata", "partitions": [{"partition_index": 0}]}]
        with Wire(self.controller_ports[voter], timeout=5) as wire:
            return wire.ask("describe_quorum", 2, topics=topics)

    def partition(self, voter: int) -> Replica:
        """The quorum as one voter describes it; all but the leader return an error."""
        partition: Replica = self.quorum(voter)["topics"][0]["partitions"][0]
        return partition

    def described(self) -> Replica | None:
        """The quorum as its leader describes it, or None without a leader."""
        for voter in self.voters:
            if voter not in self.running:
                continue
            try:
                partition = self.partition(voter)
            except (OSError, Closed):
                continue
            if partition["error_code"] == "none":
                return partition
        return None

    def leader(self) -> int:
        eventually(self.described)
        described = self.described()
        assert described is not None
        return int(described["leader_id"])

    def all_caught_up(self) -> bool:
        quorum = self.described()
        if quorum is None:
            return False
        replicas = quorum["current_voters"] + quorum["observers"]
        ends = {replica["replica_id"]: replica["log_end_offset"] for replica in replicas}
        return all(ends.get(node) == quorum["high_watermark"] for node in self.running)

    def create(self, name: str, node: int, replicas: int = 1) -> None:
        topic = {"name": name, "num_partitions": 1, "replication_factor": replicas}
        with Wire(self.broker_ports[node]) as wire:
            answer = wire.ask("create_topics", 7, topics=[topic], timeout=10_000)
        assert [topic["error_code"] for topic in answer["topics"]] == ["none"], answer

    def topics(self, node: int) -> set[str]:
        with Wire(self.broker_ports[node]) as wire:
            answer = wire.ask("metadata", 12, topics=None)
        return {topic["name"] for topic in answer["topics"]}

    def log(self, node: int) -> bytes:
        return (self.log_directory(node) / LOG).read_bytes()


@pytest.fixture
def make_nodes(tmp_path: Path) -> Iterator[Callable[..., Nodes]]:
    made: list[Nodes] = []

    def make(*roles: str, dynamic: bool = False, **settings: str) -> Nodes:
        made.append(Nodes(tmp_path, list(roles), settings, dynamic))
        return made[-1]

    yield make
    for nodes in made:
        for process in nodes.running.values():
            process.kill()


BOTH = "broker,controller"


def test_all_nodes_keep_one_metadata_log_across_kills_and_shutdowns(
    make_nodes: Callable[..., Nodes],
) -> None:
    nodes = make_nodes(BOTH, BOTH, BOTH)
    nodes.start(0, 1, 2)
    created = set()
    for turn in range(4):
        leader = nodes.leader()
        nodes.create(f"before-{turn}", leader)
        if turn % 2 == 0:
            nodes.kill(leader)
        else:
            nodes.stop(leader)
        successor = nodes.leader()
        assert successor != leader
        other = 3 - leader - successor
        nodes.create(f"after-{turn}", other)
        created |= {f"before-{turn}", f"after-{turn}"}
        nodes.start(leader)
        eventually(nodes.all_caught_up)
    eventually(lambda: all(nodes.topics(node) >= created for node in (0, 1, 2)))
    # The last nodes have no majority, so they cannot commit records of their own.
    eventually(nodes.all_caught_up)
    for node in (0, 1, 2):
        nodes.kill(node)
    shortest = min((nodes.log(node) for node in (0, 1, 2)), key=len)
    assert len(shortest) > 1000
    for node in (0, 1, 2):
        assert nodes.log(node).startswith(shortest)


def test_uncommitted_records_of_a_former_leader_are_truncated(
    make_nodes: Callable[..., Nodes],
) -> None:
    nodes = make_nodes(BOTH, BOTH, BOTH, **{"controller.quorum.fetch.timeout.ms": "4000"})
    nodes.start(0, 1, 2)
    leader = nodes.leader()
    others = [node for node in (0, 1, 2) if node != leader]
    nodes.create("kept", leader)
    for node in others:
        nodes.running[node].pause()

    def followers_stopped_fetching() -> bool:
        quorum = nodes.partition(leader)
        latest = max(
            replica["last_fetch_timestamp"]
            for replica in quorum["current_voters"]
            if replica["replica_id"] != leader
        )
        return bool(time.time() * 1000 - latest > 1000)

    eventually(followers_stopped_fetching)
    size = len(nodes.log(leader))
    topic = {"name": "lost", "num_partitions": 1, "replication_factor": 1}
    with Wire(nodes.broker_ports[leader]) as wire:
        wire.post("create_topics", 7, topics=[topic], timeout=100)
        eventually(lambda: len(nodes.log(leader)) > size)
    nodes.kill(leader)
    for node in others:
        nodes.running[node].resume()
    assert nodes.leader() in others
    nodes.create("later", others[0])
    nodes.start(leader)
    eventually(nodes.all_caught_up)
    eventually(lambda: nodes.topics(leader) >= {"kept", "later"})
    assert "lost" not in nodes.topics(leader)
    assert "truncated the metadata log" in nodes.running[leader].log_tail()
    # It can restart with the truncated log.
    nodes.kill(leader)
    nodes.start(leader)
    assert nodes.topics(leader) >= {"kept", "later"}


def test_a_node_that_is_far_behind_fetches_the_snapshot(make_nodes: Callable[..., Nodes]) -> None:
    every = {"metadata.log.max.record.bytes.between.snapshots": "4000"}
    nodes = make_nodes(BOTH, BOTH, BOTH, **every)
    nodes.start(0, 1, 2)
    leader = nodes.leader()
    away = (leader + 1) % 3
    nodes.kill(away)
    names = {f"topic-{number}" for number in range(60)}
    for name in sorted(names):
        nodes.create(name, leader)

    def snapshots(node: int) -> list[Path]:
        return list((nodes.log_directory(node) / "__cluster_metadata-0").glob("*.checkpoint"))

    eventually(lambda: snapshots(leader))
    nodes.start(away)
    eventually(nodes.all_caught_up)
    assert nodes.topics(away) >= names
    assert "metadata snapshot fetched" in nodes.running[away].log_tail(100_000)
    # It can vote and serve from the snapshot that it fetched.
    for node in (leader, 3 - leader - away):
        nodes.stop(node)
    nodes.start(leader)
    nodes.create("after-all", away)


def test_without_a_majority_nothing_is_committed_until_nodes_return(
    make_nodes: Callable[..., Nodes],
) -> None:
    nodes = make_nodes(BOTH, BOTH, BOTH)
    nodes.start(0, 1, 2)
    leader = nodes.leader()
    others = [node for node in (0, 1, 2) if node != leader]
    for node in others:
        nodes.kill(node)
    topic = {"name": "orders", "num_partitions": 1, "replication_factor": 1}
    with Wire(nodes.broker_ports[leader]) as wire:
        answer = wire.ask("create_topics", 7, topics=[topic], timeout=100)
    assert answer["topics"][0]["error_code"] in ("request_timed_out", "not_controller")
    eventually(lambda: nodes.partition(leader)["error_code"] != "none")
    assert "orders" not in nodes.topics(leader)
    nodes.start(others[0])
    nodes.create("orders-2", leader)
    nodes.start(others[1])
    eventually(nodes.all_caught_up)


def test_a_node_of_another_cluster_is_rejected(make_nodes: Callable[..., Nodes]) -> None:
    nodes = make_nodes(BOTH, BOTH, BOTH)
    nodes.begin(0)
    nodes.begin(1)
    nodes.begin(2, cluster_id="AnotherClusterAnother1")
    stranger = nodes.running.pop(2)
    try:
        for node in (0, 1):
            nodes.running[node].wait(30)
        nodes.create("orders", 0)
        assert nodes.leader() in (0, 1)
    finally:
        stranger.kill()


@pytest.mark.reference
def test_kafkas_tools_describe_nodes_with_a_single_role(
    make_nodes: Callable[..., Nodes], kafka: KafkaReference
) -> None:
    nodes = make_nodes("controller", "controller", "controller", "broker", "broker")
    nodes.start(0, 1, 2, 3, 4)
    nodes.create("orders", 4, replicas=2)
    eventually(nodes.all_caught_up)

    def tool(class_name: str, *arguments: str) -> str:
        ended = kafka.tool(class_name, *arguments)
        assert ended.returncode == 0, ended.stdout + ended.stderr
        said: str = ended.stdout
        return said

    at_broker = ("--bootstrap-server", f"127.0.0.1:{nodes.broker_ports[3]}")
    at_controller = ("--bootstrap-controller", f"127.0.0.1:{nodes.controller_ports[1]}")
    leader = nodes.leader()
    eventually(lambda: len(nodes.quorum(leader)["nodes"]) == 3, "a controller has not registered")
    eventually(nodes.all_caught_up)
    for where in (at_broker, at_controller):
        status = tool(QUORUM_TOOL, *where, "describe", "--status")
        assert re.search(rf"LeaderId: +{leader}\n", status)
        assert len(re.findall(r"CONTROLLER://127\.0\.0\.1", status)) == 3
        replication = tool(QUORUM_TOOL, *where, "describe", "--replication")
        standings = re.findall(r"^(\d)\s.*(Leader|Follower|Observer)", replication, re.MULTILINE)
        assert sorted(standings) == sorted(
            (str(node), "Observer" if node > 2 else "Leader" if node == leader else "Follower")
            for node in range(5)
        )
    nodes.kill(leader)
    assert nodes.leader() != leader
    nodes.create("more", 3, replicas=2)
    eventually(nodes.all_caught_up)
    dumps = set()
    for node in nodes.running:
        path = str(nodes.log_directory(node) / LOG)
        dump = tool(DUMP_TOOL, "--cluster-metadata-decoder", "--files", path)
        assert "LeaderChange" in dump and '"name":"more"' in dump
        dumps.add(re.sub(r"^Dumping .*", "", dump))
    assert len(dumps) == 1


@pytest.mark.reference
def test_nodes_start_on_directories_that_kafka_formatted(
    kafka: KafkaReference, make_nodes: Callable[..., Nodes], tmp_path: Path
) -> None:
    nodes = make_nodes(BOTH, BOTH, BOTH)
    for node in nodes.voters:
        file = tmp_path / f"{node}.properties"
        properties = nodes.properties_of(node)
        file.write_text("".join(f"{name}={value}\n" for name, value in properties.items()))
        formatted = kafka.tool(
            "kafka.tools.StorageTool",
            *("format", "--cluster-id", CLUSTER_ID, "--config", str(file)),
            *("--feature", "transaction.version=1"),
        )
        assert formatted.returncode == 0, formatted.stdout + formatted.stderr
    # Kafka's format finalizes features that pabal does not support.
    nodes.start(*nodes.voters)
    nodes.create("orders", 1, replicas=3)
    eventually(lambda: len(nodes.quorum(nodes.leader())["nodes"]) == 3)
    with pabal.Admin(f"127.0.0.1:{nodes.broker_ports[1]}") as admin:
        levels = admin.describe_features().finalized
    assert (levels["metadata.version"], levels["transaction.version"]) == (33, 1)


@pytest.mark.reference
def test_a_kafka_controller_votes_follows_and_leads(
    make_nodes: Callable[..., Nodes], kafka: KafkaReference
) -> None:
    nodes = make_nodes(BOTH, BOTH, "controller")
    nodes.start(0, 1)
    leader = nodes.leader()
    nodes.create("orders", leader)
    voters = (f"{voter}@127.0.0.1:{nodes.controller_ports[voter]}" for voter in nodes.voters)
    properties = {
        "process.roles": "controller",
        "node.id": "2",
        "listeners": f"CONTROLLER://127.0.0.1:{nodes.controller_ports[2]}",
        "controller.listener.names": "CONTROLLER",
        "controller.quorum.voters": ",".join(voters),
    }
    with KafkaNode(kafka, properties, cluster_id=CLUSTER_ID, heap="256m"):

        def kafka_caught_up() -> bool:
            quorum = nodes.partition(leader)
            ends = {each["replica_id"]: each["log_end_offset"] for each in quorum["current_voters"]}
            return bool(ends[2] == quorum["high_watermark"])

        eventually(kafka_caught_up, seconds=60)
        other = 1 - leader
        nodes.kill(leader)

        def successor() -> int | None:
            for voter in (other, 2):
                try:
                    partition = nodes.partition(voter)
                except (OSError, Closed):
                    continue  # Kafka's controller may not listen yet.
                if partition["error_code"] == "none":
                    return int(partition["leader_id"])
            return None

        eventually(lambda: successor() is not None, seconds=60)
        # Kafka's controller fences a dead broker when its session times out, pabal's at once.
        nodes.create("more", other)
        assert nodes.topics(other) >= {"orders", "more"}
        nodes.start(leader)
        eventually(lambda: nodes.topics(leader) >= {"orders", "more"}, seconds=60)


def voters_of(quorum: Replica | None) -> set[int]:
    return set() if quorum is None else {each["replica_id"] for each in quorum["current_voters"]}


def directory_id(nodes: Nodes, node: int) -> str:
    """The directory id in the node's meta.properties."""
    text = (nodes.log_directory(node) / "meta.properties").read_text()
    found = re.search(r"directory\.id=(\S+)", text)
    assert found is not None
    return found[1]


def as_uuid(text: str) -> uuid.UUID:
    """Converts Kafka's text form of ids, 22 characters of base64."""
    return uuid.UUID(bytes=base64.urlsafe_b64decode(text + "=="))


def ask_controller(nodes: Nodes, node: int, api: str, version: int, **fields: Any) -> Replica:
    with Wire(nodes.controller_ports[node], timeout=20) as wire:
        answer: Replica = wire.ask(api, version, **fields)
    return answer


def add_voter(nodes: Nodes, at: int, node: int) -> str:
    listener = {"name": "CONTROLLER", "host": "127.0.0.1", "port": nodes.controller_ports[node]}
    answer = ask_controller(
        nodes, at, "add_raft_voter", 1, cluster_id=CLUSTER_ID, timeout=10_000, voter_id=node,
        voter_directory_id=as_uuid(directory_id(nodes, node)), listeners=[listener],
    )  # fmt: skip
    return str(answer["error_code"])


def remove_voter(nodes: Nodes, at: int, node: int, directory: str) -> str:
    answer = ask_controller(
        nodes, at, "remove_raft_voter", 0, cluster_id=CLUSTER_ID, voter_id=node,
        voter_directory_id=as_uuid(directory),
    )  # fmt: skip
    return str(answer["error_code"])


def test_static_voters_cannot_be_added_or_removed(make_nodes: Callable[..., Nodes]) -> None:
    nodes = make_nodes(BOTH, BOTH, BOTH)
    nodes.start(0, 1, 2)
    leader = nodes.leader()
    other = (leader + 1) % 3
    assert add_voter(nodes, leader, other) == "unsupported_version"
    assert remove_voter(nodes, leader, other, directory_id(nodes, other)) == "unsupported_version"


def test_raising_kraft_version_makes_voters_dynamic(make_nodes: Callable[..., Nodes]) -> None:
    nodes = make_nodes(BOTH, BOTH, BOTH)
    nodes.start(0, 1, 2)
    nodes.create("before", nodes.leader())
    update = {"feature": "kraft.version", "max_version_level": 1, "upgrade_type": 1}

    def raised() -> bool:
        # Fails until all voters have reported their supported versions to the leader.
        with Wire(nodes.broker_ports[0]) as wire:
            answer = wire.ask("update_features", 2, feature_updates=[update], timeout=10_000)
        assert answer["error_code"] in ("none", "invalid_update_version"), answer
        return bool(answer["error_code"] == "none")

    eventually(raised)

    def finalized() -> bool:
        software = {"client_software_name": "tests", "client_software_version": "1"}
        with Wire(nodes.broker_ports[1]) as wire:
            features = wire.ask("api_versions", 4, **software)["finalized_features"]
        return "kraft.version" in [each["name"] for each in features]

    eventually(finalized)
    eventually(nodes.all_caught_up)
    leader = nodes.leader()
    leaves = (leader + 1) % 3
    assert remove_voter(nodes, leader, leaves, directory_id(nodes, leaves)) == "none"
    assert voters_of(nodes.described()) == {0, 1, 2} - {leaves}
    # The voters in the log take precedence over the three in the configuration.
    nodes.stop(0, 1, 2)
    nodes.start(0, 1, 2)
    nodes.create("after", nodes.leader())
    assert voters_of(nodes.described()) == {0, 1, 2} - {leaves}


def test_controllers_add_themselves_and_replace_a_lost_disk(
    make_nodes: Callable[..., Nodes],
) -> None:
    joins = {"controller.quorum.auto.join.enable": "true"}
    nodes = make_nodes(BOTH, BOTH, BOTH, dynamic=True, **joins)
    nodes.start(0, 1, 2)
    eventually(lambda: voters_of(nodes.described()) == {0, 1, 2})
    nodes.create("orders", 1, replicas=3)
    lost = nodes.leader()
    before = directory_id(nodes, lost)
    nodes.kill(lost)
    shutil.rmtree(nodes.log_directory(lost))
    eventually(lambda: nodes.leader() != lost)
    nodes.first = -1  # The new disk must not start a quorum of its own.
    nodes.start(lost)
    after = directory_id(nodes, lost)
    assert after != before

    def replaced() -> bool:
        quorum = nodes.described()
        return voters_of(quorum) == {0, 1, 2} and any(
            each["replica_directory_id"] == str(as_uuid(after))
            for each in (quorum or {})["current_voters"]
        )

    eventually(replaced)
    nodes.create("after", lost, replicas=3)


def registered_controllers(nodes: Nodes, at: int) -> set[int]:
    answer = ask_controller(nodes, at, "describe_cluster", 1, endpoint_type=2)
    return {each["broker_id"] for each in answer["brokers"]}


def test_a_controller_stays_unregistered_only_while_it_is_down(
    make_nodes: Callable[..., Nodes],
) -> None:
    # Node 0 is the only voter, and so it stays the active controller.
    nodes = make_nodes(BOTH, "controller", dynamic=True)
    nodes.start(0, 1)

    def unregister() -> None:
        eventually(lambda: all(registered_controllers(nodes, at) == {0, 1} for at in nodes.running))
        with Wire(nodes.broker_ports[0]) as wire:
            assert wire.ask("unregister_controller", 0, controller_id=1)["error_code"] == "none"

    unregister()
    eventually(lambda: registered_controllers(nodes, 0) == {0, 1})
    nodes.kill(1)
    unregister()
    assert registered_controllers(nodes, 0) == {0}
    nodes.stop(0)
    nodes.start(0)
    assert registered_controllers(nodes, 0) == {0}


def test_a_dynamic_quorum_starts_only_with_initial_voters(tmp_path: Path) -> None:
    ports = free_ports(3)
    properties = {
        "process.roles": BOTH,
        "node.id": "0",
        "listeners": f"PLAINTEXT://127.0.0.1:{ports[0]},CONTROLLER://127.0.0.1:{ports[1]}",
        "controller.listener.names": "CONTROLLER",
        "controller.quorum.bootstrap.servers": f"127.0.0.1:{ports[1]},127.0.0.1:{ports[2]}",
        "log.dirs": str(tmp_path / "0"),
    }
    process = ServerProcess(properties, CLUSTER_ID)
    with pytest.raises(PabalError, match="no controller quorum is configured"):
        process.wait(30)
    alone = ServerProcess(properties, CLUSTER_ID, ["--standalone"])
    alone.wait(30)
    alone.stop(30)
    assert (tmp_path / "0/__cluster_metadata-0/00000000000000000000-0000000000.checkpoint").exists()
    # Later starts read the voters from the directory.
    again = ServerProcess(properties, CLUSTER_ID)
    again.wait(30)
    again.stop(30)


@pytest.mark.reference
def test_kafkas_tool_adds_and_removes_voters(
    make_nodes: Callable[..., Nodes], kafka: KafkaReference, tmp_path: Path
) -> None:
    nodes = make_nodes(BOTH, "controller", "controller", dynamic=True)
    nodes.start(0)
    nodes.begin(1)
    nodes.begin(2)
    nodes.running[1].wait(30)
    nodes.running[2].wait(30)

    def tool(*arguments: str, class_name: str = QUORUM_TOOL) -> str:
        eventually(nodes.all_caught_up)
        ended = kafka.tool(class_name, *arguments)
        assert ended.returncode == 0, ended.stdout + ended.stderr
        said: str = ended.stdout
        return said

    at_broker = ("--bootstrap-server", f"127.0.0.1:{nodes.broker_ports[0]}")
    at_controller = ("--bootstrap-controller", f"127.0.0.1:{nodes.controller_ports[0]}")

    def add(node: int, where: tuple[str, str]) -> None:
        config = tmp_path / f"{node}.properties"
        config.write_text(
            "".join(f"{key}={value}\n" for key, value in nodes.properties[node].items())
        )
        said = tool(*where, "--command-config", str(config), "add-controller")
        assert f"Added controller {node} with directory id {directory_id(nodes, node)}" in said

    add(1, at_broker)
    add(2, at_controller)
    replication = tool(*at_broker, "describe", "--replication")
    for node in (0, 1, 2):
        status = "Leader" if node == 0 else "Follower"
        assert re.search(
            rf"^{node}\s+{directory_id(nodes, node)}\s.*{status}", replication, re.MULTILINE
        )
    described = tool(*at_broker, "describe", class_name="org.apache.kafka.tools.FeatureCommand")
    assert re.search(r"Feature: kraft\.version.*FinalizedVersionLevel: 1\s", described)
    dump = tool(
        "--cluster-metadata-decoder",
        "--files",
        str(nodes.log_directory(1) / LOG),
        class_name=DUMP_TOOL,
    )
    assert "KRaftVersion" in dump and dump.count("KRaftVoters") == 3
    # A removed leader resigns, and another voter takes over.
    removal = ("remove-controller", "--controller-id", "0")
    said = tool(*at_broker, *removal, "--controller-directory-id", directory_id(nodes, 0))
    assert re.search(r"Removed +KRaft controller 0 with directory id", said)
    eventually(lambda: voters_of(nodes.described()) == {1, 2})
    nodes.create("orders", 0)
    status = tool(*at_broker, "describe", "--status")
    assert re.search(r"LeaderId: +[12]\n", status)
    nodes.stop(0)
    at_leader = ("--bootstrap-controller", f"127.0.0.1:{nodes.controller_ports[nodes.leader()]}")
    tool("unregister-controller", *at_leader, "--id", "0", class_name=CLUSTER_TOOL)
    eventually(lambda: registered_controllers(nodes, 1) == {1, 2})


@pytest.mark.reference
def test_a_kafka_controller_joins_automatically_and_leads(
    make_nodes: Callable[..., Nodes], kafka: KafkaReference
) -> None:
    nodes = make_nodes(BOTH, "controller", dynamic=True)
    nodes.start(0)
    nodes.create("orders", 0)
    ports = nodes.controller_ports
    properties = {
        "process.roles": "controller",
        "node.id": "1",
        "listeners": f"CONTROLLER://127.0.0.1:{ports[1]}",
        "controller.listener.names": "CONTROLLER",
        "controller.quorum.bootstrap.servers": f"127.0.0.1:{ports[0]},127.0.0.1:{ports[1]}",
        "controller.quorum.auto.join.enable": "true",
    }
    no_voters = "--no-initial-controllers"
    with KafkaNode(kafka, properties, no_voters, cluster_id=CLUSTER_ID, heap="256m"):
        eventually(lambda: voters_of(nodes.partition(0)) == {0, 1}, seconds=90)
        nodes.create("with-both", 0)
        assert remove_voter(nodes, 0, 0, directory_id(nodes, 0)) == "none"
        eventually(lambda: nodes.partition(1)["error_code"] == "none", seconds=60)
        assert voters_of(nodes.partition(1)) == {1}
        eventually(lambda: nodes.topics(0) >= {"orders", "with-both"})
        nodes.create("led-by-kafka", 0)
