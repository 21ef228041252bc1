"""In asyncio, a time limit or Ctrl-C ends each wait for a silent broker.

The calls' own time-outs are an hour, so a test ends only if nothing waits for them.
"""

import asyncio
import contextvars
import signal
import subprocess
import sys
import threading
from collections import defaultdict

import pytest

import pabal
from pabal._host import ending
from pabal.streams._live.aio import AsyncTableView
from support.clients_world import PATIENCE, fresh

HOUR = 3600
PATIENT = {"default_api_timeout_ms": HOUR * 1000, "request_timeout_ms": HOUR * 1000}


@pytest.fixture(scope="module")
def cluster():
    with pabal.Cluster() as running:
        yield running


@pytest.fixture
def name(cluster):
    return cluster.create_topic(fresh()).name


@pytest.fixture
def silence(cluster, monkeypatch):
    monkeypatch.setattr(ending, "LONGEST", 0.2)
    yield cluster.broker(0).pause
    cluster.broker(0).resume()


def briefly(awaitable):
    return asyncio.wait_for(awaitable, 0.1)


async def health_check(cluster, name, silence):
    async with cluster.aio.admin(**PATIENT) as admin:
        silence()
        await briefly(asyncio.gather(*(admin.list_topics() for _ in range(20))))


async def health_check_beside_another_task(cluster, name, silence):
    try:
        async with cluster.aio.admin(**PATIENT) as admin:
            silence()
            other = asyncio.create_task(admin.list_topics())
            await briefly(admin.list_topics())
    finally:
        with pytest.raises(RuntimeError, match="closed"):
            await other


async def start_of_queue(cluster, name, silence):
    queue = cluster.aio.queue(name, group=name, **PATIENT)
    silence()
    await briefly(queue.__aenter__())


async def beginning_of_transaction(cluster, name, silence):
    async with cluster.aio.producer(transactional_id=name) as producer:
        silence()
        await briefly(producer.begin_transaction(HOUR))


async def offsets_of_transaction(cluster, name, silence):
    async with (
        cluster.aio.consumer(group=name, enable_auto_commit=False) as consumer,
        cluster.aio.producer(transactional_id=name) as producer,
        producer.transaction(HOUR),
    ):
        silence()
        await briefly(producer.send_offsets(consumer, {(name, 0): 0}, timeout=HOUR))


async def end_of_transaction(cluster, name, silence):
    async with cluster.aio.producer(transactional_id=name) as producer:
        await producer.begin_transaction()
        await producer.send_and_wait(name, "tea")
        silence()
        await briefly(producer.commit_transaction(HOUR))


@pytest.mark.parametrize(
    "program",
    [
        health_check,
        health_check_beside_another_task,
        start_of_queue,
        beginning_of_transaction,
        offsets_of_transaction,
        end_of_transaction,
    ],
)
def test_a_time_limit_ends_the_block_and_its_threads(cluster, name, silence, program):
    earlier = set(threading.enumerate())

    async def main():
        task = asyncio.create_task(program(cluster, name, silence))
        await asyncio.wait([task], timeout=PATIENCE)
        assert isinstance(task.exception(), asyncio.TimeoutError)

    asyncio.run(main())
    for thread in set(threading.enumerate()) - earlier:
        thread.join(PATIENCE)
        assert not thread.is_alive()


async def test_closing_waits_for_the_calls_that_tasks_await(cluster):
    names = [fresh() for _ in range(10)]
    with cluster.delay(0.15):  # Longer in all than the time that an abandoned call gets.
        async with cluster.aio.admin() as admin:
            creations = [asyncio.create_task(admin.create_topic(name)) for name in names]
            await asyncio.sleep(0)
        await asyncio.gather(*creations)
    async with cluster.aio.admin() as admin:
        assert set(names) <= set(await admin.list_topics())


async def test_a_producer_goes_on_after_an_abort_that_was_held_up(cluster, name, silence):
    async with cluster.aio.producer(transactional_id=name) as producer:
        with pytest.raises(asyncio.TimeoutError):
            async with producer.transaction():
                await producer.send_and_wait(name, "tea")
                silence()
                await producer.send(name, "mate")
                await briefly(producer.flush())
        cluster.broker(0).resume()
        async with producer.transaction():
            await producer.send(name, "cake")
    topic = cluster.topic(name)
    await topic.aio.wait_for(1)
    assert topic.read().values == ["cake"]


UNCLOSED = """
import asyncio, signal, sys
import pabal.aio
from pabal._host import ending

async def start(awaitable):
    await awaitable

async def main(servers):
    patient = {"default_api_timeout_ms": 3_600_000}
    shop = pabal.Streams("shop")
    shop.stream("orders", str).to("copies")
    queue = pabal.aio.Queue(servers, "jobs", group="workers", **patient)
    waits = asyncio.gather(
        pabal.aio.Admin(servers, **patient).list_topics(),
        pabal.aio.Producer(servers, transactional_id="till").begin_transaction(3600),
        pabal.aio.Worker(servers, **patient).statuses(),
        pabal.Cluster.connect(servers).topic("orders").aio.wait_for(1, timeout=3600),
        queue.poll(),
        start(pabal.aio.start(shop, servers, **patient)),
    )
    print("connected", flush=True)
    input()
    asyncio.get_running_loop().call_later(0.5, signal.raise_signal, signal.SIGINT)
    try:
        await waits
    except asyncio.CancelledError as error:
        print(ending.limit_after(error) == ending.BRIEF)
        raise

signal.signal(signal.SIGINT, signal.default_int_handler)
asyncio.run(main(sys.argv[1]))
"""


def test_ctrl_c_ends_a_program_whose_clients_are_not_closed(cluster, silence):
    cluster.create_topic("orders")
    command = [sys.executable, "-c", UNCLOSED, cluster.bootstrap_servers]
    pipes = dict.fromkeys(["stdin", "stdout", "stderr"], subprocess.PIPE)
    with subprocess.Popen(command, text=True, **pipes) as child:
        try:
            assert child.stdout.readline() == "connected\n"
            silence()
            printed, errors = child.communicate("\n", timeout=PATIENCE)
        finally:
            child.kill()
    # CPython exits with 1 instead if another thread evaluates code meanwhile, as imports do.
    assert child.returncode in (-signal.SIGINT, 1), errors
    assert printed == "True\n", errors
    assert errors.endswith("KeyboardInterrupt\n")


async def test_a_table_query_runs_in_the_context_of_its_task():
    request = contextvars.ContextVar("request")
    request.set("checkout")
    assert await AsyncTableView(defaultdict(request.get))["tea"] == "checkout"
