"""Fixtures of the tests that run programs against a cluster."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

import pabal
from python.streams.live import BROKERS, Instance, Topics


@pytest.fixture
def cluster() -> Iterator[pabal.Cluster]:
    """A broker for one test."""
    with pabal.Cluster(config=BROKERS) as started:
        yield started


@pytest.fixture
def topics(cluster: pabal.Cluster) -> Topics:
    """A client of that broker, which has the topic of the ledger."""
    cluster.create_topic("entries", partitions=3)
    return Topics(cluster.bootstrap_servers)


@pytest.fixture
def spawn(tmp_path: Path) -> Iterator[Callable[..., Instance]]:
    """Starts an instance in a process that ends with the test. ``name`` is that of its folder."""
    instances: list[Instance] = []

    def start(program: str, servers: str, name: str, *settings: str) -> Instance:
        instances.append(Instance(program, servers, tmp_path / name, *settings))
        return instances[-1]

    yield start
    for instance in instances:
        instance.kill()
