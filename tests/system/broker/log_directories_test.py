"""Brokers with two log directories, one of which fails while the broker runs."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

import pabal
from pabal import errors
from support.clients_world import eventually
from system.broker.fail_over_test import traffic

PATIENCE = 30.0
PARTITIONS = 12


def second_directory(broker: pabal.Broker) -> Path:
    return broker.directory.with_name(f"{broker.directory.name}-more")


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[pabal.Cluster]:
    # Also the interval at which idle log directories are checked.
    config = {"replica.high.watermark.checkpoint.interval.ms": 100}
    with pabal.Cluster(brokers=3, data_dir=tmp_path, config=config) as cluster:
        for broker in cluster.brokers:
            broker.stop()
            broker._config["log.dirs"] = f"{broker.directory},{second_directory(broker)}"
            broker.start()
        yield cluster


def stored_in(admin: pabal.Admin, broker: int, place: int) -> set[int]:
    """The partitions of "orders" in one of the broker's log directories."""
    replicas = admin.describe_log_dirs([broker])[broker][place].replicas
    return {each.partition for each in replicas if each.topic == "orders"}


def test_a_broker_continues_without_a_failed_log_directory(cluster: pabal.Cluster) -> None:
    orders = cluster.create_topic("orders", partitions=PARTITIONS, replication_factor=3)
    struck = cluster.broker(1)
    directory = second_directory(struck)
    gone = directory.with_name("gone")
    with cluster.admin() as admin:
        kept, lost = stored_in(admin, 1, 0), stored_in(admin, 1, 1)
        assert kept and lost and kept | lost == set(range(PARTITIONS))
        with traffic(cluster, orders) as under_way:
            directory.rename(gone)
            eventually(lambda: all(1 not in orders.partition(index).isr for index in lost))
            assert all(orders.partition(index).leader != 1 for index in lost)
            sound, failed = admin.describe_log_dirs([1])[1]
            assert sound.error is None
            assert isinstance(failed.error, errors.KafkaStorageError)
            assert failed.replicas == {}
            under_way.wait_for_more()
            assert all(1 in orders.partition(index).isr for index in kept)

            # It also starts without the directory, and creates no empty replicas in the other one.
            struck.stop()
            directory.write_text("no directory")
            struck.start()
            under_way.wait_for_more()
            eventually(lambda: all(1 in orders.partition(index).isr for index in kept))
            assert stored_in(admin, 1, 0) == kept
            assert all(1 not in orders.partition(index).isr for index in lost)

            struck.stop()
            directory.unlink()
            gone.rename(directory)
            struck.start()
            cluster.wait_until_in_sync(timeout=PATIENCE)
        assert stored_in(admin, 1, 1) == lost


def test_replicas_of_a_lost_log_directory_are_created_again(cluster: pabal.Cluster) -> None:
    orders = cluster.create_topic("orders", partitions=PARTITIONS, replication_factor=3)
    struck = cluster.broker(2)
    struck.stop()
    second_directory(struck).rename(second_directory(struck).with_name("gone"))
    struck.start()
    cluster.wait_until_in_sync(timeout=PATIENCE)
    # The controller must know the directory of each new replica, or it would miss this failure.
    with cluster.admin() as admin, traffic(cluster, orders):
        lost = stored_in(admin, 2, 1)
        second_directory(struck).rename(second_directory(struck).with_name("gone-too"))
        eventually(lambda: all(2 not in orders.partition(index).isr for index in lost))


def test_a_broker_that_loses_its_metadata_log_leaves_all_in_sync_replicas(
    cluster: pabal.Cluster,
) -> None:
    orders = cluster.create_topic("orders", partitions=PARTITIONS, replication_factor=3)
    struck = cluster.broker(1)
    with traffic(cluster, orders):
        struck.directory.rename(struck.directory.with_name("gone"))
        eventually(lambda: all(1 not in state.isr for state in orders.describe()))
    struck.kill()
