"""Python clients compared: records per second and CPU time, with pabal and with Kafka.

Producing is measured from the first send to the end of the flush, with the result of each record
kept. Consuming is measured from the first poll to the last record, with each value read. Records
have 100 bytes and no key, and go to one partition. Clients use their own defaults except for
acks=all. The broker is a process of its own. `send_and_wait` has one record in flight. The memory
is what a new process gains while it is behind on compressed JSON in 480 partitions.
"""

from __future__ import annotations

import asyncio
import json
import subprocess
import sys
import time
from collections.abc import Callable
from itertools import cycle, islice
from typing import Any

import pabal
from benchmarks.report import Report
from benchmarks.servers import Server, cpu_seconds, makers

VALUE = b"x" * 100
PRODUCED = {"pabal": 2_000_000, "confluent-kafka": 500_000, "aiokafka": 100_000}
PRODUCED["kafka-python"] = 30_000
PRODUCED["pabal.aio"] = 200_000
CONSUMED = 1_000_000
CONSUMED_SLOWLY = {"kafka-python": 60_000, "aiokafka": 300_000}
LONGEST = 120.0
AWAITED = 5_000
BACKLOG_PARTITIONS = 480
_BEHIND = """
import sys, time, psutil
from pabal import Consumer
before = peak = psutil.Process().memory_info().rss
with Consumer(sys.argv[1], "backlog", since="earliest") as consumer:
    for _ in range(300):
        consumer.poll(60)
        time.sleep(0.01)
        peak = max(peak, psutil.Process().memory_info().rss)
print((peak - before) / 1e6)
"""


def produce_pabal(address: str, topic: str, count: int) -> None:
    """One call and one future per record."""
    with pabal.Producer(address) as producer:
        futures = [producer.send(topic, VALUE) for _ in range(count)]
        producer.flush()
        assert futures[-1].result().offset >= 0


def produce_pabal_many(address: str, topic: str, count: int) -> None:
    """One call for all records."""
    with pabal.Producer(address) as producer:
        assert producer.send_many(topic, [VALUE] * count).result() == count


def produce_pabal_asyncio(address: str, topic: str, count: int) -> None:
    """One await and one future per record."""

    async def run() -> None:
        async with pabal.aio.Producer(address) as producer:
            for _ in range(count):
                await producer.send(topic, VALUE)

    asyncio.run(run())


def _send_and_wait(make: Callable[..., Any], address: str, topic: str, count: int) -> None:
    async def run() -> None:
        async with make(bootstrap_servers=address, acks="all") as producer:
            for _ in range(count):
                await producer.send_and_wait(topic, VALUE)

    asyncio.run(run())


def await_pabal(address: str, topic: str, count: int) -> None:
    """Each record is acknowledged before the next one is sent."""
    _send_and_wait(pabal.aio.Producer, address, topic, count)


def await_aiokafka(address: str, topic: str, count: int) -> None:
    """The same with aiokafka."""
    from aiokafka import AIOKafkaProducer

    _send_and_wait(AIOKafkaProducer, address, topic, count)


def produce_confluent(address: str, topic: str, count: int) -> None:
    """One callback per record, because this client has no futures."""
    from confluent_kafka import Producer

    send_by_confluent(Producer({"bootstrap.servers": address, "acks": "all"}), topic, count, VALUE)


def send_by_confluent(producer: Any, topic: str, count: int, *values: bytes) -> None:
    """Sends records with these values in turn, and waits until all are acknowledged."""
    failures: list[object] = []

    def delivered(error: object, _: object) -> None:
        if error is not None:
            failures.append(error)

    for value in islice(cycle(values), count):
        while True:
            try:
                producer.produce(topic, value, on_delivery=delivered)
                break
            except BufferError:
                producer.poll(0.01)
        producer.poll(0)
    assert producer.flush(LONGEST) == 0
    assert not failures


