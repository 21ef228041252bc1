"""The clients for asyncio."""

from __future__ import annotations

import asyncio
import inspect
import subprocess
import sys
from collections.abc import Iterator

import pytest

import pabal
from pabal import aio, errors
from support.clients_world import fresh


@pytest.fixture(scope="module")
def cluster() -> Iterator[pabal.Cluster]:
    with pabal.Cluster(config={"num.partitions": 2}) as running:
        yield running


async def test_records_are_sent_and_read(cluster: pabal.Cluster) -> None:
    topic = fresh()
    async with aio.Producer(cluster.bootstrap_servers) as producer:
        futures = [await producer.send(topic, str(number), partition=0) for number in range(500)]
        offsets = [(await future).offset for future in futures]
        assert offsets == list(range(500))
        assert (await producer.send_and_wait(topic, b"x", partition=1)).offset == 0
        assert (await producer.send_many(topic, [b"y"] * 3, partition=1)).result(20) == 3
        await producer.flush()
    seen: list[bytes] = []
    async with aio.Consumer(
        topic,
        bootstrap_servers=cluster.bootstrap_servers,
        auto_offset_reset="earliest",
        group=fresh("group"),
    ) as consumer:
        async for record in consumer:
            seen.append(record.value)
            if len(seen) == 504:
                break
        await consumer.commit()
        assert (await consumer.committed((topic, 0))).offset == 500  # type: ignore[union-attr]
        assert len(consumer.assignment()) == 2
    assert sorted(seen) == sorted([b"%d" % number for number in range(500)] + [b"x"] + [b"y"] * 3)


@pytest.mark.parametrize("name", ["Producer", "Consumer", "Admin"])
def test_the_asyncio_clients_have_the_same_methods(name: str) -> None:
    blocking, awaited = getattr(pabal, name), getattr(aio, name)
    for member in dir(blocking):
        # The properties of a `pabal.Group` cannot be awaited.
        if member.startswith("_") or (name, member) == ("Admin", "group"):
            continue
        assert hasattr(awaited, member), member
        value = getattr(blocking, member)
        if callable(value):
            given = inspect.signature(getattr(awaited, member)).parameters
            assert list(given) == list(inspect.signature(value).parameters), member


async def test_offsets_lag_and_pauses_of_a_consumer(cluster: pabal.Cluster) -> None:
    topic = cluster.create_topic(fresh(), partitions=1, config={"retention.ms": -1}).name
    place = (topic, 0)
    async with aio.Producer(cluster.bootstrap_servers) as producer:
        assert await producer.partitions_for(topic) == 1
        assert (await producer.send_many(topic, [b"a", b"b"], timestamps=[10, 20])).result(20) == 2
    async with aio.Consumer(
        topic, bootstrap_servers=cluster.bootstrap_servers, auto_offset_reset="earliest"
    ) as consumer:
        assert await consumer.beginning_offsets(place) == {place: 0}
        assert await consumer.end_offsets() == {place: 2}
        assert await consumer.offsets_for_times({place: 15}) == {place: 1}
        assert len(await consumer.poll(timeout=20, max_records=1)) == 1
        assert consumer.lag(place) == 1
        consumer.pause(place)
        assert consumer.paused() == [place]
        await consumer.unsubscribe()
        assert consumer.assignment() == []


async def test_a_waiting_client_does_not_block_the_loop(cluster: pabal.Cluster) -> None:
    topic = cluster.create_topic(fresh()).name
    turns = 0

    async def turn() -> None:
        nonlocal turns
        while True:
            turns += 1
            await asyncio.sleep(0.01)

    turning = asyncio.create_task(turn())
    async with aio.Consumer(topic, bootstrap_servers=cluster.bootstrap_servers) as consumer:
        assert await consumer.poll(timeout=0.5) == []
    async with aio.Producer("127.0.0.1:1", max_block_ms=300) as producer:
        with pytest.raises(errors.BrokerNotAvailableError):
            await producer.send(topic, b"")
    turning.cancel()
    assert turns > 30


