"""What stops at the end starts at the beginning, unless it has a position."""

import asyncio
import subprocess
import sys

import pytest

import pabal
from support.clients_world import eventually, fresh, read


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
    consumer.assign([(topic, 0), (topic, 1)])
    assert sum(map(consumer.position, consumer.assignment())) == 6
    refusal = pabal.errors.GroupAuthorizationFailedError
    with cluster.fail("OffsetFetch", error=refusal), pytest.raises(refusal):
        ran(consumer)
    assert len(IN_GROUPS["run"](cluster, topic)) == 6


def test_a_start_waits_an_outage_out(cluster, topic):
    consumer = cluster.consumer(topic, default_api_timeout_ms=1000)
    cluster.fail("ListOffsets", error="NotLeaderOrFollower").end_after(2)
    assert len(ran(consumer)) == 6


def test_an_endless_consumer_says_once_that_it_skips_records(cluster, topic, caplog):
    with cluster.consumer(topic, group=topic.name) as consumer:
        eventually(lambda: not consumer.poll() and 'since="earliest"' in caplog.text)
        assert sum(map(consumer.position, consumer.assignment())) == 6
    topic.write([{"cups": 6}], key="cups")
    with cluster.consumer(topic, group=topic.name) as consumer:
        assert len(read(consumer, 1) + consumer.poll(0.2)) == 1
    assert caplog.text.count("skips the records") == 1
