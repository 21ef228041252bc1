"""Commits go on after a step that ends without a record, whichever reader comes next."""

import asyncio
import inspect
import random
import threading
from concurrent.futures import ThreadPoolExecutor
from itertools import islice

import pytest

from pabal._client.consuming import poller
from pabal._client.consuming.consumer import poller_of
from pabal._client.consuming.holders import Holders
from pabal._client.consuming.read_positions import finished
from pabal.serializers import SerializationError
from support.clients_world import PATIENCE, eventually, fresh
from support.seed import SEED, seeds

FORMS = ["loop", "loop", "poll", "read", "run"]
QUIET_SECONDS = 0.03  # Longer than the quick steps of a loop last.


@pytest.fixture
def topic(cluster):
    return cluster.create_topic(fresh(), partitions=1)


def settings(topic, **others):
    return {"group": topic.name, "since": "earliest", "auto_commit_interval_ms": 0} | others


def committed(cluster, topic):
    with cluster.admin() as admin:
        return admin.list_group_offsets(topic.name).get((topic.name, 0))


async def result_of(call):
    """Lets one test drive both the blocking consumer and the one for asyncio."""
    return await call if inspect.isawaitable(call) else call


async def each_of(records, handle):
    if hasattr(records, "__aiter__"):
        async for record in records:
            handle(record)
    else:
        for record in records:
            handle(record)


async def read_until_error(consumer, form, handle):
    try:
        while True:
            if form == "run":
                await result_of(consumer.run(handle, until_empty=True))
            elif form == "poll":
                await each_of(await result_of(consumer.poll(PATIENCE, 2)), handle)
            else:
                await each_of(consumer if form == "loop" else consumer.read(), handle)
    except SerializationError as error:
        return error


class Workers:
    """Threads or tasks that outlive their work, as those of a pool do."""

    def __init__(self, is_async):
        self._is_async, self._tasks, self._pool = is_async, [], ThreadPoolExecutor(1)

    async def carry_out(self, work):
        if not self._is_async:
            return self._pool.submit(asyncio.run, work).result()
        outcome = asyncio.Future()

        async def work_and_stay():
            outcome.set_result(await work)
            await asyncio.Future()

        self._tasks.append(asyncio.create_task(work_and_stay()))
        await asyncio.wait([outcome, self._tasks[-1]], return_when=asyncio.FIRST_COMPLETED)
        return outcome.result() if outcome.done() else self._tasks[-1].result()


@pytest.mark.parametrize("is_async", [False, True])
@pytest.mark.parametrize("seed", seeds(2, of=40))
def test_a_bad_record_at_any_position_holds_no_commit_back(
    cluster, topic, monkeypatch, seed, is_async
):
    choices = random.Random(f"{SEED} {seed}")
    # With a short permit, each record after a quiet time is taken by a full step.
    monkeypatch.setattr(poller, "_LONGEST_PERMIT", [0.005, 1.0][seed % 2])
    seen, good, errors = [], [], []  # An error's traceback keeps its loop alive.

    async def pass_bad_record(consumer, producer, workers):
        first = len(good) + len(errors)
        bad = first + choices.choice([0, 0, 1, 2, 5])
        good.extend(range(first, bad))
        values, early = [b"1"] * (bad - first) + [b"{"], choices.randrange(bad - first + 2)
        producer.send_many(topic, values[:early]).result()
        writer = threading.Timer(QUIET_SECONDS, producer.send_many, (topic, values[early:]))
        writer.start()
        work = read_until_error(consumer, choices.choice(FORMS), seen.append)
        errors.append(await (workers.carry_out(work) if choices.random() < 0.4 else work))
        writer.join()
        assert ([record.offset for record in seen], errors[-1].offset) == (good, bad)
        inner = poller_of(consumer._blocking if is_async else consumer)
        assert [position.offset for position in finished(inner.core)] == [bad]
        await result_of(consumer.seek((topic.name, 0), bad + 1))

    async def main(producer):
        clients, workers = cluster.aio if is_async else cluster, Workers(is_async)
        consumer = clients.consumer(topic, **settings(topic, value_deserializer="json"))
        try:
            for _ in range(20):
                await pass_bad_record(consumer, producer, workers)
        finally:
            await result_of(consumer.close())

    with cluster.producer(linger_ms=0) as producer:
        asyncio.run(main(producer))
    assert committed(cluster, topic) == len(good) + len(errors)


@pytest.mark.parametrize("is_async", [False, True])
def test_a_running_loop_commits_after_bad_records(cluster, topic, is_async):
    topic.write(["{", "{", "1", "{", "1", "1"])
    consumers = []

    async def serve():
        clients = cluster.aio if is_async else cluster
        consumer = clients.consumer(topic, **settings(topic, value_deserializer="json"))
        consumers.append(consumer)
        while not consumer.is_stopped:
            try:
                await each_of(consumer, id)
            except SerializationError as error:
                await result_of(consumer.seek((topic.name, 0), error.offset + 1))
        await result_of(consumer.close())

    with ThreadPoolExecutor(1) as pool:
        service = pool.submit(asyncio.run, serve())
        try:
            eventually(lambda: committed(cluster, topic) == 6)
        finally:
            consumers[0].stop()
        service.result()


def test_a_run_finishes_the_record_of_its_tasks_earlier_loop(cluster, topic):
    topic.write(["tea"] * 3)

    async def main():
        async with cluster.aio.consumer(topic, **settings(topic)) as consumer:
            loop = aiter(consumer)
            await anext(loop)
            await consumer.run(id, until_empty=True)
            assert committed(cluster, topic) == 3

    asyncio.run(main())


@pytest.mark.parametrize(
    "step",
    [
        pytest.param(lambda consumer: next(iter(consumer)), id="loop"),
        pytest.param(lambda consumer: consumer.poll(PATIENCE), id="poll"),
        pytest.param(lambda consumer: next(consumer.read()), id="read"),
    ],
)
def test_records_that_a_signal_has_kept_from_the_program_come_again(
    cluster, topic, monkeypatch, step
):
    def time_out(*_, **__):
        raise TimeoutError  # As the handler of an alarm would.

    topic.write(["tea"] * 3)
    with cluster.consumer(topic, **settings(topic)) as consumer:
        with monkeypatch.context() as patch:
            patch.setattr(Holders, "note", time_out)
            with pytest.raises(TimeoutError):
                step(consumer)
        assert consumer.metrics()["records_total"] > 0
        assert consumer.poll(PATIENCE, 1)[0].offset == 0
        assert [record.offset for record in islice(consumer, 2)] == [1, 2]
    assert committed(cluster, topic) == 3


def test_the_traceback_says_how_to_skip_the_record(cluster, topic):
    topic.write([b"not JSON"])
    with cluster.consumer(topic, since="earliest", value_deserializer="json") as reader:
        with pytest.raises(SerializationError) as raised:
            reader.poll(30)
        assert "consumer.seek(" in raised.value.__notes__[0]
        assert "seek" not in str(raised.value)
