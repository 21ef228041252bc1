"""The timestamps of records that are sent after the clock of a cluster was moved."""

import time

import pyarrow as pa
from confluent_kafka import Producer

import pabal

HOUR_MS = 3_600_000
KEEP_AN_HOUR = {"log.retention.hours": 1}


def test_new_records_of_pabals_producers_are_not_deleted_early() -> None:
    with pabal.Cluster(config=KEEP_AN_HOUR) as cluster, cluster.producer() as earlier:
        topics = [cluster.create_topic(name) for name in ("one", "many", "arrow", "later")]
        send = earlier.send
        cluster.clock.advance(hours=2)
        send("one", b"tea").result(30)
        earlier.send_many("many", [b"tea"]).result(30)
        earlier.send_arrow("arrow", pa.table({"value": [b"tea"]})).result(30)
        with pabal.Producer(cluster.bootstrap_servers) as later:
            later.send("later", b"tea").result(30)
        cluster.clock.advance(minutes=10)
        assert [topic.offsets() for topic in topics] == [((0, 1),)] * 4
        cluster.clock.advance(hours=2)
        assert [topic.offsets() for topic in topics] == [((1, 1),)] * 4


def test_given_timestamps_and_other_clusters_keep_their_time() -> None:
    with pabal.Cluster() as cluster, pabal.Cluster() as other, other.producer() as elsewhere:
        cluster.clock.advance(hours=5)
        with cluster.producer() as producer:
            assert producer.send("orders", b"tea", timestamp=7).result(30).timestamp == 7
        assert elsewhere.send("orders", b"tea").result(30).timestamp < time.time() * 1000 + HOUR_MS


def test_other_clients_can_be_given_the_clusters_time() -> None:
    with pabal.Cluster(config=KEEP_AN_HOUR) as cluster:
        orders = cluster.create_topic("orders", partitions=2)
        cluster.clock.advance(hours=2)
        producer = Producer(cluster.client_settings(library="librdkafka"))
        producer.produce("orders", b"tea", partition=0, timestamp=cluster.clock.timestamp())
        producer.produce("orders", b"tea", partition=1)
        assert producer.flush(30) == 0
        cluster.clock.advance(minutes=10)
        assert orders.offsets() == ((0, 1), (1, 1))
