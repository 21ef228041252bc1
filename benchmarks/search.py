"""A search through all records of a topic: JSON of 100 bytes, in eight partitions.

The search runs in a process of its own. Its processor time includes the thread that fetches.
"""

import subprocess
import sys
from contextlib import closing

import pabal
from benchmarks.options import Options
from benchmarks.report import Report
from benchmarks.servers import Pabal

RECORDS, SHORT_RECORDS = 10_000_000, 1_000_000
PARTITIONS = 8
FILTERS = ('amount > 998 and customer.country == "KR"', '"no such text" in value')
ORDER = '{"id":%d,"amount":%d.50,"customer":{"name":"c%d","country":"%s"},"item":"tea","note":"'
SEARCH = """
import os, sys, time, pabal
from benchmarks.servers import peak_megabytes
began = time.monotonic()
found = pabal.Cluster.connect(sys.argv[1]).topic("orders").search(sys.argv[2], limit=None)
assert found.report.is_complete and found.report.read_count == int(sys.argv[3]), found.report
print(time.monotonic() - began, time.process_time(), peak_megabytes(os.getpid()))
"""


def order(number: int) -> bytes:
    """One in 7,000 matches the first filter."""
    country = "KR" if number % 7 == 0 else "DE"
    return (ORDER % (number, number % 999, number % 5000, country)).ljust(98, "x").encode() + b'"}'


def fill(address: str, count: int) -> None:
    """Creates the topic."""
    with pabal.Admin(address) as admin, pabal.Producer(address) as producer:
        admin.create_topic("orders", PARTITIONS)
        for first in range(0, count, 100_000):
            numbers = range(first, min(count, first + 100_000))
            producer.send_many("orders", [order(number) for number in numbers]).result()


def run(options: Options) -> None:
    """Prints the table."""
    count = options.records or (SHORT_RECORDS if options.short else RECORDS)
    report = Report(f"Search in {count:,} records")
    aim = f"≤ {count / 1e6:g}"
    with closing(Pabal()) as server:
        address = f"127.0.0.1:{server.port}"
        fill(address, count)
        for where in FILTERS * options.runs:
            command = [sys.executable, "-c", SEARCH, address, where, str(count)]
            seconds, cpu, megabytes = map(float, subprocess.check_output(command).split())
            report.add(f"`{where}`, s", "pabal", seconds, aim)
            report.add(f"`{where}`, processor s", "pabal", cpu, aim)
            report.add(f"`{where}`, MB", "pabal", megabytes, "< 200")
    report.print()
