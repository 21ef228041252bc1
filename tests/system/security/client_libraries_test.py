"""Each client library works with `Cluster.client_settings`, and reports a missing right."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing

import aiokafka
import confluent_kafka
import kafka as kafka_python
import pytest

from pabal import Cluster, Security, aio
from support.kafka import KafkaReference

PASSWORD = 'a "b" \\c,=ü;'
SECURITY = {
    "SCRAM": Security(users={"alice": PASSWORD}),
    "PLAIN": Security(users={"alice": PASSWORD}, mechanism="PLAIN", tls=False),
    "certificate": Security(users=["alice"], mutual_tls=True),
    "both": Security(users={"alice": PASSWORD}, mechanism="SCRAM-SHA-256", mutual_tls=True),
}


@pytest.fixture(scope="module", params=SECURITY)
def cluster(request: pytest.FixtureRequest) -> Iterator[Cluster]:
    with Cluster(security=SECURITY[request.param]) as running:
        for topic in ("orders", "menu"):
            running.create_topic(topic)
        running.allow("alice", "produce", "consume", topic="orders", group="*")
        running.allow("alice", "describe", topic="menu")
        yield running


def test_confluent_kafka(cluster: Cluster) -> None:
    settings = cluster.client_settings("alice", "librdkafka")
    producer = confluent_kafka.Producer(settings)
    failures = {}
    for topic in ("orders", "menu"):
        producer.produce(
            topic, b"tea", on_delivery=lambda error, sent: failures.update({sent.topic(): error})
        )
    producer.list_topics(timeout=30)  # Otherwise librdkafka may look for the topics a second later.
    assert producer.flush(30) == 0
    assert failures["orders"] is None
    assert failures["menu"].name() == "TOPIC_AUTHORIZATION_FAILED"
    reading = {"group.id": "confluent", "auto.offset.reset": "earliest", "fetch.wait.max.ms": 10}
    with closing(confluent_kafka.Consumer(settings | reading)) as consumer:
        consumer.subscribe(["orders"])
        assert consumer.poll(30).value() == b"tea"


def test_kafka_python(cluster: Cluster) -> None:
    settings = cluster.client_settings("alice", "kafka-python")
    with closing(kafka_python.KafkaProducer(**settings)) as producer:
        producer.send("orders", b"tea").get(30)
        with pytest.raises(kafka_python.errors.TopicAuthorizationFailedError):
            producer.send("menu", b"tea").get(30)
    settings |= {"auto_offset_reset": "earliest", "consumer_timeout_ms": 30_000}
    with closing(kafka_python.KafkaConsumer("orders", **settings)) as consumer:
        assert next(consumer).value == b"tea"


async def test_aiokafka(cluster: Cluster) -> None:
    settings = cluster.client_settings("alice", "aiokafka")
    async with aiokafka.AIOKafkaProducer(**settings) as producer:
        await producer.send_and_wait("orders", b"tea")
        with pytest.raises(aiokafka.errors.TopicAuthorizationFailedError):
            await producer.send_and_wait("menu", b"tea")
    settings |= {"group_id": "aiokafka", "auto_offset_reset": "earliest"}
    async with aiokafka.AIOKafkaConsumer("orders", **settings) as consumer:
        assert (await consumer.getone()).value == b"tea"


@pytest.mark.parametrize("library", ["librdkafka", "java", "kafka-python"])
async def test_pabal_takes_every_spelling(cluster: Cluster, library: str) -> None:
    spelled = cluster.client_settings("alice", library)
    settings = {name.replace(".", "_"): value for name, value in spelled.items()}
    async with aio.Producer(**settings) as producer:
        await (await producer.send("orders", b"tea"))
    settings |= {"group_id": library, "auto_offset_reset": "earliest"}
    async with aio.Consumer("orders", **settings) as consumer:
        assert (await consumer.poll(30))[0].value == b"tea"


@pytest.mark.reference
def test_java(kafka: KafkaReference) -> None:
    with Cluster(security=SECURITY["both"]) as cluster:
        cluster.create_topic("orders")
        cluster.allow("alice", "write", topic="orders")
        done = kafka.tool(
            "org.apache.kafka.tools.ConsoleProducer",
            *("--bootstrap-server", cluster.bootstrap_servers, "--topic", "orders", "--sync"),
            *("--command-config", str(cluster.client_properties("alice"))),
            input="tea\n",
        )
        assert done.returncode == 0, done.stderr
        with cluster.consumer("orders", auto_offset_reset="earliest") as consumer:
            assert consumer.poll(30)[0].value == b"tea"
