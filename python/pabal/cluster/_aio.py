"""`Cluster.aio`: makes the clients for asyncio."""

from typing import Unpack

from pabal._base.arguments import GroupName, TopicName
from pabal._base.guesses import guiding
from pabal._client.consuming.aio import Consumer
from pabal._client.producing.aio import Producer
from pabal._queues.aio import Queue
from pabal.admin._aio import Admin
from pabal.cluster._backend import Backend
lazy from pabal._client.settings import (
    AdminSettings,
    ConsumerArguments,
    ProducerArguments,
    QueueArguments,
)

__all__ = ["AsyncioClients"]


@guiding()
class AsyncioClients:
    """Makes the clients of `pabal.aio`, with the arguments of the same methods of a cluster."""

    def __init__(self, backend: Backend) -> None:
        self._backend = backend

    def producer(
        self,
        *,
        user: str | None = None,
        listener: str | None = None,
        **config: Unpack[ProducerArguments],
    ) -> Producer:
        """Return a `pabal.aio.Producer` that is connected to the cluster."""
        return Producer(**self._backend.client_arguments(config, user, listener))

    def consumer(
        self,
        *topics: TopicName,
        user: str | None = None,
        listener: str | None = None,
        **config: Unpack[ConsumerArguments],
    ) -> Consumer:
        """Return a `pabal.aio.Consumer` that is connected to the cluster."""
        return Consumer(*topics, **self._backend.client_arguments(config, user, listener))

    def queue(
        self,
        *topics: TopicName,
        group: GroupName,
        user: str | None = None,
        listener: str | None = None,
        **config: Unpack[QueueArguments],
    ) -> Queue:
        """Return a `pabal.aio.Queue` that is connected to the cluster."""
        arguments = self._backend.client_arguments(config, user, listener)
        return Queue(arguments.pop("bootstrap_servers"), *topics, group=group, **arguments)

    def admin(
        self,
        *,
        user: str | None = None,
        listener: str | None = None,
        **config: Unpack[AdminSettings],
    ) -> Admin:
        """Return a `pabal.aio.Admin` that is connected to the cluster."""
        return Admin(**self._backend.client_arguments(config, user, listener))
