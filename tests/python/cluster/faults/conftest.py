"""Fixtures of the tests of faults."""

import pytest

import pabal


@pytest.fixture(params=["thread", "process"])
def isolation(request):
    return request.param


@pytest.fixture
def cluster():
    """One broker with two shards, and the topics orders and bills of two partitions."""
    with pabal.Cluster(config={"pabal.shards": 2}) as running:
        for name in ("orders", "bills"):
            running.create_topic(name, 2)
        yield running


@pytest.fixture
def three(isolation):
    """Three brokers, which are threads and then processes, and the topic orders."""
    with pabal.Cluster(3, isolation=isolation) as running:
        running.create_topic("orders", 3)
        yield running
