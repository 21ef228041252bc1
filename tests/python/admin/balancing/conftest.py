"""Fixtures of the tests of racks and balancing."""

import pytest

import pabal


@pytest.fixture
def cluster():
    """Two brokers, of which the first has both partitions of orders, with 4 MB each."""
    # A throttle lets one fetch through at a time, so fetches have to be small.
    config = {"replica.fetch.max.bytes": 100_000, "replica.fetch.wait.max.ms": 10}
    with pabal.Cluster(config=config) as running:
        running.create_topic("orders", 2)
        with running.producer(batch_size=50_000) as producer:
            for partition in (0, 1):
                producer.send_many("orders", [bytes(10_000)] * 400, partition=partition).result()
        running.add_broker()
        yield running


@pytest.fixture
def admin(cluster):
    with cluster.admin() as client:
        yield client
