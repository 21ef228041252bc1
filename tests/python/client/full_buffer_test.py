"""A producer whose buffer has no room for the next record sends its batches without lingering."""

import asyncio
import random
from typing import Any

import pytest

import pabal
from support.clients_world import fresh
from support.seed import SEED, seeds

PARTITIONS = 4
BUFFER_BYTES = 100_000
# No batch becomes full or ripe, so only the lack of memory can send one.
PATIENT: dict[str, Any] = {
    "buffer_memory": BUFFER_BYTES,
    "batch_size": 2 * BUFFER_BYTES,
    "linger": "1m",
}


def generated_values(seed: int) -> list[bytes]:
    chance = random.Random(seed)
    largest = chance.choice([BUFFER_BYTES // 50, BUFFER_BYTES // 2])
    return [bytes(chance.randint(largest // 2, largest)) for _ in range(400)]


@pytest.mark.parametrize("seed", seeds(2, of=20, first=SEED))
def test_a_sender_does_not_wait_for_lingering_batches(
    pabal_cluster: pabal.Cluster, seed: int
) -> None:
    topic, values = pabal_cluster.create_topic(fresh(), PARTITIONS), generated_values(seed)
    with pabal_cluster.producer(max_block="20s", **PATIENT) as producer:
        for number, value in enumerate(values):
            producer.send(topic, value, partition=number % PARTITIONS)
    assert len(topic.read()) == len(values)


def test_a_task_does_not_wait_for_lingering_batches(pabal_cluster: pabal.Cluster) -> None:
    topic = pabal_cluster.create_topic(fresh())

    async def send() -> None:
        async with pabal_cluster.aio.producer(max_block="20s", **PATIENT) as producer:
            for _ in range(3):
                await producer.send(topic, bytes(BUFFER_BYTES * 2 // 3))

    asyncio.run(send())
    assert len(topic.read()) == 3
