"""New topics on the cluster of a test file."""

import uuid

import pytest

import pabal


@pytest.fixture
def topic(cluster: pabal.Cluster) -> pabal.Topic:
    """A topic with one partition, which keeps the order of its rows."""
    return cluster.create_topic(f"t{uuid.uuid4().hex[:8]}", 1, config={"retention.ms": -1})


@pytest.fixture
def wide(cluster: pabal.Cluster) -> pabal.Topic:
    """A topic with four partitions."""
    return cluster.create_topic(f"t{uuid.uuid4().hex[:8]}", 4, config={"retention.ms": -1})
