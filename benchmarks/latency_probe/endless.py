"""Sends and receives records at a fixed rate with librdkafka, until its input ends.

Usage: ``python endless.py SERVERS TOPIC RATE VALUE_BYTES``. It prints a line when the first record
has arrived. After a line of input, it prints for each record when it was due and when it arrived,
as JSON and in seconds of `time.monotonic`.
"""

import itertools
import json
import struct
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from threading import Event

from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition

STAMP = struct.Struct("d?")  # When the record was due, and whether it is the last one.
PATIENCE = 60.0


def send(servers: str, topic: str, rate: int, value_bytes: int, stop: Event) -> None:
    """Keeps its schedule, and never waits for a response."""
    config = {"bootstrap.servers": servers, "enable.idempotence": True, "linger.ms": 0}
    producer = Producer({**config, "socket.nagle.disable": True})
    for due in itertools.count(time.monotonic(), 1 / rate):
        time.sleep(max(0, due - time.monotonic()))
        is_last = stop.is_set()
        producer.produce(topic, STAMP.pack(due, is_last).ljust(value_bytes))
        producer.poll(0)
        if is_last:
            break
    assert producer.flush(PATIENCE) == 0, f"records for {topic} were not acknowledged"


def receive(servers: str, topic: str) -> list[tuple[float, float]]:
    """Returns when each record was due, and when it arrived."""
    consumer = Consumer({"bootstrap.servers": servers, "group.id": "unused"})
    consumer.assign([TopicPartition(topic, 0, OFFSET_BEGINNING)])
    times: list[tuple[float, float]] = []
    is_last = False
    while not is_last:
        message = consumer.poll(PATIENCE)
        assert message is not None, f"no record of {topic} has arrived"
        assert message.error() is None, message.error()
        due, is_last = STAMP.unpack_from(message.value())
        times.append((due, time.monotonic()))
        if len(times) == 1:
            print("receiving", flush=True)
    return times


def main(servers: str, topic: str, rate: str, value_bytes: str) -> None:
    """Runs the producer and the consumer."""
    stop = Event()
    with ThreadPoolExecutor() as pool:
        pool.submit(lambda: (sys.stdin.readline(), stop.set()))
        sending = pool.submit(send, servers, topic, int(rate), int(value_bytes), stop)
        times = receive(servers, topic)
        sending.result()
    print(json.dumps(times), flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
