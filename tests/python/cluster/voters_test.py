"""Controllers are added to and removed from a running cluster (KIP-853)."""

from __future__ import annotations

from pathlib import Path

import pytest

import pabal
from pabal import errors

ISOLATIONS = pytest.mark.parametrize("isolation", ["thread", "process"])


def voters(cluster: pabal.Cluster) -> list[int]:
    return [broker.id for broker in cluster.controllers()]


def write(cluster: pabal.Cluster, topic: str, value: bytes) -> None:
    with cluster.producer(acks="all") as producer:
        producer.send(topic, value).result(timeout=30)


def read(cluster: pabal.Cluster, topic: str, count: int) -> list[bytes]:
    values: list[bytes] = []
    with cluster.consumer(topic, auto_offset_reset="earliest") as consumer:
        while len(values) < count:
            records = consumer.poll(timeout=30)
            assert records, "no records in time"
            values += [record.value for record in records if record.value is not None]
    return values


@ISOLATIONS
def test_a_grown_quorum_survives_the_loss_of_its_first_controller(isolation: str) -> None:
    with pabal.Cluster(isolation=isolation) as cluster:
        assert [cluster.add_controller().id for _ in range(2)] == [1, 2]
        assert voters(cluster) == [0, 1, 2]
        cluster.create_topic("orders", replication_factor=3)
        write(cluster, "orders", b"with three")
        cluster.broker(0).kill()
        assert cluster.controller().id in (1, 2)
        write(cluster, "orders", b"with two")
        cluster.create_topic("later", replication_factor=2)
        cluster.broker(0).restart()
        cluster.wait_until_in_sync()
        assert read(cluster, "orders", 2) == [b"with three", b"with two"]


@ISOLATIONS
def test_a_majority_of_the_new_voters_suffices(isolation: str) -> None:
    with pabal.Cluster(brokers=3, isolation=isolation) as cluster:
        cluster.add_controller()
        cluster.add_controller()
        assert voters(cluster) == [0, 1, 2, 3, 4]
        for broker_id in (0, 1):
            cluster.broker(broker_id).kill()
        assert cluster.controller().id in (2, 3, 4)
        cluster.create_topic("orders", replication_factor=3)
        write(cluster, "orders", b"by three of five")


@ISOLATIONS
def test_removing_the_active_controller_elects_another(isolation: str) -> None:
    with pabal.Cluster(brokers=3, isolation=isolation) as cluster:
        cluster.create_topic("orders")
        former = cluster.controller()
        cluster.remove_controller(former.id)
        assert former.is_running
        assert former.id not in voters(cluster)
        assert cluster.controller() is not former
        write(cluster, "orders", b"after the removal")
        with pytest.raises(errors.VoterNotFoundError, match="not a voter"):
            cluster.remove_controller(former.id)
        assert cluster.add_controller(former.id) is former
        assert voters(cluster) == [0, 1, 2]
        with pytest.raises(errors.DuplicateVoterError, match="is a voter already"):
            cluster.add_controller(former.id)


def test_a_dead_controller_is_removed() -> None:
    with pabal.Cluster(brokers=3) as cluster:
        cluster.add_controller()
        cluster.broker(0).kill()
        cluster.remove_controller(0)
        assert voters(cluster) == [1, 2, 3]
        cluster.broker(0).restart()
        assert voters(cluster) == [1, 2, 3]
        cluster.wait_until_in_sync()


def test_the_only_voter_cannot_be_removed() -> None:
    with pabal.Cluster() as cluster:
        with pytest.raises(errors.VoterNotFoundError, match="the only voter"):
            cluster.remove_controller(0)
        with pytest.raises(IndexError):
            cluster.remove_controller(1)
        with pytest.raises(IndexError):
            cluster.add_controller(7)


def test_the_first_voter_change_needs_all_controllers() -> None:
    with pabal.Cluster(brokers=3) as cluster:
        # The new active controller has no supported versions from the killed one yet.
        gone = cluster.controller()
        gone.kill()
        cluster.controller()
        with pytest.raises(errors.InvalidUpdateVersionError):
            cluster.add_controller(timeout=1.5)
        gone.restart()
        cluster.add_controller()
        assert voters(cluster) == [0, 1, 2, 3]


def test_a_broker_can_become_a_controller() -> None:
    with pabal.Cluster() as cluster:
        plain = cluster.add_broker()
        cluster.create_topic("orders", replication_factor=2)
        write(cluster, "orders", b"before")
        assert cluster.add_controller(plain.id) is plain
        assert voters(cluster) == [0, 1]
        # Brokers that are added later learn the current voters.
        assert cluster.add_broker().id == 2
        assert voters(cluster) == [0, 1]
        assert read(cluster, "orders", 1) == [b"before"]


@ISOLATIONS
def test_voters_survive_a_restart_on_other_ports(tmp_path: Path, isolation: str) -> None:
    with pabal.Cluster(brokers=3, isolation=isolation, data_dir=tmp_path) as cluster:
        cluster.add_controller()
        cluster.remove_controller(0)
        cluster.create_topic("orders")
        write(cluster, "orders", b"before")
        cluster_id = cluster.cluster_id
        for broker in cluster.brokers:
            broker.kill()
        cluster.start()
        assert voters(cluster) == [1, 2, 3]
    with pabal.Cluster(isolation=isolation, data_dir=tmp_path) as again:
        assert again.cluster_id == cluster_id
        assert len(again.brokers) == 4
        assert voters(again) == [1, 2, 3]
        write(again, "orders", b"after")
        assert read(again, "orders", 2) == [b"before", b"after"]
        again.add_controller(0)
        again.broker(1).kill()
        assert again.controller().id in (0, 2, 3)
        write(again, "orders", b"without 1")
