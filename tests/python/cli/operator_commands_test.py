"""The commands for brokers, log directories, the quorum and features, in both spellings."""

import json
import re
import shlex
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

import pabal
from pabal._cli.cli import main
from pabal._cli.releases import LATEST, level_of_release
from pabal._protocol.properties import read_properties
from pabal.cluster._process import ServerProcess, properties_text
from support.clients_world import eventually
from support.kafka import KafkaBroker

DIRECTORY = "MkU3OEVBNTcwNTJENDM2Qg"


@dataclass
class Operator:
    """Runs command lines on the cluster that was last given to `use`."""

    capsys: pytest.CaptureFixture[str]
    monkeypatch: pytest.MonkeyPatch
    errors: str = ""

    def use(self, servers: str) -> None:
        self.monkeypatch.setenv("PABAL_BOOTSTRAP_SERVER", servers)

    def run(self, line: str, status: int = 0) -> str:
        """Returns the output, or the error message of a command that fails."""
        ended = main(shlex.split(line))
        output, self.errors = self.capsys.readouterr()
        assert ended == status, output + self.errors
        return self.errors if status else output

    def json(self, line: str) -> Any:
        return json.loads(self.run(f"{line} --json"))

    def rows(self, line: str) -> list[list[str]]:
        return [re.split(" {2,}", row) for row in self.run(line).splitlines()]

    def roles(self) -> dict[int, str]:
        return {node["id"]: node["role"] for node in self.json("quorum describe")["nodes"]}


@pytest.fixture
def operator(capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch) -> Operator:
    return Operator(capsys, monkeypatch)


@pytest.fixture
def three(operator: Operator) -> Iterator[pabal.Cluster]:
    config = {"auto.leader.rebalance.enable": False, "min.insync.replicas": 1}
    with pabal.Cluster(brokers=3, config=config) as started:
        with started.admin() as admin:
            admin.create_topic("orders", replicas=[[0, 2], [2, 0], [2, 1]])
            admin.create_topic("single", replicas=[[2]])
        operator.use(started.broker(0).address)
        yield started


def node(node_id: int, directory: Path) -> dict[str, str]:
    return {
        "process.roles": "broker,controller",
        "node.id": str(node_id),
        "listeners": "PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0",
        "controller.listener.names": "CONTROLLER",
        "log.dirs": str(directory),
        "pabal.shards": "1",
    }


@contextmanager
def running(settings: dict[str, str], *arguments: str) -> Iterator[str]:
    server = ServerProcess(settings, arguments=arguments)
    try:
        server.wait(60)
        yield f"127.0.0.1:{server.port}"
    finally:
        server.kill()


def test_a_broker_that_is_down_shows_everywhere(operator: Operator, three: pabal.Cluster) -> None:
    addresses = [broker.address for broker in three.brokers]
    three.broker(2).stop()
    eventually(lambda: operator.json("cluster describe")["brokers"][2]["state"] == "fenced")
    assert operator.rows("cluster describe") == [
        [f"cluster {three.cluster_id}"],
        ["BROKER", "ADDRESS", "RACK", "STATE", "LEADERS", "REPLICAS", "OUT OF SYNC"],
        ["0", addresses[0], "-", "active", "2", "2", "0"],
        ["1", addresses[1], "-", "active", "1", "1", "0"],
        ["2", addresses[2], "-", "fenced", "0", "4", "4"],
        ["4 partitions, 4 under-replicated, 1 without a leader"],
    ]
    assert [one["broker"] for one in operator.json("cluster log-dirs")] == [0, 1]
    assert "broker 2 is fenced" in operator.errors
    assert "broker 2 is not alive" in operator.run("cluster log-dirs --broker 2", 1)
    refused = operator.run("cluster elect-leaders orders", 1)
    assert re.findall("^pabal: (.*?):", refused, re.MULTILINE) == ["orders-1", "orders-2"]

    three.broker(2).restart()
    eventually(lambda: operator.json("cluster describe")["under_replicated"] == 0)
    assert operator.run("cluster elect-leaders orders:0,1") == "orders-1 has a new leader\n"
    elected = [{"topic": "orders", "partition": 2}]
    assert operator.json("cluster elect-leaders") == {"elected": elected, "failed": []}
    assert operator.run("cluster elect-leaders single") == "no election is needed\n"


def test_a_lost_majority_is_named(operator: Operator, three: pabal.Cluster) -> None:
    leader = three.controller()
    survivor, other = (broker for broker in three.brokers if broker.id != leader.id)
    other.kill()
    leader.kill()
    operator.use(survivor.address)
    assert "active" in operator.run("cluster describe --timeout 1")
    assert "may be out of date" in operator.errors
    assert "more than half of the voters" in operator.run("quorum describe --timeout 0.5", 1)