def produce_kafka_python(address: str, topic: str, count: int) -> None:
    """One future per record."""
    from kafka import KafkaProducer

    producer = KafkaProducer(bootstrap_servers=address, acks="all")
    futures = [producer.send(topic, VALUE) for _ in range(count)]
    producer.flush(LONGEST)
    assert futures[-1].succeeded()
    producer.close()


def produce_aiokafka(address: str, topic: str, count: int) -> None:
    """One future per record."""
    from aiokafka import AIOKafkaProducer

    async def run() -> None:
        producer = AIOKafkaProducer(bootstrap_servers=address, acks="all")
        await producer.start()
        futures = [await producer.send(topic, VALUE) for _ in range(count)]
        await producer.flush()
        assert futures[-1].done()
        await producer.stop()

    asyncio.run(run())


def consume_pabal(address: str, topic: str, count: int) -> None:
    """Records as objects."""
    with pabal.Consumer(topic, bootstrap_servers=address, auto_offset_reset="earliest") as consumer:
        seen = 0
        while seen < count:
            for record in consumer.poll(timeout=LONGEST):
                seen += len(record.value) > 0


def consume_pabal_loop(address: str, topic: str, count: int) -> None:
    """One step of a loop per record."""
    with pabal.Consumer(address, topic, since="earliest") as consumer:
        for record in islice(consumer, count):
            assert record.value


def consume_pabal_asyncio(address: str, topic: str, count: int) -> None:
    """One step of ``async for`` per record."""

    async def run() -> None:
        seen = 0
        async with pabal.aio.Consumer(address, topic, since="earliest") as consumer:
            async for record in consumer:
                seen += len(record.value) > 0
                if seen == count:
                    break

    asyncio.run(run())


def backlog_megabytes(address: str) -> float:
    """Writes a backlog of 1 GB before compression, and returns a slow consumer's memory."""
    line = {"product": "green tea", "currency": "EUR", "warehouse": "north", "status": "confirmed"}
    orders = [
        json.dumps([line | {"id": number * index * 7919 % 10**6} for index in range(10)])
        for number in range(2000)
    ]
    with pabal.Admin(address) as admin:
        admin.create_topic("backlog", BACKLOG_PARTITIONS)
    with pabal.Producer(address, compression="zstd", compression_level=1) as producer:
        for partition in range(BACKLOG_PARTITIONS):
            producer.send_many("backlog", orders, partition=partition)
    return float(subprocess.check_output([sys.executable, "-c", _BEHIND, address]))


def consume_pabal_arrow(address: str, topic: str, count: int) -> None:
    """Records as Arrow record batches."""
    with pabal.Consumer(topic, bootstrap_servers=address, auto_offset_reset="earliest") as consumer:
        seen = 0
        while seen < count:
            seen += len(consumer.poll_arrow(timeout=LONGEST))


def _confluent(address: str, topic: str) -> object:
    from confluent_kafka import Consumer, TopicPartition

    # By default, librdkafka stops fetching for a second when its queue exceeds 100,000 records, so
    # that a faster broker would make it slower.
    consumer = Consumer(
        {
            "bootstrap.servers": address,
            "group.id": "benchmark",
            "fetch.queue.backoff.ms": 5,
        }
    )
    consumer.assign([TopicPartition(topic, 0, 0)])
    return consumer


def consume_confluent_poll(address: str, topic: str, count: int) -> None:
    """One call per record."""
    consumer: object = _confluent(address, topic)
    seen = 0
    while seen < count:
        message = consumer.poll(LONGEST)  # type: ignore[attr-defined]
        seen += len(message.value()) > 0
    consumer.close()  # type: ignore[attr-defined]


def consume_confluent_batch(address: str, topic: str, count: int) -> None:
    """One call for many records."""
    consumer: object = _confluent(address, topic)
    seen = 0
    while seen < count:
        for message in consumer.consume(500, LONGEST):  # type: ignore[attr-defined]
            seen += len(message.value()) > 0
    consumer.close()  # type: ignore[attr-defined]


