"""The processor time that an open timeline adds to a broker and its clients in one process."""

import time
from contextlib import nullcontext

import pabal
from benchmarks.options import Options
from benchmarks.report import spread, table

# The records of a run, and how many of them are sent together.
LOADS = {"single records": (3000, 1), "batches": (600_000, 2000)}


def seconds_of(cluster: pabal.Cluster, records: int, together: int, *, is_measured: bool) -> float:
    """Returns the processor time for writing and reading the records, as fast as possible."""
    topic = cluster.create_topic("load", partitions=12, replace=True)
    values = [bytes(100)] * together
    with (
        cluster.producer(linger_ms=0) as producer,
        cluster.consumer(topic, group="readers") as consumer,
    ):
        while not consumer.assignment():
            consumer.poll(0.01)
        with cluster.timeline() if is_measured else nullcontext():
            began, read = time.process_time(), 0
            for sent in range(together, records + 1, together):
                producer.send_many(topic, values, partition=sent // together % 12).result()
                while read < sent:
                    read += len(consumer.poll(1))
            return time.process_time() - began


def run(options: Options) -> None:
    """Prints the ratio for each load, from runs that take turns."""
    rows = []
    with pabal.Cluster() as cluster:
        for name, load in LOADS.items():
            ratios = [
                seconds_of(cluster, *load, is_measured=True)
                / seconds_of(cluster, *load, is_measured=False)
                for _ in range(options.runs)
            ]
            rows.append([name, spread(ratios)])
    print(table(["load", "processor time with a timeline / without"], rows))
