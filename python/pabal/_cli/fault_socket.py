"""How ``pabal fault`` reaches the cluster of ``pabal run --faults``, which has no folder.

``pabal run`` listens on a Unix socket in a private directory. It sends each command the file of
faults and the brokers' addresses, and wakes the brokers for each byte that the command sends. It
serves one command at a time, since the table of faults has one writer.
"""

import json
import os
import socket
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import NamedTuple

from pabal import _core
from pabal._client.requests import Client
from pabal._host import watchdog
from pabal.cluster._faults.table import FaultTable
from pabal.cluster._faults.target import OWN_CLIENT_ID
from pabal.errors import PabalError
lazy from pabal.cluster._local_backend import LocalBackend

__all__ = ["VARIABLE", "RunTarget", "serving_faults"]

VARIABLE = "PABAL_FAULT_SOCKET"


@contextmanager
def serving_faults(cluster: LocalBackend) -> Iterator[str]:
    """Accept commands within the block, at the path that it yields."""
    directory = watchdog.make_directory()
    path = str(directory / "faults")
    try:
        with socket.socket(socket.AF_UNIX) as listener:
            try:
                listener.bind(path)
            except OSError as error:
                raise PabalError(f"cannot listen on {path}: {error}; set another $TMPDIR") from None
            listener.listen()
            threading.Thread(target=_serve, args=(listener, cluster), daemon=True).start()
            yield path
    finally:
        watchdog.remove_directory(directory)


def _serve(listener: socket.socket, cluster: LocalBackend) -> None:
    addresses = cluster.logins.internal_servers().split(",")
    description = {
        "brokers": list(zip((broker.id for broker in cluster.brokers), addresses, strict=True)),
        "login": cluster.keyring.own_settings if cluster.keyring else None,
    }
    while listener.fileno() >= 0:
        with suppress(OSError), listener.accept()[0] as command:  # A command may be killed.
            socket.send_fds(command, [b"\n"], [cluster.fault_file.fileno()])
            command.sendall(f"{json.dumps(description)}\n".encode())
            while command.recv(1):
                cluster.wake_brokers()


class _Broker(NamedTuple):
    id: int
    address: str
    is_running: bool = True
    is_paused: bool = False


class RunTarget:
    """The cluster behind such a socket, as a `FaultTarget`."""

    has_chosen_id = False

    def __init__(self, connection: socket.socket, path: str) -> None:
        try:
            connection.connect(path)
            _, (descriptor,), _, _ = socket.recv_fds(connection, 1, 1)
            with connection.makefile() as lines:
                description = json.loads(lines.readline())
        except (OSError, ValueError) as error:
            raise PabalError(
                f"cannot reach the cluster of pabal run at {path}: {error}; "
                f"if it has ended, unset ${VARIABLE}"
            ) from None
        self.brokers = [_Broker(*broker) for broker in description["brokers"]]
        self._credentials = description["login"] and _core.Credentials(description["login"])
        with os.fdopen(descriptor, "r+b") as file:
            self.fault_table = FaultTable(
                file, lambda: self.brokers, lambda: connection.sendall(b"!")
            )
        self._admin = self.connect_to(self.brokers[0].id)

    def admin(self) -> Client:
        """A connection that no fault hits."""
        return self._admin

    def connect_to(self, broker_id: int) -> Client:
        """A new such connection, whose first request goes to this broker."""
        address = next(broker.address for broker in self.brokers if broker.id == broker_id)
        return Client(address, OWN_CLIENT_ID, credentials=self._credentials)
