"""Clients over a quota are told so and held back, and the others are not."""

from __future__ import annotations

import re
from contextlib import ExitStack

import pytest

import pabal
from support.clients_world import eventually, read
from support.share_member import ShareGroup
from support.wire import Closed, Plain, Wire
from system.security.listeners import Serve, Server

ONE_SECOND = {"quota.window.num": 2}
CLIENT = {"client-id": "conformance"}  # That of a Wire.


@pytest.fixture
def server(serve: Serve) -> Server:
    started = serve("PLAINTEXT", ONE_SECOND)
    started.admin.create_topic("orders")
    return started


def fill(address: str, count: int, **settings: Plain) -> None:
    with pabal.Producer(address, batch_size=1, **settings) as producer:
        assert producer.send_many("orders", [bytes(100_000)] * count).result() == count


def fetch(wire: Wire) -> Plain:
    topic = {"topic": "orders", "partitions": [{"partition": 0, "partition_max_bytes": 1 << 20}]}
    return wire.ask("fetch", 12, topics=[topic])


def is_served(wire: Wire) -> bool:
    try:
        return bool(wire.ask("api_versions", 0))
    except (Closed, ConnectionError):
        return False


def is_held_back(wire: Wire) -> bool:
    wire.post("api_versions", 0)
    return not wire.has_answer(within=0.2)


def test_connections_on_all_shards_share_a_quota(server: Server) -> None:
    fill(server.address, 3)
    server.admin.alter_quotas(CLIENT, {"consumer_byte_rate": 100})
    with Wire(server.port) as one, Wire(server.port) as other:
        first, second = fetch(one), fetch(other)
        assert len(first["responses"][0]["partitions"][0]["records"]) < 200_000
        assert [round(each["throttle_time"] / 1e6) for each in (first, second)] == [1, 1]
        assert not second["responses"], "a new connection gets around the quota"
        assert is_held_back(one)
        fill(server.address, 1)


def test_consumers_that_share_a_quota_get_all_records(server: Server) -> None:
    fill(server.address, 10)
    server.admin.alter_quotas({"user": None}, {"consumer_byte_rate": 800_000})
    settings: dict[str, Plain] = {
        "bootstrap_servers": server.address,
        "auto_offset_reset": "earliest",
        "max_partition_fetch_bytes": 300_000,
    }
    with pabal.Consumer("orders", **settings) as one, pabal.Consumer("orders", **settings) as other:
        offsets = [read(each, 1)[0].offset for _ in range(10) for each in (one, other)]
    assert offsets == sorted([*range(10)] * 2)


def test_share_fetches_count_towards_the_quota_of_consumers(server: Server) -> None:
    with Wire(server.port) as wire, ShareGroup(wire, "jobs") as group:
        group.produce(10_000)
        member = group.joined("first")
        server.admin.alter_quotas(CLIENT, {"consumer_byte_rate": 100})
        member.fetch(max_wait=10_000)
        assert member.response["throttle_time"] > 100_000
        assert is_held_back(member.wire)


def test_a_long_pause_counts_as_idle_time(serve: Serve) -> None:
    server = serve("PLAINTEXT", {"connections.max.idle.ms": 1000})
    fill(server.address, 1)
    server.admin.alter_quotas(CLIENT, {"consumer_byte_rate": 1})
    with Wire(server.port) as wire:
        assert fetch(wire)["throttle_time"] > 3_600_000
        assert not is_served(wire)


def test_a_pause_does_not_count_towards_the_time_out_of_a_producer() -> None:
    one_attempt = {
        "retries": 0,
        "enable_idempotence": False,
        "max_in_flight_requests_per_connection": 1,
    }
    with (
        pabal.Cluster(config=ONE_SECOND) as cluster,
        pabal.Admin(cluster.bootstrap_servers) as admin,
    ):
        cluster.create_topic("orders")
        admin.alter_quotas({"user": None}, {"producer_byte_rate": 25_000})
        fill(cluster.bootstrap_servers, 2, request_timeout_ms=2000, **one_attempt)
        (told,) = re.findall(r'quota="producer_byte_rate"} (\d+)', cluster.broker(0).metrics())
    assert int(told) > 3000


def test_a_pause_for_request_time_is_at_most_a_second(server: Server) -> None:
    def pause() -> Plain:
        with Wire(server.port) as wire:
            return wire.ask("metadata", 12, topics=None)["throttle_time"]

    server.admin.alter_quotas(CLIENT, {"request_percentage": 0.00001})
    eventually(lambda: pause() == 1000)
    server.admin.alter_quotas(CLIENT, {"request_percentage": None})
    assert pause() == 0


@pytest.mark.parametrize("setting", ["listener.name.client.max.connections", "max.connections"])
def test_a_full_listener_lets_clients_wait_but_not_brokers(serve: Serve, setting: str) -> None:
    server = serve("PLAINTEXT", {setting: 1})
    with Wire(server.port) as first, Wire(server.port) as second:
        assert is_served(first)
        assert is_held_back(second)
        with Wire(server.process.port) as of_broker:
            assert is_served(of_broker)
        first.close()
        assert second.answer("api_versions", 0)["error_code"] == "none"


@pytest.mark.parametrize(
    "limits",
    [
        {"max.connections.per.ip": 50},
        {"max.connections.per.ip": 0, "max.connections.per.ip.overrides": "::1:5,127.0.0.1:50"},
    ],
    ids=["default", "override"],
)
def test_an_address_is_served_up_to_its_limit(serve: Serve, limits: Plain) -> None:
    server = serve("PLAINTEXT", limits)
    with ExitStack() as stack:
        # All stay open: closing one would make room for another that the broker has yet to accept.
        wires = [stack.enter_context(Wire(server.port)) for _ in range(70)]
        assert [is_served(wire) for wire in wires] == [True] * 50 + [False] * 20
        wires[0].close()
        eventually(lambda: is_served(stack.enter_context(Wire(server.port))))


def test_connections_far_above_the_rate_of_an_address_are_closed(server: Server) -> None:
    server.admin.alter_quotas({"ip": "127.0.0.1"}, {"connection_creation_rate": 1})
    with ExitStack() as stack:
        wires = [stack.enter_context(Wire(server.port)) for _ in range(30)]
        assert is_served(wires[0])
        assert not all(map(is_served, wires))
    server.await_log("exceeds its connection_creation_rate")


def test_connections_above_the_rate_of_a_listener_wait(serve: Serve) -> None:
    server = serve(
        "PLAINTEXT", ONE_SECOND | {"listener.name.client.max.connection.creation.rate": 1}
    )
    with ExitStack() as stack:
        wires = [stack.enter_context(Wire(server.port)) for _ in range(30)]
        assert is_served(wires[0])
        assert is_held_back(wires[-1])
