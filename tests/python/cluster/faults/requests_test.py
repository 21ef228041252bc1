"""The log of an application's requests."""

import time
import uuid
from contextlib import closing

import confluent_kafka
import pytest

from pabal import errors
from python.cluster.faults.raw_requests import batches, produce, wire_to


def test_one_assertion_says_that_it_committed_once_after_it_had_produced(three):
    with three.producer() as producer:
        producer.send("orders", b"tea", partition=1).result()
        three.clear_requests()
        begin = time.time()
        with three.consumer(
            "orders", group="cooks", auto_offset_reset="earliest", enable_auto_commit=False
        ) as consumer:
            consumer.poll(timeout=30)
            producer.send("orders", b"served", partition=2).result()
            consumer.commit()
    sent, commit = three.requests("Produce", "OffsetCommit")
    assert (sent.name, sent.client_id, sent.records) == ("Produce", "pabal", 1)
    assert (sent.offsets, sent.broker) == ({("orders", 2): 0}, three.topic("orders").leader(2).id)
    assert (commit.group, commit.offsets["orders", 1], commit.outcome) == ("cooks", 1, "ok")
    assert begin - 1 < sent.time < commit.time
    assert three.requests(group="cooks").names.count("OffsetCommit") == 1
    assert three.requests("Produce", topic="bills") == three.requests(client_id="other") == []


def test_a_transaction_shows_how_it_ended(cluster):
    with cluster.producer(transactional_id="bill") as producer:
        with producer.transaction():
            producer.send("orders", b"tea")
        with pytest.raises(KeyError), producer.transaction():
            producer.send("orders", b"coffee").result()
            raise KeyError
    ends = cluster.requests("EndTxn", transactional_id="bi*")
    assert [one.aborts for one in ends] == [False, True]


def test_errors_of_the_broker_itself_are_shown(cluster):
    with wire_to(cluster) as wire:
        produce(wire, ("orders", 0), ("absent", 0))
    (request,) = cluster.requests()
    assert (request.error, request.fault) == (errors.UnknownTopicOrPartitionError, None)
    assert request.offsets == {("orders", 0): 0, ("absent", 0): None}


def test_a_produce_has_the_same_entry_with_and_without_a_fault(cluster):
    long = "a" * 249
    cluster.create_topic(long, 1)
    garbage = {"index": 1, "records": b"no batch"}
    contents = [
        batches(("orders", 0), ("orders", 1), (long, 0), ("bills", 1), ("absent", 0)),
        batches(("bills", -1), ("bills", 7)),
        [{"name": "orders", "partition_data": [garbage, {"index": 0, "records": None}]}],
        [{"name": "bills", "partition_data": []}],
        [],
        batches(*(("bills", index) for index in range(100))),
        batches(("orders", 1)),
    ]
    with wire_to(cluster) as wire:
        ids = {
            one["name"]: one["topic_id"] for one in wire.ask("metadata", 12, topics=None)["topics"]
        }
    ids["absent"] = uuid.UUID(int=7)

    def entries():
        cluster.clear_requests()
        with wire_to(cluster) as wire:
            for version, owner in [(3, None), (9, long), (13, None)]:
                for topics in contents:
                    data = [one | {"topic_id": ids[one["name"]]} for one in topics]
                    fields = {"transactional_id": owner, "topic_data": data}
                    wire.ask("produce", version, acks=-1, timeout=10_000, **fields)
        return [
            one._replace(
                time=0, duration=0, offsets=[(at, n is None) for at, n in one.offsets.items()]
            )
            for one in cluster.requests("Produce")
        ]

    quick = entries()
    with cluster.fail("ListGroups", error="CoordinatorNotAvailable"), wire_to(cluster) as other:
        other.ask("list_groups", 0)
        assert entries() == quick
    assert [one.records for one in quick] == [5, 2, 0, 0, 0, 100, 1] * 3


def test_a_long_poll_from_before_is_not_listed(cluster):
    topics = [{"topic": "orders", "partitions": [{"partition": 0, "partition_max_bytes": 999}]}]
    with wire_to(cluster) as reader, wire_to(cluster) as writer:
        with cluster.delay_response("Fetch", 0) as arrival:
            reader.post("fetch", 11, replica_id=-1, max_wait=60_000, min_bytes=1, topics=topics)
            arrival.wait()
        cluster.clear_requests()
        produce(writer, ("orders", 0))
        reader.answer("fetch", 11)
    assert cluster.requests().names == ["Produce"]


def test_names_stay_text_in_the_tables(cluster):
    with cluster.producer(client_id="<b>\x1b[31m") as producer:
        producer.send("orders", b"tea").result()
    cluster.close()
    requests = cluster.requests("Produce")
    assert "<b>\\x1b[31m" in str(requests)
    assert "&lt;b&gt;" in requests._repr_html_()


def test_a_log_that_has_overflowed_says_so(cluster):
    with wire_to(cluster) as wire:
        for number in range(400):
            wire.ask("heartbeat", 0, group_id=f"{number:030000}")
    with pytest.warns(RuntimeWarning, match="only the last"):
        numbers = [int(request.group.lstrip("0")) for request in cluster.requests()]
    assert numbers == list(range(400))[-len(numbers) :]
    assert len(numbers) > 250


def test_a_heartbeat_that_the_broker_wants_repeated_is_no_time_out(cluster):
    settings = {"bootstrap.servers": cluster.bootstrap_servers, "group.id": "cooks"}
    with closing(confluent_kafka.Consumer(settings)) as consumer:
        consumer.subscribe(["orders"])
        cluster.wait_until(lambda: consumer.poll(0) or cluster.requests("Heartbeat"))
    assert {one.outcome for one in cluster.requests("Heartbeat")} <= {"asked to repeat", "ok"}
