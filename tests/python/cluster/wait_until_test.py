"""`pabal.Cluster.wait_until` waits for a condition of the caller."""

from __future__ import annotations

import time

import pytest

import pabal
from pabal.pytest_plugin import ClusterFactory


def test_wait_until_returns_the_result_of_the_condition() -> None:
    with pabal.Cluster(brokers=3) as cluster:
        orders = cluster.create_topic("orders")
        leader = orders.partition(0).leader
        cluster.broker(leader).kill()
        state = cluster.wait_until(
            lambda: next((one for one in orders.describe() if one.leader not in (-1, leader)), None)
        )
        assert state is not None
        assert state.leader in state.isr


def test_wait_until_raises_an_error_after_its_timeout(
    pabal_cluster_factory: ClusterFactory,
) -> None:
    cluster = pabal_cluster_factory()
    begun = time.monotonic()
    message = "five topics did not .* 0.2 s.* was False; all brokers are running"
    with pytest.raises(TimeoutError, match=message):
        cluster.wait_until(lambda: len(cluster.topics()) == 5, what="five topics", timeout=0.2)
    assert time.monotonic() - begun >= 0.2
    cluster.broker(0).kill()

    def refused() -> bool:
        raise pabal.errors.BrokerNotAvailableError("no broker listens")

    with pytest.raises(TimeoutError, match="refused did not .* no broker listens; brokers down: 0"):
        cluster.wait_until(refused, timeout=0.05)
    with pytest.raises(ZeroDivisionError):
        cluster.wait_until(lambda: 1 // 0)
    with pytest.raises(TypeError, match="condition must be callable"):
        cluster.wait_until(True)  # type: ignore[arg-type]
