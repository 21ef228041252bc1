"""What groups and transactions suffer, as confluent-kafka's clients see it."""

from contextlib import closing

import pytest
from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition

import pabal
from python.cluster.faults.raw_requests import ends, wire_to

PROTOCOLS = {
    "classic": {"heartbeat.interval.ms": 50},
    "static": {"heartbeat.interval.ms": 50, "group.instance.id": "first"},
    "consumer": {"group.protocol": "consumer"},
}


class Member:
    """A consumer that notes its callbacks."""

    def __init__(self, cluster, protocol="classic", group="cooks", client_id="cook"):
        self.events = []
        self._cluster = cluster
        self.consumer = Consumer(
            {
                "bootstrap.servers": cluster.bootstrap_servers,
                "group.id": group,
                "client.id": client_id,
                "enable.auto.commit": False,
                **PROTOCOLS[protocol],
            }
        )
        callbacks = {f"on_{name}": self._noting(name) for name in ("assign", "revoke", "lost")}
        self.consumer.subscribe(["orders"], **callbacks)
        self.expect("assign")

    def _noting(self, name):
        return lambda _, partitions: partitions and self.events.append(name)

    def expect(self, *events):
        self._cluster.wait_until(
            lambda: self.consumer.poll(0.01) or len(self.events) >= len(events)
        )
        assert tuple(self.events) == events
        self.events.clear()

    def commit(self):
        self.consumer.commit(offsets=[TopicPartition("orders", 0, 0)], asynchronous=False)

    def close(self):
        self.consumer.close()


@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_a_rebalance_revokes_the_partitions_and_gives_them_back(cluster, protocol):
    with closing(Member(cluster, protocol)) as member:
        for _ in range(2):
            cluster.rebalance("cooks")
            member.expect("revoke", "assign")
        member.commit()


@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_an_expelled_member_cannot_commit_and_joins_again(cluster, protocol):
    with closing(Member(cluster, protocol)) as member:
        with (
            cluster.before("OffsetCommit", do=lambda: cluster.expel("co*")),
            pytest.raises(KafkaException, match="UNKNOWN_MEMBER_ID"),
        ):
            member.commit()
        member.expect("lost", "assign")
        member.commit()


def test_expel_names_the_groups_and_clients_that_there_are(cluster):
    with closing(Member(cluster)):
        with pytest.raises(ValueError, match="no group cocks has members, only cooks"):
            cluster.expel("cocks")
        with pytest.raises(ValueError, match="no member with the client id waiter, only cook"):
            cluster.expel("cooks", client_id="waiter")
        assert cluster.expel("cooks", client_id="cook") == 1


def test_a_member_of_a_streams_group_is_expelled(cluster):
    topology = {"epoch": 0, "subtopologies": [{"subtopology_id": "0", "source_topics": ["orders"]}]}
    tasks = {"active_tasks": [], "standby_tasks": [], "warmup_tasks": []}
    member = {"group_id": "totals", "member_id": "m", "process_id": "p", "rebalance_timeout": 9000}
    with wire_to(cluster) as wire:
        wire.ask("find_coordinator", 3, key="totals")
        cluster.wait_until(
            lambda: (
                wire.ask("streams_group_heartbeat", 0, topology=topology, **member, **tasks)[
                    "error_code"
                ]
                == "none"
            )
        )
    with pytest.raises(ValueError, match="use expel"):
        cluster.rebalance("totals")
    assert cluster.expel("totals") == 1
    assert cluster.group("totals").members == ()


@pytest.mark.parametrize("group", ["cooks", "Köche 🍳 of a long name"])
def test_a_coordinator_moves_and_keeps_its_members(three, group):
    with closing(Member(three, group=group)) as member:
        before = three.group(group).coordinator
        assert three.move_coordinator(group) != before
        three.wait_until(lambda: three.group(group).coordinator != before)
        member.commit()
        assert member.events == []


def test_a_single_broker_cannot_move_anything(cluster):
    with closing(Member(cluster)), pytest.raises(ValueError, match="no other broker"):
        cluster.move_coordinator("cooks")
    with pytest.raises(ValueError, match="has the partitions 0 to 1"):
        cluster.move_leader("orders", 2)


def test_leaders_move_round_without_losing_a_record(three):
    leaders = set()
    with three.producer() as producer:
        for _ in range(3):
            with three.before("Produce", do=lambda: leaders.add(three.move_leader("orders"))):
                producer.send("orders", b"tea", partition=0).result()
    assert (leaders, ends(three)) == ({0, 1, 2}, [3, 0, 0])


def open_transaction(cluster):
    producer = Producer(
        {"bootstrap.servers": cluster.bootstrap_servers, "transactional.id": "bill"}
    )
    producer.init_transactions(30)
    producer.begin_transaction()
    producer.produce("orders", b"tea", partition=0)
    assert producer.flush(30) == 0
    return producer


def committed(cluster):
    with cluster.consumer(isolation_level="read_committed", auto_offset_reset="earliest") as reader:
        reader.assign([("orders", 0)])
        values = []
        while reader.position(("orders", 0)) < 2:
            values += [record.value for record in reader.poll(timeout=0.01)]
        return values


@pytest.mark.parametrize("method", ["fence", "time_out_transaction"])
def test_the_transaction_of_a_fenced_or_late_producer_is_aborted(three, method):
    producer = open_transaction(three)
    getattr(three, method)("bill")
    with pytest.raises(KafkaException) as raised:
        producer.commit_transaction(30)
    assert raised.value.args[0].code() == KafkaError._FENCED
    assert committed(three) == []
    with pytest.raises(ValueError, match="id bill has an open transaction"):
        three.time_out_transaction("bill")


def test_a_transaction_survives_the_move_of_its_coordinator(three):
    producer = open_transaction(three)
    successor = three.move_coordinator(transactional_id="bill")
    producer.commit_transaction(30)
    assert committed(three) == [b"tea"]
    # librdkafka may look the coordinator up again by itself, and then never asks the former one.
    served = three.requests("InitProducerId", "EndTxn", transactional_id="bill")
    began, ended = (request.broker for request in served if request.outcome == "ok")
    assert began != ended == successor


def test_faults_reach_a_secured_cluster():
    with (
        pabal.Cluster(security=pabal.Security(users=["alice"])) as cluster,
        pytest.raises(pabal.errors.ProducerFencedError),
    ):
        cluster.create_topic("orders")
        cluster.allow("alice", "all", topic="orders", transactional_id="bill")
        with (
            cluster.producer(user="alice", transactional_id="bill") as producer,
            producer.transaction(),
        ):
            with cluster.lose_response("Produce"):
                producer.send("orders", b"tea").result()
            cluster.fence("bill")
