"""A Polars frame into a topic and back, beside confluent-kafka with `json`: records of 100 bytes.

Each step runs in a process of its own. Its processor time includes all threads of the client, but
neither the imports nor the broker.
"""

import json
import os
import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import closing
from functools import partial
from typing import TYPE_CHECKING

import pabal
from benchmarks.options import Options
from benchmarks.report import Report
from benchmarks.servers import Pabal, peak_megabytes

if TYPE_CHECKING:
    import polars

RECORDS, SHORT_RECORDS = 10_000_000, 1_000_000
PARTITIONS = 6
TAILS = 50


def orders(count: int) -> polars.DataFrame:
    """Rows whose JSON has about 100 bytes."""
    import polars as pl

    number = pl.int_range(count)
    return pl.select(
        id=number + 10**7,
        customer=pl.format("c{}", number % 5000 + 1000),
        amount=number % 900 + 100.25,
        paid=number % 3 == 0,
        note=pl.format("{} cups of tea for table {}", number % 9, number % 900 + 100),
    )


def write_with_confluent(address: str, frame: polars.DataFrame) -> None:
    """The loop that `Topic.write` replaces."""
    from confluent_kafka import Producer

    producer = Producer({"bootstrap.servers": address, "enable.idempotence": True})
    encode = json.JSONEncoder(separators=(",", ":")).encode
    for part in frame.iter_slices(50_000):
        for row in part.iter_rows(named=True):
            producer.produce("confluent", encode(row), row["customer"])
        producer.flush()


def read_with_confluent(address: str, count: int) -> polars.DataFrame:
    """The loop that `Topic.to_polars` replaces, with the same columns."""
    import polars as pl
    from confluent_kafka import Consumer, TopicPartition

    settings = {"bootstrap.servers": address, "group.id": "bench", "fetch.queue.backoff.ms": "10"}
    parts = []
    with closing(Consumer(dict(settings))) as consumer:
        consumer.assign([TopicPartition("orders", index, 0) for index in range(PARTITIONS)])
        while count:
            messages = consumer.consume(min(count, 10_000))
            places = {
                "partition": [one.partition() for one in messages],
                "offset": [one.offset() for one in messages],
                "timestamp": [one.timestamp()[1] for one in messages],
                "key": [one.key() for one in messages],
            }
            fields = pl.DataFrame([json.loads(one.value() or b"") for one in messages])
            parts.append(pl.DataFrame(places).hstack(fields))
            count -= len(messages)
    return pl.concat(parts)


def aggregate(topic: pabal.Topic) -> object:
    """DuckDB finds the topic by the name of its variable."""
    import duckdb

    return duckdb.sql("select partition, count(*), sum(amount) from topic group by 1").fetchall()


def prepare(step: str, address: str, count: int) -> Callable[[], object]:
    """Returns the work of a step, after a small run that loads the libraries."""
    topic, scratch = map(pabal.Cluster.connect(address).topic, ("orders", "scratch"))
    if step == "duckdb":
        aggregate(scratch)
        return partial(aggregate, topic)
    scratch.write(orders(10), key="customer")
    scratch.to_polars()
    frame = orders(count if "write" in step else 0)
    steps: dict[str, Callable[[], object]] = {
        "write": partial(topic.write, frame, key="customer"),
        "confluent write": partial(write_with_confluent, address, frame),
        "read": topic.to_polars,
        "confluent read": partial(read_with_confluent, address, count),
    }
    return steps[step]


def measure(step: str, address: str, count: int) -> None:
    """Prints processor seconds, peak MB before and after the step, and the MB of its frame."""
    work = prepare(step, address, count)
    before, began = peak_megabytes(os.getpid()), time.process_time()
    result = work()
    seconds, after = time.process_time() - began, peak_megabytes(os.getpid())
    print(seconds, before, after, getattr(result, "estimated_size", int)() / 1e6)


def measured(step: str, address: str, count: int) -> list[float]:
    """Returns what `measure` prints in a new process."""
    command = [sys.executable, "-m", "benchmarks.tables", step, address, str(count)]
    return list(map(float, subprocess.check_output(command).split()))


def tail_seconds(topic: pabal.Topic) -> float:
    """Returns the processor time of one `tail`."""
    topic.tail(5)
    began = time.process_time()
    for _ in range(TAILS):
        topic.tail(5)
    return (time.process_time() - began) / TAILS


def run(options: Options) -> None:
    """Prints the table."""
    count = options.records or (SHORT_RECORDS if options.short else RECORDS)
    report = Report(f"A topic of {count:,} records as a table")
    for _ in range(options.runs):
        with closing(Pabal()) as server:
            address = f"127.0.0.1:{server.port}"
            with pabal.Admin(address) as admin:
                for name in ("orders", "tenth", "scratch", "confluent"):
                    admin.create_topic(name, PARTITIONS)
            for step in ("write", "read"):
                own, before, after, size = measured(step, address, count)
                other = measured(f"confluent {step}", address, count)[0]
                report.add(f"{step}, records per processor s", "pabal", count / own)
                report.add(f"{step}, the same with confluent-kafka", "pabal", count / other)
                report.add(f"{step}, times as many", "pabal", other / own, "≥ 5")
                report.add(f"{step}, growth of peak MB", "pabal", after - before)
                if size:
                    report.add("read, that growth / frame", "pabal", (after - before) / size, "≤ 2")
            report.add("DuckDB, peak MB", "pabal", measured("duckdb", address, count)[2], "< 300")
            large, small = map(pabal.Cluster.connect(address).topic, ("orders", "tenth"))
            small.write(orders(count // 10), key="customer")
            report.add("`tail(5)`, processor ms", "pabal", 1000 * tail_seconds(large))
            report.add("`tail(5)` of a tenth, processor ms", "pabal", 1000 * tail_seconds(small))
    report.print()


if __name__ == "__main__":
    measure(sys.argv[1], sys.argv[2], int(sys.argv[3]))
