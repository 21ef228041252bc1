"""A topic and a group of the same name for each test."""

import pytest

import pabal
from support.clients_world import fresh


@pytest.fixture(scope="module")
def cluster():
    with pabal.Cluster() as running:
        yield running


@pytest.fixture
def producer(cluster):
    with cluster.producer(linger_ms=3_600_000) as made:
        yield made


@pytest.fixture
def topic(cluster, producer):
    """Has the values 0 to 9, with the keys a and b in turn."""
    name = cluster.create_topic(fresh()).name
    producer.send_many(name, map(str, range(10)), keys=list("ab" * 5)).result()
    return name


@pytest.fixture(params=["plain", "async"])
def form(request):
    def awaited(function):
        async def call(record):
            function(record)

        return call

    return awaited if request.param == "async" else lambda function: function
