"""Groups of the consumer protocol (KIP-848) in the middle of a change."""

import pytest

import pabal
from support.clients_world import eventually
from support.wire import Wire


def connect(cluster):
    cluster.create_topic("orders", partitions=2)
    wire = Wire(int(cluster.bootstrap_servers.rpartition(":")[2]))
    eventually(lambda: wire.ask("find_coordinator", 3, key="g")["error_code"] == "none")
    eventually(lambda: beat(wire, "a")["error_code"] == "none")
    return wire


def beat(wire, member, epoch=0, owned=()):
    return wire.ask(
        "consumer_group_heartbeat",
        1,
        group_id="g",
        member_id=member,
        member_epoch=epoch,
        rebalance_timeout=60_000,
        subscribed_topic_names=["orders"],
        topic_partitions=owned,
    )


def test_a_partition_has_its_owner_until_it_is_revoked():
    with pabal.Cluster() as cluster, cluster.admin() as admin, connect(cluster) as wire:

        def owned_counts():
            return {one.id: len(one.assignment) for one in admin.describe_group("g").members}

        joined = beat(wire, "a")
        beat(wire, "b")
        told = beat(wire, "a", joined["member_epoch"], joined["assignment"]["topic_partitions"])
        assert owned_counts() == {"a": 2, "b": 0}
        beat(wire, "a", told["member_epoch"], told["assignment"]["topic_partitions"])
        assert owned_counts() == {"a": 1, "b": 0}


@pytest.mark.parametrize("policy", ["disabled", "upgrade", "downgrade"])
def test_a_classic_member_joins_unless_migration_is_disabled(policy):
    def join(wire):
        no_topics = bytes(6) + b"\xff" * 4
        return wire.ask(
            "join_group",
            5,
            group_id="g",
            session_timeout=30_000,
            protocol_type="consumer",
            protocols=[{"name": "range", "metadata": no_topics}],
        )["error_code"]

    config = {"group.consumer.migration.policy": policy}
    with pabal.Cluster(config=config) as cluster, connect(cluster) as wire:
        first = "inconsistent_group_protocol" if policy == "disabled" else "member_id_required"
        assert join(wire) == first
        beat(wire, "a", -1)
        assert join(wire) == "member_id_required"  # An empty group takes any protocol.
