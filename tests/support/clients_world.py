"""Functions that the tests of clients and clusters share."""

from __future__ import annotations

import time
import uuid
from collections.abc import Callable

import pabal

PATIENCE = 20.0


def fresh(prefix: str = "topic") -> str:
    return f"{prefix}-{uuid.uuid4().hex[:12]}"


def topic_for_old_records(servers: str) -> str:
    """Creates a topic without retention, which a shared broker may check at any time."""
    topic = fresh()
    with pabal.Admin(servers) as admin:
        admin.create_topic(topic, config={"retention.ms": -1})
    return topic


def eventually(
    condition: Callable[[], object],
    what: str = "condition not met in time",
    seconds: float = PATIENCE,
) -> None:
    """Wait until ``condition`` holds."""
    deadline = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < deadline, what
        time.sleep(0.01)


def read(consumer: pabal.Consumer, count: int, seconds: float = PATIENCE) -> list[pabal.Record]:
    """Returns the next ``count`` records, or fewer if ``seconds`` pass before."""
    records: list[pabal.Record] = []
    deadline = time.monotonic() + seconds
    while len(records) < count and time.monotonic() < deadline:
        records += consumer.poll(timeout=1.0, max_records=count - len(records))
    return records
