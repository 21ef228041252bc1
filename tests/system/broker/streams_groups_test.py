"""Streams groups (KIP-1071) in a cluster: failover, the store, settings, and pabal's own tools."""

from __future__ import annotations

from pathlib import Path

import pytest

import pabal
from pabal.errors import InvalidConfigError
from support.clients_world import eventually
from support.streams_member import StreamsMember, counting
from support.wire import Wire
from system.conformance.console.tools import pabals_tool

CONFIG = {"offsets.topic.num.partitions": 1, "pabal.coordinator.cache.bytes": 0}


def coordinator(cluster: pabal.Cluster, group: str) -> Wire:
    with cluster.admin() as admin:
        address = cluster.broker(admin.describe_group(group).coordinator).address
    return Wire(int(address.rpartition(":")[2]))


def test_a_member_keeps_its_tasks_when_its_coordinator_is_killed() -> None:
    with pabal.Cluster(brokers=3, config=CONFIG) as cluster, cluster.admin() as admin:
        admin.create_topic("orders", 2)
        admin.alter_group_offsets("sums", {("orders", 0): 0})
        with coordinator(cluster, "sums") as wire:
            member = StreamsMember(wire, "sums", "adder")
            member.join(counting("sums", "orders"))
            member.settle()
        before = admin.describe_group("sums")
        assert (before.type, before.state) == ("streams", "Stable")
        topics = ("orders", "sums-keyed-repartition")
        assert before.members[0].assignment == tuple((one, at) for one in topics for at in (0, 1))
        old = cluster.broker(before.coordinator)
        assert 'pabal_streams_groups{state="Stable"} 1' in old.metrics()

        old.kill()
        with coordinator(cluster, "sums") as member.wire:
            assert member.beat()["error_code"] == "none"
        after = admin.describe_group("sums")
        assert (after.epoch, after.members) == (before.epoch, before.members)
        for broker in {0, 1, 2} - {before.coordinator}:
            tool = ["kafka-streams-groups", "--bootstrap-server", cluster.broker(broker).address]
            status, output = pabals_tool([*tool, "--describe", "--all-groups", "--members"], b"")
            assert status == 0 and b"ACTIVE: 0:[0,1]; 1:[0,1];" in output
        # Kafka's tool would delete the internal topics of the running application.
        reset = [
            "kafka-streams-application-reset",
            *tool[1:],
            "--application-id",
            "sums",
            "--force",
        ]
        assert pabals_tool(reset, b"") == (1, b"")


def test_an_empty_group_keeps_its_topology_over_a_restart(tmp_path: Path) -> None:
    with pabal.Cluster(data_dir=tmp_path, config=CONFIG) as cluster, cluster.admin() as admin:
        admin.create_topic("orders")
        admin.alter_group_offsets("sums", {("orders", 0): 0})
        with coordinator(cluster, "sums") as wire:
            member = StreamsMember(wire, "sums", "adder")
            member.join(counting("sums", "orders"))
            member.leave()
        cluster.broker(0).restart()
        assert [(one.id, one.type, one.state) for one in admin.list_groups()] == [
            ("sums", "streams", "Empty")
        ]
        with coordinator(cluster, "sums") as member.wire:
            assert "another topology" in member.join(counting("sums", "other"))["error_message"]
            assert member.join(counting("sums", "orders"))["error_code"] == "none"


def test_members_learn_why_they_get_no_tasks() -> None:
    with pabal.Cluster(config=CONFIG) as cluster, cluster.admin() as admin:
        admin.create_topic("orders")
        admin.alter_group_offsets("sums", {("orders", 0): 0})
        topology = counting("sums", "orders")
        topology[1]["state_changelog_topics"][0]["replication_factor"] = 3
        with coordinator(cluster, "sums") as wire:
            member = StreamsMember(wire, "sums", "adder")
            member.join(topology)
            eventually(lambda: "creating sums-total-changelog failed" in str(member.beat()))
            admin.update_features({"streams.version": 0}, downgrade="safe")
            eventually(lambda: "streams.version" in (member.beat()["error_message"] or ""))


@pytest.mark.parametrize(
    ("name", "value", "limit"),
    [
        ("streams.num.standby.replicas", 3, "group.streams.max.standby.replicas"),
        ("streams.session.timeout.ms", 10, "group.streams.min.session.timeout.ms"),
    ],
)
def test_settings_stay_within_the_limits_of_the_broker(name: str, value: int, limit: str) -> None:
    with (
        pabal.Cluster() as cluster,
        cluster.admin() as admin,
        pytest.raises(InvalidConfigError, match=limit),
    ):
        admin.alter_configs("group", "sums", {name: value})
