"""The processor time that a consumer needs for a record that arrives alone.

A writer sends up to 500 records of 100 bytes a second to twelve partitions. The consumers take
turns, each in a new group with automatic commits. The time is that of all the client's threads.
"""

import asyncio
import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import closing
from typing import Any
from uuid import uuid4

import aiokafka
import confluent_kafka

import pabal
import pabal.aio
from benchmarks.report import Report

TOPIC = "orders"
WARM_UP_RECORDS = 100
RECORDS = 1_000
_WRITER = """
import itertools, sys, time, pabal
with pabal.Producer(sys.argv[1], linger_ms=0) as producer:
    for partition in itertools.cycle(range(12)):
        producer.send(sys.argv[2], bytes(100), partition=partition)
        time.sleep(0.002)
"""


class Meter:
    """Measures the records that follow the warm-up."""

    def __init__(self) -> None:
        self.microseconds = 0.0  # For each record; 0 until all have arrived.
        self._count = -WARM_UP_RECORDS
        self._began = 0.0

    def add(self, value: object) -> None:
        """Counts a record."""
        assert value
        self._count += 1
        if self._count == 0:
            self._began = time.process_time()
        elif self._count == RECORDS:
            self.microseconds = (time.process_time() - self._began) / RECORDS * 1e6


def _poll(servers: str, meter: Meter) -> None:
    with pabal.Consumer(servers, TOPIC, group=uuid4().hex, since="latest") as consumer:
        while not meter.microseconds:
            for record in consumer.poll(1):
                meter.add(record.value)


def _loop(servers: str, meter: Meter) -> None:
    with pabal.Consumer(servers, TOPIC, group=uuid4().hex, since="latest") as consumer:
        for record in consumer:
            meter.add(record.value)
            if meter.microseconds:
                break


def _confluent(servers: str, meter: Meter) -> None:
    config = {"bootstrap.servers": servers, "group.id": uuid4().hex, "group.protocol": "consumer"}
    with closing(confluent_kafka.Consumer(config)) as consumer:
        consumer.subscribe([TOPIC])
        while not meter.microseconds:
            if (message := consumer.poll(1)) is not None:
                meter.add(message.value())


async def _iterate(client: Callable[..., Any], servers: str, meter: Meter) -> None:
    settings = {"group_id": uuid4().hex, "auto_offset_reset": "latest"}
    async with client(TOPIC, bootstrap_servers=servers, **settings) as consumer:
        async for record in consumer:
            meter.add(record.value)
            if meter.microseconds:
                break


def _asyncio(servers: str, meter: Meter) -> None:
    asyncio.run(_iterate(pabal.aio.Consumer, servers, meter))


def _aiokafka(servers: str, meter: Meter) -> None:
    asyncio.run(_iterate(aiokafka.AIOKafkaConsumer, servers, meter))


ROWS = {
    "poll, beside confluent-kafka's poll": (_poll, _confluent),
    "for, beside confluent-kafka's poll": (_loop, _confluent),
    "async for, beside aiokafka's": (_asyncio, _aiokafka),
}


def run(runs: int) -> None:
    """Runs each consumer and its peer."""
    report = Report("Single records, client's CPU µs/record", peer="peer")
    with pabal.Cluster(isolation="process") as cluster:
        cluster.create_topic(TOPIC, 12)
        writer = subprocess.Popen([sys.executable, "-c", _WRITER, cluster.bootstrap_servers, TOPIC])
        try:
            for row in [*ROWS] * runs:
                for side, consume in zip(("pabal", "peer"), ROWS[row], strict=True):
                    consume(cluster.bootstrap_servers, meter := Meter())
                    report.add(row, side, meter.microseconds)
        finally:
            writer.kill()
            writer.wait()
    report.print()
