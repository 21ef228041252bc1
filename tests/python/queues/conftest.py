"""A queue's surroundings, on pabal and on Apache Kafka."""

import pytest

import pabal
from python.queues.queue_setup import Office


@pytest.fixture(scope="module")
def cluster():
    with pabal.Cluster() as running:
        yield running


@pytest.fixture
def office(servers):
    """A new topic and group, on each of the two."""
    with Office(servers) as made:
        yield made


@pytest.fixture
def own_office(cluster):
    """The same on pabal alone."""
    with Office(cluster.bootstrap_servers) as made:
        yield made
