"""Only --format lets an empty directory become a cluster, and only with sound settings."""

import shutil
import subprocess
from contextlib import ExitStack

import pytest

import pabal
from pabal import _core
from pabal.cluster._process import properties_text, server_program
from pabal.config import BROKER
from support.clients_world import eventually
from support.server_processes import CLUSTER_ID, Servers

WITH_ID = ("--cluster-id", CLUSTER_ID)
SEEDS = "controller.quorum.bootstrap.servers"
UNKNOWN_HOST = "c" * 70  # The resolver refuses so long a label without asking anybody.


class Node:
    """A server as an operator runs it, from a file."""

    def __init__(self, stack, server, folder):
        self._stack, self.server, self.properties = stack, server, server.properties
        self.data = folder / self.properties["node.id"]
        self._file, self.log = self.data.with_suffix(".properties"), self.data.with_suffix(".log")
        self.controller = self.properties["listeners"].rpartition("//")[2]

    def _command(self, options):
        self._file.write_text(properties_text(self.properties))
        return [server_program(), self._file, *options]

    def run(self, *options, status=0):
        command = self._command(options)
        done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
        assert done.returncode == status, done
        return done.stdout + done.stderr

    def start(self, *options):
        with self.log.open("w") as log:
            self._process = subprocess.Popen(self._command(options), stdout=log, stderr=log)
        self._stack.callback(self._stack.enter_context(self._process).kill)

    def await_ready(self):
        eventually(lambda: self.server.get("/ready")[0] == 200)

    def stop(self):
        self._process.terminate()
        self._process.wait(60)

    def would_found(self):
        return "would found a new cluster" in self.run("--dry-run")


@pytest.fixture
def make(tmp_path):
    with ExitStack() as stack:

        def make(count):
            servers = Servers(tmp_path).cluster(*["broker,controller"] * count)
            return [Node(stack, server, tmp_path) for server in servers]

        yield make


@pytest.fixture
def node(make):
    (node,) = make(1)
    del node.properties["controller.quorum.voters"]
    return node


@pytest.mark.parametrize("is_there", [False, True])
@pytest.mark.parametrize("quorum", [None, "controller.quorum.voters", SEEDS])
def test_no_option_of_a_start_founds_a_cluster(node, quorum, is_there):
    if quorum:
        node.properties[quorum] = node.controller if quorum == SEEDS else f"0@{node.controller}"
    if is_there:
        node.data.mkdir()
    options = [(), WITH_ID]
    if quorum != "controller.quorum.voters":
        named = f"--initial-controllers=0@{node.controller}:{CLUSTER_ID}"
        options += [(*WITH_ID, "--standalone"), (*WITH_ID, named)]
    for given in options:
        assert "is empty: mount its disk" in node.run(*given, status=1)
        assert "--format" in node.run(*given, "--dry-run", status=1)
    assert node.data.exists() == is_there
    node.run("--format")
    assert node.would_found()


@pytest.mark.parametrize("seed", [None, UNKNOWN_HOST, "localhost"])
def test_a_directory_that_was_formatted_to_join_founds_nothing(node, seed):
    joining = ("--format", *WITH_ID, "--no-initial-controllers")
    if seed is None:
        assert "no quorum to join" in node.run(*joining, status=2)
        return
    port = node.controller.partition(":")[2]
    node.properties[SEEDS] = f"{seed}:{port}"
    node.properties["advertised.listeners"] = (
        f"PLAINTEXT://{node.server.address},CONTROLLER://:{port}"
    )
    node.run(*joining)
    assert not node.would_found()
    node.start()
    eventually(lambda: "knows no active controller" in node.server.get("/ready")[1])
    node.stop()
    node.run("--format", "--standalone")
    assert not node.would_found()


def test_a_seed_that_may_be_another_node_needs_a_word(node):
    node.properties[SEEDS] = f"{UNKNOWN_HOST}:{node.controller.partition(':')[2]}"
    assert "names other controllers" in node.run("--format", *WITH_ID, status=2)
    node.run("--format", *WITH_ID, "--standalone")
    assert node.would_found()


def test_an_interrupted_founding_does_not_outlast_a_join(node):
    node.properties[SEEDS] = node.controller
    node.run("--format", *WITH_ID, "--standalone")
    (node.data / "meta.properties").unlink()
    node.run("--format", *WITH_ID, "--no-initial-controllers")
    assert not node.would_found()


