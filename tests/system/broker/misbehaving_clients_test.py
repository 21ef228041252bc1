"""Well-formed requests that no established client sends are answered, and the broker runs on."""

import pytest

from pabal import Cluster
from support.share_member import alter_group
from support.wire import Wire
from support.wire_requests import create, settled

JOIN, LEAVE, LEAVE_FOR_A_WHILE, CLASSIC_JOIN = 0, -1, -2, None
APPEND, SUBTRACT = 2, 3
SUBSCRIPTION = b"\0\0\0\0\0\1\0\6orders\xff\xff\xff\xff"
# Each step has a member id, an epoch and an instance id.
SECOND_INSTANCE_ID = [("a", JOIN, "i"), ("c", JOIN, None), ("a", JOIN, "j"), ("a", LEAVE, None)]
TAKE_OVER = [("b", JOIN, None), ("b", JOIN, "i")]


@pytest.fixture
def wire():
    with Cluster(isolation="process") as cluster:
        port = int(cluster.bootstrap_servers.rpartition(":")[2])
        with Wire(port) as connection:
            create(connection, "orders", 4)
            settled(connection, "find_coordinator", 3, key="g")
            yield connection


def send(wire, member, epoch, instance):
    if epoch is CLASSIC_JOIN:
        api, version = "join_group", 9
        fields = {
            "group_instance_id": instance,
            "session_timeout": 30_000,
            "protocol_type": "consumer",
            "protocols": [{"name": "range", "metadata": SUBSCRIPTION}],
        }
    else:
        api, version = "consumer_group_heartbeat", 1
        fields = {
            "instance_id": instance,
            "member_epoch": epoch,
            "subscribed_topic_names": ["orders"],
            "topic_partitions": [],
        }
    return settled(
        wire, api, version, group_id="g", member_id=member, rebalance_timeout=30_000, **fields
    )


@pytest.mark.parametrize(
    ("steps", "instance_ids"),
    [
        ([*SECOND_INSTANCE_ID, ("b", JOIN, "i")], ["", "i"]),
        ([*SECOND_INSTANCE_ID, ("", CLASSIC_JOIN, "i")], ["", "i"]),
        ([("a", JOIN, "i"), ("a", LEAVE_FOR_A_WHILE, "i"), *TAKE_OVER], ["i"]),
        ([("", CLASSIC_JOIN, "i"), *TAKE_OVER], ["i"]),
    ],
    ids=["first id is free", "first id is free for classic", "takes over", "takes over classic"],
)
def test_a_member_may_change_its_instance_id(wire, steps, instance_ids):
    assert [send(wire, *step)["error_code"] for step in steps] == ["none"] * len(steps)

    members = wire.ask("consumer_group_describe", 1, group_ids=["g"])["groups"][0]["members"]
    assert sorted(member["instance_id"] or "" for member in members) == instance_ids
    targets = [
        partition
        for member in members
        for topic in member["target_assignment"]["topic_partitions"]
        for partition in topic["partitions"]
    ]
    assert sorted(targets) == [0, 1, 2, 3]


@pytest.mark.parametrize(("operation", "expected"), [(APPEND, "zone"), (SUBTRACT, "")])
def test_a_list_that_a_group_has_not_set_can_be_edited(wire, operation, expected):
    name = "streams.rack.aware.assignment.tags"
    alter_group(wire, "g", {name: "zone"}, operation)
    asked = {"resource_type": 32, "resource_name": "g", "configuration_keys": [name]}
    (described,) = wire.ask("describe_configs", 4, resources=[asked])["results"]
    assert described["configs"][0]["value"] == expected


def test_the_longest_instance_id_gets_a_member_id_that_works(wire):
    joined = send(wire, "", CLASSIC_JOIN, "i" * 32_767)
    beat = wire.ask("heartbeat", 4, group_id="g", member_id=joined["member_id"], generation_id=1)
    assert beat["error_code"] == "none"
