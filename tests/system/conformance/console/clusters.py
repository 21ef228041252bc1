"""The cluster that each transcript starts with."""

from __future__ import annotations

import math
import struct
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager

import pabal
from pabal._protocol.records import OffsetAndMetadata
from support.clients_world import eventually
from support.kafkas_retention import seven_day_cluster
from support.share_member import ACCEPT, ShareMember
from support.share_workers import take, worker
from support.streams_member import StreamsMember, counting
from support.wire import Wire

KEPT = {"retention.ms": -1}
NUMBERS = (0.0, -0.0, 1.0, 0.1, -1234.5, 1e-3, 1e-4, 9999999.0, 1e7, 1.5e30, math.inf, math.nan)


@contextmanager
def shop(more: Mapping[str, int] | None = None) -> Iterator[pabal.Cluster]:
    """One broker with records of all kinds, and groups without members."""
    config = {
        "offsets.topic.num.partitions": 1,
        "transaction.state.log.num.partitions": 1,
        "group.consumer.heartbeat.interval.ms": 200,
        "group.consumer.min.heartbeat.interval.ms": 200,
        **(more or {}),
    }
    with seven_day_cluster(config=config) as cluster:
        with cluster.admin() as admin:
            admin.create_topic("orders", 3, config=KEPT)
            admin.create_topic("mixed", config=KEPT)
            admin.create_topic("appended", config={"message.timestamp.type": "LogAppendTime"})
            admin.create_topic("sent", config={"max.message.bytes": 200})
            admin.create_topic("a-topic-with-a-long-name", 12)
            admin.alter_group_offsets("kitchen", {("orders", 0): 5, ("orders", 1): 1})
            admin.alter_group_offsets("bar", {("orders", 0): 20, ("mixed", 0): 1})
            admin.alter_group_offsets(
                "a group, with a long name", {("a-topic-with-a-long-name", 10): 0}
            )
        send_records(cluster)
        yield cluster


def send_records(cluster: pabal.Cluster) -> None:
    with cluster.producer() as producer:
        for partition, count in enumerate((8, 3)):
            for number in range(count):
                at = 1000 * (number + 1)
                producer.send("orders", str(number), partition=partition, timestamp=at)
        headers = [("from", b"till"), ("none", None), ("größe", b"\xff")]
        producer.send("mixed", b"tea", key=b"ann", headers=headers, timestamp=1000)
        producer.send("mixed", None, timestamp=3000)
        producer.send("mixed", b"K\xe4se\\\n\xc3\xa4", key=b"", timestamp=2000)
        producer.send("appended", b"tea")
        for number in NUMBERS:
            producer.send("numbers", struct.pack(">d", number), key=struct.pack(">f", number))
        uuid = b"123E4567-e89b-12d3-a456-426614174000"
        producer.send("typed", uuid, key=b"\xff\xfe", headers={"yes": b"\1", "no": b"\0"})
        producer.send_many("broken", [bytes(8), b"no number", b"\xff" * 8])
    with cluster.producer(transactional_id="till") as producer:
        producer.begin_transaction()
        producer.send("paid", b"aborted").result()
        producer.abort_transaction()
        with producer.transaction():
            producer.send("paid", b"committed")
    with cluster.admin() as admin:  # The last marker is written after the commit has returned.
        eventually(lambda: admin.list_offsets("paid") == {("paid", 0): 4})


@contextmanager
def shop_with_members() -> Iterator[pabal.Cluster]:
    """The same with three more groups, one of which has members of both protocols."""
    classic = {"group_protocol": "classic", "client_id": "a-client-with-a-long-id"}
    members = [
        ("classic", ["orders"], classic),
        ("static", ["a-topic-with-a-long-name"], {"group_instance_id": "first"}),
        ("modern", ["orders", "typed"], {}),
        ("modern", ["paid"], classic),
    ]
    with shop() as cluster, ExitStack() as stack:
        for group, topics, settings in members:
            consumer = cluster.consumer(*topics, group=group, enable_auto_commit=False, **settings)
            join(stack.enter_context(consumer), cluster.group(group))
            consumer.commit({("orders", 0): OffsetAndMetadata(6, leader_epoch=0), ("mixed", 0): 1})
        yield cluster


def join(consumer: pabal.Consumer, group: pabal.Group) -> None:
    def has_joined() -> bool:
        consumer.poll()
        return bool(consumer.assignment()) and group.state == "Stable"

    eventually(has_joined)


