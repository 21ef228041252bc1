"""What followers answer, and how they obey a throttle."""

import random

import pytest

import pabal
from support.clients_world import eventually
from support.damage import stored_values
from support.server_processes import start
from support.wire import Wire
from system.conformance.layouts import COMBINED, directory_of

CONSUMER, DEBUGGER = -1, -2
RECORD_COUNT = 5


@pytest.fixture
def nodes(servers):
    """Three brokers that fetch one batch at a time."""
    made = servers.cluster(COMBINED, "broker", "broker", settings={"replica.fetch.max.bytes": "1"})
    start(*made)
    return made


@pytest.fixture
def admin(nodes):
    with pabal.Admin(nodes[0].address) as made:
        yield made


def fill(node, topic):
    with pabal.Producer(node.address) as producer:
        for seed in range(RECORD_COUNT):
            producer.send(topic, random.Random(seed).randbytes(1000)).result()


def ask(node, api, version, **fields):
    with Wire(node.process.port) as wire:
        return wire.ask(api, version, **fields)["topics"][0]["partitions"][0]


def test_a_follower_describes_its_replica(nodes, admin):
    leader, follower, other = nodes
    admin.create_topic("orders", replicas=[[0, 1]])
    fill(leader, "orders")

    def producers(node):
        topics = [{"name": "orders", "partition_indexes": [0]}]
        return ask(node, "describe_producers", 0, topics=topics)

    def end(node, replica_id):
        topics = [{"name": "orders", "partitions": [{"timestamp": -1}]}]
        return ask(node, "list_offsets", 7, replica_id=replica_id, topics=topics)

    assert len(producers(leader)["active_producers"]) == 1
    assert producers(follower) == producers(leader)
    assert end(follower, DEBUGGER)["offset"] == RECORD_COUNT
    assert end(follower, CONSUMER)["error_code"] == "not_leader_or_follower"
    eventually(lambda: producers(other)["error_code"] == "not_leader_or_follower")
    assert end(other, DEBUGGER)["error_code"] == "not_leader_or_follower"


def test_changes_of_the_metadata_do_not_lift_a_throttle(nodes, admin):
    def copied(topic):
        return len(stored_values(directory_of(nodes[2]) / f"{topic}-0"))

    rate = "follower.replication.throttled.rate"
    admin.alter_configs("broker", 2, {rate: 1})
    for topic in ("first", "second"):
        throttled = {"follower.replication.throttled.replicas": "0:2"}
        admin.create_topic(topic, replicas=[[0]], config=throttled)
        fill(nodes[0], topic)
    admin.alter_partition_reassignments({("first", 0): [0, 2]})
    eventually(lambda: copied("first") == 1)  # This spends the quota.

    admin.alter_partition_reassignments({("first", 0): [0, 1, 2], ("second", 0): [0, 2]})
    eventually(lambda: 1 in admin.describe_topic("first").partitions[0].isr)
    # The same fetcher serves this topic, so it has had its chances when the writes return.
    admin.create_topic("free", replicas=[[0, 2]])
    fill(nodes[0], "free")
    assert (copied("first"), copied("second")) == (1, 0)

    admin.alter_configs("broker", 2, {rate: None})
    eventually(lambda: copied("first") == copied("second") == RECORD_COUNT)
