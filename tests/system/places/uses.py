"""What users do with pabal, as a suite that uses_test.py runs in each place."""

import subprocess
import sys

import pytest
from confluent_kafka import Producer

import pabal

PABAL = [sys.executable, "-m", "pabal"]


def command(*words, **options):
    return subprocess.run(
        [*PABAL, *words], stdout=subprocess.PIPE, text=True, check=True, **options
    ).stdout


@pytest.mark.parametrize("isolation", ["thread", "process"])
def test_a_script_kills_a_leader(isolation):
    with pabal.Cluster(brokers=3, isolation=isolation) as cluster:
        orders = cluster.create_topic("orders", partitions=6)
        orders.write([{"guest": "ann", "cups": 2}, {"guest": "bob", "cups": 1}], key="guest")
        leader = orders.leader(orders.partition_for("ann"))
        leader.kill()
        orders.write([{"guest": "ann", "cups": 3}], key="guest")
        leader.start()
        assert sorted(order["cups"] for order in orders.read().values) == [1, 2, 3]


def test_a_suite_uses_the_fixtures(pabal_cluster, pabal_topic):
    producer = Producer({"bootstrap.servers": pabal_cluster.bootstrap_servers})
    producer.produce(pabal_topic.name, '{"cups": 2}')
    assert pabal_topic.wait_for(1).values == [{"cups": 2}]


def test_a_notebook_draws_a_topic_that_it_has_kept(tmp_path):
    with pabal.Cluster(data_dir=tmp_path) as cluster:
        orders = cluster.create_topic("orders", partitions=3)
        orders.write([{"guest": f"guest-{number}"} for number in range(9)], key="guest")
    with pabal.Cluster(data_dir=tmp_path) as cluster:
        orders = cluster.topic("orders")
        with cluster.consumer(orders, group="kitchen") as consumer:
            assert len(list(consumer.read())) == 9
        assert "kitchen" in orders.plot(group="kitchen")._repr_svg_()


def test_a_secured_cluster_serves_its_own_client_and_another():
    large = "tea" * 100_000  # A broker would send it with sendfile.
    security = pabal.Security(users=["ann"], super_users=["ann"])
    with pabal.Cluster(brokers=2, security=security) as cluster:
        orders = cluster.create_topic("orders", partitions=1)
        orders.write([large])
        producer = Producer(cluster.client_settings("ann", library="librdkafka"))
        producer.produce("orders", "coffee")
        assert orders.wait_for(2).values == [large, "coffee"]


def test_a_command_runs_beside_a_cluster():
    assert "orders" in command("run", "--topic", "orders:2", "--", *PABAL, "topic", "list")


def test_a_cluster_runs_in_the_background(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    address = command("cluster", "up", "--port", "0", "--topic", "orders").split()[-1]
    try:
        command("cluster", "kill", "0")
        command("cluster", "start", "0")
        assert "orders" in command("topic", "list", "-b", address)
    finally:
        command("cluster", "down", "--delete")
