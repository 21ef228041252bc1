"""Fixtures of the tests of faults."""

import pytest

import pabal


@pytest.fixture(params=["thread", "process"])
def isolation(request):
    return request.param


@pytest.fixture
def cluster():
    """One broker with two shards, and the topics orders and bills of two partitions."""
    spread = {"pabal.shards": 2, "pabal.shards.balance.interval.ms": 0}
    with pabal.Cluster(config=spread) as running:
        for name in ("orders", "bills"):
            running.create_topic(name, 2)
        yield running


@pytest.fixture
def three(isolation):
    """Three brokers, which are threads and then processes, and the topic orders."""
    with pabal.Cluster(3, isolation=isolation) as running:
        running.create_topic("orders", 3)
        yield running
