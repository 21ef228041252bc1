"""Tasks share the clients for asyncio, and may be cancelled at any ``await``."""

import asyncio
import threading
from collections.abc import Callable, Iterator
from contextlib import suppress

import pytest

import pabal
from pabal import errors
from support.clients_world import PATIENCE, fresh


@pytest.fixture(scope="module")
def cluster() -> Iterator[pabal.Cluster]:
    with pabal.Cluster(config={"auto.create.topics.enable": False}) as running:
        yield running


@pytest.fixture
def topic(cluster: pabal.Cluster) -> str:
    created = cluster.create_topic(fresh(), partitions=1, config={"max.message.bytes": 5000})
    created.write(["tea"] * 10)
    return created.name


def committed(cluster: pabal.Cluster, topic: str) -> int:
    with cluster.admin() as admin:
        assert not admin.describe_group(topic).members
        return admin.list_group_offsets(topic)[topic, 0]


async def until(condition: Callable[[], object]) -> None:
    deadline = asyncio.get_running_loop().time() + PATIENCE
    while not condition():
        assert asyncio.get_running_loop().time() < deadline
        await asyncio.sleep(0.001)


async def test_calls_pass_a_waiting_poll_without_threads(
    cluster: pabal.Cluster, topic: str
) -> None:
    threads = set(threading.enumerate())
    async with cluster.aio.consumer(topic, group=topic, since="latest") as consumer:
        polling = asyncio.create_task(consumer.poll(3600))
        await until(consumer.assignment)
        assert await consumer.position((topic, 0)) == 10
        await consumer.commit()
        assert set(threading.enumerate()) <= threads
    assert await polling == []


async def test_a_listener_outlives_the_poll_that_called_it(
    cluster: pabal.Cluster, topic: str
) -> None:
    lock = asyncio.Lock()

    async def assigned(partitions: list[pabal.TopicPartition]) -> None:
        async with lock:
            await consumer.seek(partitions[0], 7)
        with pytest.raises(RuntimeError, match="listener"):
            await consumer.poll()

    async with cluster.aio.consumer(
        topic,
        group=topic,
        enable_auto_commit=False,
        on_assigned=assigned,
        on_revoked=lambda _: consumer.commit(),
    ) as consumer:
        async with lock:
            polling = asyncio.create_task(consumer.poll(3600))
            await until(consumer.assignment)
            polling.cancel()
            assert await consumer.poll() == []
        assert [record.offset for record in await consumer.poll(20)] == [7, 8, 9]
    assert committed(cluster, topic) == 10


async def test_a_poll_under_the_listeners_lock_ends(cluster: pabal.Cluster, topic: str) -> None:
    lock, records = asyncio.Lock(), []

    async def assigned(_: object) -> None:
        async with lock:
            await consumer.seek_to_beginning()

    async with cluster.aio.consumer(topic, group=topic, on_assigned=assigned) as consumer:
        while not records:
            async with lock:
                records = await asyncio.wait_for(consumer.poll(0.01), PATIENCE)
    assert len(records) == 10


async def test_a_loop_goes_on_after_a_time_out(cluster: pabal.Cluster, topic: str) -> None:
    async with cluster.aio.consumer(topic, since="latest") as consumer:
        records = aiter(consumer)
        with pytest.raises(asyncio.TimeoutError):
            await asyncio.wait_for(anext(records), 0.01)
        cluster.topic(topic).write(["mate"])
        assert (await anext(records)).offset == 10


@pytest.mark.parametrize("is_cancelled", [False, True])
async def test_a_task_does_not_finish_the_record_of_another(
    cluster: pabal.Cluster, topic: str, is_cancelled: bool
) -> None:
    done = []

    async def work() -> None:
        async for record in consumer:
            await asyncio.sleep(3600 if record.offset == 3 else 0)
            done.append(record)

    async with cluster.aio.consumer(topic, group=topic, since="earliest") as consumer:
        working = asyncio.gather(work(), work(), return_exceptions=True)
        await until(lambda: len(done) == 9)
        if is_cancelled:
            working.cancel()
            await asyncio.wait([working])
    working.cancel()
    with suppress(asyncio.CancelledError):
        await working
    assert committed(cluster, topic) == 3


@pytest.mark.parametrize("method", ["poll", "poll_arrow"])
@pytest.mark.parametrize("ending", ["close", "cancel", "raise", "return"])
async def test_a_poll_does_not_finish_the_records_of_another_task(
    cluster: pabal.Cluster, topic: str, method: str, ending: str
) -> None:
    is_working, may_end = asyncio.Event(), asyncio.Event()

    async def work() -> None:
        await getattr(consumer, method)(PATIENCE, limit=1)
        is_working.set()
        await may_end.wait()
        if ending == "raise":
            raise ConnectionError

    async with cluster.aio.consumer(topic, group=topic) as consumer:
        await consumer.poll(PATIENCE, limit=3)
        working = asyncio.create_task(work())
        await is_working.wait()
        for offset in (4, 5):
            assert (await consumer.poll(PATIENCE, limit=1))[0].offset == offset
        if ending != "close":
            working.cancel() if ending == "cancel" else may_end.set()
            await asyncio.gather(working, return_exceptions=True)
    working.cancel()
    assert committed(cluster, topic) == (6 if ending == "return" else 3)


