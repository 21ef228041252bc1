"""A broker whose shard hangs in the kernel disconnects its clients, if others can serve them."""

import socket
import sys
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest

import pabal
from support.clients_world import PATIENCE, eventually
from system.chaos.slow_disk import SlowDisk

pytestmark = [pytest.mark.slow, pytest.mark.skipif(sys.platform != "linux", reason="needs /proc")]

HANGS = "a shard hangs"
API_VERSIONS = bytes.fromhex("0000000a 0012 0000 00000001 0000")


def connect(address: str) -> socket.socket:
    host, port = address.split(":")
    return socket.create_connection((host, int(port)), PATIENCE)


def is_answered(connection: socket.socket) -> bool:
    try:
        connection.sendall(API_VERSIONS)
        return connection.recv(1 << 16) != b""
    except ConnectionError:
        return False


def accepts(broker: pabal.Broker) -> bool:
    with connect(broker.address) as connection:
        return is_answered(connection)


def lines_with(text: str, broker: pabal.Broker) -> list[str]:
    return [line for line in broker.log_tail(500) if text in line]


def has_watchdog(broker: pabal.Broker) -> bool:
    names = Path(f"/proc/{broker.pid}/task").glob("*/comm")
    return any("watchdog" in name.read_text() for name in names)


def test_only_a_hung_broker_with_replicas_sends_clients_away(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    disk = SlowDisk(tmp_path)
    for name, value in disk.environment.items():
        monkeypatch.setenv(name, value)
    with ExitStack() as stack:
        # The cases run together, so that those with an effect time those without.
        def first_broker(name: str, replicas: list[int], **options: Any) -> pabal.Broker:
            spread = {"pabal.shards": 2, "pabal.shards.balance.interval.ms": 0}
            cluster = pabal.Cluster(data_dir=tmp_path / name, config=spread, **options)
            stack.enter_context(cluster).add_broker()
            with cluster.admin() as admin:
                admin.create_topic("orders", replicas=[replicas] * 2)
            cluster.topic("orders").write(["tea"] * 2)
            return cluster.broker(0)

        paused = first_broker("paused", [0, 1])
        stopped = first_broker("stopped", [0, 1], isolation="process")
        alone = first_broker("alone", [0], isolation="process")
        hung = [first_broker(f"hung-{index}", [0, 1], isolation="process") for index in range(2)]
        spared = [paused.address, stopped.address, alone.address]
        spared += [broker.controller_address for broker in hung]
        kept = [stack.enter_context(connect(address)) for address in spared]
        ended = [stack.enter_context(connect(broker.address)) for broker in hung * 2]
        assert all(map(is_answered, kept + ended))

        paused.pause()
        stopped.pause()
        stack.callback(disk.heal)
        disk.block("write", tmp_path / "*" / "orders-?")
        for broker, partition in ((alone, 0), (hung[0], 0), (hung[1], 1)):
            with pabal.Producer(broker.address, acks=0, enable_idempotence=False) as producer:
                producer.send("orders", b"coffee", partition=partition)

        assert [connection.recv(1) for connection in ended] == [b""] * 4
        eventually(lambda: all(lines_with(HANGS, broker) for broker in hung))
        assert {lines_with(HANGS, broker)[0][-7:] for broker in hung} == {"shard=0", "shard=1"}
        assert not any(map(accepts, hung * 8))

        disk.heal()
        paused.resume()
        stopped.resume()
        eventually(lambda: all(map(accepts, hung)))
        assert all(map(is_answered, kept))


@pytest.mark.parametrize("has_shortcuts", [True, False])
def test_the_thread_starts_with_a_second_broker(has_shortcuts: bool) -> None:
    config = {"pabal.shortcuts.enable": has_shortcuts}
    with pabal.Cluster(isolation="process", config=config) as cluster:
        assert not has_watchdog(cluster.broker(0))
        cluster.add_broker()
        cluster.create_topic("orders")
        eventually(lambda: has_watchdog(cluster.broker(0)) == has_shortcuts)
