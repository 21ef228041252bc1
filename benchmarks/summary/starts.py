"""The rows on the start of a broker and on failover. Each run starts its own brokers."""

import time
from collections.abc import Callable
from contextlib import closing
from functools import partial

from benchmarks import clusters, failover, servers
from benchmarks.start import first_acknowledgement
from benchmarks.summary.turns import PABAL, Run, Sides, Stage


def start(stage: Stage, _count: int) -> Sides:
    """The time includes formatting, creating a topic and writing a record."""

    def measure(make: servers.Make) -> Run:
        began = time.perf_counter()
        with closing(make(None)) as broker:
            first_acknowledgement(broker.port)
            milliseconds = 1000 * (time.perf_counter() - began)
            megabytes = servers.resident_bytes(broker.pid) / 1e6
        return Run(milliseconds=milliseconds, megabytes=megabytes)

    return {
        name: partial(measure, servers.Pabal if name == PABAL else servers.Kafka)
        for name in stage.options.brokers
    }


def killed_leader(stage: Stage, _count: int, *, is_controller: bool) -> Sides:
    """The longest time without an acknowledgement for the partitions of the killed broker."""

    def measure(make: Callable[[], clusters.Cluster]) -> Run:
        with closing(make()) as cluster:
            clusters.create_topic(cluster.bootstrap_servers, failover.TOPIC, failover.PARTITIONS)
            failover.first_acknowledgement(cluster.bootstrap_servers)
            controller = cluster.controller()
            victim = controller if is_controller else (controller + 1) % clusters.BROKERS
            seconds, failed_count = failover.gap(cluster.bootstrap_servers, victim, cluster.kill)
        assert not failed_count, f"{failed_count} records have failed"
        return Run(milliseconds=1000 * seconds)

    return {
        name: partial(measure, clusters.Pabal if name == PABAL else clusters.Kafka)
        for name in stage.options.brokers
    }