async def test_a_task_gets_the_batch_that_has_failed_in_another(
    cluster: pabal.Cluster, topic: str
) -> None:
    has_failed = asyncio.Event()

    async def work() -> None:
        with suppress(ConnectionError):
            for _ in await consumer.poll(PATIENCE, limit=2):
                raise ConnectionError
        has_failed.set()
        await asyncio.Event().wait()

    async with cluster.aio.consumer(topic, group=topic) as consumer:
        working = asyncio.create_task(work())
        await has_failed.wait()
        assert (await consumer.poll(PATIENCE))[0].offset == 0
    working.cancel()


@pytest.mark.parametrize("heir", ["poll", "loop", "run"])
async def test_a_task_goes_on_from_the_poll_of_the_task_that_started_it(
    cluster: pabal.Cluster, topic: str, heir: str
) -> None:
    async def go_on() -> None:
        if heir == "run":
            await consumer.run(lambda _: None)
        while heir == "poll":
            await consumer.poll(0.01)
        async for _ in consumer:
            pass

    async with cluster.aio.consumer(topic, group=topic, auto_commit_interval_ms=10) as consumer:
        await consumer.poll(PATIENCE, limit=1)
        working = asyncio.create_task(go_on())
        await cluster.group(topic).aio.wait_until_committed()
        working.cancel()
        await asyncio.wait([working])
    assert committed(cluster, topic) == 10


async def test_repeated_cancellations_let_a_block_end(cluster: pabal.Cluster, topic: str) -> None:
    target = cluster.create_topic(fresh())
    consumer = cluster.aio.consumer(topic, group=topic, since="earliest")

    async def copy() -> None:
        async with consumer, cluster.aio.producer(linger="1m") as producer:
            async for record in consumer:
                await producer.send(target, record.value)

    task = asyncio.create_task(copy())
    await until(lambda: consumer.metrics()["records_total"] == 10)
    while task.cancel():  # As a cancel scope of anyio does.
        await asyncio.sleep(0)
    assert task.cancelled()
    assert committed(cluster, topic) == len(target.read()) == 10


@pytest.mark.parametrize("polls", [False, True])
async def test_sends_count_if_another_task_takes_the_records(
    cluster: pabal.Cluster, topic: str, polls: bool
) -> None:
    producer = cluster.aio.producer()
    async with cluster.aio.consumer(topic, group=topic, since="earliest") as consumer:
        await asyncio.ensure_future(consumer.poll(20) if polls else anext(aiter(consumer)))
        await producer.send(topic, bytes(9000))
    with pytest.raises(errors.MessageTooLargeError):
        await producer.close()
    with cluster.admin() as admin:
        assert not any(admin.list_group_offsets(topic).values())


async def test_sends_wait_only_for_their_own_topic(cluster: pabal.Cluster, topic: str) -> None:
    missing = fresh()
    async with cluster.aio.producer(linger="1m") as producer:
        waiting = [asyncio.create_task(producer.send(missing, str(number))) for number in range(3)]
        await asyncio.wait_for(producer.send_and_wait(topic, "mate"), PATIENCE)
        waiting[1].cancel()
        created = cluster.create_topic(missing, partitions=1)
    assert [str(value) for value in created.read().values] == ["0", "2"]


async def test_sends_keep_their_order_in_a_full_buffer(cluster: pabal.Cluster, topic: str) -> None:
    async with cluster.aio.producer(buffer_memory=4096, batch_size=1024) as producer:
        sent = await asyncio.gather(*(producer.send_and_wait(topic, bytes(300)) for _ in range(99)))
    assert [record.offset for record in sent] == list(range(10, 109))


async def test_a_closing_producer_accepts_no_record(cluster: pabal.Cluster, topic: str) -> None:
    producer = cluster.aio.producer()
    sent = await producer.send(topic, "mate")
    closing = asyncio.create_task(producer.close())
    await asyncio.sleep(0)
    with pytest.raises(RuntimeError, match="closed"):
        await producer.send(topic, "cocoa")
    await closing
    assert (await sent).offset == 10


async def test_a_task_learns_of_its_own_failure(cluster: pabal.Cluster, topic: str) -> None:
    async with cluster.aio.producer() as producer:
        await producer.send(topic, bytes(9000))
        for flush in asyncio.create_task(producer.flush()), producer.flush():
            with pytest.raises(errors.MessageTooLargeError):
                await flush
        await producer.flush()


async def test_a_cancelled_beginning_opens_no_transaction(
    cluster: pabal.Cluster, topic: str
) -> None:
    async with cluster.aio.producer(transactional_id=topic) as producer:
        with cluster.delay_response("InitProducerId", 3600, transactional_id=topic) as delay:
            beginning = asyncio.create_task(producer.begin_transaction())
            await until(lambda: delay.fired)
            assert beginning.cancel()
            await asyncio.sleep(0)  # The task meets the cancellation before the answer.
        await asyncio.wait([beginning])
        assert beginning.cancelled()
        async with producer.transaction():
            assert (await producer.send_and_wait(topic, "mate")).offset == 10


async def test_an_admin_call_passes_one_that_waits(cluster: pabal.Cluster, topic: str) -> None:
    async with cluster.aio.admin() as admin:
        with cluster.fail("OffsetFetch", error=errors.CoordinatorLoadInProgressError):
            waiting = asyncio.create_task(admin.list_group_offsets(topic))
            await until(lambda: cluster.requests("OffsetFetch", group=topic))
            assert topic in await admin.list_topics()
        assert await waiting == {}
