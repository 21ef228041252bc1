"""Racks of a cluster."""

import pytest

import pabal
from python.admin.balancing.inspection import losing_nothing, replicas

pytest_plugins = ["pytester"]


@pytest.mark.parametrize("isolation", ["thread", "process"])
def test_the_loss_of_each_rack_in_turn_loses_no_record(isolation):
    with pabal.Cluster(6, racks=["a", "b", "c"], isolation=isolation) as cluster:
        cluster.create_topic("orders", 6)
        with losing_nothing(cluster, "orders"), cluster.producer() as producer:
            cluster.create_topic("probes", 6)
            for rack in cluster.racks.values():
                rack.kill()
                for partition in range(6):
                    producer.send("probes", b"", partition=partition).result()
                rack.start()
                cluster.wait_until_in_sync()


def test_the_other_racks_go_on_without_an_isolated_one():
    config = {"broker.session.timeout.ms": 1000, "broker.heartbeat.interval.ms": 100}
    with pabal.Cluster(3, racks=["a", "b", "c"], config=config) as cluster:
        orders = cluster.create_topic("orders")
        rack = next(one for one in cluster.racks.values() if orders.leader(0) not in one.brokers)
        with cluster.producer() as producer:
            producer.send("orders", b"tea").result()
            with rack.isolate():
                waiting = producer.send("orders", b"coffee")
                with pytest.raises(TimeoutError):  # Until the rack's replica is out of sync.
                    waiting.result(timeout=0.1)
                assert waiting.result().offset == 1
        cluster.wait_until_in_sync()


def test_each_partition_has_a_replica_in_each_rack():
    with pabal.Cluster(4, racks=["a", "a", "b", "c"]) as cluster, cluster.admin() as admin:
        cluster.create_topic("orders", 8)
        for brokers in replicas(admin).values():
            assert {cluster.broker(one).rack for one in brokers} == {"a", "b", "c"}
        assert repr(cluster.rack("a")) == "<pabal.Rack 'a': brokers 0, 1>"
        assert [cluster.add_broker().rack, cluster.add_broker(rack="d").rack] == ["b", "d"]
        with pytest.raises(KeyError, match="no rack e; only a, b, c, d"):
            cluster.rack("e")


@pytest.mark.parametrize(
    ("options", "error", "message"),
    [
        ({"racks": "ab"}, TypeError, "racks"),
        ({"racks": []}, ValueError, "1 to 2 names"),
        ({"racks": ["a", "b", "c"]}, ValueError, "1 to 2 names"),
        ({"racks": ["a", " b"]}, ValueError, "blanks"),
        ({"racks": ["a"], "config": {"broker.rack": "b"}}, ValueError, "use one of them"),
    ],
)
def test_bad_racks_are_refused(options, error, message):
    with pytest.raises(error, match=message):
        pabal.Cluster(2, **options)


def test_a_cluster_opens_again_with_the_brokers_that_it_had(tmp_path):
    with pabal.Cluster(3, racks=["a", "b", "c"], data_dir=tmp_path) as cluster:
        cluster.create_topic("orders")
        with cluster.producer() as producer:
            producer.send("orders", b"tea").result()
        cluster.add_broker(rack="a")
        cluster.remove_broker(0)
    with pabal.Cluster(3, racks=["a", "b", "c"], data_dir=tmp_path) as cluster:
        assert {one.id: one.rack for one in cluster.brokers} == {1: "b", 2: "c", 3: "a"}
        cluster.wait_until_in_sync()
        assert cluster.topic("orders").offsets() == ((0, 1),)
        assert cluster.add_broker().id == 4


def test_tests_find_the_shared_cluster_with_its_racks_and_brokers(pytester):
    pytester.makepyfile(
        """
        import pytest

        @pytest.mark.pabal_cluster(brokers=3, racks=["a", "b", "c"])
        @pytest.mark.parametrize("turn", range(4))
        def test_it(pabal_cluster, pabal_topic, turn):
            assert {one.id: one.rack for one in pabal_cluster.brokers} == dict(enumerate("abc"))
            pabal_cluster.wait_until_in_sync()
            pabal_cluster.add_broker()
            if turn == 1:
                pabal_cluster.balance()
            if turn == 2:
                pabal_cluster.remove_broker(0)
        """
    )
    pytester.runpytest_subprocess().assert_outcomes(passed=4)
