"""A transaction that reads the records of another one while the backup takes its cut."""

from contextlib import closing

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition

import pabal
from pabal._client.requests.transactions import STATE_TOPIC
from pabal.admin._backups import BackupError
from pabal.admin._backups.source import Source
from python.admin.backups.contents import PATIENCE, values

SALES = pabal.TopicPartition("sales", 0)


class Chain:
    """Producer a writes sales, and b bills them. Their states are in different logs."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.sales = cluster.create_topic("sales")
        cluster.create_topic("bills")
        address = {"bootstrap.servers": cluster.bootstrap_servers, "retry.backoff.ms": 5}
        self.producers = {name: Producer(address | {"transactional.id": name}) for name in "ab"}
        with closing(Consumer(address | {"group.id": "billing"})) as consumer:
            self.group = consumer.consumer_group_metadata()
        for producer in self.producers.values():
            producer.init_transactions(PATIENCE)
        self.sell()
        self.bill()

    def sell(self):
        self._begin("a", "sales")
        self._commit("a")

    def bill(self, unread=0):
        ((_, end),) = self.sales.offsets()
        position = TopicPartition(*SALES, end - 1 - 2 * unread)  # Each sale has its marker.
        self._begin("b", "bills").send_offsets_to_transaction([position], self.group, PATIENCE)
        self._commit("b")

    def _begin(self, name, topic):
        self.producers[name].begin_transaction()
        self.producers[name].produce(topic, b"tea")
        return self.producers[name]

    def _commit(self, name):
        self.producers[name].commit_transaction(PATIENCE)
        with self.cluster.admin() as admin:
            self.cluster.wait_until(
                lambda: admin.describe_transactions([name])[name].state == "CompleteCommit"
            )

    def run_within_cuts(self, monkeypatch, count, unread=0):
        """The coordinator of a answers before a sale, and that of b after the next bill."""
        read, is_due = Source.offsets, False

        def offsets(source, partitions, *which, stable=False):
            nonlocal count, is_due
            found = read(source, partitions, *which, stable=stable)
            if stable:
                asked.clear()
                is_due = count > 0
            elif is_due and SALES in asked and (STATE_TOPIC, 0) in found:
                count, is_due = count - 1, False
                self.sell()
                sold = read(source, found)
                self.bill(unread)
                found |= {log: end for log, end in read(source, found).items() if end > sold[log]}
            else:
                asked.update(found)
            return found

        asked = set()
        monkeypatch.setattr(Source, "offsets", offsets)


def restored_counts(folder, cluster):
    pabal.restore(folder, cluster)
    return len(values(cluster, "sales")), len(values(cluster, "bills"))


def test_a_cut_with_only_the_second_is_taken_again(shop, empty, folder, monkeypatch):
    Chain(shop).run_within_cuts(monkeypatch, 1)
    assert pabal.backup(shop, folder).problems == ()
    assert restored_counts(folder, empty) == (2, 2)


def test_a_cut_stands_if_the_second_has_not_read_the_first(shop, empty, folder, monkeypatch):
    chain = Chain(shop)
    chain.sell()
    chain.run_within_cuts(monkeypatch, 1, unread=1)
    assert pabal.backup(shop, folder).problems == ()
    assert restored_counts(folder, empty) == (2, 2)


def test_the_group_is_named_if_each_cut_has_only_the_second(shop, folder, monkeypatch):
    Chain(shop).run_within_cuts(monkeypatch, 100)
    with pytest.raises(BackupError, match="group billing has read a transaction in sales-0"):
        pabal.backup(shop, folder, groups=[])
    assert pabal.backup(shop, folder, topics="sales", groups=[]).problems == ()
