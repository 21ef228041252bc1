"""Fixtures of the tests of what is known about a cluster."""

import pytest

import pabal


@pytest.fixture
def cluster():
    with pabal.Cluster() as running:
        running.create_topic("orders", 2)
        yield running


@pytest.fixture
def admin(cluster):
    with cluster.admin() as client:
        yield client
