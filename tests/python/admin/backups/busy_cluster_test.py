"""Backups amid transactions, compaction and kills, each restored and compared with a model."""

import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from random import Random

import pytest
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

import pabal
from pabal._client import requests
from pabal.errors import BrokerNotAvailableError
from python.admin.backups.contents import PATIENCE, committed, records, table
from python.admin.links.clusters import small_cluster
from support.clients_world import eventually
from support.seed import SEED

INPUTS = 100_000
STEP_SECONDS = 10
BROKER = {
    "log.cleaner.backoff.ms": "200",
    "offsets.topic.num.partitions": "2",
    "transaction.state.log.num.partitions": "2",
}
COMPACTED = {
    "cleanup.policy": "compact",
    "segment.ms": 100,
    "min.cleanable.dirty.ratio": 0,
    "delete.retention.ms": 0,
}


def writes_of(name, number):
    """Returns what a clerk writes for an input: topic, partition, key and value."""
    random, value = Random(f"{SEED} {name} {number}"), f"{name} {number}".encode()
    key = f"{name} {random.randrange(40)}".encode()
    ledgers = [("ledger", index, None, value) for index in random.sample(range(4), number % 4 + 1)]
    return [*ledgers, ("stock", 0, key, random.choice([value, value, None]))]


class Clerk:
    """Handles one input in each transaction without a pause, and aborts some."""

    def __init__(self, name, source):
        self.name, self.source, self.done = name, source, 0

    def work(self, stop):
        while not stop.is_set():
            with suppress(KafkaException):  # A new producer goes on from the committed offset.
                self._transact(stop)

    def _transact(self, stop):
        address = {"bootstrap.servers": self.source.bootstrap_servers, "log_level": 0}
        quick = {"linger.ms": 0, "retry.backoff.ms": 1, "reconnect.backoff.max.ms": 200}
        producer, random = Producer(address | quick | {"transactional.id": self.name}), Random(SEED)
        with closing(Consumer(address | {"group.id": self.name})) as consumer:
            group = consumer.consumer_group_metadata()
        producer.init_transactions(STEP_SECONDS)
        self.done = committed(self.source, self.name, "inputs")
        while not stop.is_set():
            producer.begin_transaction()
            for topic, index, key, value in writes_of(self.name, self.done):
                producer.produce(topic, value, key, index)
            offsets = [TopicPartition("inputs", 0, self.done + 1)]
            producer.send_offsets_to_transaction(offsets, group, STEP_SECONDS)
            if producer.flush(STEP_SECONDS):
                return
            if random.random() < 0.8:
                producer.commit_transaction(STEP_SECONDS)
                self.done += 1
            else:
                producer.abort_transaction(STEP_SECONDS)


def back_up_under_load(source, folder, rounds, disturb=lambda number: None):
    servers, stop = source.bootstrap_servers, threading.Event()
    with pabal.Admin(servers) as admin:
        admin.create_topic("inputs")
        admin.create_topic("ledger", 4)
        admin.create_topic("stock", config=COMPACTED)
    pabal.Cluster.connect(servers).topic("inputs").write([b""] * INPUTS)
    clerks, least = [Clerk(name, source) for name in ("ann", "bob", "cy")], []
    with ThreadPoolExecutor(4) as pool:
        working = [pool.submit(clerk.work, stop) for clerk in clerks]
        try:
            for number in range(rounds):
                before = least[-1] if least else Counter()
                eventually(
                    lambda before=before: all(clerk.done > before[clerk.name] for clerk in clerks),
                    seconds=PATIENCE,
                )
                least.append({clerk.name: clerk.done for clerk in clerks})
                disturbance = pool.submit(disturb, number)
                try:
                    report = pabal.backup(servers, folder, timeout=PATIENCE)
                except BrokerNotAvailableError:  # The only broker was killed.
                    disturbance.result()
                    report = pabal.backup(servers, folder, timeout=PATIENCE)
                assert report.problems == ()
                disturbance.result()
        finally:
            stop.set()
            for future in working:
                future.result()
    with closing(requests.Client(servers)) as client:
        for clerk in clerks:  # It may have left a transaction open.
            requests.transactions.fence(client, clerk.name)
    original = set(records(source, "ledger"))
    for number, counts in enumerate(least, 1):
        with small_cluster() as restored:
            pabal.restore(folder, restored, number=number)
            check(restored, counts, original)


def check(restored, least, original):
    """The restored offsets say which transactions have happened. All else follows from that."""
    writes = []
    for name, count in least.items():
        done = committed(restored, name, "inputs")
        assert done >= count
        writes += [write for number in range(done) for write in writes_of(name, number)]
    ledger = records(restored, "ledger")
    assert set(ledger) <= original
    wanted = [(index, value) for topic, index, _, value in writes if topic == "ledger"]
    assert Counter((record.partition, record.value) for record in ledger) == Counter(wanted)
    stock = {key: value for topic, _, key, value in writes if topic == "stock"}
    assert table(restored, "stock") == {key: value for key, value in stock.items() if value}


@pytest.mark.slow
def test_transactions_are_whole_and_match_their_offsets(folder):
    with pabal.Cluster(config=BROKER) as cluster:
        back_up_under_load(cluster, folder, 5)


@pytest.mark.exhaustive
def test_the_same_while_brokers_are_killed(folder):
    with pabal.Cluster(3, config=BROKER, isolation="process") as cluster:

        def disturb(number):
            if number % 4 == 1:
                cluster.brokers[number % 3].kill()
                cluster.start(timeout=PATIENCE)
                cluster.wait_until_in_sync(timeout=PATIENCE)

        back_up_under_load(cluster, folder, 24, disturb)


@pytest.mark.exhaustive
@pytest.mark.reference
def test_the_same_from_apache_kafka(kafka, folder):
    with type(kafka)().broker(BROKER) as broker:  # In a JVM of its own, which can be killed.

        def disturb(number):
            if number == 4:
                broker.kill()
                broker.start()

        back_up_under_load(broker, folder, 10, disturb)
        with pytest.raises(pabal.admin._backups.BackupError, match="only pabal's brokers"):
            pabal.restore(folder, broker.bootstrap_servers)
