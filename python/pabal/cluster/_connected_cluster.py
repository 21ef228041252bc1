"""`ConnectedCluster`: a cluster that runs elsewhere, with the methods of one that runs here."""

import secrets
from collections.abc import Mapping
from types import TracebackType
from typing import TYPE_CHECKING

from pabal._base.arguments import BrokerId, secret
from pabal._base.duration import Duration, seconds
from pabal._base.guesses import guiding
from pabal._base.local_clusters import Address, ClusterHandle, connected_clusters
from pabal._host import ending
from pabal.cluster import _access
from pabal.cluster._base_cluster import BaseCluster, deadline_of
from pabal.cluster._overview import connected_html
from pabal.cluster._remote_broker import RemoteBroker, refuse_member_of
lazy from pabal._client.client_config import SECURITY, resolve
lazy from pabal._client.client_security import with_defaults
lazy from pabal.cluster._remote_backend import RemoteBackend
lazy from pabal.registry._client import RegistryClient

__all__ = ["ConnectedCluster"]


@guiding()
class ConnectedCluster(BaseCluster):
    """A running cluster of pabal or Apache Kafka, as `pabal.Cluster.connect` returns it.

    Examples
    --------
    >>> import pabal
    >>> with pabal.Cluster.connect(cluster.bootstrap_servers) as connected:
    ...     connected.fail("Produce", error="NotEnoughReplicas")
    Traceback (most recent call last):
    AttributeError: Cluster.fail needs brokers that pabal.Cluster() has started; ...
    """

    _backend: "RemoteBackend"
    _owned: type = object  # The class whose further members are refused by name.

    def __init__(
        self,
        owned: type[BaseCluster],
        address: Address,
        login: Mapping[str, object],
        client_id: str | None,
        registry: str | RegistryClient | None,
        timeout: Duration,
    ) -> None:
        resolve("Cluster.connect", SECURITY, login)
        settings = {**login} if client_id is None else {**login, "client_id": client_id}
        if isinstance(address, ClusterHandle):  # Its own listener would not let users log in.
            settings = with_defaults(settings, address.client_settings())
            address = str(settings.pop("bootstrap_servers"))
        self._owned = owned
        self._backend = RemoteBackend(self, address, settings, registry)
        try:
            self._backend.admin().within(seconds(timeout, "timeout")).metadata([])
        except BaseException:
            self.close()
            raise
        connected_clusters.add(self._backend)
        ending.register(self, ending.Stage.CLUSTERS, lambda cluster, _: cluster.close())

    @property
    def brokers(self) -> tuple[RemoteBroker, ...]:
        """The running brokers, in the order of their ids."""
        return self._backend.running_brokers()

    def broker(self, broker_id: BrokerId) -> RemoteBroker:
        """The running broker with this id. Raises an `IndexError` if there is none."""
        return self._backend.broker(broker_id)

    def add_user(self, user: str, password: str | None = None, *, timeout: Duration = 30.0) -> None:
        """Add a SCRAM user or change a password, and return when the login works.

        Without ``password``, a user keeps the previous one or gets a random one.
        """
        user, deadline = secret(user, "a user's name"), deadline_of(timeout)
        if password is None:
            with self._backend.new_admin(deadline) as admin:
                if user in admin.describe_users():
                    return
            password = self._backend.passwords.get(user) or secrets.token_hex(16)
        _access.set_passwords(self._backend, {user: password}, deadline)
        self._backend.passwords[user] = password

    def revoke_user(self, user: str, *, timeout: Duration = 30.0) -> None:
        """Delete a user's SCRAM password. Apache Kafka keeps the user's connections open."""
        _access.delete_password(self._backend, user, deadline_of(timeout))

    def close(self) -> None:
        """Close the services and the blocking clients that it has made. Nothing is deleted."""
        self._backend.exit_stack(ends_block=False).close()

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self._backend.exit_stack(ends_block=True).__exit__(kind, error, traceback)

    def __repr__(self) -> str:
        mode = " read-only" if self._backend.is_read_only else ""
        state = " closed" if self.is_closed else ""
        return f"<pabal.Cluster connected to {self.bootstrap_servers}{mode}{state}>"

    def _repr_html_(self) -> str:
        return connected_html(self._backend)

    if not TYPE_CHECKING:  # Type checkers would accept every name.

        def __getattr__(self, name: str) -> object:
            refuse_member_of(self._owned, name)
            return super().__getattr__(name)
