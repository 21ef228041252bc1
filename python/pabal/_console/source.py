"""The cluster that a console shows, and what the console keeps about it."""

import copy
import threading
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from typing import Any, Protocol, cast

from pabal._base.arguments import address_text
from pabal._client.client_config import SECURITY, bootstrap_protocol, bootstrap_text
from pabal._console.variables import variable_of
from pabal._health.layout import monitor
from pabal.admin._admin import Admin
from pabal.errors import PabalError
lazy from pabal._console.local_cluster import Breakable
lazy from pabal._protocol.descriptions import BrokerNode
lazy from pabal.registry._client import RegistryClient

__all__ = ["TIMEOUT", "Source"]


TIMEOUT = 10.0  # Seconds for a call to the cluster.
_CLIENT_ID = "pabal-console"


class _Closable(Protocol):
    def close(self) -> object: ...


class Source:
    """The clients of a console. ``cluster`` is None unless this process runs the brokers."""

    records_clicks = True  # Whether faults become the steps of a test that can be copied.

    def __init__(
        self,
        settings: Mapping[str, Any],
        *,
        cluster: Breakable | None,
        registry: RegistryClient | None,
        read_only: bool,
    ) -> None:
        self.cluster = cluster
        self.registry = registry
        self.read_only = read_only
        self._settings = {"client_id": _CLIENT_ID, **settings}
        self.servers = bootstrap_text(settings["bootstrap_servers"])
        self.connection: dict[str, Any] = {  # The arguments of any further client.
            "bootstrap_servers": settings["bootstrap_servers"],
            "client_id": self._settings["client_id"],
            **{name: value for name, value in settings.items() if name in SECURITY},
        }
        protocol = bootstrap_protocol(settings["bootstrap_servers"])
        self._prefix = f"{protocol}://" if protocol else ""
        self._lock = threading.RLock()  # Guards the next three.
        self._is_closed = False
        self._kept: dict[object, object] = {}
        self._admins: set[Admin] = set()
        with self.new_admin():
            pass  # Wrong settings are an error now, not on every page.

    @contextmanager
    def new_admin(self) -> Iterator[Admin]:
        """Yield a client for one thread, whose calls end when the console does."""
        with self._lock:
            self._check_open()
            self._admins.add(admin := Admin(**self._settings | self.connection))
        try:
            with admin:
                yield admin
        finally:
            with self._lock:
                self._admins.discard(admin)

    @contextmanager
    def admin(self) -> Iterator[Admin]:
        """Yield a `new_admin` that is connected to a broker that answers."""
        with self.new_admin() as admin:
            monitor(admin, TIMEOUT)
            yield admin

    def python(self, *, is_own: bool = False) -> str:
        """Return Python for the cluster. For faults, it has to be the object that ``is_own``."""
        if name := variable_of(self.cluster) or "cluster" * is_own:
            return name
        is_plain = self.connection.get("security_protocol", "PLAINTEXT") == "PLAINTEXT"
        login = "" if is_plain else ", **login"  # A page shows no secret.
        return f"pabal.Cluster.connect({self._prefix + self.servers!r}{login})"

    def learn(self, brokers: Sequence[BrokerNode]) -> None:
        """Let further clients also begin at these brokers: the given ones may go down."""
        fenced = {address_text(one.host, one.port): one.is_fenced for one in brokers if one.host}
        addresses = dict.fromkeys([*self.servers.split(","), *fenced])
        ordered = sorted(addresses, key=lambda address: fenced.get(address, False))
        self.connection["bootstrap_servers"] = ",".join(self._prefix + one for one in ordered)

    def kept[T](self, make: Callable[[Source], T]) -> T:
        """Return the one result of ``make``, which must not wait. It is closed with the console."""
        with self._lock:
            self._check_open()
            if make not in self._kept:
                self._kept[make] = make(self)
            return cast("T", self._kept[make])

    def as_read_only(self) -> Source:
        """Return the same clients, for a page that is to have no buttons."""
        twin = copy.copy(self)
        twin.read_only = True
        return twin

    def close(self) -> None:
        """Close all clients, which ends the calls that wait for the cluster."""
        with self._lock:
            things = [] if self._is_closed else [*self._admins, *self._kept.values()]
            self._is_closed = True
        with ExitStack() as stack:
            for thing in things:
                if hasattr(thing, "close"):
                    stack.callback(cast("_Closable", thing).close)

    def _check_open(self) -> None:
        if self._is_closed:
            raise PabalError("the console is closed")
