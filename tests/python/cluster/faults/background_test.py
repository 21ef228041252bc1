"""Faults that act by themselves while the test blocks."""

import subprocess
import sys

import pytest

UNDER_GEVENT = """
from gevent import monkey
monkey.patch_all()
import confluent_kafka, pabal

with pabal.Cluster() as cluster:
    with cluster.before("Produce", do=lambda: cluster.cut_clients().end_after(0.01)):
        producer = confluent_kafka.Producer({"bootstrap.servers": cluster.bootstrap_servers})
        producer.produce("orders", b"tea")
        assert producer.flush(60) == 0
"""


def test_an_action_runs_while_native_code_blocks_gevent():
    subprocess.run([sys.executable, "-c", UNDER_GEVENT], check=True)


def test_the_time_of_a_fault_begins_with_its_first_hit(cluster):
    fault = cluster.fail("Produce", topic="bills", error="NotEnoughReplicas").end_after(0)
    with cluster.producer() as producer:
        producer.send("orders", b"tea").result()
        assert fault.is_active
        producer.send("bills", b"3.50").result()
    assert fault.fired
    assert cluster.faults() == []


def test_a_crashing_leader_loses_what_it_has_acknowledged_alone(three, monkeypatch):
    monkeypatch.setattr("pabal.cluster._faults.on_coordinators._CUT_OFF_SECONDS", 3600)
    orders = three.topic("orders")
    orders.write(["tea"], partition=0)
    with three.producer(acks=1, enable_idempotence=False) as producer:
        producer.send("orders", b"mate", partition=1).result()
        with three.crash_leader("ord*", timeout=120):
            assert producer.send("orders", b"coffee", partition=0).result().offset == 1
    orders.write(["cocoa"], partition=0)
    assert orders.read(partition=0).values == ["tea", "cocoa"]
    assert all(broker.is_running for broker in three.brokers)


def test_a_leader_without_a_successor_is_not_crashed(cluster):
    with pytest.raises(ValueError, match="no broker could take over orders-0"):
        cluster.crash_leader("orders")
