"""A producer that outlives its topics, which a client of another process deletes."""

from contextlib import suppress

import pytest

import pabal
from support.clients_world import PATIENCE
from support.wire import Wire


@pytest.fixture
def cluster():
    with pabal.Cluster() as running:
        yield running


def delete_unnoticed(cluster, topic):
    """pabal's own admin client would inform the producers of this process."""
    with Wire(int(cluster.bootstrap_servers.rpartition(":")[2])) as wire:
        response = wire.ask("delete_topics", 5, topic_names=[topic], timeout=30_000)
    assert response["responses"][0]["error_code"] == "none"


@pytest.mark.parametrize("is_created_first", [True, False])
def test_a_send_does_not_bring_back_other_topics(cluster, is_created_first):
    with cluster.producer() as producer:
        for topic in ("first", "second", "third", "fourth"):
            if is_created_first:
                cluster.create_topic(topic)
            producer.send(topic, b"tea").result(PATIENCE)
            assert list(cluster.topics()) == [topic]
            delete_unnoticed(cluster, topic)


@pytest.mark.parametrize("partition", [None, 0])
@pytest.mark.parametrize("has_refreshed", [True, False])
def test_a_send_brings_back_its_own_topic(cluster, partition, has_refreshed):
    with cluster.producer() as producer:
        producer.send("orders", b"old").result(PATIENCE)
        delete_unnoticed(cluster, "orders")
        if has_refreshed:
            producer.send("other", b"tea").result(PATIENCE)
        assert producer.send("orders", b"new", partition=partition).result(PATIENCE).offset == 0


@pytest.mark.parametrize("max_block_ms", [0, 3000])
def test_a_record_waits_in_the_buffer_until_its_topic_is_back(max_block_ms):
    with (
        pabal.Cluster(config={"auto.create.topics.enable": False}) as cluster,
        cluster.producer(max_block_ms=max_block_ms) as producer,
    ):

        def try_send(topic):
            with suppress(pabal.errors.RetriableError):  # The first send needs metadata.
                return producer.send(topic, b"old").result(PATIENCE)

        cluster.create_topic("orders")
        cluster.create_topic("other")
        cluster.wait_until(lambda: try_send("orders"))
        delete_unnoticed(cluster, "orders")
        cluster.wait_until(lambda: try_send("other"))
        sent = producer.send("orders", b"new")
        cluster.create_topic("orders")
        assert sent.result(PATIENCE).offset == 0
