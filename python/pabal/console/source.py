"""The cluster that a console shows, and what the console keeps about it."""

from __future__ import annotations

import copy
import threading
from collections.abc import Callable, Mapping
from contextlib import ExitStack
from typing import TYPE_CHECKING, Any, Protocol, TypeVar, cast

from pabal.admin import Admin
from pabal.client_config import SECURITY, bootstrap_text
from pabal.errors import PabalError

if TYPE_CHECKING:
    from pabal.console.local_cluster import LocalCluster
    from pabal.registry_client import RegistryClient

__all__ = ["TIMEOUT", "Source"]

T = TypeVar("T")

TIMEOUT = 10.0  # Seconds for a call to the cluster.
_CLIENT_ID = "pabal-console"


class _Closable(Protocol):
    def close(self) -> object: ...


class Source:
    """The clients of a console. ``cluster`` is None unless this process runs the brokers."""

    def __init__(
        self,
        settings: Mapping[str, Any],
        *,
        cluster: LocalCluster | None,
        registry: RegistryClient | None,
        read_only: bool,
    ) -> None:
        self.cluster = cluster
        self.registry = registry
        self.read_only = read_only
        self.admin = Admin(**{"client_id": _CLIENT_ID, **settings})
        self.servers = bootstrap_text(settings["bootstrap_servers"])
        self.connection: dict[str, Any] = {  # The arguments of any further client.
            "bootstrap_servers": settings["bootstrap_servers"],
            "client_id": settings.get("client_id", _CLIENT_ID),
            **{name: value for name, value in settings.items() if name in SECURITY},
        }
        self._lock = threading.RLock()  # Guards _kept, which is None after `close`.
        self._kept: dict[object, object] | None = {}

    def kept(self, make: Callable[[Source], T]) -> T:
        """Return the one result of ``make``, which must not wait. It is closed with the console."""
        with self._lock:
            if self._kept is None:
                raise PabalError("the console is closed")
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
            kept, self._kept = self._kept or {}, None
        with ExitStack() as stack:
            for thing in (self.admin, *kept.values()):
                if hasattr(thing, "close"):
                    stack.callback(cast("_Closable", thing).close)
