"""One cluster, with a topic and a group of their own for each test."""

import pytest

import pabal
from support.clients_world import fresh


@pytest.fixture(scope="module")
def cluster():
    with pabal.Cluster() as running:
        yield running


@pytest.fixture
def orders(cluster):
    return cluster.create_topic(fresh("orders"), partitions=3)
