"""What backups cost: processor time, memory, a year of nights, and the start of a test."""

import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import pabal
from benchmarks import servers
from benchmarks.damage import running
from benchmarks.load import touch_free_memory
from benchmarks.options import Options
from benchmarks.report import Report
from support.bucket import Bucket
from support.server_processes import Server

RECORD_BYTES = 1000
PARTITIONS = 12
QUIET_PARTITIONS = 200
STORE_SECONDS = 0.02
# The peak that wait4 reports would include the memory of this process before the exec.
COMMAND = """import sys
from pabal._cli.cli import main
status = main()
print(next(line.split()[1] for line in open("/proc/self/status") if line.startswith("VmHWM")))
sys.exit(status)"""


def measure(report: Report, title: str, gigabytes: float, node: Server, *words: str) -> None:
    """Runs a command of pabal, and reports its cost and that of the server."""
    touch_free_memory()
    before = os.times()
    with servers.measured(node.process.pid) as load:
        output = subprocess.check_output([sys.executable, "-c", COMMAND, *words])
    after = os.times()
    own = sum(after[2:4]) - sum(before[2:4])
    for what, value, aim in (
        ("command, processor s/GB", own / gigabytes, ""),
        ("command and server, processor s/GB", (own + load.cpu) / gigabytes, "≤ 4"),
        ("command's peak memory, MB", int(output.split()[-1]) * 1024 / 1e6, "< 300"),
        ("server's peak memory, MB", servers.peak_megabytes(node.process.pid), "< 300"),
    ):
        report.add(f"{title} of {gigabytes:g} GB: {what}", "pabal", value, aim)


def copying(report: Report, options: Options, folder: Path) -> None:
    """Backs up, restores and verifies records of 1 KB in batches of 16 KB."""
    count = options.records or 1_000_000
    gigabytes, value = count * RECORD_BYTES / 1e9, os.urandom(RECORD_BYTES)
    with running(1) as (node,):
        with pabal.Admin(node.address) as admin:
            admin.create_topic("log", PARTITIONS)
        with pabal.Producer(node.address, batch_size=16_384) as producer:
            for first in range(0, count, 10_000):
                producer.send_many("log", [value] * min(10_000, count - first))
        measure(report, "backup", gigabytes, node, "backup", str(folder), "-b", node.address)
    with running(1) as (node,):
        measure(report, "verification", gigabytes, node, "backup", "verify", str(folder))
        measure(report, "restore", gigabytes, node, "restore", str(folder), "-b", node.address)
        restored = pabal.Cluster.connect(node.address).topic("log")
        assert sum(end for _, end in restored.offsets()) == count


def opening(report: Report, _: Options, folder: Path) -> None:
    """Starts a cluster with 10,000 records in six partitions, and a group."""
    with pabal.Cluster() as cluster:
        cluster.create_topic("orders", 6).write([{"id": n} for n in range(10_000)], key="id")
        with cluster.consumer("orders", group="billing") as consumer:
            next(consumer.read())
        pabal.backup(cluster, folder)
    began = time.perf_counter()
    with pabal.Cluster(restore=folder) as cluster:
        seconds = time.perf_counter() - began
        assert cluster.group("billing").lag == 9999
    report.add("Cluster(restore=…) of 10,000 records, s", "pabal", seconds, "≤ 0.3")


def nights(report: Report, options: Options, folder: Path) -> None:
    """Compares one full backup with 365 runs that each add a record to each partition."""
    count = min(365, -(-options.records // QUIET_PARTITIONS)) if options.records else 365
    with pabal.Cluster() as cluster, cluster.producer() as producer:
        cluster.create_topic("log", QUIET_PARTITIONS)
        for _ in range(count):
            for index in range(QUIET_PARTITIONS):
                producer.send("log", bytes(100), partition=index)
            producer.flush()
            pabal.backup(cluster, folder)
            pabal.Backups(folder).prune(keep=1, force=True)
        pabal.backup(cluster, folder, full=True)
    seconds = {count: 0.0, count + 1: 0.0}
    with Bucket() as bucket:
        for path in folder.glob("*/*"):
            bucket.objects[f"shop/{path.relative_to(folder)}"] = path.read_bytes()
        bucket.backups.verify()  # Opens the connections.
        bucket.fault = lambda _: time.sleep(STORE_SECONDS)
        for number in [*seconds] * 3:
            with pabal.Cluster() as target:
                began = time.perf_counter()
                pabal.restore(bucket.backups, target, number=number)
                seconds[number] += time.perf_counter() - began
                assert target.topic("log").offsets() == ((0, count),) * QUIET_PARTITIONS
    nightly, full = (path.stat().st_size for path in sorted(folder.glob("backups/*")))
    title = f"after {count} nights / of a full backup"
    report.add(f"time of a restore {title}", "pabal", seconds[count] / seconds[count + 1], "≤ 2")
    report.add(f"size of the manifest {title}", "pabal", nightly / full, "≤ 3")


def run(options: Options) -> None:
    """Prints the table."""
    parts, report = {"copying": copying, "nights": nights, "opening": opening}, Report("Backups")
    for name in options.select(parts):
        for _ in range(options.runs):
            with tempfile.TemporaryDirectory() as folder:
                parts[name](report, options, Path(folder))
    report.print()
