"""An embedded cluster removes killed members of KIP-848 groups early, and only those."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Iterator

import pytest

import pabal
from support.clients_world import eventually, fresh
from support.wire import Wire
from support.wire_requests import settled

WITHIN_SESSION = 40  # Seconds; a session lasts 45.

CONSUMERS = {
    "pabal": """
import pabal
consumer = pabal.Consumer("orders", bootstrap_servers=servers, group=group)
""",
    "librdkafka": """
from confluent_kafka import Consumer
consumer = Consumer({"bootstrap.servers": servers, "group.id": group, "group.protocol": "consumer"})
consumer.subscribe(["orders"])
""",
}
PROGRAM = """
import sys
servers, group = sys.argv[1:]
{consumer}
for _ in range(600):
    consumer.poll(timeout=0.1)
"""


@pytest.fixture
def cluster() -> Iterator[pabal.Cluster]:
    with pabal.Cluster() as cluster:
        cluster.create_topic("orders")
        yield cluster


def join(cluster: pabal.Cluster, group: str, **fields: str) -> Wire:
    """Returns a new connection, on which the group's only member has sent a heartbeat."""
    wire = Wire(int(cluster.bootstrap_servers.rpartition(":")[2]))
    settled(wire, "find_coordinator", 2, key=group, key_type=0)
    answer = settled(
        wire,
        "consumer_group_heartbeat",
        1,
        group_id=group,
        member_id="member",
        rebalance_timeout=60_000,
        subscribed_topic_names=["orders"],
        topic_partitions=[],
        **fields,
    )
    assert answer["error_code"] == "none"
    return wire


def has_member(cluster: pabal.Cluster, group: str) -> bool:
    with cluster.admin() as admin:
        return bool(admin.describe_group(group).members)


def outlast_a_disconnected_member(cluster: pabal.Cluster) -> None:
    """Returns when a member that disconnects now has been removed."""
    group = fresh("group")
    join(cluster, group).close()
    eventually(lambda: not has_member(cluster, group), seconds=WITHIN_SESSION)


@pytest.mark.parametrize("client", CONSUMERS)
def test_a_killed_member_is_removed_before_its_session_ends(
    cluster: pabal.Cluster, client: str
) -> None:
    program = PROGRAM.format(consumer=CONSUMERS[client])
    with subprocess.Popen(
        [sys.executable, "-c", program, cluster.bootstrap_servers, "g"]
    ) as member:
        try:
            cluster.wait_until(lambda: has_member(cluster, "g"))
        finally:
            member.kill()
    eventually(lambda: not has_member(cluster, "g"), seconds=WITHIN_SESSION)


def test_other_members_keep_their_sessions(cluster: pabal.Cluster) -> None:
    with cluster.admin() as admin:
        admin.alter_configs("group", "own-session", {"consumer.session.timeout.ms": 50_000})
    join(cluster, "own-session").close()
    join(cluster, "static", instance_id="instance").close()
    former = join(cluster, "moved")
    with join(cluster, "silent"), join(cluster, "moved"):
        former.close()
        outlast_a_disconnected_member(cluster)
        for group in ("own-session", "static", "moved", "silent"):
            assert has_member(cluster, group), group
