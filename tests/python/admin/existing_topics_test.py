"""``exist_ok`` and ``--if-not-exists`` accept no topic that keeps less than was asked for."""

import pytest

import pabal
from pabal._cli.cli import main
from pabal.errors import TopicAlreadyExistsError
from support.clients_world import fresh

pytestmark = pytest.mark.filterwarnings("ignore:topic .* exists and stays as it is")

WEEK = {"retention.ms": "7d"}
COMPACT = {"cleanup.policy": "compact"}


@pytest.fixture(scope="module")
def cluster():
    with pabal.Cluster(2) as cluster:
        yield cluster


@pytest.mark.parametrize(
    ("actual", "wanted", "keeps_less"),
    [
        (WEEK, COMPACT, True),
        ({"retention.bytes": 1 << 30}, COMPACT, True),
        (WEEK, {"cleanup.policy": ""}, True),
        (WEEK, {"retention.ms": -1}, True),
        (WEEK, {"retention.ms": "8d"}, True),
        ({"retention.bytes": 1 << 30}, {"retention.bytes": -1}, True),
        (COMPACT, {"cleanup.policy": "delete"}, True),
        (COMPACT, {"delete.retention.ms": "7d"}, True),
        ({}, {"min.insync.replicas": 2}, True),
        ({}, COMPACT, False),
        ({}, WEEK, False),
        (WEEK, {}, False),
        (WEEK, {"retention.ms": "1d"}, False),
        (WEEK | COMPACT, {"retention.ms": -1}, False),
        (WEEK, {"cleanup.policy": "compact,delete"}, False),
        ({"retention.ms": 2**63 - 1}, {"retention.ms": -1}, False),
        ({}, {"max.message.bytes": 1 << 24}, False),
    ],
)
def test_settings(cluster, actual, wanted, keeps_less):
    name = cluster.create_topic(fresh(), config=actual).name
    settings = [f"--config={one}={value}" for one, value in wanted.items()]
    words = ["topic", "create", name, "--if-not-exists", "-b", cluster.bootstrap_servers]
    assert main([*words, *settings]) == int(keeps_less)
    if keeps_less:
        with pytest.raises(TopicAlreadyExistsError, match=f"keeps less.*{min(wanted)}="):
            cluster.create_topic(name, config=wanted, exist_ok=True)
    else:
        assert cluster.create_topic(name, config=wanted, exist_ok=True).name == name


def test_replicas(cluster):
    name = cluster.create_topic(fresh(), replication_factor=1).name
    with pytest.raises(TopicAlreadyExistsError, match="1 replica, not 2"):
        cluster.create_topic(name, replication_factor=2, exist_ok=True)
