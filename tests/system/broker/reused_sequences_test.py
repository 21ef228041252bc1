"""A batch is never taken for the duplicate of one in a transaction that has ended."""

import logging

import confluent_kafka
import pytest

import pabal
from support.batches import record_batch
from support.clients_world import eventually
from support.wire import Wire
from support.wire_requests import settled

TRANSACTIONAL = 16
REFUSED = "unknown_producer_id"


def connect(broker):
    return Wire(int(broker.address.rpartition(":")[2]))


class Till:
    """A producer from before KIP-890, which chooses its own sequence numbers."""

    def __init__(self, cluster):
        self._cluster = cluster
        found = self._ask(cluster.brokers[0], "find_coordinator", 2, key="till", key_type=1)
        self._coordinator = cluster.broker(found["node_id"])
        given = self._coordinate("init_producer_id", transaction_timeout=60_000)
        self._identity = {name: given[name] for name in ("producer_id", "producer_epoch")}

    def _ask(self, broker, api, version, **fields):
        with connect(broker) as wire:
            return settled(wire, api, version, **fields)

    def _coordinate(self, api, **fields):
        return self._ask(self._coordinator, api, 1, transactional_id="till", **fields)

    def begin(self):
        topics = [{"name": "orders", "partitions": [0]}]
        identity = {f"v3_and_below_{name}": value for name, value in self._identity.items()}
        self._coordinate(
            "add_partitions_to_txn",
            v3_and_below_transactional_id="till",
            v3_and_below_topics=topics,
            **identity,
        )

    def send(self, sequence, *values):
        now = self._cluster.clock.timestamp()
        batch = record_batch(
            list(values), now, sequence=sequence, attributes=TRANSACTIONAL, **self._identity
        )
        data = [{"name": "orders", "partition_data": [{"index": 0, "records": batch}]}]
        fields = {"transactional_id": "till", "acks": -1, "timeout": 30_000, "topic_data": data}
        answer = self._ask(self._cluster.topic("orders").leader(0), "produce", 9, **fields)
        result = answer["responses"][0]["partition_responses"][0]
        return result["base_offset"] if result["error_code"] == "none" else result["error_code"]

    def end(self, *, commits):
        answer = self._coordinate("end_txn", committed=commits, **self._identity)
        assert answer["error_code"] == "none"


def kill_and_start(cluster):
    cluster.brokers[0].kill()
    cluster.start()


@pytest.mark.parametrize("commits", [False, True])
@pytest.mark.parametrize(
    ("brokers", "disturb"),
    [
        (1, lambda _: None),
        (1, lambda cluster: cluster.brokers[0].restart()),
        (1, kill_and_start),
        (2, lambda cluster: cluster.move_leader("orders")),
    ],
    ids=["undisturbed", "restart", "kill", "another leader"],
)
def test_the_numbers_of_an_ended_transaction_are_refused(brokers, disturb, commits):
    with pabal.Cluster(brokers) as cluster:
        cluster.create_topic("orders", partitions=1)
        till = Till(cluster)
        till.begin()
        assert [till.send(0, b"a"), till.send(1, b"b", b"c"), till.send(0, b"a")] == [0, 1, 0]
        till.end(commits=commits)
        till.begin()
        disturb(cluster)
        assert till.send(1, b"x", b"y") == till.send(1, b"x") == till.send(0, b"x") == REFUSED
        assert till.send(4, b"x") == "out_of_order_sequence_number"

        offset = till.send(3, b"d")
        disturb(cluster)
        assert (till.send(3, b"d"), till.send(1, b"x", b"y")) == (offset, REFUSED)
        till.end(commits=True)
        expected = ["a", "b", "c", "d"] if commits else ["d"]
        eventually(lambda: cluster.topic("orders").read().values == expected)


@pytest.mark.parametrize("count", [1, 2, 3])
def test_librdkafka_aborts_and_goes_on(count, caplog):
    """The client drops a batch that it believes unwritten, and gives its numbers to the next."""
    caplog.set_level(logging.DEBUG, "librdkafka")
    with pabal.Cluster() as cluster:
        orders = cluster.create_topic("orders", partitions=1)
        producer = confluent_kafka.Producer(
            {
                "bootstrap.servers": cluster.bootstrap_servers,
                "transactional.id": "till",
                "linger.ms": 30_000,
                # An abort hangs if a retry is in flight.
                "retry.backoff.ms": 5_000,
                "retry.backoff.max.ms": 5_000,
                "debug": "msg",
                "logger": logging.getLogger("librdkafka"),
            }
        )

        def begin(*values):
            producer.begin_transaction()
            for value in values:
                producer.produce("orders", value)

        producer.init_transactions(60)
        begin("first")
        producer.commit_transaction(60)
        with cluster.fail("Produce", error="NotLeaderOrFollower", carried_out=True):
            begin("aborted", "aborted")
            eventually(lambda: producer.flush(0.1) and "encountered error" in caplog.text)
            producer.abort_transaction(60)

        values = [f"order {number}" for number in range(count)]
        begin(*values)
        with pytest.raises(confluent_kafka.KafkaException) as refusal:
            producer.commit_transaction(60)
        assert refusal.value.args[0].txn_requires_abort()
        producer.abort_transaction(60)
        begin(*values)
        producer.commit_transaction(60)
        eventually(lambda: orders.read().values == ["first", *values])
