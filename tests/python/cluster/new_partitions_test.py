"""New partitions avoid a broker that the cluster has just lost."""

import signal

import pytest

import pabal
from pabal._client import requests
from pabal._host.signals import handled_by


@pytest.fixture
def cluster():
    with pabal.Cluster(brokers=3) as cluster:
        yield cluster


@pytest.mark.parametrize("lost", range(3))
def test_a_new_topic_avoids_a_killed_broker(cluster, lost):
    cluster.broker(lost).kill()
    topic = cluster.create_topic("orders", partitions=3, replication_factor=1)
    assert {one.leader for one in topic.describe()} == {0, 1, 2} - {lost}


def test_added_partitions_avoid_a_killed_broker(cluster):
    topic = cluster.create_topic("orders", partitions=1, replication_factor=1)
    lost = cluster.broker((topic.describe()[0].leader + 1) % 3)
    lost.kill()
    topic.add_partitions(total=4)
    assert {one.leader for one in topic.describe()} == {0, 1, 2} - {lost.id}


def test_a_new_topic_may_still_need_a_killed_broker(cluster):
    cluster.broker(0).kill()
    (partition,) = cluster.create_topic("orders", partitions=1, replication_factor=3).describe()
    assert (sorted(partition.replicas), sorted(partition.isr)) == ([0, 1, 2], [1, 2])


def test_a_broker_that_the_controller_does_not_notice_prevents_no_topic():
    settings = {"broker.session.timeout.ms": 600_000}
    with pabal.Cluster(brokers=3, like_kafka=True, config=settings) as cluster:
        cluster.broker((cluster.controller().id + 1) % 3).kill()
        (partition,) = cluster.create_topic("orders", 1, 3).describe()
        assert sorted(partition.isr) == [0, 1, 2]


def test_the_wait_for_a_killed_broker_passes_on_the_error_of_a_signal_handler(cluster, monkeypatch):
    def give_up(*_):
        raise pabal.errors.PabalError("out of time")

    cluster.broker(0).kill()
    number = signal.SIGUSR1
    monkeypatch.setattr(requests.cluster, "running_brokers", lambda _: signal.raise_signal(number))
    with handled_by(give_up, number), pytest.raises(pabal.errors.PabalError, match="out of time"):
        cluster.create_topic("orders")
