"""A producer tells the right caller what has become of its records."""

import contextlib
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import pytest

import pabal
from pabal import errors
from support.clients_world import eventually, fresh
from support.kafka import free_ports


@pytest.fixture(scope="module")
def cluster():
    with pabal.Cluster() as running:
        yield running


@pytest.fixture
def topic(cluster):
    return cluster.create_topic(fresh(), config={"max.message.bytes": 1000})


def test_a_thread_gets_its_failure_after_the_flush_of_another(cluster, topic):
    with cluster.producer() as producer, ThreadPoolExecutor(1) as other:
        producer.send(topic, bytes(2000))
        for _ in range(100):  # Enough batches that the delivered ones are forgotten.
            producer.send(topic, b"tea").result()
        assert other.submit(producer.flush).exception() is not None
        with pytest.raises(errors.MessageTooLargeError, match="1 record was not delivered"):
            producer.flush()
        producer.flush()


def test_a_producer_that_only_sends_logs_and_counts_its_failures(cluster, topic, caplog):
    with contextlib.suppress(errors.MessageTooLargeError), cluster.producer() as producer:
        eventually(producer.send(topic, bytes(2000)).done)
        with cluster.fail("Produce", error="NotEnoughReplicas", times=2):
            eventually(producer.send(topic, b"tea").done)
        assert f"records were not delivered: {topic.name}-0" in caplog.text
        metrics = producer.metrics()
    names = ("records_total", "failed_records_total", "retries_total", "buffered_bytes")
    assert [metrics[name] for name in names] == [1, 1, 2, 0]


@pytest.mark.parametrize("autospec", [None, True])
def test_a_patch_of_the_class_reaches_an_existing_producer(cluster, topic, autospec):
    with cluster.producer() as producer:
        with mock.patch.object(pabal.Producer, "send", autospec=autospec) as send:
            producer.send(topic, "tea", key="ann")
        send.assert_called_once_with(*[producer] * bool(autospec), topic, "tea", key="ann")
        producer.send(topic, "coffee")
    assert topic.read().values == ["coffee"]


@pytest.mark.parametrize("has_arrived", [True, False])
@pytest.mark.parametrize("then", ["commit", "abort"])
def test_a_commit_without_an_answer_can_be_settled(cluster, topic, has_arrived, then):
    with cluster.producer(transactional_id=fresh()) as producer:
        producer.begin_transaction()
        producer.send(topic, "tea").result()
        if has_arrived:
            fault = cluster.lose_response("EndTxn", times=None)
        else:
            fault = cluster.fail("EndTxn", error="CoordinatorNotAvailable")
        with fault, pytest.raises(errors.KafkaError, match="outcome is unknown"):
            producer.commit_transaction(0.5)
        if then == "commit":
            producer.commit_transaction()
        elif has_arrived:
            with pytest.raises(errors.InvalidTxnStateError, match="succeeded after all"):
                producer.abort_transaction()
        else:
            producer.abort_transaction()
        with producer.transaction():
            producer.send(topic, "coffee")
    expected = ["tea", "coffee"] if has_arrived or then == "commit" else ["coffee"]
    eventually(lambda: topic.read().values == expected)


def test_records_for_a_replaced_cluster_are_no_duplicates_of_another_producer():
    (port,) = free_ports(1)
    with pabal.Cluster(port=port) as first:
        old = pabal.Producer(first.bootstrap_servers)
        old.send("orders", "before").result()
    with pabal.Cluster(port=port) as second, second.producer() as new, old:
        for producer, value in [(new, "a"), (new, "b"), (old, "tea"), (new, "c")]:
            producer.send("orders", value).result()
        assert second.topic("orders").read().values == ["a", "b", "tea", "c"]
