"""What ``run`` of consumers and queues costs, and what its concurrency gains.

A cost is the processor time of the client's process, whose broker runs in another one.
"""

import asyncio
import itertools
import random
import threading
import time
import uuid
from collections.abc import Callable

import pabal
from benchmarks.report import Report

KEYS, WAIT_SECONDS = 1000, 0.01
RECORDS, WAITING_RECORDS, LOOP_RECORDS = 100_000, 10_000, 200
STUCK_RECORDS = 10_000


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
    **options: int,
) -> float:
    """Returns the time of one run of a new group."""
    with client(topic, group=uuid.uuid4().hex, since="earliest") as member:
        began = clock()
        member.run(function, concurrency=concurrency, until_empty=True, **options)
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
    taken = run_seconds(cluster.consumer, topic, len, 1, time.process_time, batch_size=500)
    report.add("Consumer.run, batches of 500, µs a record", "pabal", taken / RECORDS * 1e6, "≤ 3")


def beside_a_stuck_record(report: Report, cluster: pabal.Cluster) -> None:
    """Measures one topic beside another, whose large records all wait for their first one."""
    healthy, stuck = filled(cluster, 3 * RECORDS), cluster.create_topic(uuid.uuid4().hex).name
    with cluster.producer() as producer:
        producer.send_many(stuck, [bytes(20_000)] * STUCK_RECORDS, keys=["hot"] * STUCK_RECORDS)

    def measure(*topics: str) -> tuple[float, float]:
        times, is_over, count = [], threading.Event(), itertools.count(1)
        held_bytes = 0.0

        def handle(record: pabal.Record) -> None:
            nonlocal held_bytes
            if record.topic == stuck:
                is_over.wait()
            elif next(count) in (RECORDS, 3 * RECORDS):  # The first third fills the buffers.
                times.append(time.perf_counter())
                held_bytes = member.metrics()["buffered_bytes"]
                if len(times) == 2:
                    member.stop()
                    is_over.set()

        with cluster.consumer(*topics, group=uuid.uuid4().hex, since="earliest") as member:
            member.run(handle, concurrency=32)
        return times[1] - times[0], held_bytes

    (alone, _), (beside, held_bytes) = measure(healthy), measure(healthy, stuck)
    report.add("rate beside a stuck record, against without", "pabal", alone / beside, "≥ 0.9")
    report.add("MB held of the 200 behind it", "pabal", held_bytes / 1e6)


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
            beside_a_stuck_record(report, cluster)
    report.print()
