"""A cluster closes its clients before its brokers stop, and waits only for brokers that run."""

import warnings

import pytest

import pabal
from pabal._host import ending

HOUR_MS = 3_600_000
PRODUCERS = {
    "own": lambda cluster: cluster.producer(linger_ms=HOUR_MS),
    "of the cluster": lambda cluster: pabal.Producer(cluster, linger_ms=HOUR_MS),
    "of the address": lambda cluster: pabal.Producer(cluster.bootstrap_servers, linger_ms=HOUR_MS),
}


def stored(folder, topic="orders"):
    with pabal.Cluster(data_dir=folder) as cluster:
        return cluster.topic(topic).read().values


@pytest.mark.parametrize("kind", PRODUCERS)
def test_the_records_of_an_open_producer_arrive(tmp_path, kind):
    with pabal.Cluster(data_dir=tmp_path) as cluster:
        cluster.create_topic("orders")
        producer = PRODUCERS[kind](cluster)
        producer.send("orders", "tea")
    assert repr(producer).endswith("closed>") == (kind == "own")
    producer.close()
    assert stored(tmp_path) == ["tea"]


def test_the_records_of_a_collected_producer_arrive(tmp_path):
    with pabal.Cluster(data_dir=tmp_path) as cluster, warnings.catch_warnings():
        warnings.simplefilter("ignore", ResourceWarning)
        cluster.create_topic("orders")
        cluster.producer().send_many("orders", ["tea"] * 1000)
    assert len(stored(tmp_path)) == 1000


@pytest.mark.parametrize("error", [ValueError, KeyboardInterrupt, SystemExit])
def test_a_block_that_fails_delivers_its_records_and_keeps_its_batch(tmp_path, error):
    def work():
        with pabal.Cluster(data_dir=tmp_path) as cluster:
            cluster.create_topic("orders").write(["tea"])
            consumer = cluster.consumer("orders", group="tills")
            assert consumer.poll(timeout=30)
            producer = cluster.producer(linger_ms=HOUR_MS)
            producer.send("bills", "first half")
            raise error

    with pytest.raises(error):
        work()
    with pabal.Cluster(data_dir=tmp_path) as cluster:
        assert cluster.topic("bills").read().values == ["first half"]
        assert cluster.admin().list_group_offsets("tills") in ({}, {("orders", 0): 0})


def test_a_consumer_commits_and_leaves_before_the_producers_end(tmp_path):
    with pabal.Cluster(data_dir=tmp_path) as cluster:
        cluster.create_topic("orders").write(["tea"])
        producer = cluster.producer(linger_ms=HOUR_MS)
        consumer = cluster.consumer(
            "orders", group="tills", on_revoked=lambda _: producer.send("bills", "closed")
        )
        assert consumer.poll(timeout=30)
    with pabal.Cluster(data_dir=tmp_path) as cluster:
        assert (cluster.group("tills").lag, cluster.group("tills").members) == (0, ())
        assert cluster.topic("bills").read().values == ["closed"]


def test_an_open_transaction_is_aborted(tmp_path):
    with pabal.Cluster(data_dir=tmp_path) as cluster:
        orders = cluster.create_topic("orders")
        producer = cluster.producer(transactional_id="till")
        producer.begin_transaction()
        producer.send("orders", "tea").result()
        orders.write(["coffee"])
    with pabal.Cluster(data_dir=tmp_path) as cluster:
        assert cluster.topic("orders").wait_for().values == ["coffee"]


@pytest.mark.parametrize("outage", ["kill", "pause"])
def test_no_client_waits_for_a_broker_that_does_not_run(monkeypatch, caplog, outage):
    monkeypatch.setattr(ending, "LONGEST", 3600.0)
    with pabal.Cluster() as cluster:
        cluster.create_topic("orders").write(["tea"])
        producer, admin = cluster.producer(), cluster.admin()
        consumer, queue = cluster.consumer("orders", group="a"), cluster.queue("orders", group="b")
        assert consumer.poll(timeout=30)
        producer.send("orders", "coffee").result()
        getattr(cluster.broker(0), outage)()
        producer.send("orders", "mate")
    assert all("closed" in repr(client) for client in (producer, admin, consumer, queue))
    assert "1 record to orders" in caplog.text
