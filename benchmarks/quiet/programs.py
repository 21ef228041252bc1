"""The Python clients: ``programs.py CLIENT SERVERS GROUPS IDLE_MEMBERS IDLE_TOPIC TOPIC...``.

A record's value is the time at which it was due, in nanoseconds of the monotonic clock. A writer
reads lines ``COUNT RATE PARTITIONS``, where a rate of 0 is no limit, and answers when those
records are acknowledged. Readers read lines ``COUNT``, and answer when each group has received that
many further records, with the median and the p99 of their delays in milliseconds.
"""

import asyncio
import sys
import threading
import time
from collections.abc import Callable, Sequence
from contextlib import nullcontext
from dataclasses import dataclass
from functools import partial
from uuid import uuid4

import confluent_kafka

import pabal
import pabal.aio

PATIENCE_SECONDS = 120
RECORDS_PER_TRANSACTION = 10


@dataclass(frozen=True)
class Member:
    """The arguments of one member of a group."""

    servers: str
    group: str
    topics: Sequence[str]
    delays: list[int]  # In nanoseconds. All members share the list.

    def received(self, value: bytes | str | None) -> None:
        """Notes the delay of a record."""
        assert value
        self.delays.append(time.monotonic_ns() - int(value))

    def consumer(self) -> pabal.Consumer:
        """Returns a new consumer of pabal."""
        return pabal.Consumer(self.servers, *self.topics, group=self.group, since="earliest")


def _poll(member: Member, *, commits: bool = False) -> None:
    with member.consumer() as consumer:
        while True:
            for record in (records := consumer.poll(1)):
                member.received(record.value)
            if commits and records:
                consumer.commit()


def _librdkafka(member: Member) -> None:
    config = {"bootstrap.servers": member.servers, "group.id": member.group}
    consumer = confluent_kafka.Consumer({**config, "auto.offset.reset": "earliest"})
    consumer.subscribe(list(member.topics))
    while True:
        if (message := consumer.poll(1)) and not message.error():
            member.received(message.value())


async def _iterate(member: Member) -> None:
    async with pabal.aio.Consumer(
        member.servers, *member.topics, group=member.group, since="earliest"
    ) as consumer:
        async for record in consumer:
            member.received(record.value)


def _run(member: Member) -> None:
    with member.consumer() as consumer:
        consumer.run(lambda record: member.received(record.value))


def _queue(member: Member) -> None:
    with pabal.Queue(member.servers, *member.topics, group=member.group, since="earliest") as queue:
        queue.run(lambda job: member.received(job.value), concurrency=8)


def _stream(member: Member) -> None:
    def is_kept(value: str) -> bool:
        member.received(value)
        return True

    (topic,) = member.topics
    with pabal.Admin(member.servers) as admin:
        admin.create_topic(member.group, partitions=12)
    program = pabal.Streams(member.group, on_error="stop")
    program.stream(topic, str).filter(is_kept).to(member.group)
    program.run(member.servers)


READERS: dict[str, Callable[[Member], None]] = {
    "pabal": _poll,
    "librdkafka": _librdkafka,
    "asyncio": lambda member: asyncio.run(_iterate(member)),
    "commit": partial(_poll, commits=True),
    "run": _run,
    "queue": _queue,
    "stream": _stream,
}


def _report(delays: list[int], group_count: int) -> None:
    for line in sys.stdin:
        count, deadline = int(line) * group_count, time.monotonic() + PATIENCE_SECONDS
        while len(delays) < count and time.monotonic() < deadline:
            time.sleep(0.01)
        assert len(delays) == count, f"{len(delays)} of {count} records have arrived"
        p50, p99 = (sorted(delays)[int(count * share)] / 1e6 for share in (0.5, 0.99))
        delays.clear()
        print(p50, p99, flush=True)


def _write(servers: str, topics: Sequence[str], *, in_transactions: bool) -> None:
    if in_transactions:
        producer = pabal.Producer(servers, linger_ms=0, transactional_id=uuid4().hex)
    else:
        producer = pabal.Producer(servers, linger_ms=0)
    for line in sys.stdin:
        count, rate, partitions = map(int, line.split())
        began, step = time.monotonic_ns(), RECORDS_PER_TRANSACTION if rate else count
        for first in range(0, count, step):
            with producer.transaction() if in_transactions else nullcontext():
                for number in range(first, min(first + step, count)):
                    due = began + (number * 10**9 // rate if rate else 0)
                    time.sleep(max(0, due - time.monotonic_ns()) / 1e9)
                    partition, topic = divmod(number % partitions, len(topics))
                    producer.send(topics[topic], b"%0100d" % due, partition=partition)
        producer.flush(PATIENCE_SECONDS)
        print(flush=True)


def main() -> None:
    """Runs the client until its input ends."""
    client, servers, group_count, idle_count, idle_topic, *topics = sys.argv[1:]
    if client not in READERS:
        _write(servers, topics, in_transactions=client == "transactions")
        return
    delays: list[int] = []
    members = [Member(servers, uuid4().hex, topics, delays) for _ in range(int(group_count))]
    members += [Member(servers, idle_topic, [idle_topic], delays)] * int(idle_count)
    for member in members:
        threading.Thread(target=READERS[client], args=(member,), daemon=True).start()
    _report(delays, int(group_count))


if __name__ == "__main__":
    main()
