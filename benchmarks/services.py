"""What ``run`` of consumers and queues costs, and what its concurrency gains.

A cost is the processor time of the client's process, whose broker runs in another one.
"""

from __future__ import annotations

import asyncio
import itertools
import random
import time
import uuid
from collections.abc import Callable

import pabal
from benchmarks.report import Report

KEYS, WAIT_SECONDS = 1000, 0.01
RECORDS, WAITING_RECORDS, LOOP_RECORDS = 100_000, 10_000, 200


def filled(cluster: pabal.Cluster, count: int) -> str:
    """Returns a new topic of one partition, with random keys."""
    topic = cluster.create_topic(uuid.uuid4().hex).name
    keys = map(str, random.Random(0).choices(range(KEYS), k=count))
    with cluster.producer() as producer:
        producer.send_many(topic, [b"x" * 100] * count, keys=keys)
    return topic


def run_seconds(
    client: Callable[..., pabal.Consumer | pabal.Queue],
    topic: str,
    function: Callable[[object], object],
    concurrency: int,
    clock: Callable[[], float],
) -> float:
    """Returns the time of one run of a new group."""
    with client(topic, group=uuid.uuid4().hex, since="earliest") as member:
        began = clock()
        member.run(function, concurrency=concurrency, until_empty=True)
        return clock() - began


def costs(report: Report, cluster: pabal.Cluster) -> None:
    """Measures functions that do nothing."""

    async def nothing(_: object) -> None:
        pass

    topic = filled(cluster, RECORDS)
    for name, client, function in (
        ("Consumer.run", cluster.consumer, lambda _: None),
        ("Consumer.run, async", cluster.consumer, nothing),
        ("Queue.run", cluster.queue, lambda _: None),
    ):
        for concurrency in (1, 32):
            taken = run_seconds(client, topic, function, concurrency, time.process_time)
            row = f"{name}, concurrency {concurrency}, µs a record"
            report.add(row, "pabal", taken / RECORDS * 1e6, "≤ 20")


def gains(report: Report, cluster: pabal.Cluster) -> None:
    """Measures functions that wait, by the elapsed time."""

    async def wait(_: object) -> None:
        await asyncio.sleep(WAIT_SECONDS)

    topic = filled(cluster, WAITING_RECORDS)
    with cluster.consumer(topic, since="earliest") as consumer:
        began = time.perf_counter()
        for _ in itertools.islice(consumer, LOOP_RECORDS):
            time.sleep(WAIT_SECONDS)
        in_a_loop = (time.perf_counter() - began) / LOOP_RECORDS * WAITING_RECORDS
    for name, function in (("threads", lambda _: time.sleep(WAIT_SECONDS)), ("tasks", wait)):
        taken = run_seconds(cluster.consumer, topic, function, 32, time.perf_counter)
        report.add(f"32 {name} that wait 10 ms, against a loop", "pabal", in_a_loop / taken, "≥ 25")


def run(runs: int) -> None:
    """Prints the table."""
    report = Report("Services")
    with pabal.Cluster(isolation="process") as cluster:
        for _ in range(runs):
            costs(report, cluster)
            gains(report, cluster)
    report.print()
