"""Clients of librdkafka that run until they are killed: `steady_clients.py SERVERS NAME...`.

Each success is a line `NAME INDEX BEGAN ENDED`, with nanoseconds of the monotonic clock. INDEX is a
partition of `orders`, or of the coordinators' topics. A record's value is the time of its sending.
"""

import os
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from typing import Any

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition

PARTITIONS = range(3)
PAUSE_SECONDS = 0.1
# A producer with these finds a new leader at once, and so shows when the servers take writes.
IMPATIENT = {"topic.metadata.refresh.interval.ms": 200, "message.timeout.ms": 1000}

Config = dict[str, Any]


def ticks() -> Iterator[int]:
    while True:
        yield time.monotonic_ns()
        time.sleep(PAUSE_SECONDS)


def report(name: str, index: int | None, began: int) -> None:
    os.write(1, f"{name} {index} {began} {time.monotonic_ns()}\n".encode())


def report_record(name: str, error: KafkaError | None, record: Message) -> None:
    if error is None:
        report(name, record.partition(), int(record.value() or b""))


def produce(name: str, config: Config) -> None:
    producer, delivered = Producer(config), partial(report_record, name)
    for now in ticks():
        for index in PARTITIONS:
            producer.produce("orders", str(now), partition=index, on_delivery=delivered)
        producer.poll(0)


def consume(name: str, config: Config) -> None:
    consumer = Consumer({**config, "group.id": name, "auto.offset.reset": "earliest"})
    consumer.subscribe(["orders"])
    while True:
        if (record := consumer.poll(1)) is not None:
            report_record(name, record.error(), record)


def commit_offsets(index: int, name: str, config: Config) -> None:
    consumer = Consumer({**config, "group.id": str(index)})  # Its hash selects that partition.
    for now in ticks():
        with suppress(KafkaException):
            consumer.commit(offsets=[TopicPartition("orders", 0, 0)], asynchronous=False)
            report(name, index, now)


def commit_transactions(index: int, name: str, config: Config) -> None:
    producer = Producer({**config, "transactional.id": str(index)})
    producer.init_transactions()
    for now in ticks():
        producer.begin_transaction()
        for partition in PARTITIONS:
            producer.produce("payments", b"", partition=partition)
        try:
            producer.commit_transaction()
            report(name, index, now)
        except KafkaException:
            producer.abort_transaction()


CLIENTS: dict[str, list[Callable[[str, Config], None]]] = {
    "impatient-producer": [lambda name, config: produce(name, config | IMPATIENT)],
    "librdkafka-producer": [produce],
    "librdkafka-consumer": [consume],
    "offsets": [partial(commit_offsets, index) for index in PARTITIONS],
    "transactions": [partial(commit_transactions, index) for index in PARTITIONS],
}


def main() -> None:
    servers, *names = sys.argv[1:]
    for name in names:
        for client in CLIENTS[name]:
            config = {"bootstrap.servers": servers, "log_level": 0}
            threading.Thread(target=client, args=(name, config)).start()


if __name__ == "__main__":
    main()
