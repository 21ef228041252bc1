"""A failed send that has reached the program in any way is handled, and no other is."""

import asyncio
import subprocess
import sys
import threading
from contextlib import suppress
from operator import methodcaller

import pytest

from pabal._host import ending
from pabal.errors import MessageTooLargeError, RequestTimedOutError
from support.clients_world import PATIENCE, eventually, fresh

LARGE = bytes(2000)
ASK = methodcaller("exception")
WAYS = {
    "result": lambda producer, topic: producer.send(topic, LARGE).result(),
    "exception": lambda producer, topic: producer.send(topic, LARGE).exception(),
    "callback": lambda producer, topic: producer.send(topic, LARGE).add_done_callback(ASK),
    "flush": lambda producer, topic: (producer.send(topic, LARGE), producer.flush()),
    "close": lambda producer, topic: (producer.send_many(topic, [LARGE]), producer.close()),
    "write": lambda _, topic: topic.write([LARGE], compression="none"),
}


@pytest.fixture
def orders(cluster):
    topic = cluster.create_topic(fresh(), partitions=1)
    topic.write(["tea"] * 3)
    return topic.name


@pytest.fixture
def bills(cluster):
    return cluster.create_topic(fresh(), partitions=1, config={"max.message.bytes": 1000})


@pytest.fixture
def producer(cluster):
    with suppress(MessageTooLargeError), cluster.producer() as opened:
        yield opened


def committed(cluster, group):
    with cluster.admin() as admin:
        return sum(admin.list_group_offsets(group).values())


@pytest.mark.parametrize("wait", [True, False])
@pytest.mark.parametrize("is_explicit", [False, True])
def test_a_call_of_commit_passes_no_failed_send(
    cluster, orders, bills, producer, wait, is_explicit
):
    with suppress(MessageTooLargeError), cluster.consumer(orders, group=orders) as consumer:
        for order in consumer.read():
            producer.send(bills, LARGE)
            consumer.commit({(orders, 0): order.offset + 1} if is_explicit else None, wait=wait)
    assert committed(cluster, orders) == 0


def test_a_commit_that_times_out_excuses_no_send(cluster, orders, bills, producer):
    with cluster.consumer(orders, group=orders, auto_commit_interval_ms=0) as consumer:
        assert consumer.poll(PATIENCE)
        with cluster.delay_response("Produce", "1h") as fault:
            sent = producer.send(bills, LARGE)
            fault.wait()
            with pytest.raises(RequestTimedOutError):
                consumer.commit(timeout=0)
        eventually(sent.done)
        with pytest.raises(MessageTooLargeError):
            consumer.poll(PATIENCE)


async def test_commits_that_wait_for_sends_keep_their_order(cluster, orders, bills):
    async with (
        cluster.aio.producer() as producer,
        cluster.aio.consumer(orders, group=orders) as consumer,
    ):
        assert await consumer.poll(PATIENCE)
        for first in range(0, 200, 10):
            await producer.send(bills, b"paid")
            offsets = range(first, first + 10)
            await asyncio.gather(*(consumer.commit({(orders, 0): one}) for one in offsets))
            assert committed(cluster, orders) == offsets[-1]


def test_a_call_of_commit_waits_for_the_sends(cluster, orders, bills):
    with (
        cluster.producer(linger_ms=60_000) as producer,
        cluster.consumer(orders, group=orders) as consumer,
    ):
        for order in consumer.read():
            producer.send(bills, b"paid")
            consumer.commit()
            assert len(bills) == committed(cluster, orders) == order.offset + 1


@pytest.mark.parametrize("reader", ["loop", "poll", "run", "queue"])
@pytest.mark.parametrize("way", WAYS)
def test_the_work_goes_on(cluster, orders, bills, producer, way, reader):
    handled = []

    def bill(order):
        handled.append(order.offset)
        if order.offset == 1:
            with suppress(MessageTooLargeError):
                WAYS[way](producer, bills)

    if reader == "queue":
        with cluster.queue(orders, group=orders) as queue:
            queue.run(bill, until_empty=True)
    else:
        settings = {"since": "earliest", "auto_commit_interval_ms": 0}
        with cluster.consumer(orders, group=orders, **settings) as consumer:
            if reader == "run":
                consumer.run(bill, until_empty=True)
            while len(handled) < 3:
                list(map(bill, consumer.read() if reader == "loop" else consumer.poll(PATIENCE)))
        assert committed(cluster, orders) == 3
    assert (handled, len(bills)) == ([0, 1, 2], 0)


