"""Starts the clusters of the tests of links."""

import pabal

# One for each broker of the largest cluster. By default, each of these topics has 50.
FEW_PARTITIONS = {
    "offsets.topic.num.partitions": 3,
    "share.coordinator.state.topic.num.partitions": 3,
    "transaction.state.log.num.partitions": 3,
}


def small_cluster(brokers=1, *, config=None, **options):
    """A cluster whose internal topics have few partitions."""
    return pabal.Cluster(brokers, config=FEW_PARTITIONS | (config or {}), **options)
