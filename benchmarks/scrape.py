"""What a scrape of the metrics costs a broker that coordinates many groups.

One server with one shard has all groups, and each has committed on 100 partitions. Every partition
gets a record between two scrapes. After a restart, the groups are only in the store.
"""

import time
from concurrent.futures import ThreadPoolExecutor
from urllib.request import urlopen

import pabal
from benchmarks.damage import running
from benchmarks.options import Options
from benchmarks.report import Report
from benchmarks.servers import cpu_seconds
from support.kafka import free_ports
from support.server_processes import Server, start

PARTITIONS = 100
INTERVAL_SECONDS = 15


def get(url: str) -> bytes:
    """Returns the body of a response."""
    with urlopen(url, timeout=60) as response:
        return bytes(response.read())


def longest_probe(url: str) -> float:
    """The seconds of the slowest probe during a scrape. The shard answers both."""
    longest = 0.0
    with ThreadPoolExecutor(1) as pool:
        scrape = pool.submit(get, f"{url}/metrics")
        while not scrape.done():
            began = time.perf_counter()
            get(f"{url}/health")
            longest = max(longest, time.perf_counter() - began)
    return longest


def measure(report: Report, title: str, server: Server, url: str, runs: int) -> None:
    """Adds the cost of the first scrape, and of later ones."""
    with pabal.Producer(server.address) as producer:
        for number in range(1 + runs):
            for partition in range(PARTITIONS):
                producer.send("orders", b"tea", partition=partition)
            producer.flush()
            before = cpu_seconds(server.process.pid)
            text = get(f"{url}/metrics")
            cost = cpu_seconds(server.process.pid) - before
            if number == 0:
                report.add(f"{title}: first scrape, processor ms", "pabal", cost * 1000)
                continue
            report.add(f"{title}: % of a core", "pabal", 100 * cost / INTERVAL_SECONDS, "≤ 1")
            report.add(f"{title}: slowest probe, ms", "pabal", longest_probe(url) * 1000)
            report.add(f"{title}: offsets shown", "pabal", text.count(b"{consumergroup="))


def run(options: Options) -> None:
    """Prints the table."""
    group_count = max((options.records or 100_000) // PARTITIONS, 1)
    address = f"127.0.0.1:{free_ports(1)[0]}"
    report = Report(f"A scrape of {group_count:,} groups every {INTERVAL_SECONDS} s")
    settings = {
        "pabal.metrics.listener": address,
        "pabal.metrics.max.group.offsets": "200000",
        "offsets.topic.replication.factor": "1",
    }
    with running(1, settings) as (server,):
        with pabal.Admin(server.address) as admin:
            admin.create_topic("orders", partitions=PARTITIONS)
            offsets = {("orders", partition): 123_456_789 for partition in range(PARTITIONS)}
            for number in range(group_count):
                admin.alter_group_offsets(f"billing-service-{number}", offsets)
        measure(report, "after the commits", server, f"http://{address}", options.runs)
        server.stop()
        start(server)
        with pabal.Admin(server.address) as admin:
            admin.list_groups()  # Waits for the coordinator.
        measure(report, "after a restart", server, f"http://{address}", options.runs)
    report.print()
