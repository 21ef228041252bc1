"""Kafka's own ``kafka-producer-perf-test`` with its defaults and acks=all."""

from __future__ import annotations

import re
import tempfile
from collections.abc import Sequence
from dataclasses import dataclass

from benchmarks.servers import KafkaMissing, KafkaReference, measured


@dataclass(frozen=True)
class Produced:
    """The result of one run; a GB is 1e9 bytes of values."""

    cpu_seconds_per_gigabyte: float  # Total of all brokers.
    records_per_second: float


def produce_by_java(
    bootstrap_servers: str,
    pids: Sequence[int],
    topic: str,
    record_bytes: int,
    count: int,
    *,
    properties: Sequence[str] = (),
    values: Sequence[bytes] = (),
) -> Produced | None:
    """Produces ``count`` records; returns None if Kafka is unavailable.

    The ``properties`` have the form ``name=value``. Records are drawn from ``values``, which have
    ``record_bytes`` each; without these, all are equal.
    """
    try:
        kafka = KafkaReference()
    except KafkaMissing:
        return None
    with tempfile.NamedTemporaryFile(suffix=".txt") as payload:
        payload.writelines(value + b"\n" for value in values or [b"x" * record_bytes])
        payload.flush()
        with measured(*pids) as load:
            done = kafka.tool(
                "org.apache.kafka.tools.ProducerPerformance",
                *("--topic", topic, "--num-records", str(count), "--throughput", "-1"),
                *("--payload-file", payload.name),
                *("--producer-props", f"bootstrap.servers={bootstrap_servers}", "acks=all"),
                *properties,
                timeout=600,
            )
    assert done.returncode == 0, done.stderr[-2000:]
    rate = re.search(rf"^{count} records sent, ([\d.]+) records/sec", done.stdout, re.MULTILINE)
    assert rate, done.stdout[-2000:]
    return Produced(load.cpu / (count * record_bytes / 1e9), float(rate[1]))
