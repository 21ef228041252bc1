"""A service that copies a topic with ``run``: SERVERS TOPIC FORM PROTOCOL SEED.

It writes a byte for each call. After SIGUSR1 its function fails, and SIGUSR2 exits or cancels it.
"""

import asyncio
import os
import random
import signal
import sys
import time

import pabal

servers, topic, form, protocol, seed = sys.argv[1:]
draw = random.Random(seed)
is_doomed = []
SETTINGS = {
    "group": topic,
    "since": "earliest",
    "auto_commit_interval_ms": 20,
    "max_poll_records": draw.choice([7, 500]),
    **({"heartbeat_interval_ms": 100, "session_timeout_ms": 6000} if protocol == "classic" else {}),
}
OPTIONS = {"concurrency": draw.choice([1, 4, 16])} | draw.choice(
    [{}, {"tries": 30, "retry_delay": 0}]
)
LINGER = draw.choice([0, 60_000])


def pause():
    """Returns how long the work on a record takes, unless it fails."""
    os.write(1, b".")
    if is_doomed or (os.environ["FLAKY"] and "tries" in OPTIONS and draw.random() < 0.05):
        raise OSError("planned")
    return draw.choice([0, 0.001, 0.004]) * min(OPTIONS["concurrency"], 3)


def blocking():
    def copy(record):
        time.sleep(pause())
        producer.send(f"{topic}-copy", record.value, key=record.key)

    async def copy_awaiting(record):
        await asyncio.sleep(pause())
        producer.send(f"{topic}-copy", record.value, key=record.key)

    signal.signal(signal.SIGUSR2, lambda *_: sys.exit(0))
    producer = pabal.Producer(servers, linger_ms=LINGER)
    consumer = pabal.Consumer(servers, topic, **SETTINGS)
    consumer.run(copy if form == "threads" else copy_awaiting, **OPTIONS)


async def in_loop():
    async def copy(record):
        await asyncio.sleep(pause())
        await producer.send(f"{topic}-copy", record.value, key=record.key)

    asyncio.get_running_loop().add_signal_handler(signal.SIGUSR2, asyncio.current_task().cancel)
    async with (
        pabal.aio.Producer(servers, linger_ms=LINGER) as producer,
        pabal.aio.Consumer(servers, topic, **SETTINGS) as consumer,
    ):
        await consumer.run(copy, **OPTIONS)


signal.signal(signal.SIGUSR1, lambda *_: is_doomed.append(True))
if form == "aio":
    asyncio.run(in_loop())
else:
    blocking()
