"""What `BaseCluster` and `Topic` need of a cluster, whether this process owns it or not."""

import os
import weakref
from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Callable, Container, Mapping, Sequence
from contextlib import AbstractContextManager, ExitStack
from typing import Any, Protocol
lazy from pathlib import Path

from pabal._base.real_time import monotonic, since_1970
from pabal._host import watchdog
from pabal._host.private import write_private
lazy from pabal._base.arguments import BrokerHandle, BrokerId
lazy from pabal._client import requests
lazy from pabal.admin._admin import Admin
lazy from pabal.admin._balancing.plan import Plan
lazy from pabal.admin._balancing.scope import Factors, Topics
lazy from pabal.cluster._broker import Broker
lazy from pabal.cluster._client_settings import Library, java_properties_text
lazy from pabal.registry import Registry
lazy from pabal.registry._client import RegistryClient

__all__ = ["PLAN_SECONDS", "Backend", "Closable"]

PLAN_SECONDS = 30.0


class Closable(AbstractContextManager[Any], Protocol):
    """A client or a service."""

    def close(self) -> object: ...


class Backend(ABC):
    """The logins, services and admin connection of a local or a remote cluster."""

    is_read_only = False
    lacks_its_data = False  # It stands in for a cluster whose folder it must not open.

    def __init__(self, owner: object, registry: str | RegistryClient | None = None) -> None:
        self.owner = owner  # The object that users hold.
        self.is_closed = False
        self.brokers: tuple[Broker, ...] = ()  # Those that this process has started.
        self.services: list[Callable[[], object]] = []  # Called when the cluster is closed.
        self.registries: list[Registry] = []
        # Each raises if waiting has become pointless, because an application has died.
        self.wait_checks: list[Callable[[], None]] = []
        # Each gets the name of a topic that is about to be deleted, to stop using it.
        self.deletion_listeners: list[Callable[[str], None]] = []
        self.marks: deque[tuple[float, str]] = deque(maxlen=10_000)  # In seconds since 1970.
        self._clients: weakref.WeakSet[Closable] = weakref.WeakSet()
        self._registry = registry
        self._client_files: Path | None = None  # Not in the data directory: they have passwords.

    @property
    @abstractmethod
    def bootstrap_servers(self) -> str: ...

    @property
    @abstractmethod
    def cluster_id(self) -> str: ...

    @abstractmethod
    def broker(self, broker_id: BrokerId) -> BrokerHandle:
        """Return the broker with this id, or raise an `IndexError`."""

    @abstractmethod
    def check_open(self) -> None:
        """Refuse to use a cluster that is closed."""

    @abstractmethod
    def admin(self) -> requests.Client:
        """Return the cluster's own connection."""

    @abstractmethod
    def new_admin(self, deadline: float) -> Admin:
        """Return a new admin client with the same login."""

    @abstractmethod
    def client_settings(
        self, user: str | None = None, library: Library = "pabal", listener: str | None = None
    ) -> dict[str, Any]:
        """Return the addresses and the login, as a library spells them."""

    @abstractmethod
    def client_arguments(
        self, config: Mapping[str, object], user: str | None = None, listener: str | None = None
    ) -> dict[str, Any]:
        """Return all arguments of one of pabal's clients. A login in ``config`` comes first."""

    def await_fencing(self, client: requests.Client) -> None:
        """Wait briefly until new partitions would avoid the brokers that are known to be down."""
        self.check_open()

    @abstractmethod
    def await_new_topic(self, name: str, topic_id: str) -> None:
        """Wait until the brokers know a topic that `BaseCluster.create_topic` has created."""

    @abstractmethod
    def await_change(self, what: str, is_applied: Callable[[Admin], bool], deadline: float) -> None:
        """Wait until each running broker has applied a change."""

    def check_acls(self) -> None:
        """Refuse to change ACLs, if it is known that the cluster cannot have any."""
        self.check_open()

    def now(self) -> float:
        """Return the brokers' time, in seconds since 1970."""
        return since_1970()

    def mark(self, text: str) -> None:
        """Note an event for the cluster's timelines."""
        self.marks.append((since_1970(), text))

    def announce_deletion(self, name: str) -> None:
        """Call the `deletion_listeners`, which may remove themselves."""
        for listener in tuple(self.deletion_listeners):
            listener(name)

    def delete_topic(self, name: str, timeout: float) -> None:
        self.announce_deletion(name)
        requests.topics.delete(self.admin().within(timeout), name)

    def plan(
        self,
        leaving: Sequence[int],
        factors: Factors | None = None,
        only: Topics | None = None,
        exclude: Topics = (),
    ) -> Plan:
        """Plan moves of replicas."""
        return Plan(
            lambda: self.new_admin(monotonic() + PLAN_SECONDS), leaving, factors, only, exclude
        )

    @property
    def is_temporary(self) -> bool:
        """Whether the cluster's data are removed when it is closed."""
        return False

    @property
    def registry(self) -> str | RegistryClient | None:
        """The registry by which topics decode records: the newest open one, or the given one."""
        urls = (one.url for one in reversed(self.registries) if not one.is_closed)
        return next(urls, self._registry)

    def adopt[C: Closable](self, client: C) -> C:
        """Return a new client. It is closed with the cluster, if it is still in use then."""
        self._clients.add(client)
        return client

    def start_service[C: Closable](
        self, kind: Callable[..., C], user: str | None, options: Mapping[str, object]
    ) -> C:
        """Connect a worker or console, which is closed with the cluster."""
        self.check_open()
        service = kind(**self.client_arguments(options, user))
        self.services.append(service.close)
        return service

    def start_registry(self, user: str | None, options: Mapping[str, object]) -> Registry:
        """Start a schema registry, by which the cluster's topics then decode their records."""
        self.check_open()
        arguments: dict[str, Any] = {**options}
        if user is not None:
            arguments = self.client_arguments(options, user)
        # With the cluster in place of its address, the registry arranges the login of its port.
        arguments["bootstrap_servers"] = self.owner
        registry = Registry(**arguments)
        self.services.append(registry.close)
        self.registries.append(registry)
        return registry

    def close_services(self, keep: Container[object] = ()) -> None:
        """End workers, registries and stream programs, the latest first, even if one fails."""
        with ExitStack() as stack:
            for service in self.services:
                if service not in keep:
                    stack.callback(service)
            self.services = [service for service in self.services if service in keep]

    def client_properties(self, user: str | None, listener: str | None) -> Path:
        """Write a file with Java's settings, which stays until `remove_client_files`."""
        self.check_open()
        content = java_properties_text(self.client_settings(user, "java", listener))
        self._client_files = self._client_files or watchdog.make_directory()
        return write_private(self._client_files / f"{os.urandom(8).hex()}.properties", content)

    def remove_client_files(self) -> None:
        directory, self._client_files = self._client_files, None
        if directory is not None:
            watchdog.remove_directory(directory)
