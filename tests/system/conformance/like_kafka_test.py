"""With ``like_kafka``, a cluster gives Kafka's answers where it usually takes shortcuts.

Kafka's answers are stored and renewed as those of ``apis_test.py``.
"""

import os
from collections.abc import Iterator
from itertools import islice

import pytest
from aiokafka.admin import AIOKafkaAdminClient

import pabal
from pabal.config import BROKER
from support.kafka import KafkaReference
from support.wire import Plain, Wire
from support.wire_requests import create, settled
from system.conformance.answers import as_json, differing, keep, kept, normal

pytestmark = pytest.mark.pabal_cluster(like_kafka=True)

API_VERSIONS = bytes.fromhex("0012 0000 00000000 0000")


def first_answers(wire: Wire) -> Iterator[tuple[str, Plain]]:
    """Needs a broker that has not been used yet."""
    wire.ask("api_versions", 3, client_software_name="librdkafka", client_software_version="2")
    for version in range(14):
        topics = [{"name": f"new-{version}"}]
        answer = wire.ask("metadata", version, topics=topics, allow_auto_topic_creation=True)
        yield f"missing topic v{version}", answer["topics"]
    for kind in (0, 1):
        yield (
            f"first coordinator of type {kind}",
            wire.ask("find_coordinator", 4, key_type=kind, coordinator_keys=["a", "b"]),
        )

    create(wire, "orders")
    start = {"transactional_id": "a", "transaction_timeout": 60_000}
    producer = settled(wire, "init_producer_id", 1, **start)
    wire.ask(
        "add_partitions_to_txn",
        1,
        v3_and_below_transactional_id="a",
        v3_and_below_producer_id=producer["producer_id"],
        v3_and_below_producer_epoch=producer["producer_epoch"],
        v3_and_below_topics=[{"name": "orders", "partitions": [0]}],
    )
    yield "successor of an open transaction", wire.ask("init_producer_id", 1, **start)

    join = {"protocol_type": "test", "protocols": [{"name": "p", "metadata": b""}]}
    joined = settled(wire, "join_group", 0, group_id="a", session_timeout=30_000, **join)
    member = {name: joined[name] for name in ("generation_id", "member_id")}
    wire.ask("sync_group", 0, group_id="a", assignments=[], **member)
    wire.post("heartbeat", 0, group_id="a", **member)
    wire.send_frame(API_VERSIONS)  # It would end a heartbeat that is held back.
    yield "first heartbeat", wire.answer("heartbeat", 0)
    wire.reconnect()

    names = [name for name, row in BROKER.items() if row.default != row.kafka_default]
    names += ["default.replication.factor", "min.insync.replicas"]
    broker = {"resource_type": 4, "resource_name": "1", "configuration_keys": names}
    [described] = wire.ask("describe_configs", 1, resources=[broker])["results"]
    yield "defaults", {one["name"]: one["value"] for one in described["configs"]}


def answers_at(address: str) -> dict[str, Plain]:
    with Wire(int(address.rpartition(":")[2])) as wire:
        return as_json({label: normal(answer, {}) for label, answer in first_answers(wire)})


def test_first_answers_and_defaults_are_kafkas() -> None:
    with pabal.Cluster(like_kafka=True, config={"node.id": 1}) as cluster:
        assert not differing(kept(first_answers), answers_at(cluster.bootstrap_servers))


@pytest.mark.exhaustive
@pytest.mark.reference
def test_kafkas_stored_answers_are_current(kafka: KafkaReference) -> None:
    with kafka.broker({}) as broker:
        answers = answers_at(broker.bootstrap_servers)
    if os.environ.get("PABAL_REWRITE"):
        keep(first_answers, answers)
    assert answers == kept(first_answers)


async def test_a_check_for_a_missing_topic_fails(pabal_cluster: pabal.Cluster) -> None:
    admin = AIOKafkaAdminClient(bootstrap_servers=pabal_cluster.bootstrap_servers)
    await admin.start()
    try:
        [topic] = await admin.describe_topics(["never-created"])
    finally:
        await admin.close()
    assert topic["error_code"] == pabal.errors.UnknownTopicOrPartitionError.code


def test_own_clients_need_no_shortcuts(pabal_cluster: pabal.Cluster) -> None:
    with pabal_cluster.producer(transactional_id="shop") as producer:
        for value in (b"tea", b"milk"):
            with producer.transaction():
                producer.send("sales", value)
    with pabal_cluster.consumer("sales", group_id="g", auto_offset_reset="earliest") as consumer:
        assert [record.value for record in islice(consumer, 2)] == [b"tea", b"milk"]


def test_a_killed_leader_stays_until_its_session_ends() -> None:
    config = {"broker.session.timeout.ms": 600_000}
    with pabal.Cluster(3, like_kafka=True, config=config) as cluster:
        assert len(cluster.create_topic("plain").partition(0).replicas) == 1
        topic = cluster.create_topic("orders", partitions=3, replication_factor=3)
        partition = next(one for one in range(3) if topic.leader(one) != cluster.controller())
        topic.leader(partition).kill()
        producer = cluster.producer()
        producer.send("orders", b"tea", partition=partition)
        with pytest.raises(TimeoutError, match="not delivered"):
            producer.close(1)


def test_the_option_must_be_a_truth_value() -> None:
    with pytest.raises(TypeError, match="like_kafka must be True or False, got 'no'"):
        pabal.Cluster(like_kafka="no")
