"""Clusters with old, new and lowered feature levels."""

import shutil

import pytest

import pabal
from pabal.errors import PabalError
from support.clients_world import eventually, read
from support.kafka import KafkaNode
from support.server_processes import CLUSTER_ID, start
from support.wire import Wire
from system.conformance.layouts import (
    COMBINED,
    HIGHEST_LEVEL,
    LOWEST_LEVEL,
    SMALL,
    controller_port,
    directory_of,
    format_with,
    log_of,
)

LEVELS = range(LOWEST_LEVEL, HIGHEST_LEVEL + 1)
BEFORE_NEW_RECORDS = (7, 14, 16, 22)


def at_level(level, nodes):
    format_with({"metadata.version": level}, *nodes)
    start(*nodes)
    return nodes


def write(node, value):
    with pabal.Producer(node.address) as producer:
        producer.send("orders", value).result()


def values(node, count, group="readers", **settings):
    with pabal.Consumer(
        node.address, group_id=group, auto_offset_reset="earliest", **settings
    ) as consumer:
        consumer.subscribe(["orders"])
        return [record.value for record in read(consumer, count)]


def orders(admin):
    return admin.describe_topic("orders").partitions[0]


def controllers(node):
    with Wire(controller_port(node)) as wire:
        return wire.ask("describe_cluster", 1, endpoint_type=2)


@pytest.mark.parametrize(
    "level",
    [
        pytest.param(level, marks=() if level in BEFORE_NEW_RECORDS else pytest.mark.exhaustive)
        for level in LEVELS
    ],
)
def test_a_partition_survives_a_move_and_a_restart_from_a_snapshot(servers, level):
    settings = SMALL | {"metadata.log.max.record.bytes.between.snapshots": "1"}
    first, second = at_level(level, servers.cluster(COMBINED, "broker", settings=settings))
    with pabal.Admin(first.address) as admin:
        admin.create_topic("orders", replicas=[[0]])
        write(first, b"a")
        admin.alter_partition_reassignments({("orders", 0): [1]})
        eventually(lambda: list(orders(admin).replicas) == [1])
    for node in (second, first):
        assert "did not accept" not in log_of(node)
        node.stop()
        metadata = directory_of(node) / "__cluster_metadata-0"
        assert list(metadata.glob("*.checkpoint"))
        shutil.rmtree(metadata / "pabal-store", ignore_errors=True)
    start(first, second)
    write(first, b"b")
    assert values(first, 2) == [b"a", b"b"]


@pytest.mark.exhaustive
@pytest.mark.reference
def test_kafka_and_pabal_take_turns_at_the_lowest_level(servers, kafka):
    settings = SMALL | {"offsets.topic.replication.factor": "1"}
    (node,) = servers.cluster(COMBINED, settings=settings)
    port = int(node.address.rpartition(":")[2])
    release = ("--release-version", "3.3-IV3")
    with KafkaNode(kafka, node.properties, *release, cluster_id=CLUSTER_ID) as theirs:
        theirs.wait(port)
        write(node, b"a")
        theirs.stop()
        start(node)
        write(node, b"b")
        assert values(node, 2, "on-pabal", group_protocol="classic") == [b"a", b"b"]
        node.stop()
        theirs.start()
        theirs.wait(port)
        assert values(node, 2, "on-kafka") == [b"a", b"b"]


@pytest.mark.parametrize("level", [LOWEST_LEVEL, 21])
def test_a_last_leader_that_lost_its_log_does_not_lead(servers, level):
    nodes = at_level(level, servers.cluster(COMBINED, "broker", "broker", settings=SMALL))
    with pabal.Admin(nodes[0].address) as admin:
        admin.create_topic("orders", replicas=[[1, 2]])
        write(nodes[0], b"a")
        nodes[2].stop()
        eventually(lambda: list(orders(admin).isr) == [1])
        nodes[1].stop()
        next((directory_of(nodes[1]) / "orders-0").glob("*.log")).unlink()
        start(nodes[1], nodes[2])
        eventually(lambda: sorted(orders(admin).isr) == [1, 2])
    assert values(nodes[0], 1) == [b"a"]


