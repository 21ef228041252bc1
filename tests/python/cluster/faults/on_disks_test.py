"""Slow and stalled disks."""

import pytest

import pabal
from pabal.cluster._broker import Isolation
from python.console.viewer import Viewer
from python.health.inspection import findings

SYNCED = {"flush.messages": 1}

each_isolation = pytest.mark.parametrize("isolation", ["thread", "process"])


@each_isolation
def test_a_synced_record_waits_until_the_last_fault_ends(isolation: Isolation) -> None:
    with pabal.Cluster(isolation=isolation) as cluster, cluster.producer() as producer:
        payments = cluster.create_topic("payments", config=SYNCED)
        producer.send(payments, b"tea").result()
        cluster.delay_disk(3600, broker=cluster.broker(0))
        with cluster.stall_disk() as fault:
            sent = producer.send(payments, b"coffee")
        assert (str(fault), fault.slow_disks) == ("stall_disk()", (0,))
        with pytest.raises(TimeoutError):
            sent.result(timeout=0.2)
        cluster.heal()
        assert sent.result().offset == 1
        with cluster.delay_disk(0.01):
            assert producer.send(payments, b"mate").result().offset == 2


@each_isolation
@pytest.mark.parametrize("ending", ["kill", "stop"])
def test_a_stalled_broker_ends_and_starts(isolation: Isolation, ending: str) -> None:
    with pabal.Cluster(isolation=isolation) as cluster, cluster.producer() as producer:
        payments = cluster.create_topic("payments", config=SYNCED)
        producer.send(payments, b"tea").result()
        with cluster.stall_disk(0):
            with pytest.raises(TimeoutError):
                producer.send(payments, b"coffee").result(timeout=0.1)
            getattr(cluster.broker(0), ending)()
            cluster.broker(0).start()
        producer.flush()
        assert payments.read().values == ["tea", "coffee"]
        cluster.stall_disk(0)  # Closing ends it.


def test_a_stall_spares_observers_and_the_other_brokers_of_the_process() -> None:
    with pabal.Cluster() as cluster, cluster.producer() as producer:
        payments = cluster.create_topic("payments", 40, config=SYNCED)
        producer.send(payments, b"tea").result()
        with cluster.stall_disk(), cluster.timeline(), pabal.Cluster() as other:
            sent = [producer.send(payments, b"coffee", partition=index) for index in range(40)]
            other.create_topic("payments", config=SYNCED).write(["tea"])
            cluster.clock.advance(minutes=10)
            assert "pabal_log_directory_free_bytes" in cluster.broker(0).metrics()
            assert payments.read().values[:1] == ["tea"]
            assert not any(future.done() for future in sent)


def test_wrong_arguments_set_no_fault() -> None:
    with pabal.Cluster() as cluster:
        with pytest.raises(IndexError, match="no broker 7"):
            cluster.stall_disk(7)
        with pytest.raises(ValueError, match="duration"):
            cluster.delay_disk(-1)
        assert cluster.faults() == []


@pytest.mark.slow
def test_a_stalled_broker_hands_over_is_named_and_returns() -> None:
    with pabal.Cluster(brokers=3) as cluster:
        payments = cluster.create_topic("payments", 3, config=SYNCED)
        with cluster.stall_disk(0):
            for index in range(3):
                payments.write(["tea"], partition=index)
            assert 0 not in {payments.leader(index).id for index in range(3)}
            cluster.create_topic("orders", replication_factor=2).write(["mate"])
            assert payments.read().values == ["tea"] * 3

            reason = f"its log directory {cluster.broker(0).directory} is stalled"
            with cluster.admin() as admin:
                cluster.wait_until(lambda: "broker-sick" in findings(admin))
                found = findings(admin)
            assert found["broker-sick"].text == f"Broker 0 is sick: {reason}."
            assert not [finding for finding in found.values() if "Start" in finding.advice]
            with cluster.console() as console:
                Viewer(console).page("brokers/0", "This broker is sick: its log directory")
        cluster.wait_until_in_sync()
