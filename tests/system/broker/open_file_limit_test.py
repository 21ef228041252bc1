"""A broker that gets more connections than its limit of open files allows."""

from __future__ import annotations

import contextlib
import socket
import struct
from collections.abc import Iterator
from pathlib import Path

import pabal
from pabal._base.real_time import is_true_by, monotonic
from pabal.cluster._process import ServerProcess

LIMIT = 256
API_VERSIONS = struct.pack(">ihhih", 10, 18, 0, 1, -1)


@contextlib.contextmanager
def limited_server(directory: Path, ulimit: str) -> Iterator[ServerProcess]:
    properties = {
        "process.roles": "broker,controller",
        "node.id": "0",
        "listeners": "PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0",
        "controller.listener.names": "CONTROLLER",
        "log.dirs": str(directory),
    }
    server = ServerProcess(properties, launcher=["sh", "-c", f'ulimit {ulimit}; exec "$@"', "sh"])
    server.wait(30)
    try:
        yield server
    finally:
        server.kill()


def is_served(server: ServerProcess, held: contextlib.ExitStack) -> bool:
    """Whether a new connection is answered or closed. Raises TimeoutError if it is neither."""
    try:
        connection = held.enter_context(socket.create_connection(("127.0.0.1", server.port), 30))
        connection.sendall(API_VERSIONS)
        return connection.recv(1) != b""
    except ConnectionError:
        return False


def test_the_soft_limit_is_raised(tmp_path: Path) -> None:
    with limited_server(tmp_path, f"-Sn {LIMIT}") as server, contextlib.ExitStack() as held:
        assert all(is_served(server, held) for _ in range(LIMIT + 10))


def test_at_the_hard_limit_connections_are_refused_and_files_still_open(tmp_path: Path) -> None:
    with (
        limited_server(tmp_path, f"-n {LIMIT}") as server,
        pabal.Admin(f"127.0.0.1:{server.port}") as admin,
        pabal.Producer(f"127.0.0.1:{server.port}") as producer,
        contextlib.ExitStack() as held,
    ):
        admin.create_topic("orders", partitions=80)
        producer.send("orders", b"tea", partition=0).result(30)
        served = sum(is_served(server, held) for _ in range(LIMIT))
        assert LIMIT // 3 < served < LIMIT
        assert 1 <= server.log_tail(1 << 20).count(f"limit of {LIMIT} open files") < 10

        for sent in [producer.send("orders", b"tea", partition=index) for index in range(80)]:
            sent.result(30)
        held.close()
        assert is_true_by(monotonic() + 30, lambda: is_served(server, held))
