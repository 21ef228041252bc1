"""`Broker.lose_disk` and `Broker.damage`, and what pabal's own clients make of damage."""

import pytest

import pabal
from pabal import errors
from python.console.viewer import Viewer
from support.clients_world import read
from support.damage import stored_values

DRINKS = ["tea", "coffee", "milk"]


def filled(cluster, **options):
    orders = cluster.create_topic("orders", **options)
    for drink in DRINKS:
        orders.write([drink])
    return orders


def on_disk(broker):
    return [value.decode() for value in stored_values(broker.directory / "orders-0")]


@pytest.mark.parametrize("isolation", ["thread", "process"])
def test_each_broker_in_turn_heals_a_record_and_a_whole_disk(isolation):
    with pabal.Cluster(3, isolation=isolation) as cluster, cluster.admin() as admin:
        orders = filled(cluster)
        for broker in cluster.brokers:
            broker.damage(orders, 0, offset=broker.id)
            cluster.wait_until_in_sync()
            assert on_disk(broker) == DRINKS
            (directory,) = admin.describe_log_dirs([broker.id])[broker.id]
            assert directory.logs["orders", 0].repair_count == 1
            (broker.directory / ".witness").touch()
            broker.lose_disk()
            cluster.wait_until_in_sync()
            assert on_disk(broker) == DRINKS
            assert not (broker.directory / ".witness").exists()
        assert orders.read().values == DRINKS


def test_a_voter_of_a_dynamic_quorum_votes_again_with_its_new_disk():
    with pabal.Cluster(2) as cluster:
        cluster.add_controller()
        cluster.broker(0).lose_disk()
        cluster.broker(1).kill()
        with cluster.admin() as admin:  # Until it is fenced, a dead broker can get the replica.
            cluster.wait_until(
                lambda: 1 not in [node.id for node in admin.describe_cluster().brokers]
            )
        assert filled(cluster, replication_factor=1).read().values == DRINKS


def test_wrong_arguments_leave_the_broker_alone(tmp_path):
    with pabal.Cluster(data_dir=tmp_path) as cluster:
        filled(cluster)
        broker = cluster.broker(0)
        with pytest.raises(ValueError, match="no replica of orders-1"):
            broker.damage("orders", 1)
        with pytest.raises(ValueError, match="no intact record at offset 3"):
            broker.damage("orders", 0, 3)
        with pytest.raises(RuntimeError, match="brokers=3"):
            broker.lose_disk()
        assert broker.is_running
    with pytest.raises(RuntimeError, match="closed"):
        broker.damage("orders")
    assert on_disk(broker) == DRINKS


def test_readers_of_an_only_replica_get_an_error_until_the_damage_is_given_up():
    with pabal.Cluster() as cluster, cluster.admin() as admin:
        orders = filled(cluster)
        cluster.broker(0).damage("orders", offset=1)
        assert "\npabal_damaged_replicas 1" in cluster.broker(0).metrics()
        Viewer(cluster.console()).page("#/", "pabal cluster give-up orders 0")
        for reader in (orders.read, orders.to_polars, lambda: list(orders.search("offset > 0"))):
            with pytest.raises(errors.CorruptMessageError, match="orders-0"):
                reader()
        with (
            cluster.consumer("orders", auto_offset_reset="earliest") as consumer,
            pytest.raises(errors.CorruptMessageError, match="orders-0 at offset 1"),
        ):
            read(consumer, 3)
        ((span,),) = admin.give_up_damage(orders, 0).values()
        assert (span.first_offset, span.end_offset) == (1, 2)
        assert orders.read().values == ["tea", "milk"]
        assert admin.give_up_damage(orders, 0) == {}


def test_damage_is_not_given_up_while_the_intact_replica_is_away():
    with pabal.Cluster() as cluster, cluster.admin() as admin:
        away = cluster.add_broker()
        orders = filled(cluster, replication_factor=2)
        away.stop()
        cluster.broker(0).damage("orders", offset=1)
        with pytest.raises(errors.ReplicaNotAvailableError, match="on broker 1 is offline"):
            admin.give_up_damage("orders", 0)
        away.start()
        cluster.wait_until(lambda: on_disk(cluster.broker(0)) == DRINKS)
        cluster.wait_until_in_sync()
        assert orders.read().values == DRINKS