def test_an_unclean_election_warns(operator: Operator, three: pabal.Cluster) -> None:
    with three.admin() as admin:
        added = three.add_broker()
        admin.create_topic("risky", replicas=[[added.id, 2]])
    three.broker(2).stop()
    eventually(lambda: operator.json("cluster describe")["brokers"][2]["out_of_sync"] == 5)
    added.stop()
    three.broker(2).restart()
    eventually(lambda: operator.json("cluster describe")["brokers"][2]["out_of_sync"] == 1)
    assert operator.run("cluster elect-leaders risky --unclean") == "risky-0 has a new leader\n"
    assert "loses the records" in operator.errors


def test_log_directories_show_sizes_and_failures(operator: Operator, tmp_path: Path) -> None:
    sound, failed = tmp_path / "a", tmp_path / "b"
    failed.write_text("not a directory")
    settings = node(0, sound) | {"log.dirs": f"{sound},{failed}"}
    with running(settings) as servers:
        operator.use(servers)
        operator.run("topic create orders --partitions 2")
        operator.run("topic create other")
        with pabal.Producer(servers) as producer:
            producer.send("orders", bytes(3000), partition=1).result()
        size = next((sound / "orders-1").glob("*.log")).stat().st_size

        _, first, second = operator.rows("cluster log-dirs")
        assert first[:5] == ["0", str(sound), "online", "3", "3.0 KiB"]
        assert second[:3] == ["0", str(failed), "failed"]
        assert operator.rows("cluster log-dirs orders")[1:] == [
            ["orders-1", "0", "3.0 KiB", "0", str(sound)],
            ["orders-0", "0", "0 B", "0", str(sound)],
        ]
        assert f"{failed} of broker 0 has failed" in operator.errors
        assert operator.json("cluster log-dirs --broker 0")[0]["size_bytes"] == size
        (broker,) = json.loads(operator.run("kafka-log-dirs --describe").splitlines()[2])["brokers"]
        errors = [one["error"] for one in broker["logDirs"]]
        assert errors == [None, "org.apache.kafka.common.errors.KafkaStorageException"]


def test_voters_change_by_their_ids(operator: Operator, three: pabal.Cluster) -> None:
    eventually(lambda: all(one["lag"] == 0 for one in operator.json("quorum describe")["nodes"]))
    for dry_run in ("--dry-run", ""):
        assert "feature upgrade kraft.version=1" in operator.run(f"quorum remove 2 {dry_run}", 1)
    eventually(lambda: main(["feature", "upgrade", "kraft.version=1"]) == 0)
    eventually(lambda: "kraft.version 1" in " ".join(operator.run("feature describe").split()))
    directory = read_properties(three.broker(2).directory / "meta.properties")["directory.id"]
    name = f"voter 2 with the directory {directory}"
    assert operator.run("quorum remove 2 --dry-run") == f"{name} can be removed\n"
    assert operator.run("quorum remove 2") == f"removed {name}\n"
    eventually(lambda: operator.roles().get(2) == "observer")

    address = three.broker(2).controller_address
    taken = three.broker(1).controller_address
    assert "is the address of voter 1" in operator.run(f"quorum add 2 {taken}", 1)
    assert "host:port" in operator.run("quorum add 2 nowhere --dry-run", 1)
    assert operator.run(f"quorum add 2 {address} --dry-run") == f"{name} can be added\n"
    assert operator.roles()[2] == "observer"
    assert operator.json(f"quorum add 2 {address}")["added"] == {"id": 2, "directory_id": directory}
    at_controller = f"quorum describe --bootstrap-controller {address}"
    eventually(lambda: operator.rows(at_controller)[4][1] != "observer")
    assert operator.rows(at_controller)[4][6:] == [directory, f"CONTROLLER://{address}"]


def test_a_removal_that_would_stop_the_quorum_is_refused(
    operator: Operator, three: pabal.Cluster
) -> None:
    three.add_controller(three.add_broker().id)
    three.remove_controller(3)
    down = three.controller()
    down.kill()  # The next leader has never heard of it.
    leader = three.controller()
    operator.use(leader.address)
    other = next(one for one in range(3) if one not in (down.id, leader.id))
    nodes = operator.json("quorum describe")["nodes"]
    assert (nodes[down.id]["lag"], nodes[down.id]["seconds_since_fetch"]) == (None, None)
    for line in (
        f"quorum remove {other}",
        f"kafka-metadata-quorum remove-controller -i {other} -d {nodes[other]['directory_id']}",
    ):
        assert f"no majority (down: {down.id})" in operator.run(line, 1)
    assert "can be removed" in operator.run(f"quorum remove {other} --force --dry-run")
    eventually(lambda: operator.json("quorum describe")["nodes"][other]["lag"] == 0)
    assert operator.run(f"quorum remove {down.id}").startswith("removed")


