"""A producer that outlives its topics, which a client of another process deletes."""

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
