"""The same producer and consumer, written with confluent-kafka and with pabal's clients.

Each returns records per second. The time to connect and to find the leaders does not count.
"""

import random
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass
from functools import cache
from itertools import count as numbers
from typing import Any

import confluent_kafka

import pabal
from benchmarks.clients import LONGEST
from benchmarks.cliffs.settings import MIB, Change, Config
from benchmarks.summary.brokers import Side
from benchmarks.workload import event_text

CONFLUENT, OWN = "confluent-kafka", "pabal's client"
TRANSACTION_RECORDS = 1000
POLL_RECORDS = 500
# Of a topic that both producers have filled. A consumer that stops there never waits at the end.
READ_SHARE = 0.75
LIBRDKAFKA_NAMES = {
    "fetch.max.wait.ms": "fetch.wait.max.ms",
    "max.request.size": "message.max.bytes",
}

_key_numbers = numbers()  # Compaction must leave every record.


@cache
def _values(record_bytes: int) -> Sequence[bytes]:
    """Equal values would compress to almost nothing."""
    generator = random.Random(0)
    return [event_text(generator, record_bytes) for _ in range(max(1, MIB // record_bytes))]


@dataclass(frozen=True)
class Load:
    """A number of records for a topic, under a change."""

    side: Side
    topic: str
    change: Change
    count: int

    def config(self, changed: Config) -> dict[str, Any]:
        """Returns these settings of a client, and those that it needs to connect."""
        tls = self.side.tls_config if self.change.has_tls else {}
        return {"bootstrap.servers": self.side.address, **tls, **changed}

    def records(self) -> Iterator[tuple[bytes | None, bytes]]:
        """Yields keys and values."""
        values = _values(self.change.record_bytes)
        for index in range(self.count):
            key = b"%d" % next(_key_numbers) if self.change.has_keys else None
            yield key, values[index % len(values)]


def _for_librdkafka(config: dict[str, Any]) -> dict[str, Any]:
    if "buffer.memory" in config:
        config["queue.buffering.max.kbytes"] = config.pop("buffer.memory") >> 10
    return {LIBRDKAFKA_NAMES.get(name, name): value for name, value in config.items()}


def _for_pabal(config: dict[str, Any]) -> dict[str, Any]:
    return {name.replace(".", "_"): value for name, value in config.items()}


def _produce(load: Load, producer: Any, send: Callable[..., object]) -> float:
    """``send`` takes a key, a value and a partition, which may be None."""
    is_transactional = "transactional.id" in load.change.producer

    def finish() -> None:
        if is_transactional:
            producer.commit_transaction(LONGEST)
        else:
            assert not producer.flush(LONGEST), f"records for {load.topic} are not delivered"

    def begin() -> None:
        if is_transactional:
            producer.begin_transaction()

    begin()
    for index in range(load.change.partition_count):
        send(b"first %d" % next(_key_numbers), b"", index)
    finish()
    partition = 0 if load.change.is_skewed else None
    began = time.perf_counter()
    begin()
    for index, (key, value) in enumerate(load.records(), 1):
        send(key, value, partition)
        if is_transactional and index % TRANSACTION_RECORDS == 0:
            finish()
            begin()
    finish()
    return load.count / (time.perf_counter() - began)


def produce_by_confluent(load: Load) -> float:
    """Has idempotence unless the change turns it off, like the Java producer and pabal's."""
    failures: list[object] = []
    config = {
        "enable.idempotence": True,
        "delivery.report.only.error": True,
        "on_delivery": lambda error, _: failures.append(error),
    }
    producer = confluent_kafka.Producer(config | _for_librdkafka(load.config(load.change.producer)))
    if "transactional.id" in load.change.producer:
        producer.init_transactions(LONGEST)

    def send(key: bytes | None, value: bytes, partition: int | None) -> None:
        while True:
            try:
                return producer.produce(
                    load.topic, value, key, -1 if partition is None else partition
                )
            except BufferError:
                producer.poll(0.001)

    rate = _produce(load, producer, send)
    assert not failures, failures[0]
    return rate


def produce_by_pabal(load: Load) -> float:
    """Makes one call for each record."""
    with pabal.Producer(**_for_pabal(load.config(load.change.producer))) as producer:

        def send(key: bytes | None, value: bytes, partition: int | None) -> None:
            producer.send(load.topic, value, key=key, partition=partition)

        return _produce(load, producer, send)


def _consume(
    load: Load, poll: Callable[[], Sequence[bytes]], commit: Callable[[], object]
) -> float:
    """Must follow the assignment at once, as consumers fetch ahead. ``poll`` returns values."""
    commits = load.change.consumer.get("enable.auto.commit") is False
    wanted_bytes = READ_SHARE * len(PRODUCERS) * load.count * load.change.record_bytes
    began, read_bytes = time.perf_counter(), 0
    while read_bytes < wanted_bytes:
        values = poll()
        assert values, f"no record of {load.topic} has arrived after {read_bytes} bytes"
        if commits:
            commit()
        read_bytes += sum(map(len, values))
    return read_bytes / load.change.record_bytes / (time.perf_counter() - began)


def _poll_records(load: Load) -> int:
    """A poll of confluent-kafka waits until it has so many, so the topic must have enough."""
    most = max(1, min(POLL_RECORDS, MIB // load.change.record_bytes, load.count // 2))
    return int(load.change.consumer.get("max.poll.records", most))


def consume_by_confluent(load: Load) -> float:
    """By default, librdkafka would pause for a second whenever its queue is full."""
    config = {"group.id": f"{load.topic}-confluent", "fetch.queue.backoff.ms": 5}
    config |= _for_librdkafka(load.config(load.change.consumer))
    config.pop("max.poll.records", None)
    most = _poll_records(load)
    with closing(confluent_kafka.Consumer(config)) as consumer:
        partitions = [
            confluent_kafka.TopicPartition(load.topic, each, 0)
            for each in range(load.change.partition_count)
        ]
        consumer.offsets_for_times(partitions, LONGEST)
        consumer.assign(partitions)

        def poll() -> Sequence[bytes]:
            messages = consumer.consume(most, LONGEST)
            return [message.value() or b"" for message in messages if message.error() is None]

        return _consume(load, poll, lambda: consumer.commit(asynchronous=False))


def consume_by_pabal(load: Load) -> float:
    """Polls records as objects."""
    config = {"group.id": f"{load.topic}-pabal", "max.poll.records": _poll_records(load)}
    config |= load.config(load.change.consumer)
    with pabal.Consumer(since="earliest", **_for_pabal(config)) as consumer:
        partitions = [(load.topic, each) for each in range(load.change.partition_count)]
        consumer.beginning_offsets(partitions)
        consumer.assign(partitions)
        return _consume(
            load, lambda: [record.value for record in consumer.poll(LONGEST)], consumer.commit
        )


PRODUCERS = {CONFLUENT: produce_by_confluent, OWN: produce_by_pabal}
CONSUMERS = {CONFLUENT: consume_by_confluent, OWN: consume_by_pabal}