def test_a_controller_joins_with_kafkas_tools(operator: Operator, tmp_path: Path) -> None:
    with pabal.Cluster(brokers=3, isolation="process") as cluster, ExitStack() as stack:
        cluster.remove_controller(2)
        operator.use(cluster.broker(0).address)
        address = cluster.broker(2).controller_address
        cluster.broker(2).stop()  # The new controller takes its port.
        settings = node(7, tmp_path / "data") | {
            "process.roles": "controller",
            "listeners": f"CONTROLLER://{address}",
            "controller.quorum.bootstrap.servers": cluster.broker(0).controller_address,
        }
        file = tmp_path / "controller.properties"
        add = f"kafka-metadata-quorum --command-config {file} add-controller"
        file.write_text(properties_text(settings))
        assert "is not formatted" in operator.run(add, 1)
        operator.run(f"kafka-storage format -N -t {cluster.cluster_id} -c {file}")
        file.write_text(properties_text(settings | {"listeners": "CONTROLLER://0.0.0.0:9093"}))
        assert "add CONTROLLER to advertised.listeners" in operator.run(f"{add} --dry-run", 1)
        file.write_text(properties_text(settings))
        stack.enter_context(running(settings))

        directory = read_properties(tmp_path / "data/meta.properties")["directory.id"]
        name = f"controller 7 with directory id {directory}"
        assert operator.run(add) == f"Added {name} and endpoints: CONTROLLER://{address}\n"
        replication = operator.run("kafka-metadata-quorum describe --replication --human-readable")
        assert re.search(rf"^7 +\t{directory}\t.* ms ago *\tFollower", replication, re.MULTILINE)
        remove = f"kafka-metadata-quorum remove-controller -i 7 -d {directory}"
        assert operator.run(remove) == f"Removed KRaft {name}\n"


def test_storage_is_formatted_once(operator: Operator, tmp_path: Path) -> None:
    first, second, file = tmp_path / "a", tmp_path / "b", tmp_path / "server.properties"
    settings = node(0, first) | {"metadata.log.dir": str(second)}
    file.write_text(properties_text(settings))
    assert re.fullmatch(r"\w[\w-]{21}\n", operator.run("kafka-storage random-uuid"))
    operator.run(f"kafka-storage info -c {file}", 1)
    cluster_id = "-h6XyBIQ9CeAlMwJ8f7Hgw"  # ZooKeeper made such ids.
    line = f"kafka-storage format -t {cluster_id} -c={file}"
    assert "first start" in operator.run(f"{line} -S SCRAM-SHA-256=[name=ann,password=x]", 1)
    assert "leave out --release-version" in operator.run(f"{line} -r 3.9", 1)
    assert not first.exists()
    assert operator.run(line).splitlines() == [
        f"Formatted log directory {path}." for path in (first, second)
    ]
    assert f"{first} is already formatted" in operator.run(line, 1)
    assert operator.run(f"{line} -g") == "All of the log directories are already formatted.\n"
    operator.run(f"kafka-storage format -t other -c {file} -g", 1)
    info = operator.run(f"kafka-storage info -c {file}")
    assert info.startswith(f"Found log directories:\n  {first}\n  {second}\n\nFound metadata: ")

    with running(settings, "--add-scram", "SCRAM-SHA-256=[name=ann,password=x]") as servers:
        operator.use(servers)
        assert operator.run("kafka-cluster cluster-id") == f"Cluster ID: {cluster_id}\n"
        assert "ann" in operator.run("user list")


def test_features_change_all_or_none(operator: Operator) -> None:
    def levels() -> dict[str, int]:
        return {one["name"]: one["level"] for one in operator.json("feature describe")}

    with pabal.Cluster() as cluster:
        operator.use(cluster.bootstrap_servers)
        before = levels()
        assert before["metadata.version"] == level_of_release(LATEST)
        line = "feature downgrade transaction.version=1 streams.version=0"
        assert "transaction.version can change from 2 to 1" in operator.run(f"{line} --dry-run")
        assert "might delete metadata" in operator.run(f"{line} metadata.version=4.0", 1)
        assert levels() == before
        assert "streams.version changed from 1 to 0" in operator.run(line)
        eventually(lambda: levels() == before | {"transaction.version": 1, "streams.version": 0})
        upgraded = operator.run(f"kafka-features upgrade --release-version {LATEST}")
        assert "streams.version was upgraded to 1." in upgraded
        assert operator.errors == ""
        eventually(lambda: levels() == before | {"kraft.version": 1})