@pytest.mark.parametrize("way", ["await", "gather", "wait_for", "callback", "flush", "close", None])
async def test_the_work_of_a_task_goes_on(cluster, orders, bills, way):
    producer = cluster.aio.producer(linger_ms=0 if way else 3_600_000)
    async with cluster.aio.consumer(orders, group=orders, since="earliest") as consumer:
        await consumer.poll(PATIENCE, limit=1)
        sent = await producer.send(bills, LARGE)
        with suppress(MessageTooLargeError):
            match way:
                case "await":
                    await sent
                case "gather":
                    await asyncio.gather(sent, return_exceptions=True)
                case "wait_for":
                    await asyncio.wait_for(sent, PATIENCE)
                case "callback":
                    sent.add_done_callback(ASK)
                case "flush" | "close":
                    await getattr(producer, way)()
                case None:
                    with suppress(TimeoutError):
                        await asyncio.wait_for(sent, 0.001)
    with suppress(MessageTooLargeError):
        await producer.close()
    assert committed(cluster, orders) == (1 if way else 0)


def test_a_callback_that_never_asks_handles_nothing(cluster, orders, bills, producer):
    def bill(order):
        producer.send(bills, LARGE if order.offset == 1 else b"").add_done_callback(id)

    with cluster.consumer(orders, group=orders) as consumer:
        consumer.run(bill, dead_letters=True, until_empty=True)
    assert (len(bills), len(cluster.topic(f"dlq.{orders}"))) == (2, 1)


async def test_a_callback_of_a_task_that_never_asks_handles_nothing(cluster, orders, bills):
    with pytest.raises(MessageTooLargeError):
        async with (
            cluster.aio.producer() as producer,
            cluster.aio.consumer(orders, group=orders, since="earliest") as consumer,
        ):
            await consumer.poll(PATIENCE)
            (await producer.send(bills, LARGE)).add_done_callback(id)
    assert committed(cluster, orders) == 0


@pytest.mark.parametrize("action", [ASK, id], ids=["asks", "never asks"])
def test_a_commit_waits_for_the_callback_of_a_failed_send(cluster, orders, bills, action):
    may_go_on, producer = threading.Event(), cluster.producer(linger_ms=3_600_000)
    with cluster.consumer(orders, group=orders, auto_commit_interval_ms=0) as consumer:
        next(consumer.read())
        sent = producer.send(bills, LARGE)
        sent.add_done_callback(lambda done: may_go_on.wait(PATIENCE) and action(done))
        eventually(lambda: not consumer.poll() and sent.done())
        assert (consumer.poll(0.05), committed(cluster, orders)) == ([], 0)
        may_go_on.set()
    assert committed(cluster, orders) == (3 if action is ASK else 0)
    with pytest.raises(MessageTooLargeError):
        producer.close()


def test_a_callback_that_has_asked_holds_up_no_commit(cluster, orders, bills):
    is_closed, producer = threading.Event(), cluster.producer(linger_ms=3_600_000)
    with cluster.consumer(orders, group=orders) as consumer:
        next(consumer.read())
        sent = producer.send(bills, LARGE)
        sent.add_done_callback(lambda done: done.exception() and is_closed.wait(PATIENCE))
    is_closed.set()
    assert committed(cluster, orders) == 1
    with pytest.raises(MessageTooLargeError):
        producer.close()


def test_an_error_that_ends_the_work_is_not_handled(cluster, orders, bills):
    consumer = cluster.consumer(orders, group=orders, auto_commit_interval_ms=3_600_000)
    with pytest.raises(MessageTooLargeError), consumer, cluster.producer() as producer:
        for _ in consumer.read():
            producer.send(bills, LARGE)
    assert committed(cluster, orders) == 0


def test_a_flush_excuses_only_its_own_producer(cluster, orders, bills, producer):
    with cluster.consumer(orders, group=orders, auto_commit_interval_ms=3_600_000) as consumer:
        next(consumer.read())
        producer.send(bills, LARGE)
        with pytest.raises(MessageTooLargeError):
            WAYS["write"](None, bills)
    assert committed(cluster, orders) == 0


def test_the_flush_at_the_exit_excuses_nothing(cluster, orders, bills):
    code = f"""
import pabal
producer = pabal.Producer({cluster.bootstrap_servers!r})
consumer = pabal.Consumer({cluster.bootstrap_servers!r}, {orders!r}, group={orders!r})
next(consumer.read())
producer.send({bills.name!r}, bytes(2000))
"""
    assert subprocess.run([sys.executable, "-c", code], check=False, timeout=90).returncode == 1
    assert committed(cluster, orders) == 0


def test_records_outlast_an_exception_during_an_election(cluster, bills, monkeypatch):
    monkeypatch.setattr(ending, "LONGEST", 0.0)
    election = cluster.fail("Produce", error="NotLeaderOrFollower", times=2)
    with election, pytest.raises(ValueError), cluster.producer() as producer:
        for line in ("1", "2", "many"):
            producer.send(bills, str(int(line)))
    assert len(bills) == 2
