"""The ports of a cluster with a data folder refuse the machine's other users."""

import os
import re
import socket
import struct
import subprocess
import sys

import pytest

import pabal
from pabal import _core
from pabal.errors import InvalidConfigError
from pabal.registry_client import RegistryClient
from support.clients_world import eventually

NOBODY = 65534
API_VERSIONS = struct.pack(">ihhih", 10, 18, 0, 1, -1)
VISITOR = f"""
import os, socket, sys
host, port, request, kind = sys.argv[1:]
os.setuid({NOBODY})
with socket.socket(socket.AF_INET6 if kind == "mapped" else socket.AF_INET) as connection:
    if kind == "bound":
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, b"lo")
    connection.connect(("::ffff:" * (kind == "mapped") + host, int(port)))
    try:
        connection.sendall(bytes.fromhex(request))
        sys.stdout.buffer.write(connection.recv(4096))
    except ConnectionError:
        pass
"""

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="only Linux names a socket's user")
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="NO SECOND USER: it needs root")


def answer_to_nobody(address, request=API_VERSIONS, kind="plain"):
    host, port = address.rpartition("/")[2].split(":")
    command = [sys.executable, "-IS", "-c", VISITOR, host, port, request.hex(), kind]
    return subprocess.run(command, capture_output=True, timeout=60, check=True).stdout


def status_for_nobody(url):
    return int(answer_to_nobody(url, b"GET /health HTTP/1.0\r\n\r\n").split()[1])


@needs_root
@pytest.mark.parametrize("isolation", ["thread", "process"])
def test_each_port_of_each_broker_refuses_another_user(tmp_path, isolation):
    with pabal.Cluster(data_dir=tmp_path, isolation=isolation) as cluster:
        first, added = cluster.brokers[0], cluster.add_broker()
        for address in (first.address, first.controller_address, added.address):
            assert not answer_to_nobody(address)
        for kind in ("mapped", "bound"):
            assert not answer_to_nobody(first.address, kind=kind)
        refusal = f"give pabal.Cluster a port=.*user {NOBODY}"
        eventually(lambda: re.search(refusal, "\n".join(first.log_tail(500))))
        assert cluster.create_topic("orders", replication_factor=2).write(["tea"]) == 1


@needs_root
def test_other_clusters_are_open(tmp_path):
    with pabal.Cluster() as temporary:
        assert answer_to_nobody(temporary.bootstrap_servers)
        assert status_for_nobody(temporary.registry().url) != 403
        port = int(temporary.bootstrap_servers.rpartition(":")[2])
    for options in ({"port": port}, {"config": {"pabal.private.listeners": ""}}):
        with pabal.Cluster(data_dir=tmp_path, **options) as cluster:
            assert answer_to_nobody(cluster.bootstrap_servers)
            assert answer_to_nobody(cluster.brokers[0].controller_address)
            assert status_for_nobody(cluster.registry().url) != 403


@needs_root
def test_only_listeners_without_a_login_are_private(tmp_path):
    security = pabal.Security(users=["ann"], listeners=["SASL_PLAINTEXT", "PLAINTEXT"])
    with pabal.Cluster(data_dir=tmp_path, security=security) as cluster:
        assert answer_to_nobody(cluster.listeners["SASL_PLAINTEXT"])
        assert not answer_to_nobody(cluster.listeners["PLAINTEXT"])


@needs_root
def test_the_services_of_a_private_cluster_are_private(tmp_path, caplog):
    with pabal.Cluster(data_dir=tmp_path) as cluster:
        cluster.create_topic("amounts")
        shop = cluster.streams("shop")
        shop.stream("amounts", int).peek(print)
        registry, worker = cluster.registry(), cluster.worker()
        with shop.start() as running:
            for url in (registry.url, worker.serve(), running.url):
                assert status_for_nobody(url) == 403
        assert "pass http_open=True" in caplog.text
        assert RegistryClient(registry.url).request("GET", "/subjects") == []
        assert status_for_nobody(worker.serve(http_open=True)) != 403


@pytest.mark.parametrize("linger", [(0, 0), (1, 0)], ids=["closed", "reset"])
def test_a_client_that_has_gone_is_not_taken_for_root(linger):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        client = socket.create_connection(listener.getsockname())
        accepted, peer = listener.accept()
        with accepted, client:
            assert _core.socket_user_refusal(accepted.getsockname(), peer) is None
            client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", *linger))
            client.close()
            eventually(lambda: _core.socket_user_refusal(listener.getsockname(), peer))


def test_a_misspelt_listener_is_not_left_open():
    with pytest.raises(InvalidConfigError, match="names PLAIN, which is not in listeners"):
        pabal.Cluster(config={"pabal.private.listeners": "PLAIN"})
