"""The ports, ids and directories of a cluster: given by the user, or refused by name."""

import socket
from pathlib import Path
from unittest import mock

import pytest

import pabal
from pabal import errors
from pabal.cluster._broker import Isolation
from support.kafka import consecutive_ports, free_ports


def send(servers: str) -> int:
    with pabal.Producer(servers) as producer:
        return producer.send("orders", b"tea").result(30).offset


@pytest.mark.parametrize("isolation", ["thread", "process"])
def test_a_given_port_survives_a_restart_and_is_released(isolation: Isolation) -> None:
    (port,) = free_ports(1)
    for _ in range(2):
        with pabal.Cluster(port=port, isolation=isolation) as cluster:
            assert cluster.bootstrap_servers == f"127.0.0.1:{port}"
            assert send(f"localhost:{port}") == 0
            cluster.broker(0).restart()
            assert send(f"localhost:{port}") == 1


def test_further_brokers_take_the_following_ports_or_those_of_a_list() -> None:
    ports = consecutive_ports(3)
    with pabal.Cluster(2, port=ports[0]) as cluster:
        cluster.add_broker()
        assert cluster.bootstrap_servers == ",".join(f"127.0.0.1:{port}" for port in ports)
    with pabal.Cluster(2, port=[ports[2], ports[0]]) as cluster:
        assert cluster.bootstrap_servers == f"127.0.0.1:{ports[2]},127.0.0.1:{ports[0]}"


def test_a_port_in_use_is_named_and_the_others_are_released() -> None:
    first, second = consecutive_ports(2)
    with (
        socket.create_server(("127.0.0.1", second)),
        pytest.raises(errors.PabalError, match=f"127.0.0.1:{second}: the port is in use"),
    ):
        pabal.Cluster(2, port=first)
    with pabal.Cluster(port=first) as cluster:
        cluster.broker(0).kill()
        with pytest.raises(errors.PabalError, match="Cluster of this process uses"):
            pabal.Cluster(port=first)


@pytest.mark.parametrize("port", [-1, 65_535, "9092", True, [1], [7, 7], [0, 7]])
def test_invalid_ports_are_refused(port: int) -> None:
    with pytest.raises((TypeError, ValueError), match="port"):
        pabal.Cluster(2, port=port)


@pytest.mark.parametrize("isolation", ["thread", "process"])
def test_a_single_broker_takes_the_settings_of_a_container(
    isolation: Isolation, tmp_path: Path
) -> None:
    other, outer, controller = free_ports(3)
    config = {
        "node.id": 7,
        "process.roles": "controller,broker",
        "log.dir": str(tmp_path),
        "listeners": f"QUORUM://localhost:{controller},OTHER://127.0.0.1:{other},"
        f"OUTER://localhost:{outer}",
        "advertised.listeners": f"OTHER://127.0.0.2:{other},OUTER://localhost:{outer}",
        "listener.security.protocol.map": "QUORUM:PLAINTEXT,OTHER:PLAINTEXT,OUTER:PLAINTEXT",
        "inter.broker.listener.name": "OUTER",
        "controller.listener.names": "QUORUM",
        "controller.quorum.voters": f"7@localhost:{controller}",
    }
    with pabal.Cluster(config=config, isolation=isolation) as cluster:
        assert cluster.listeners == {"OUTER": f"localhost:{outer}", "OTHER": f"127.0.0.1:{other}"}
        assert send(cluster.bootstrap_servers) == 0
        broker = cluster.topic("orders").leader(0)
        assert broker is cluster.controller() is cluster.broker(7)
        assert (broker.id, broker.directory) == (7, tmp_path)
        assert (tmp_path / "orders-0").is_dir()
        with pytest.raises(ValueError, match=r"node\.id with several brokers"):
            cluster.add_broker()


def test_a_broker_keeps_its_id_in_a_data_dir(tmp_path: Path) -> None:
    for offset in range(2):
        with pabal.Cluster(data_dir=tmp_path, config={"broker.id": 3}) as cluster:
            assert cluster.brokers[0].id == 3
            assert send(cluster.bootstrap_servers) == offset


def test_listeners_need_neither_a_port_nor_the_controller() -> None:
    config = {
        "listeners": "SASL_PLAINTEXT://127.0.0.1:0,PLAINTEXT://127.0.0.1:0",
        "sasl.enabled.mechanisms": "SCRAM-SHA-512",
    }
    with pabal.Cluster(config=config) as cluster:
        settings = cluster.client_settings(listener="SASL_PLAINTEXT")
        assert settings["security_protocol"] == "SASL_PLAINTEXT"
        assert send(cluster.bootstrap_servers) == 0
        cluster.broker(0).restart()
        assert send(cluster.bootstrap_servers) == 1


@pytest.mark.parametrize(
    ("brokers", "name", "value"),
    [
        (2, "node.id", "1"),
        (2, "broker.id", "1"),
        (2, "log.dirs", "data"),
        (2, "log.dir", "data"),
        (2, "metadata.log.dir", "data"),
        (2, "listeners", "PLAINTEXT://127.0.0.1:0"),
        (2, "advertised.listeners", "PLAINTEXT://127.0.0.1:1"),
        (2, "controller.quorum.voters", "0@127.0.0.1:1,1@127.0.0.1:2"),
        (1, "node.id", "one"),
        (1, "process.roles", "broker"),
        (1, "listeners", "127.0.0.1:0"),
        (1, "listeners", "SSL://127.0.0.1:0"),
        (1, "advertised.listeners", "PLAINTEXT://127.0.0.1:1"),
        (1, "controller.quorum.voters", "0@127.0.0.1:1"),
        (1, "controller.quorum.bootstrap.servers", "127.0.0.1:1"),
        (1, "controller.listener.names", "ONE,TWO"),
        (1, "listener.security.protocol.map", "PLAINTEXT:SSL,CONTROLLER:PLAINTEXT"),
        (1, "listener.name.outer.ssl.client.auth", "required"),
        (1, "inter.broker.listener.name", "INNER"),
    ],
)
def test_settings_that_cannot_apply_are_refused_by_name(
    brokers: int, name: str, value: str
) -> None:
    with pytest.raises((ValueError, errors.InvalidConfigError), match=name):
        pabal.Cluster(brokers, config={name: value})


@pytest.mark.parametrize(
    ("is_secured", "names"), [(False, ["PLAINTEXT"]), (True, ["CLIENT", "INTERNAL"])]
)
def test_a_broker_without_listeners_takes_free_ports(
    tmp_path: Path, is_secured: bool, names: list[str]
) -> None:
    run = mock.Mock()
    parts = {"is_controller": True, "is_secured": is_secured, "disk_faults": mock.Mock()}
    broker = pabal.Broker(0, tmp_path, {}, run, print, **parts)
    broker.start()
    broker._listeners.release()
    listeners = dict(one.split("://") for one in run.call_args.args[0]["listeners"].split(","))
    assert list(listeners) == [*names, "CONTROLLER"]
    assert listeners[names[0]] == broker.address
    assert len(set(listeners.values())) == len(listeners)
