"""A service in trouble that copies a topic: SERVERS TOPIC FORM PROTOCOL SEED.

While the file TROUBLE exists, one key hangs, one fails, and a hot one crawls. It writes a byte for
each record that it has copied.
"""

import asyncio
import contextlib
import os
import random
import sys
import time
from pathlib import Path

import pabal

servers, topic, form, protocol, seed = sys.argv[1:]
draw, trouble = random.Random(seed), Path(os.environ["TROUBLE"])
SETTINGS = {"group": topic, "since": "earliest", "auto_commit_interval_ms": 20}
if protocol == "classic":
    SETTINGS["heartbeat_interval_ms"] = 100
OPTIONS = {"concurrency": draw.choice([4, 16]), "tries": 10_000, "retry_delay": 0.5}
OPTIONS |= {"job_timeout": 3, "batch_size": draw.choice([None, 20])}
TRANSACTIONAL_ID = draw.choice([None, seed])


def listed(given):
    return given if OPTIONS["batch_size"] else [given]


def pause(given):
    """Returns how long the work takes, unless it fails."""
    keys = {record.key for record in listed(given)} if trouble.exists() else set()
    if b"fails" in keys:
        raise OSError("planned")
    return 3600 if b"hangs" in keys else 0.3 if b"crawls" in keys else 0


def copy(given):
    with producer.transaction() if TRANSACTIONAL_ID else contextlib.nullcontext():
        for record in listed(given):
            producer.send(f"{topic}-copy", record.value, key=record.key)
            os.write(1, b".")


def on_thread(given):
    time.sleep(pause(given))
    copy(given)


async def in_task(given):
    await asyncio.sleep(pause(given))
    await asyncio.to_thread(copy, given)


producer = pabal.Producer(servers, transactional_id=TRANSACTIONAL_ID)
if TRANSACTIONAL_ID:
    with producer.transaction():  # The first one is slow, and would count towards a job's time.
        pass
consumer = pabal.Consumer(servers, topic, **SETTINGS)
consumer.run(on_thread if form == "threads" else in_task, **OPTIONS)