def test_the_commands_log_in(operator: Operator) -> None:
    with pabal.Cluster(security=pabal.Security(users=["ann"])) as cluster:
        operator.use(cluster.bootstrap_servers)
        root, ann = (f"--command-config {cluster.client_properties(*one)}" for one in ([], ["ann"]))
        for line in ("cluster describe", "feature describe", "kafka-cluster list-endpoints"):
            assert operator.run(f"{line} {ann}")
        for line in (
            "cluster log-dirs",
            "cluster elect-leaders",
            "quorum describe",
            "feature upgrade group.version=1",
            "kafka-log-dirs --describe",
            "kafka-metadata-quorum describe --status",
        ):
            assert operator.run(f"{line} {root}")
            assert "not authorized" in operator.run(f"{line} {ann}", 1)


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("cluster log-dirs order", "did you mean orders?"),
        ("cluster log-dirs --broker 9", "broker 9"),
        ("cluster elect-leaders order", "did you mean orders?"),
        ("cluster elect-leaders orders:3", "no partition orders-3: orders has 3 partitions"),
        ("cluster elect-leaders --replica 0", "add --unclean"),
        ("cluster give-up order 0", "did you mean orders?"),
        ("cluster give-up orders 3", "orders has no partition 3"),
        ("feature upgrade group.versoin=1", "did you mean group.version?"),
        ("feature downgrade nothing=0", "there is no feature nothing"),
        ("feature upgrade group.version=0", "use `pabal feature downgrade`"),
        ("feature upgrade group.version=1 group.version=1", "given twice"),
        ("feature upgrade group.version=-1", "expected a whole number"),
        ("feature upgrade group.version=99999", "32767"),
        ("feature upgrade metadata.version=2.8", "unknown release '2.8'"),
        ("quorum add 0 127.0.0.1:9093", "is a voter already"),
        ("quorum add 9 127.0.0.1:9093", "node 9 does not follow the metadata log"),
        ("quorum remove 0", "is the only one"),
        (f"quorum remove 0 --directory-id {DIRECTORY}", "is not a voter; the voters are 0"),
        ("quorum describe --bootstrap-controller {broker}", "endpoint of type BROKER"),
        ("quorum describe -b {broker} --bootstrap-controller {broker}", "either"),
        ("kafka-features describe --node-id 9", "there is no node 9"),
        ("kafka-features describe --dry-run", "describe has no option --dry-run"),
        ("kafka-log-dirs --describe --broker-list 0,x", "invalid value 'x'"),
        ("kafka-metadata-quorum remove-controller -i 0", "needs --controller-directory-id"),
        ("kafka-groups --list", "use pabal group list"),
    ],
)
def test_bad_input(operator: Operator, cluster: pabal.Cluster, line: str, message: str) -> None:
    operator.use(cluster.bootstrap_servers)
    operator.run("topic create orders --if-not-exists")
    assert message in operator.run(line.format(broker=cluster.bootstrap_servers), 1)


@pytest.mark.reference
def test_the_commands_work_with_apache_kafka(operator: Operator, kafka_broker: KafkaBroker) -> None:
    operator.use(kafka_broker.bootstrap_servers)
    (broker,) = operator.json("cluster describe")["brokers"]
    assert broker["state"] == "active"
    assert operator.json("cluster log-dirs")[0]["usable_bytes"] > 0
    assert operator.run("cluster elect-leaders") == "no election is needed\n"
    (voter,) = operator.json("quorum describe")["nodes"]
    assert (voter["role"], voter["lag"], voter["seconds_since_fetch"]) == ("leader", 0, 0)
    controller = f"--bootstrap-controller {voter['endpoints'][0].partition('://')[2]}"
    assert "LeaderId:" in operator.run(f"kafka-metadata-quorum {controller} describe --status")
    assert LATEST in operator.run(f"feature describe {controller}")
    assert "can change" in operator.run("feature downgrade transaction.version=1 --dry-run")
    assert "only supports" in operator.run("feature upgrade transaction.version=9", 1)
    upgrade = f"kafka-features upgrade --release-version {LATEST} --dry-run"
    assert "share.version can be upgraded to 2." in operator.run(upgrade)