@contextmanager
def shop_with_applications() -> Iterator[pabal.Cluster]:
    """The shop with streams groups, of which `live` has two members, and the classic `older`."""
    config = {"group.streams.session.timeout.ms": 900_000, "group.streams.num.standby.replicas": 1}
    with shop(config) as cluster, cluster.admin() as admin, ExitStack() as stack:
        wire = stack.enter_context(Wire(int(cluster.bootstrap_servers.rpartition(":")[2])))
        for group in ("live", "idle", "retired"):
            admin.alter_group_offsets(group, {("orders", index): 2 - index for index in range(3)})
            members = [StreamsMember(wire, group, name) for name in ("first", "second")]
            for member in members:
                member.join(counting(group, "orders"))
            while admin.describe_group(group).state != "Stable":
                for member in members:
                    member.beat()
            for member in members if group != "live" else ():
                member.leave()
        for topic in ("older-totals-changelog", "older-keyed-repartition", "older-results"):
            admin.create_topic(topic)
        join_group = {"session_timeout": 900_000, "rebalance_timeout": 900_000}
        protocol = {"protocol_type": "consumer", "protocols": [{"name": "stream"}]}
        wire.ask("join_group", 3, group_id="older", **join_group, **protocol)
        yield cluster


@contextmanager
def shop_with_share_groups() -> Iterator[pabal.Cluster]:
    """The shop with share groups, of which `live` has two members and `waiting` never fetched."""
    config = {
        "share.coordinator.state.topic.num.partitions": 1,
        "group.share.session.timeout.ms": 900_000,
        "group.share.max.session.timeout.ms": 900_000,
    }
    with shop(config) as cluster, cluster.admin() as admin, ExitStack() as stack:

        def joined(group: str, name: str, *topics: str) -> ShareMember:
            return stack.enter_context(worker(cluster.bootstrap_servers, group, name, *topics))

        for group in ("idle", "retired"):
            offsets = {("orders", 0): 5, ("orders", 1): 1, ("mixed", 0): 0}
            admin.alter_group_offsets(group, offsets, share=True)
        offsets = {("a-topic-with-a-long-name", index): 0 for index in (2, 10)}
        admin.alter_group_offsets("a share group, with a long name", offsets, share=True)
        admin.alter_group_offsets("live", {("mixed", 0): 0}, share=True)
        first = joined("live", "first", "mixed")
        assert take(first, 3) == [[0, 2, 1]]
        assert first.acknowledge((0, 0, ACCEPT), (2, 2, ACCEPT)) == []
        joined("live", "a-member-with-a-long-id", "orders", "typed")
        joined("waiting", "first", "orders").leave()
        yield cluster


@contextmanager
def broker_down() -> Iterator[pabal.Cluster]:
    """Three brokers; the last one is stopped, and a partition is being moved to it."""
    with seven_day_cluster(brokers=3, config={"offsets.topic.num.partitions": 1}) as cluster:
        with cluster.admin() as admin:
            admin.create_topic("single", replicas=[[0], [2]])
            admin.create_topic("double", replicas=[[0, 1], [1, 2]])
            admin.create_topic("moving", replicas=[[0, 1]])
            admin.alter_group_offsets("kitchen", {("single", 0): 0, ("single", 1): 0})
            # Its order is random, and the stopped broker must not be its preferred leader.
            admin.alter_partition_reassignments({("__consumer_offsets", 0): [0, 1, 2]})
            admin.elect_leaders()
            cluster.broker(2).stop()
            eventually(lambda: len(admin.describe_cluster().brokers) == 2)
            admin.alter_partition_reassignments({("moving", 0): [0, 2]})
        for broker in (0, 1):
            with pabal.Admin(cluster.broker(broker).address) as admin:
                eventually(lambda: 2 in admin.describe_topic("moving").partitions[0].replicas)
        yield cluster


@contextmanager
def broker_back() -> Iterator[pabal.Cluster]:
    """Three brokers; the second one has lost its leaderships in a restart."""
    config = {"auto.leader.rebalance.enable": False}
    with seven_day_cluster(brokers=3, config=config) as cluster, cluster.admin() as admin:
        admin.create_topic("orders", replicas=[[0, 1], [1, 0], [1, 2], [1, 0], [1, 2]])
        cluster.broker(1).stop()
        cluster.broker(1).restart()
        eventually(lambda: all(1 in one.isr for one in admin.describe_topic("orders").partitions))
        yield cluster


@contextmanager
def secured() -> Iterator[pabal.Cluster]:
    """One broker with TLS and ACLs, and the user alice, who has no rights."""
    with seven_day_cluster(security=pabal.Security(users=["alice"])) as cluster:
        yield cluster
