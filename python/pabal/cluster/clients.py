"""The clients and services that connect to a `pabal.Cluster`."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Callable, Container
from contextlib import ExitStack
from typing import TYPE_CHECKING, Any

from pabal import _core
from pabal.cluster.logins import ClusterLogins
from pabal.faults.target import OWN_CLIENT_ID
from pabal.group import Group

if TYPE_CHECKING:
    from typing_extensions import Unpack

    from pabal.admin import Admin
    from pabal.connect.worker import Worker
    from pabal.console import Console
    from pabal.consumer import Consumer
    from pabal.producer import Producer
    from pabal.queues import Queue
    from pabal.registry import Registry
    from pabal.settings import AdminSettings, ConsumerArguments, ProducerArguments, QueueArguments


class ClusterClients(ClusterLogins):
    """The methods of `pabal.Cluster` that connect something to it."""

    def __init__(self) -> None:
        self._services: list[Callable[[], object]] = []  # Called before the brokers stop.

    @abstractmethod
    def _admin(self) -> _core.Admin: ...

    def producer(
        self,
        *,
        user: str | None = None,
        listener: str | None = None,
        **config: Unpack[ProducerArguments],
    ) -> Producer:
        """A `pabal.Producer` that is connected to this cluster. It takes the same settings.

        In a cluster with `Security` it logs in as ``user``. Without a user and without security
        settings it may do everything. The same holds for the other clients, workers and registries.
        The four clients also take one of the cluster's `listeners`.

        Examples
        --------
        >>> with cluster.producer(acks="all") as producer:
        ...     producer.send("orders", b"tea").result().partition
        0
        """
        from pabal.producer import Producer

        return Producer(**self._arguments(user, config, listener))

    def consumer(
        self,
        *topics: str,
        user: str | None = None,
        listener: str | None = None,
        **config: Unpack[ConsumerArguments],
    ) -> Consumer:
        """A `pabal.Consumer` that is connected to this cluster. It takes the same settings.

        Examples
        --------
        >>> _ = producer.send("orders", b"tea").result()
        >>> with cluster.consumer("orders", auto_offset_reset="earliest") as consumer:
        ...     consumer.poll(timeout=10)[0].value
        b'tea'
        """
        from pabal.consumer import Consumer

        return Consumer(*topics, **self._arguments(user, config, listener))

    def queue(
        self,
        *topics: str,
        group: str,
        user: str | None = None,
        listener: str | None = None,
        **config: Unpack[QueueArguments],
    ) -> Queue:
        """A `pabal.Queue` that is connected to this cluster. It takes the same settings.

        Examples
        --------
        >>> _ = producer.send("mails", b"to ann").result()
        >>> with cluster.queue("mails", group="senders", tries=5, dead_letters=True) as queue:
        ...     queue.run(lambda job: print(job.value), until_empty=True)
        b'to ann'
        """
        from pabal.queues import Queue

        arguments = self._arguments(user, config, listener)
        return Queue(arguments.pop("bootstrap_servers"), *topics, group=group, **arguments)

    def admin(
        self,
        *,
        user: str | None = None,
        listener: str | None = None,
        **config: Unpack[AdminSettings],
    ) -> Admin:
        """A `pabal.Admin` that is connected to this cluster. It takes the same settings.

        Examples
        --------
        >>> with cluster.admin() as admin:
        ...     admin.list_topics()
        []
        """
        from pabal.admin import Admin

        return Admin(**self._arguments(user, config, listener))

    def worker(self, *, user: str | None = None, **options: Any) -> Worker:
        """A `pabal.connect.Worker` with these options. It is closed with the cluster.

        Examples
        --------
        >>> with cluster.worker() as worker:
        ...     worker.statuses()
        {}
        """
        from pabal.connect.worker import Worker

        self._check_open()
        worker = Worker(**self._arguments(user, options))
        self._services.append(worker.close)
        return worker

    def registry(self, *, user: str | None = None, **options: Any) -> Registry:
        """A `pabal.registry.Registry` of schemas on a free port. It is closed with the cluster.

        Examples
        --------
        >>> with cluster.registry() as registry:
        ...     registry.url
        'http://127.0.0.1:...'
        """
        from pabal.registry import Registry

        self._check_open()
        registry = Registry(**self._arguments(user, options))
        self._services.append(registry.close)
        return registry

    def console(self, *, user: str | None = None, **options: Any) -> Console:
        """A `pabal.Console` with these options and buttons for faults. It ends with the cluster.

        Examples
        --------
        >>> cluster.console()
        <pabal.Console at http://127.0.0.1:...>
        """
        from pabal.console import Console

        self._check_open()
        # Under this id, its requests neither use up faults nor appear among `requests`.
        defaults = {"cluster": self, "client_id": OWN_CLIENT_ID}
        console = Console(**self._arguments(user, defaults | options))
        self._services.append(console.close)
        return console

    def _close_services(self, keep: Container[object] = ()) -> None:
        """End workers, registries and stream programs, the latest first, even if one fails."""
        with ExitStack() as stack:
            for service in self._services:
                if service not in keep:
                    stack.callback(service)
            self._services = [service for service in self._services if service in keep]

    def group(self, group_id: str) -> Group:
        """The consumer group or share group with this id, which need not exist yet.

        Examples
        --------
        >>> cluster.group("readers")
        <pabal.Group 'readers'>
        """
        return Group(self._admin, group_id)

    def groups(self) -> dict[str, Group]:
        """All groups by id."""
        return {listed[0]: self.group(listed[0]) for listed in self._admin().list_groups()}
