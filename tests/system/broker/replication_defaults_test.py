"""How many copies servers keep if nobody says, and how their minimum follows their files."""

import pytest

import pabal
from python.health.inspection import findings
from support.clients_world import eventually
from support.server_processes import Servers, start

MINIMUM, FACTOR = "min.insync.replicas", "default.replication.factor"
THREE = ["broker,controller"] * 3


def replica_count(admin, name):
    return len(admin.describe_topic(name).partitions[0].replicas)


def minimum_of(admin, name):
    return int(admin.describe_configs("topic", name)[MINIMUM].value)


def new_topic(server, name):
    """Returns the topic's number of replicas, and its minimum."""
    with pabal.Admin(server.address) as admin:
        admin.create_topic(name)
        return replica_count(admin, name), minimum_of(admin, name)


def restart(servers, settings):
    """A setting of None leaves the files."""
    for server in servers:
        server.stop()
        merged = server.properties | settings
        server.properties = {name: value for name, value in merged.items() if value is not None}
    start(*servers)


@pytest.mark.parametrize(
    ("roles", "settings", "expected"),
    [
        (THREE, {}, (3, 2)),
        (THREE, {MINIMUM: "1"}, (3, 1)),
        (THREE, {FACTOR: "2"}, (2, 1)),
        (THREE, {FACTOR: "3"}, (3, 2)),
        (["controller"] * 3 + ["broker"], {}, (1, 2)),
        (["broker,controller"], {}, (1, 1)),
    ],
)
def test_a_new_cluster_of_three_keeps_three_copies(tmp_path, roles, settings, expected):
    with Servers(tmp_path) as world:
        servers = world.cluster(*roles, settings=settings)
        start(*servers)
        assert new_topic(servers[-1], "orders") == expected
        with pabal.Producer(servers[-1].address) as producer:
            producer.send("orders", b"tea").result()


def test_the_copies_outlast_a_restart_and_are_no_dynamic_setting(tmp_path):
    with Servers(tmp_path) as world:
        servers = world.cluster(*THREE)
        start(*servers)
        restart(servers, {})
        with pabal.Producer(servers[0].address) as producer:
            producer.send("on-first-use", b"tea").result()
        with pabal.Admin(servers[0].address) as admin:
            assert replica_count(admin, "on-first-use") == 3
            assert admin.describe_configs("broker", "0")[FACTOR].value == "3"
            assert list(admin.describe_configs("broker", "")) == [MINIMUM]


def test_an_existing_cluster_keeps_its_single_copies_and_the_check_says_so(tmp_path):
    with Servers(tmp_path) as world:
        servers = world.cluster(*THREE, settings={"pabal.new.cluster.replicated": "false"})
        start(*servers)
        restart(servers, {"pabal.new.cluster.replicated": None})
        assert new_topic(servers[0], "orders") == (1, 1)
        with pabal.Admin(servers[0].address) as admin:
            found = findings(admin)["single-replica"]
        assert (found.severity, found.name) == ("warning", "orders")
        assert found.advice == "Run pabal balance --topic orders --replication-factor 3."


@pytest.mark.parametrize("roles", [["broker,controller"], ["controller", "broker"]])
def test_a_minimum_that_is_raised_in_a_file_takes_effect_once(tmp_path, roles):
    with Servers(tmp_path) as world:
        servers = world.cluster(*roles)
        start(*servers)
        restart(servers[-1:], {MINIMUM: "2"})
        assert new_topic(servers[-1], "raised") == (1, 2)
        with pabal.Admin(servers[-1].address) as admin:
            admin.alter_configs("broker", "", {MINIMUM: 1})
        restart(servers[-1:], {})
        assert new_topic(servers[-1], "lowered-by-an-operator") == (1, 1)


def test_the_topic_of_a_running_registry_grows_with_the_cluster():
    with pabal.Cluster() as cluster, cluster.admin() as admin:
        cluster.registry()
        cluster.create_topic("orders")
        for count in (2, 3):
            cluster.add_broker()
            eventually(lambda count=count: replica_count(admin, "_schemas") == count)
        assert replica_count(admin, "orders") == 1
