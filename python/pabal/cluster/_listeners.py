"""The listeners of one broker, on ports that stay reserved while the broker is down."""

import errno
import weakref
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from pabal._host.ports import reserve_port
from pabal.errors import PabalError

__all__ = ["LOOPBACK_HOSTS", "Endpoint", "Listeners", "Port"]

LOOPBACK_HOSTS = ("127.0.0.1", "localhost", "[::1]")
_WILDCARDS = {"": "127.0.0.1", "0.0.0.0": "127.0.0.1", "[::]": "[::1]"}


class Endpoint(NamedTuple):
    """An entry of ``listeners``. The port 0 stands for a free one."""

    name: str
    host: str = "127.0.0.1"
    port: int = 0


class Port:
    """A port that stays reserved for a broker. While the broker is down, it refuses connections."""

    def __init__(self, endpoint: Endpoint) -> None:
        self.name = endpoint.name
        self.host = _WILDCARDS.get(endpoint.host, endpoint.host)  # Where clients find it.
        self._listening_host = endpoint.host
        wanted = f"{self.host}:{endpoint.port}"
        # Binding alone would succeed while the other cluster's broker is down.
        if any(port.address == wanted for port in list(_reserved)):
            raise PabalError(
                f"cannot listen on {wanted}: a pabal.Cluster of this process uses the port; "
                "close that cluster, or choose another port"
            )
        try:
            self._socket, self._peer = reserve_port(self.host.strip("[]"), endpoint.port)
        except OSError as error:
            reason = error.strerror
            if error.errno == errno.EADDRINUSE:
                reason = "the port is in use; stop the program that has it, or choose another one"
            raise PabalError(f"cannot listen on {wanted}: {reason}") from None
        self.number: int = self._socket.getsockname()[1]
        self.address: str = f"{self.host}:{self.number}"
        _reserved.add(self)

    def release(self) -> None:
        """Give the port back to the system."""
        _reserved.discard(self)
        self._peer.close()  # First, so that its port lingers in TIME_WAIT instead of this one.
        self._socket.close()

    def __str__(self) -> str:
        return f"{self.name}://{self._listening_host}:{self.number}"


_reserved: weakref.WeakSet[Port] = weakref.WeakSet()


class Listeners:
    """The ports of one broker.

    Attributes
    ----------
    clients : dict of str to Port
        By the names in `Broker.listeners`.
    main : Port
        The first of them, which is the broker's address.
    internal : Port
        For other brokers and the cluster's own clients. Without security it is ``main``.
    controller : Port
        Used only if the broker is a controller, too.
    """

    def __init__(
        self,
        clients: Sequence[tuple[str, Endpoint]],
        controller: Endpoint,
        internal: Endpoint | None = None,
    ) -> None:
        self._all: list[Port] = []
        try:
            self.clients = {name: self._reserve(endpoint) for name, endpoint in clients}
            self.main = self._all[0]
            self.internal = self.main if internal is None else self._reserve(internal)
            self.controller = self._reserve(controller)
        except BaseException:
            self.release()
            raise

    @classmethod
    def on_free_ports(cls, *, is_secured: bool) -> Listeners:
        """One listener for clients. A secured broker has an internal one, too."""
        name, internal = ("CLIENT", Endpoint("INTERNAL")) if is_secured else ("PLAINTEXT", None)
        return cls([(name, Endpoint(name))], Endpoint("CONTROLLER"), internal)

    def _reserve(self, endpoint: Endpoint) -> Port:
        self._all.append(Port(endpoint))
        return self._all[-1]

    def ports(self) -> Iterable[Port]:
        """All ports, each once."""
        return self._all

    def text(self, *, is_controller: bool) -> str:
        """The value of the broker property ``listeners``."""
        return ",".join(str(one) for one in self._all if is_controller or one != self.controller)

    def release(self) -> None:
        """Give all ports back to the system."""
        for port in self._all:
            port.release()
