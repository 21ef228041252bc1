"""How long a write waits while a node of Kafka is restarted, replaced by pabal, or put back.

Each step stops one of three combined nodes cleanly, starts it, waits until it is in sync, and gives
it its partitions back. Its result is the longest time from `send` to the acknowledgement, for a
Java producer with default settings. The other clients of tests/system/passage run beside it.
"""

import tempfile
from pathlib import Path

from benchmarks.report import Report
from benchmarks.servers import makers
from system.passage.load import Load, running_load
from system.passage.nodes import Layout, MixedCluster

RECORDS_PER_SECOND = 100


def roll(cluster: MixedCluster, load: Load, program: str) -> list[tuple[float, int]]:
    """Starts this program on each node; returns each step's longest wait and its rebalances."""
    steps = []
    active = cluster.active_controller()
    for node in sorted(cluster.brokers, key=lambda node: node is active):
        since = len(load.events)
        node.stop()
        node.start(program)
        cluster.await_in_sync()
        cluster.elect_preferred_leaders()
        load.await_progress()
        seconds = max(map(float, load.select("waited", since=since)))
        steps.append((seconds, len(load.select("rebalanced", since=since))))
    return steps


def run(runs: int) -> None:
    """Prints the table, in which the column of Kafka has its plain restarts."""
    if len(makers()) < 2:
        return
    report = Report("Replacing one node, beside a restart of Kafka")
    with (
        tempfile.TemporaryDirectory(prefix="pabal-replacing-") as directory,
        MixedCluster(Layout(), Path(directory)) as cluster,
    ):
        cluster.start()
        with running_load(cluster, RECORDS_PER_SECOND) as load:
            for _ in range(runs):
                restarts = roll(cluster, load, "kafka")
                for way, program in (("to pabal", "pabal"), ("back to Kafka", "kafka")):
                    columns = {"kafka": restarts, "pabal": roll(cluster, load, program)}
                    for column, steps in columns.items():
                        for seconds, rebalances in steps:
                            report.add(
                                f"{way}: longest wait, ms", column, seconds * 1000, "ratio ≤ 1"
                            )
                            report.add(f"{way}: rebalances", column, rebalances, "0")
            load.finish()
    report.print()
