"""A topic into Parquet files: records per CPU second of the worker, and the memory of lake sinks.

The time is that of all threads of this process, from creating the connector until its last file is
synced: fetching, parsing JSON, encoding and compressing. The broker is a process of its own. A row
has seven fields and about 140 bytes. Apache Kafka comes with no sink for Parquet to compare with.

The memory is what a new process gains at its peak while it writes rows of 1 MB that do not
compress, after a few small rows have loaded the libraries.
"""

from __future__ import annotations

import base64
import multiprocessing
import os
import random
import re
import tempfile
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pyarrow.parquet

import pabal
from benchmarks.report import Report
from benchmarks.servers import Pabal, measured
from pabal.connect import DeltaSink, IcebergSink, ParquetSink, Worker
from pabal._rows import changes

PARTITIONS = 4
TYPES = {
    "id": "int64",
    "customer": "text",
    "item": "text",
    "cups": "int32",
    "price": "decimal(8,2)",
    "paid": "boolean",
    "at": "timestamptz",
}
TOPICS = ("rows", "changes", "nested")
RECORD_COUNT = 1_000_000  # Of each topic.
LARGE_ROW_COUNT = 400
BATCH_BYTES = 64 << 20
# The topic and the sink's format.
CASES = {
    "JSON rows": ("rows", "rows"),
    "change records with five headers": ("changes", "rows"),
    "JSON rows with a nested object": ("nested", "rows"),
    "raw records": ("rows", "raw"),
}


def orders(count: int, *, nested: bool) -> Iterator[str]:
    """Yields the same random rows each time."""
    pick = random.Random(1).randrange
    for number in range(count):
        item = f'"tea no. {pick(200)}"'
        if nested:
            item = f'{{"name":{item},"size":{pick(3)}}}'
        yield (
            f'{{"id":{number},"customer":"guest-{pick(100_000)}","item":{item},"cups":{pick(9)},'
            f'"price":"{pick(10_000) / 100:.2f}","paid":{"true" if pick(2) else "false"},'
            f'"at":"2026-01-31T12:{pick(60):02}:{pick(60):02}.{pick(10**6):06}Z"}}'
        )


def fill(address: str, topic: str, count: int) -> None:
    """Creates one of the topics."""
    headers = {
        changes.OPERATION: changes.INSERT,
        changes.TABLE: b"public.orders",
        changes.COLUMNS: changes.encode_columns(TYPES),
        changes.POSITION: b"0/16B3748",
        changes.TIME: b"1769862600000",
    }
    sent = list(headers.items()) if topic == "changes" else None
    with pabal.Admin(address) as admin, pabal.Producer(address) as producer:
        admin.create_topic(topic, partitions=PARTITIONS)
        for number, row in enumerate(orders(count, nested=topic == "nested")):
            producer.send(topic, row, key=b'{"id":%d}' % number, headers=sent)


def records_per_cpu_second(
    address: str, name: str, topic: str, format: str, count: int = RECORD_COUNT
) -> float:
    """Writes a topic into a temporary folder, and checks the number of rows."""
    with tempfile.TemporaryDirectory() as folder, Worker(address) as worker:
        with measured(os.getpid()) as load:
            worker.create(name, ParquetSink(folder, format=format), topics=[topic])
            worker.wait_until_caught_up(name, timeout=600)
        worker.delete(name)
        files = Path(folder, topic).iterdir()
        written = sum(pyarrow.parquet.read_metadata(file).num_rows for file in files)
    assert written == count
    return count / load.cpu


def fill_with_large_rows(address: str) -> None:
    """Creates the topics "large" and "small"."""
    noise = random.Random(1).randbytes
    with pabal.Admin(address) as admin, pabal.Producer(address) as producer:
        for topic, count, size in (("large", LARGE_ROW_COUNT, 750_000), ("small", 100, 30)):
            admin.create_topic(topic, partitions=1)
            for number in range(count):
                text = base64.b64encode(noise(size))
                producer.send(topic, b'{"id":%d,"page":{"text":"%s"}}' % (number, text))


def peak_in_batches(address: str, kind: str) -> float:
    """Returns the memory that a sink takes for large rows, as a multiple of `BATCH_BYTES`."""
    peaks = []
    with tempfile.TemporaryDirectory() as folder, Worker(address) as worker:
        catalog = {"uri": f"sqlite:///{folder}/catalog.db", "warehouse": f"file://{folder}"}
        limits = {"batch_bytes": BATCH_BYTES, "batch_seconds": 2}
        sink = {
            "Parquet": ParquetSink(folder, **limits),
            "Delta": DeltaSink(folder + "/{topic}", **limits),
            "Iceberg": IcebergSink("lake.{topic}", catalog=catalog, **limits),
        }[kind]
        for topic in ("small", "large"):
            name = f"{topic}-{os.getpid()}"
            worker.create(name, sink, topics=[topic])
            worker.wait_until_caught_up(name, timeout=600)
            worker.delete(name)
            status = Path("/proc/self/status").read_text()
            peaks.append(int(re.findall(r"VmHWM:\s*(\d+)", status)[0]) << 10)
    return (peaks[1] - peaks[0]) / BATCH_BYTES


def run(runs: int) -> None:
    """Prints the tables."""
    report = Report("A topic into Parquet: records per CPU second")
    memory = Report("Rows of 1 MB into a lake: peak memory, in percent of batch_bytes")
    with closing(Pabal()) as server:
        address = f"127.0.0.1:{server.port}"
        for topic in TOPICS:
            fill(address, topic, RECORD_COUNT)
        records_per_cpu_second(address, "imports", "nested", "rows")
        for number, (case, arguments) in enumerate([*CASES.items()] * runs):
            rate = records_per_cpu_second(address, f"lake-{number}", *arguments)
            report.add(case, "pabal", rate, "≥ 500,000")
        fill_with_large_rows(address)
        for kind in ["Parquet", "Delta", "Iceberg"] * runs:
            with multiprocessing.get_context("spawn").Pool(1) as process:
                peak = process.apply(peak_in_batches, (address, kind))
            memory.add(kind, "pabal", peak * 100, "< 400")
    report.print()
    memory.print()
