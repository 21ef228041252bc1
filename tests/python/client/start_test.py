"""With the default settings, a reader gets each committed record, and no aborted one."""

import asyncio
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor, wait

import pytest

import pabal
from pabal._cli.cli import main
from support.clients_world import fresh, read


def ran(client):
    with client:
        client.run((records := []).append, until_empty=True)
    return records


def read_all(consumer):
    with consumer:
        return list(consumer.read())


async def awaited(cluster, topic, method):
    async with cluster.aio.consumer(topic, group=topic.name) as consumer:
        if method == "read":
            return [record async for record in consumer.read()]
        await consumer.run((records := []).append, until_empty=True)
        return records


def printed(cluster, topic):
    words = ["consume", topic.name, "--group", topic.name, "-b", cluster.bootstrap_servers]
    return subprocess.check_output([sys.executable, "-m", "pabal", *words]).splitlines()


IN_GROUPS = {
    "read": lambda cluster, topic: read_all(cluster.consumer(topic, group=topic.name)),
    "run": lambda cluster, topic: ran(cluster.consumer(topic, group=topic.name)),
    "classic run": lambda cluster, topic: ran(
        cluster.consumer(topic, group=topic.name, group_protocol="classic")
    ),
    "asyncio read": lambda cluster, topic: asyncio.run(awaited(cluster, topic, "read")),
    "asyncio run": lambda cluster, topic: asyncio.run(awaited(cluster, topic, "run")),
    "queue": lambda cluster, topic: ran(cluster.queue(topic, group=topic.name)),
    "command": printed,
}
ALONE = {
    "read alone": lambda cluster, topic: read_all(cluster.consumer(topic)),
    "run alone": lambda cluster, topic: ran(cluster.consumer(topic)),
    "rows": lambda _, topic: topic.read(),
    "frame": lambda _, topic: topic.to_arrow(),
    "search": lambda _, topic: list(topic.search()),
    "search by function": lambda _, topic: list(topic.search(lambda _: True)),
}


@pytest.fixture
def topic(cluster):
    created = cluster.create_topic(fresh(), partitions=2)
    created.write([{"cups": cups} for cups in range(6)], key="cups")
    return created


@pytest.mark.parametrize("reader", IN_GROUPS | ALONE)
def test_a_reader_that_stops_at_the_end(cluster, topic, reader, caplog):
    take = (IN_GROUPS | ALONE)[reader]
    assert len(take(cluster, topic)) == 6
    topic.write([{"cups": 6}], key="cups")
    assert len(take(cluster, topic)) == (1 if reader in IN_GROUPS else 7)
    assert "since=" not in caplog.text


def test_since_is_a_position(cluster, topic):
    assert ran(cluster.consumer(topic, group=topic.name, since="latest")) == []


def test_a_start_that_fails_does_not_commit_the_end(cluster, topic):
    consumer = cluster.consumer(group=topic.name)
    refusal = pabal.errors.TopicAuthorizationFailedError
    with cluster.fail("ListOffsets", error=refusal), pytest.raises(refusal):
        consumer.assign([(topic, 0), (topic, 1)])
        ran(consumer)
    assert len(IN_GROUPS["run"](cluster, topic)) == 6


def test_a_start_waits_an_outage_out(cluster, topic):
    consumer = cluster.consumer(topic, default_api_timeout_ms=1000)
    cluster.fail("ListOffsets", error="NotLeaderOrFollower").end_after(2)
    assert len(ran(consumer)) == 6


@pytest.mark.parametrize("protocol", ["consumer", "classic"])
def test_an_endless_consumer_of_a_new_group_gets_the_waiting_records(cluster, topic, protocol):
    with cluster.consumer(topic, group=topic.name, group_protocol=protocol) as consumer:
        assert len(read(consumer, 6)) == 6


def test_a_group_reads_a_partition_that_was_added_in_its_absence(cluster, topic):
    assert len(IN_GROUPS["read"](cluster, topic)) == 6
    topic.add_partitions(3)
    topic.write(["tea"], partition=2)
    with cluster.consumer(topic, group=topic.name) as consumer:
        assert [record.value for record in read(consumer, 1)] == [b"tea"]


def test_an_endless_consumer_without_a_group_starts_at_the_end(cluster, topic):
    with cluster.consumer(topic) as consumer:
        assert sum(map(consumer.position, consumer.assignment())) == 6
        assert consumer.poll() == []


@pytest.mark.parametrize("reader", IN_GROUPS | ALONE)
def test_a_reader_gets_a_late_commit_and_no_aborted_record(cluster, topic, reader):
    with cluster.producer(transactional_id=topic.name) as producer:
        for end in (producer.abort_transaction, producer.commit_transaction):
            producer.begin_transaction()
            producer.send(topic, {"cups": 6}, partition=0).result()
            end()
        assert len((IN_GROUPS | ALONE)[reader](cluster, topic)) == 7


def test_a_read_waits_for_a_transaction_that_ends_meanwhile(cluster, topic, monkeypatch):
    monkeypatch.setattr("pabal._client.consuming.offset_lookups.MARKER_SECONDS", 3600)
    with cluster.producer(transactional_id=topic.name) as producer, ThreadPoolExecutor() as pool:
        with producer.transaction():
            producer.send(topic, {"cups": 6}, partition=0).result()
            reading = pool.submit(ALONE["read alone"], cluster, topic)
            assert wait([reading], timeout=0.2).not_done
        assert len(reading.result()) == 7


def test_kafkas_console_consumer_keeps_kafkas_defaults(cluster, topic, capsys):
    def count(*options):
        where = ["--bootstrap-server", cluster.bootstrap_servers, "--topic", topic.name]
        main(["kafka-console-consumer", *where, *options])
        return capsys.readouterr().out.count("cups")

    with cluster.producer(transactional_id=topic.name) as producer, producer.transaction():
        producer.send(topic, {"cups": 6}).result()
        assert count("--from-beginning", "--max-messages=7", "--timeout-ms=20000") == 7
    assert count("--group", topic.name, "--timeout-ms=1000") == 0