@pytest.mark.slow
def test_empty_static_voters_join_but_are_no_majority(make):
    nodes = first, second, third = make(3)
    for node in (first, second):
        node.run("--format", *WITH_ID)
        node.start()
    first.await_ready()
    third.start(*WITH_ID)
    for node in nodes:
        node.await_ready()
    with pabal.Cluster.connect(third.server.address) as cluster:
        cluster.create_topic("orders", 1, 3).write(["tea"])
    for node in nodes:
        node.stop()

    for node in (first, second):
        node.data.rename(node.data.with_suffix(".unmounted"))
        node.start(*WITH_ID)
    for node in (first, second):
        eventually(lambda node=node: "does not vote" in node.log.read_text())
    for node in (first, second):
        node.stop()
        assert "role=leader" not in node.log.read_text()

    shutil.rmtree(first.data)
    first.data.with_suffix(".unmounted").rename(first.data)
    for node in nodes:
        node.start(*WITH_ID)
    second.await_ready()
    with pabal.Cluster.connect(second.server.address) as cluster:
        assert cluster.topic("orders").read().values == ["tea"]


def test_an_only_voter_with_data_goes_on_leading(node):
    node.run("--format")
    node.start()
    node.await_ready()
    node.stop()
    node.properties[SEEDS] = f"{UNKNOWN_HOST}:9093,{UNKNOWN_HOST}:9094"
    for _ in range(2):
        node.start()
        node.await_ready()
        node.stop()
        assert "is the only voter of its cluster" in node.log.read_text()
        (node.data / "__cluster_metadata-0/quorum-state").unlink()


def test_a_new_node_must_name_its_directory(node):
    del node.properties["log.dirs"]
    # With --format, a failure of this test would write to Kafka's default directory.
    assert "log.dirs is not set" in node.run("--dry-run", status=1)


def test_a_slip_stops_only_the_founding(node):
    slip = ("--override", "log.retention.hour=-1")
    advice = "log.retention.hour is not a setting; write log.retention.hours"
    assert advice in node.run(*slip, "--format", status=2)
    assert advice in node.run(*slip, status=1)
    node.run("--format")
    assert advice in node.run(*slip, status=1)
    for options in ((), slip):
        node.start(*options)
        node.await_ready()
        node.stop()
    assert advice in node.run(*slip, "--dry-run", status=1)
    node.run(*slip, "--override", "log.retention.hours=-1", "--dry-run")


def test_a_node_with_a_slip_still_joins(make):
    node, *_ = make(3)
    node.properties["min.insync.replica"] = "2"
    assert "would start, but" in node.run(*WITH_ID, "--dry-run", status=1)


def test_a_slip_in_the_name_of_a_listener_is_found(node):
    node.properties["listener.name.plaintxt.ssl.client.auth"] = "required"
    assert "write listener.name.plaintext.ssl.client.auth" in node.run("--format", status=2)


@pytest.mark.parametrize(
    ("written", "meant"),
    [
        ("authorizer.class.nam", "authorizer.class.name"),
        ("authorizer.class", "authorizer.class.name"),
        ("Super.Users", "super.users"),
        ("ssl.client.authentication", "ssl.client.auth"),
        ("listener.name.in.ssl.client.aut", "listener.name.in.ssl.client.auth"),
        ("listener.name.in.plain.sasl.jass.config", "listener.name.in.plain.sasl.jaas.config"),
        ("retention.ms", "log.retention.ms"),
        ("retention.hours", "log.retention.hours"),
        ("log.retention.days", "log.retention.ms"),
        ("log_retention_bytes", "log.retention.bytes"),
        ("KAFKA_LOG_RETENTION_HOURS", "log.retention.hours"),
        ("offsets.retention.ms", "offsets.retention.minutes"),
        ("cleanup.policy", "log.cleanup.policy"),
        ("replication.factor", "default.replication.factor"),
        ("min.in.sync.replicas", "min.insync.replicas"),
        ("authorizer", "authorizer.class.name"),
        ("default.retention.ms", "log.retention.ms"),
        ("minimum.insync.replicas", "min.insync.replicas"),
        ("unclean.leader.election", "unclean.leader.election.enable"),
        ("pabal.sync.replica", "pabal.sync.replicas"),
        ("logs.dirs", "log.dirs"),
        ("log.directory", "log.dirs"),
        # Slips that lose nothing, and what other distributions and older versions have.
        ("num.partition", ""),
        ("log.retention.check.intervals.ms", ""),
        ("log.local.retention.ms", ""),
        ("confluent.license.topic.replication.factor", ""),
        ("ssl.keystore.filename", ""),
        ("ssl.keystore.credentials", ""),
        ("advertised.host.name", ""),
        ("security.protocol", ""),
        ("sasl.mechanism", ""),
        ("zookeeper.ssl.client.enable", ""),
        ("log4j.opts", ""),
    ],
)
def test_the_likely_spelling(written, meant):
    assert _core.meant_setting(written) == meant


def test_no_setting_is_a_slip():
    assert not any(map(_core.meant_setting, BROKER))