def test_a_running_cluster_is_raised_from_the_lowest_level(servers):
    nodes = at_level(LOWEST_LEVEL, servers.cluster(*[COMBINED] * 3, settings=SMALL))
    write(nodes[0], b"a")
    assert values(nodes[0], 1, "before", group_protocol="consumer") == [b"a"]
    assert controllers(nodes[0])["error_code"] == "unsupported_version"

    levels = {"eligible.leader.replicas.version": 1, "metadata.version": HIGHEST_LEVEL}
    with pabal.Admin(nodes[0].address) as admin:
        admin.update_features(levels)
        eventually(lambda: admin.describe_features().finalized == levels | {"group.version": 1})
    eventually(lambda: len(controllers(nodes[0])["brokers"]) == 3)
    assert values(nodes[0], 1, "after", group_protocol="consumer") == [b"a"]
    assert not any("did not accept" in log_of(node) for node in nodes)


def with_two_disks(servers, tmp_path):
    """Starts two brokers at the lowest level. Broker 1 leads orders, from its second disk."""
    first, second = nodes = servers.cluster(COMBINED, "broker")
    disk = tmp_path / "disk"
    second.properties["cordoned.log.dirs"] = second.properties["log.dirs"]
    second.properties["log.dirs"] += f",{disk}"
    at_level(LOWEST_LEVEL, nodes)
    with pabal.Admin(first.address) as admin:
        admin.create_topic("orders", replicas=[[1, 0]])
    eventually((disk / "orders-0").exists)
    return first, second, disk


def break_disk(disk, admin):
    disk.rename(disk.with_name("away"))
    disk.touch()
    admin.create_topic("next", replicas=[[0, 1]])


def test_at_the_lowest_level_a_broker_stops_when_a_disk_fails(servers, tmp_path):
    first, second, disk = with_two_disks(servers, tmp_path)
    with pabal.Admin(first.address) as admin:
        break_disk(disk, admin)
        eventually(lambda: second.process.exit_code == 1)
        assert "needs metadata.version 17" in log_of(second)
        eventually(lambda: orders(admin).leader == 0)


def test_at_a_raised_level_a_broker_outlives_a_disk_without_a_restart(servers, tmp_path):
    first, second, disk = with_two_disks(servers, tmp_path)
    with pabal.Admin(first.address) as admin:
        admin.update_features({"metadata.version": HIGHEST_LEVEL})
        eventually(lambda: log_of(second).count("registered with the controller") > 1)
        break_disk(disk, admin)
        eventually(lambda: orders(admin).leader == 0)
    assert second.process.running


@pytest.mark.parametrize("roles", [COMBINED, "controller"])
@pytest.mark.parametrize("level", [LOWEST_LEVEL - 1, HIGHEST_LEVEL + 1])
def test_an_unsupported_level_ends_the_server_with_a_message(servers, roles, level):
    (node,) = servers.cluster(roles)
    format_with({"metadata.version": level}, node)
    for _ in range(2):
        node.begin()
        eventually(lambda: not node.process.running)
        assert node.process.exit_code == 1
        assert f"metadata.version {level}; this version of pabal supports 7 to 33" in log_of(node)
        node.kill()


def test_other_features_that_are_too_new_get_a_warning(servers):
    (node,) = servers.cluster(COMBINED)
    format_with({"metadata.version": HIGHEST_LEVEL, "group.version": 2, "later.version": 1}, node)
    start(node)
    assert "feature=group.version value=2 supported=1" in log_of(node)
    assert "feature=later.version value=1 supported=0" in log_of(node)


def test_group_version_switches_the_consumer_protocol(servers):
    (node,) = servers.cluster(COMBINED, settings=SMALL)
    start(node)
    write(node, b"a")
    with pabal.Admin(node.address) as admin, Wire(node.process.port) as wire:
        admin.update_features({"group.version": 0}, downgrade="safe")
        with pytest.raises(PabalError, match="KIP-848"):
            values(node, 1, group_protocol="consumer")
        (described,) = wire.ask("consumer_group_describe", 1, group_ids=["readers"])["groups"]
        assert described["error_code"] == "unsupported_version"
        assert values(node, 1) == [b"a"]
        assert admin.describe_group("readers").type == "classic"

        admin.update_features({"group.version": 1})
        assert values(node, 1, "later", group_protocol="consumer") == [b"a"]
