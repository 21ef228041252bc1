"""A server whose listener CLIENT has the security that a test gives it."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import pabal
from pabal import _core
from pabal.cluster._process import ServerProcess
from support.clients_world import eventually
from support.kafka import free_ports

DAY = 86400


@dataclass
class Server:
    process: ServerProcess
    port: int
    admin: pabal.Admin  # On a listener without security.

    @property
    def address(self) -> str:
        return f"127.0.0.1:{self.port}"

    @property
    def log(self) -> str:
        return self.process.log_tail(1 << 20)

    def await_log(self, text: str) -> None:
        eventually(lambda: text in self.log, f"the log lacks {text!r}")


@contextmanager
def serving(directory: Path, protocol: str, config: Mapping[str, object]) -> Iterator[Server]:
    (port,) = free_ports(1)
    properties = {
        "process.roles": "broker,controller",
        "node.id": 1,
        "log.dirs": directory / "data",
        "listeners": f"OPEN://127.0.0.1:0,CLIENT://127.0.0.1:{port},CONTROLLER://127.0.0.1:0",
        "listener.security.protocol.map": f"OPEN:PLAINTEXT,CLIENT:{protocol},CONTROLLER:PLAINTEXT",
        "controller.listener.names": "CONTROLLER",
        "pabal.shards": 2,
        "pabal.security.reload.ms": 20,
        "connection.failed.authentication.delay.ms": 0,
        **config,
    }
    process = ServerProcess({name: str(value) for name, value in properties.items()})
    try:
        process.wait(60)
        with pabal.Admin(f"127.0.0.1:{process.port}") as admin:
            yield Server(process, port, admin)
        process.stop(60)
    finally:
        process.kill()


Serve = Callable[[str, Mapping[str, object]], Server]


def issue(
    name: str,
    issuer: str | None,
    days: tuple[int, int] = (-1, 1),
    hosts: Sequence[str] = ("127.0.0.1",),
    **subject: str,
) -> str:
    """A key and its certificate, valid between these days from now."""
    begin, end = (int(time.time()) + day * DAY for day in days)
    parts = [*subject.items(), ("CN", name)]
    return "".join(_core.issue_certificate(parts, list(hosts), begin, end, issuer))


def certificate_in(pem: str) -> str:
    return pem[pem.index("-----BEGIN CERTIFICATE") :]


def key_in(pem: str) -> str:
    return pem.removesuffix(certificate_in(pem))