async def test_a_failed_record_is_raised_where_it_is_awaited(cluster: pabal.Cluster) -> None:
    topic = cluster.create_topic(fresh(), config={"max.message.bytes": 300}).name
    producer = aio.Producer(cluster.bootstrap_servers)
    future = await producer.send(topic, b"x" * 1000)
    with pytest.raises(errors.MessageTooLargeError):
        await future
    with pytest.raises(errors.MessageTooLargeError):
        await producer.close()
    await producer.close()


async def test_closing_ends_undelivered_records(tmp_path: object) -> None:
    with pabal.Cluster(isolation="process", data_dir=str(tmp_path)) as cluster:
        topic = cluster.create_topic(fresh()).name
        producer = aio.Producer(cluster.bootstrap_servers, delivery_timeout_ms=3_600_000)
        await producer.send_and_wait(topic, b"first")
        cluster.broker(0).kill()
        lost = await producer.send(topic, b"second")
        with pytest.raises(TimeoutError):
            await producer.close(timeout=0.1)
        with pytest.raises(errors.KafkaError):
            await lost


async def test_a_cancelled_poll_loses_no_records(
    cluster: pabal.Cluster,
) -> None:
    topic = cluster.create_topic(fresh(), partitions=1).name
    seen: list[int] = []
    cancelled = 0
    async with (
        aio.Producer(cluster.bootstrap_servers, linger_ms=0) as producer,
        aio.Consumer(
            topic, bootstrap_servers=cluster.bootstrap_servers, auto_offset_reset="earliest"
        ) as consumer,
    ):
        for number in range(100):
            polling = asyncio.create_task(consumer.poll(timeout=60))
            await asyncio.sleep(number % 3 * 0.001)
            await producer.send(topic, str(number))
            await asyncio.sleep(number % 5 * 0.0005)
            polling.cancel()
            try:
                seen += [int(record.value) for record in await polling]
            except asyncio.CancelledError:
                cancelled += 1
        while len(seen) < 100:
            seen += [int(record.value) for record in await consumer.poll(timeout=20)]
        with pytest.raises(asyncio.TimeoutError):
            await asyncio.wait_for(consumer.poll_arrow(timeout=3600), 0.05)
        await producer.send_and_wait(topic, "last")
        assert len(await consumer.poll_arrow(timeout=3600)) == 1
        # close() does not wait for a cancelled poll either.
        with pytest.raises(asyncio.TimeoutError):
            await asyncio.wait_for(consumer.poll(timeout=3600), 0.05)
    assert cancelled > 0
    assert seen == list(range(100))


async def test_a_group_continues_after_the_last_yielded_record(cluster: pabal.Cluster) -> None:
    topic = cluster.create_topic(fresh(), partitions=1).name
    with cluster.producer() as producer:
        producer.send_many(topic, [b"0", b"1", b"2"])
    servers, group = cluster.bootstrap_servers, fresh("group")
    for number in range(3):
        async with aio.Consumer(
            topic, bootstrap_servers=servers, group=group, auto_offset_reset="earliest"
        ) as consumer:
            async for record in consumer:
                assert record.value == b"%d" % number
                break


def test_connectors_are_loaded_on_first_use() -> None:
    program = """if True:
        import sys, pabal.aio
        assert not {"pabal.connect", "pabal.tables", "pabal.streams"} & set(sys.modules)
        assert "Worker" in dir(pabal.aio) and not hasattr(pabal.aio, "Walker")
        from pabal.aio import Worker
    """
    subprocess.run([sys.executable, "-c", program], check=True)


def test_flush_waits_for_callbacks(cluster: pabal.Cluster) -> None:
    async def main() -> None:
        topic = fresh()
        called: list[object] = []
        async with cluster.aio.producer(linger="1m") as producer:
            for count in range(1, 21):
                (await producer.send(topic, b"v")).add_done_callback(called.append)
                await producer.flush()
                assert len(called) == count

    asyncio.run(main())


async def test_an_iterator_of_headers_survives_the_wait_for_a_topic(cluster: pabal.Cluster) -> None:
    topic = fresh()
    async with aio.Producer(cluster.bootstrap_servers) as producer:
        await producer.send_and_wait(topic, "tea", headers=zip(["from"], [b"web"], strict=True))
    assert [row.headers for row in cluster.topic(topic).read()] == [[("from", b"web")]]
