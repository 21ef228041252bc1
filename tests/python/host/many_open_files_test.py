"""What pabal does in a process with more open files than `select` can handle, which are 1,024."""

from __future__ import annotations

import os
import resource
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest

import pabal
from pabal._cli.background import BackgroundCluster

FILES = 1100


@pytest.fixture(autouse=True)
def many_open_files() -> Iterator[None]:
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, min(4096, hard)), hard))
    held = [os.open(os.devnull, os.O_RDONLY) for _ in range(FILES)]
    yield
    for descriptor in held:
        os.close(descriptor)
    resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))


def test_callbacks_of_a_producer_run() -> None:
    called = threading.Event()
    with pabal.Cluster() as cluster, cluster.producer() as producer:
        producer.send("orders", b"tea").add_done_callback(lambda _: called.set())
        assert called.wait(30)


def test_brokers_start_as_processes() -> None:
    with pabal.Cluster(isolation="process") as cluster:
        cluster.create_topic("orders")


def test_a_simulation_runs() -> None:
    scenario = {
        "safety_ms": 300,
        "topic": [{"name": "orders", "partitions": 1, "replication_factor": 1}],
        "workload": [{"kind": "produce", "clients": 1, "pause_ms": [0, 50]}],
    }
    assert pabal.Simulation(seed=1, scenario=scenario).run(timeout=60, progress=False).passed


def test_a_cluster_starts_in_the_background(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    cluster = BackgroundCluster.create("many", 1, 0, None, {})
    assert cluster.start(30) == cluster.brokers
    cluster.stop(30)