def consume_kafka_python(address: str, topic: str, count: int) -> None:
    """Records as its poll returns them."""
    from kafka import KafkaConsumer

    consumer = KafkaConsumer(topic, bootstrap_servers=address, auto_offset_reset="earliest")
    seen = 0
    while seen < count:
        for records in consumer.poll(timeout_ms=1000).values():
            seen += sum(len(record.value) > 0 for record in records)
    consumer.close()


def consume_aiokafka(address: str, topic: str, count: int) -> None:
    """Records as its getmany returns them."""
    from aiokafka import AIOKafkaConsumer

    async def run() -> None:
        consumer = AIOKafkaConsumer(topic, bootstrap_servers=address, auto_offset_reset="earliest")
        await consumer.start()
        seen = 0
        while seen < count:
            for records in (await consumer.getmany(timeout_ms=1000)).values():
                seen += sum(len(record.value) > 0 for record in records)
        await consumer.stop()

    asyncio.run(run())


Work = Callable[[str, str, int], None]
PRODUCERS: dict[str, Work] = {
    "pabal": produce_pabal,
    "pabal send_many": produce_pabal_many,
    "pabal.aio": produce_pabal_asyncio,
    "confluent-kafka": produce_confluent,
    "aiokafka": produce_aiokafka,
    "kafka-python": produce_kafka_python,
}
CONSUMERS: dict[str, Work] = {
    "pabal": consume_pabal,
    "pabal loop": consume_pabal_loop,
    "pabal.aio loop": consume_pabal_asyncio,
    "pabal Arrow": consume_pabal_arrow,
    "confluent-kafka poll": consume_confluent_poll,
    "confluent-kafka batch": consume_confluent_batch,
    "aiokafka": consume_aiokafka,
    "kafka-python": consume_kafka_python,
}


def measure(report: Report, server: Server, what: str, work: Work, topic: str, count: int) -> None:
    """Runs ``work`` once and adds its speed and the CPU time of the client and the broker."""
    address = f"127.0.0.1:{server.port}"
    broker, client = cpu_seconds(server.pid), time.process_time()
    began = time.perf_counter()
    work(address, topic, count)
    seconds = time.perf_counter() - began
    client = time.process_time() - client
    broker = cpu_seconds(server.pid) - broker
    report.add(f"{what}, thousand records/s", server.name, count / seconds / 1000)
    report.add(f"{what}, client's CPU µs/record", server.name, client / count * 1e6)
    report.add(f"{what}, broker's CPU µs/record", server.name, broker / count * 1e6)


def run(runs: int) -> None:
    """Runs each client against each broker."""
    report = Report("Python clients, 100-byte records")
    servers = [make(None) for make in makers()]
    try:
        for number in range(runs):
            for server in servers:
                address = f"127.0.0.1:{server.port}"
                for name, work in PRODUCERS.items():
                    topic = f"produce-{name.replace(' ', '-')}-{number}"
                    with pabal.Producer(address) as warm:
                        warm.send(topic, b"").result()
                    count = PRODUCED[name.split(" ")[0]]
                    measure(report, server, f"produce, {name}", work, topic, count)
                topic = f"consume-{number}"
                produce_pabal_many(address, topic, CONSUMED)
                for name, work in CONSUMERS.items():
                    count = CONSUMED_SLOWLY.get(name, CONSUMED)
                    measure(report, server, f"consume, {name}", work, topic, count)
                for name, work in ("pabal.aio", await_pabal), ("aiokafka", await_aiokafka):
                    measure(report, server, f"send_and_wait, {name}", work, topic, AWAITED)
        for server in servers:
            grown = backlog_megabytes(f"127.0.0.1:{server.port}")
            report.add("behind on 480 partitions, pabal's MB", server.name, grown)
    finally:
        for server in servers:
            server.close()
    report.print()
