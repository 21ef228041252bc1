"""pabal beside controllers of Kafka 3.9, which lack the newest versions of some requests."""

import shutil
import subprocess
import uuid

import pytest

import pabal
from pabal.cluster._process import server_program
from support.kafka import CLUSTER_ID
from support.wire import Wire
from system.passage.nodes import PATIENCE, Layout, MixedCluster

pytestmark = [pytest.mark.exhaustive, pytest.mark.timeout(900)]

AUTO_JOIN = {"controller.quorum.auto.join.enable": "true"}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    layout = Layout("3.9.1", dynamic_voters=True, settings=AUTO_JOIN)
    with MixedCluster(layout, tmp_path_factory.mktemp("older")) as cluster:
        cluster.start()
        cluster.create_topic("orders")
        yield cluster


@pytest.fixture
def node(cluster):
    """The only node of pabal, which follows a controller of Kafka."""
    leader = cluster.active_controller()
    node = max(cluster.voters, key=lambda voter: (voter.program == "pabal", voter is not leader))
    node.stop()
    cluster.until(lambda: cluster.active_controller() is not node, "Kafka does not lead")
    node.start("pabal")
    cluster.await_in_sync()
    return node


def test_pabal_does_not_start_while_kafka_has_the_directory(cluster):
    node = next(voter for voter in cluster.voters if voter.program == "kafka")
    command = [server_program(), node.file]
    done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE, check=False)
    assert done.returncode != 0
    assert str(node.directory / "data-0") in done.stderr
    assert list(node.directory.rglob("pabal-*")) == []


def test_the_newest_requests_of_clients_are_forwarded(node):
    move = {"name": "orders", "partitions": [{"partition_index": 0, "replicas": [3, 2, 1]}]}
    level = {"feature": "metadata.version", "max_version_level": 99, "upgrade_type": 1}
    voter = {
        "cluster_id": CLUSTER_ID,
        "timeout_ms": 30_000,
        "voter_id": node.id,
        "voter_directory_id": uuid.uuid4(),
        "listeners": [{"name": "CONTROLLER", "host": "127.0.0.1", "port": node.port("controller")}],
    }
    with Wire(node.port("broker")) as wire:
        for is_allowed, error in ((True, "none"), (False, "unsupported_version")):
            fields = {"topics": [move], "allow_replication_factor_change": is_allowed}
            assert wire.ask("alter_partition_reassignments", 1, **fields)["error_code"] == error
        refusal = wire.ask("update_features", 2, feature_updates=[level])
        assert refusal["error_code"] == "invalid_update_version"
        assert wire.ask("add_raft_voter", 1, **voter)["error_code"] == "duplicate_voter"


def test_a_removed_voter_adds_itself(cluster, node):
    def voters():
        return {voter.id: voter.directory_id for voter in cluster.admin.describe_quorum().voters}

    node.stop()
    cluster.admin.remove_raft_voter(node.id, voters()[node.id])
    node.start("pabal")
    cluster.until(lambda: node.id in voters(), "the node stays an observer")


@pytest.mark.parametrize("has_lost_its_log", [False, True])
def test_the_longest_log_is_elected_without_pre_votes(cluster, node, has_lost_its_log):
    if has_lost_its_log:
        node.stop()
        shutil.rmtree(node.segments("__cluster_metadata")[0].parent)
        node.start("pabal")
        cluster.await_in_sync()
    leader = cluster.active_controller()
    (behind,) = set(cluster.voters) - {node, leader}
    behind.stop()
    cluster.admin.alter_configs("topic", "orders", {"retention.ms": 1000 + has_lost_its_log})
    leader.kill()
    behind.start("kafka")
    assert cluster.active_controller() is node
    leader.start("kafka")
    cluster.await_in_sync()
    # Kafka 3.9 would exit on reading this level.
    with pytest.raises(pabal.errors.InvalidUpdateVersionError):
        cluster.admin.update_features({"metadata.version": 22})
