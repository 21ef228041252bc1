"""Timers and counters of servers on which users' tests can rely."""

import pytest

import pabal
from support.server_processes import Servers, start


def test_the_longest_transaction_timeout_fires():
    longest = 2**31 - 1
    settings = [
        "transaction.max.timeout.ms",
        # Without these timers, weeks pass quickly.
        "log.cleaner.backoff.ms",
        "log.retention.check.interval.ms",
        "offsets.retention.check.interval.ms",
        "share.coordinator.state.topic.prune.interval.ms",
        "transaction.remove.expired.transaction.cleanup.interval.ms",
    ]
    with pabal.Cluster(config=dict.fromkeys(settings, longest)) as cluster:
        cluster.create_topic("orders")
        till = cluster.producer(transactional_id="till", transaction_timeout_ms=longest)
        till.begin_transaction()
        till.send("orders", "tea").result()
        cluster.clock.advance("25d")
        with cluster.admin() as admin:
            cluster.wait_until(lambda: admin.list_transactions()[0].state == "CompleteAbort")


def test_the_check_of_a_controller_counts_as_no_error(tmp_path):
    with Servers(tmp_path) as servers:
        controller, broker = servers.cluster("controller", "broker")
        start(controller, broker)
        _, metrics = controller.get("/metrics")
    assert 'api="Fetch"' in metrics
    assert "INVALID_REQUEST" not in metrics


@pytest.mark.exhaustive
def test_a_stalled_disk_is_not_given_the_time_of_a_slow_one():
    with pabal.Cluster(3) as cluster, cluster.admin() as admin:
        orders = cluster.create_topic("orders", 3)
        orders.write(["tea"])
        controller = admin.describe_quorum().leader
        partition = next(index for index in range(3) if orders.leader(index).id != controller)
        stalled = orders.leader(partition).id
        with cluster.stall_disk(stalled):
            # A disk that may only be slow gets 15 seconds.
            cluster.wait_until(lambda: orders.leader(partition).id != stalled, timeout=14)
