"""A cluster says why it has stopped, and that a fault can have no effect."""

import pytest

import pabal


@pytest.mark.parametrize("outage", ["kill", "stop", "pause"])
def test_the_loss_of_the_majority_is_reported_once(caplog, outage):
    with pabal.Cluster(brokers=2) as cluster:
        for _ in range(2):
            getattr(cluster.broker(1), outage)()
        for broker in cluster.brokers:
            broker.kill()
    [message] = caplog.messages
    assert "without broker 1, the controllers have no majority (2 of 2 are needed)" in message


def test_restarts_and_the_end_are_no_loss(caplog):
    with pabal.Cluster(brokers=3) as cluster:
        cluster.broker(0).kill()
        cluster.broker(1).restart()
    assert "majority" not in caplog.text


def test_only_voters_count(caplog):
    with pabal.Cluster(brokers=3) as cluster:
        cluster.remove_controller(2)
        cluster.broker(2).kill()
        assert "majority" not in caplog.text
        cluster.broker(1).kill()
        assert "2 of 2 are needed" in caplog.text
        cluster.broker(0).kill()


def test_a_delay_between_brokers_needs_two(cluster, caplog):
    with cluster.delay("300ms"):
        [message] = caplog.messages
    assert "has no effect" in message
