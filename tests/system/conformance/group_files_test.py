"""Groups written by Kafka and continued by pabal in the same log directory, and back."""

from __future__ import annotations

import re
import time
from pathlib import Path

from confluent_kafka import (
    Consumer,
    ConsumerGroupState,
    KafkaError,
    KafkaException,
    Producer,
    TopicPartition,
)
from confluent_kafka.admin import AdminClient, ConsumerGroupDescription, NewTopic

from support.kafka import KafkaReference
from support.streams_member import StreamsMember, counting
from support.wire import Plain, Wire
from support.wire_requests import settled

PARTITIONS = 4
COUNT = 40
PATIENCE = 30.0
STREAMS_SETTINGS = {
    "group.streams.initial.rebalance.delay.ms": "0",
    "group.streams.assignment.interval.ms": "0",
    "group.streams.session.timeout.ms": "900000",
    "group.streams.max.session.timeout.ms": "900000",
}
COORDINATOR_COMES = {
    KafkaError.NOT_COORDINATOR,
    KafkaError.COORDINATOR_NOT_AVAILABLE,
    KafkaError.COORDINATOR_LOAD_IN_PROGRESS,
}


def describe(admin: AdminClient, group: str) -> ConsumerGroupDescription:
    """Describes a group as soon as its coordinator has loaded it."""
    deadline = time.monotonic() + PATIENCE
    while True:
        try:
            return admin.describe_consumer_groups([group])[group].result(PATIENCE)
        except KafkaException as error:
            assert error.args[0].code() in COORDINATOR_COMES, error
            assert time.monotonic() < deadline, error
        time.sleep(0.05)


def group_epochs(kafka: KafkaReference, log_dir: Path) -> dict[str, int]:
    """The latest epoch of each group of the consumer protocol, as Kafka's tool prints it."""
    files = [str(path) for path in log_dir.glob("__consumer_offsets-*/*.log")]
    dumped = kafka.tool(
        "org.apache.kafka.tools.DumpLogSegments",
        *("--deep-iteration", "--print-data-log", "--offsets-decoder"),
        *("--files", ",".join(path for path in files if Path(path).stat().st_size > 0)),
    )
    found = re.findall(
        r'"type":"3","data":\{"groupId":"([^"]*)"\}\} payload: .*"epoch":(\d+)', dumped.stdout
    )
    return {group: int(epoch) for group, epoch in found}


def reader(servers: str, group: str, protocol: str, topic: str = "read") -> Consumer:
    """A member that has read all records and committed its offsets."""
    member = Consumer(
        {
            "bootstrap.servers": servers,
            "group.id": group,
            "group.protocol": protocol,
            "auto.offset.reset": "earliest",
            "enable.auto.commit": False,
        }
    )
    member.subscribe([topic])
    for _ in range(COUNT):
        message = member.poll(PATIENCE)
        assert message is not None and message.error() is None
    member.commit(asynchronous=False)
    return member


def go_on_streaming(port: int, member: StreamsMember) -> Plain:
    """Sends a heartbeat to a new coordinator, and describes the member's group."""
    with Wire(port) as member.wire:
        assert member.beat()["error_code"] == "none"
        (group,) = settled(member.wire, "streams_group_describe", 1, group_ids=["sums"])["groups"]
    return group["group_epoch"], group["group_state"], group["members"]


def test_offsets_and_members_survive_a_migration_from_kafka_to_pabal(
    kafka: KafkaReference,
) -> None:
    with kafka.broker(STREAMS_SETTINGS | {"group.initial.rebalance.delay.ms": "0"}) as broker:
        servers = broker.bootstrap_servers
        admin = AdminClient({"bootstrap.servers": servers})
        admin.create_topics([NewTopic("read", PARTITIONS, 1)])["read"].result(PATIENCE)
        producer = Producer({"bootstrap.servers": servers})
        for number in range(COUNT):
            producer.produce("read", str(number), partition=number % PARTITIONS)
        assert producer.flush(PATIENCE) == 0
        reader(servers, "classic", "classic").close()
        member = reader(servers, "consumer", "consumer")
        with Wire(broker.port) as wire:
            thread = StreamsMember(wire, "sums", "first")
            thread.join(counting("sums", "read"))
            thread.settle()
        streaming = go_on_streaming(broker.port, thread)

        with broker.replaced_by_pabal(STREAMS_SETTINGS):
            assert go_on_streaming(broker.port, thread) == streaming
            # Another member takes over, so that pabal writes the group's records.
            with Wire(broker.port) as thread.wire:
                successor = StreamsMember(thread.wire, "sums", "second")
                successor.join(counting("sums", "read"))
                thread.leave()
                successor.settle()
            streaming = go_on_streaming(broker.port, successor)
            for group in ("classic", "consumer"):
                other = Consumer({"bootstrap.servers": servers, "group.id": group})
                places = [TopicPartition("read", index) for index in range(PARTITIONS)]
                found = other.committed(places, PATIENCE)
                other.close()
                assert [place.offset for place in found] == [COUNT // PARTITIONS] * PARTITIONS
            admin = AdminClient({"bootstrap.servers": servers})
            described = describe(admin, "consumer")
            assert described.state == ConsumerGroupState.STABLE
            assert len(described.members) == 1
            # The member continues: it keeps its partitions and may commit.
            deadline = time.monotonic() + PATIENCE
            committed = None
            while committed is None:
                assert time.monotonic() < deadline
                member.poll(0.1)
                assert len(member.assignment()) == PARTITIONS
                try:
                    committed = member.commit(
                        offsets=[TopicPartition("read", 0, 3)], asynchronous=False
                    )
                except KafkaException as error:
                    # It may not have found its coordinator again yet.
                    assert error.args[0].retriable(), error
            assert [place.error for place in committed] == [None]
            # A member that joins while pabal runs, subscribed by a pattern.
            newcomer = reader(servers, "newcomers", "consumer", "^re.d$")
        try:
            # Kafka takes over its directory again; unchanged epochs show that no member rejoins.
            epochs = group_epochs(kafka, broker.log_dir)
            assert {"consumer", "newcomers"} <= set(epochs)
            broker.start()
            assert go_on_streaming(broker.port, successor) == streaming
            admin = AdminClient({"bootstrap.servers": servers})
            for group, held in (("consumer", member), ("newcomers", newcomer)):
                described = describe(admin, group)
                assert described.state == ConsumerGroupState.STABLE
                assert len(described.members) == 1
                until = time.monotonic() + 2
                while time.monotonic() < until:
                    held.poll(0.1)
                assert len(held.assignment()) == PARTITIONS
            broker.stop()
            assert group_epochs(kafka, broker.log_dir) == epochs
        finally:
            broker.stop()
            member.close()
            newcomer.close()
