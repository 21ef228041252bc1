"""A disk that stops altogether costs a broker its partitions, even if no record needs a sync."""

import pytest

import pabal


@pytest.mark.exhaustive
@pytest.mark.parametrize("partition", range(3))
def test_the_leader_changes_within_the_default_wait(partition):
    with pabal.Cluster(3) as cluster:
        orders = cluster.create_topic("orders", 3)
        orders.write(["tea"], partition=partition)
        stalled = orders.leader(partition).id
        with cluster.stall_disk(stalled):
            cluster.wait_until(lambda: orders.leader(partition).id != stalled)
