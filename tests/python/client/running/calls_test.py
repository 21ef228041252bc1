"""Each call of a consumer's or a queue's run has its own context, and has to do its work."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from contextvars import ContextVar

import pytest

from pabal import aio
from python.client.running.members import committed, member

tenant = ContextVar("tenant")


@pytest.fixture(params=["consumer", "async consumer", "queue", "async queue"])
def run(request, cluster, topic):
    """Runs a function with one try, and returns the values of the dead letters."""
    letters = cluster.create_topic(f"dlq.{topic}")
    policy = {"tries": 1, "dead_letters": True}
    kind = request.param.split()[-1]
    settings, options = (policy, {}) if kind == "queue" else ({}, policy)

    def client(source):
        return getattr(source, kind)(topic, group=topic, since="earliest", **settings)

    async def in_loop(function):
        async def call(record):
            return function(record)

        async with client(cluster.aio) as reader:
            await reader.run(call, until_empty=True, **options)

    def carry_out(function):
        if request.param.startswith("async"):
            asyncio.run(in_loop(function))
        else:
            with client(cluster) as reader:
                reader.run(function, until_empty=True, **options)
        with cluster.consumer(letters) as reader:
            return [letter.value for letter in reader.read()]

    return carry_out


def test_each_call_begins_with_the_context_of_the_caller(run):
    seen = []

    def handle(record):
        seen.append(tenant.get())
        if record.offset % 3 == 0:
            tenant.set(record.key)

    tenant.set("caller")
    assert (run(handle), seen) == ([], ["caller"] * 10)


@pytest.mark.parametrize("pack", [lambda future: future, lambda future: [None, future]])
def test_a_returned_future_decides_the_outcome(run, pack):
    with ThreadPoolExecutor(1) as pool:
        assert run(lambda record: pack(pool.submit(divmod, 1, record.offset - 4))) == [b"4"]


def test_a_pool_that_has_shut_down_makes_no_dead_letter(run):
    pool, seen = ThreadPoolExecutor(1), []
    pool.shutdown()
    with pytest.raises(RuntimeError, match="after shutdown"):
        run(lambda _: pool.submit(print))
    assert (run(seen.append), len(seen)) == ([], 10)


async def test_a_returned_task_is_awaited_and_a_returned_send_does_not_linger(cluster, topic):
    async def handle(record):
        sent = await producer.send(f"{topic}-copy", record.value)
        return sent if record.offset < 4 else asyncio.create_task(asyncio.to_thread(divmod, 1, 0))

    async with (
        aio.Producer(cluster, linger_ms=3_600_000) as producer,
        member(cluster, topic, aio.Consumer) as reader,
    ):
        with pytest.raises(ZeroDivisionError):
            await reader.run(handle)
    assert committed(cluster, topic) == 4
