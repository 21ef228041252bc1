"""A topic for each test, on pabal and on Apache Kafka."""

import pytest

import pabal
from python.tables.search.searched_topic import Shelf


@pytest.fixture(scope="module")
def cluster():
    with pabal.Cluster() as running:
        yield running


@pytest.fixture(params=["pabal", pytest.param("kafka", marks=pytest.mark.reference)])
def any_shelf(request, cluster):
    """A topic on pabal, then on Apache Kafka."""
    broker = cluster if request.param == "pabal" else request.getfixturevalue("kafka_broker")
    with Shelf(broker.bootstrap_servers) as made:
        yield made


@pytest.fixture
def shelf(cluster):
    with Shelf(cluster.bootstrap_servers) as made:
        yield made
