"""Clients leave a broker that hangs, and wait for a broker that is only slow."""

import pytest

import pabal
from support.clients_world import read

pytestmark = pytest.mark.slow

HOUR_MS = 3_600_000


def test_clients_leave_a_fenced_broker_before_their_requests_time_out() -> None:
    with pabal.Cluster(3) as cluster:
        hanging = cluster.create_topic("orders", 1, 3).leader()
        patient = {"request_timeout_ms": HOUR_MS}
        # The broker is also their bootstrap server, under another name than it advertises.
        address = hanging.address.replace("127.0.0.1", "localhost")
        with (
            pabal.Producer(address, delivery_timeout_ms=2 * HOUR_MS, **patient) as producer,
            pabal.Consumer(address, "orders", since="earliest", **patient) as consumer,
        ):
            producer.send("orders", b"tea").result()
            assert len(read(consumer, 1)) == 1
            hanging.pause()
            try:
                producer.send("orders", b"coffee").result(60)
                assert [record.value for record in read(consumer, 1)] == [b"coffee"]
            finally:
                hanging.resume()


def test_a_delayed_response_is_awaited() -> None:
    config = {"broker.session.timeout.ms": 60_000}
    with pabal.Cluster(3, config=config) as cluster, cluster.producer() as producer:
        cluster.create_topic("orders", 1, 3)
        producer.send("orders", b"tea").result()
        cluster.clear_requests()
        with cluster.delay_response("Produce", 3):
            producer.send("orders", b"coffee").result()
        assert [request.fault for request in cluster.requests("Produce")] == ["response delayed"]
