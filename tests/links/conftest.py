"""Two clusters: seoul is the source, tokyo holds the copies."""

import pytest

import pabal
from links.inspection import QUICK_CLEANER


@pytest.fixture
def seoul():
    with pabal.Cluster(config=QUICK_CLEANER) as cluster:
        cluster.create_topic("orders", partitions=2)
        yield cluster


@pytest.fixture
def tokyo():
    with pabal.Cluster() as cluster:
        yield cluster


@pytest.fixture
def link(seoul, tokyo):
    """A link that is in sync."""
    made = tokyo.link(seoul, topics=".*", groups=".*")
    made.wait_until_in_sync()
    return made
