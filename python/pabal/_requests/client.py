"""The connections to a cluster, and how long requests on them may take."""

from __future__ import annotations

from collections.abc import Hashable, Mapping
from copy import copy
from typing import TYPE_CHECKING, Any

from pabal import _core
from pabal._base.local_clusters import Address, located
from pabal._base.real_time import monotonic, time_until

if TYPE_CHECKING:
    from pabal._client.client_security import ClientSecurity
    from pabal.errors import KafkaError

__all__ = ["Client", "Refusals"]

Refusals = dict[Hashable, "KafkaError"]


class Client:
    """Connections that threads may share. Each request on them may take ``timeout`` seconds.

    `within`, `without_retries` and `remembering` return a view on the same connections.

    Attributes
    ----------
    versions : dict
        The version that was last used for each broker and API.
    silent : dict of int to KafkaError, or None
        In a view without retries, the brokers that have failed to answer.
    refusals : dict or None
        In a view that remembers, what the brokers' authorizer has refused.
    """

    def __init__(
        self,
        servers: str,
        client_id: str = "pabal-admin",
        *,
        credentials: _core.Credentials | None = None,
        timeout: float = 30.0,
        request_timeout: float = 30.0,
        max_idle: float = 540.0,
    ) -> None:
        self.connections = _core.Admin(servers, client_id, request_timeout, credentials, max_idle)
        self.servers = servers
        self.timeout = timeout
        self.versions: dict[tuple[int, str], int] = {}
        self.silent: dict[int, KafkaError] | None = None
        self.refusals: Refusals | None = None
        self._deadline: float | None = None
        self._security: ClientSecurity | None = None

    @classmethod
    def configured(cls, servers: Address, settings: Mapping[str, Any]) -> Client:
        """Return a client with the settings of `pabal.Admin`, and the environment's login."""
        from pabal._client.client_config import ADMIN, bootstrap_text, resolve  # Slow to import.
        from pabal._client.client_security import ClientSecurity

        servers, settings = located(servers, settings)
        options = resolve("Admin", ADMIN, settings)
        addresses = bootstrap_text(servers)
        security = ClientSecurity(servers, settings)
        client = cls(
            addresses,
            options["client_id"],
            credentials=security.credentials,
            timeout=options["default_api_timeout_ms"] / 1000,
            request_timeout=options["request_timeout_ms"] / 1000,
            max_idle=options["connections_max_idle_ms"] / 1000,
        )
        client._security = security
        return client

    @property
    def left(self) -> float:
        """The seconds that a request may take if it starts now."""
        return self.timeout if self._deadline is None else time_until(self._deadline)

    def within(self, seconds: float | None = None) -> Client:
        """Return a view whose requests together end within ``seconds``, by default `left`."""
        view = copy(self)
        view._deadline = monotonic() + (self.left if seconds is None else seconds)
        return view

    def without_retries(self, timeout: float) -> Client:
        """Return a view for monitoring, which prefers a partial result to a late one.

        It waits ``timeout`` seconds for each response, but only once for a broker that is silent.
        It uses the brokers' addresses from the last metadata.
        """
        view = copy(self)
        view.timeout, view._deadline, view.silent = timeout, None, {}
        return view

    def remembering(self, refusals: Refusals) -> Client:
        """Return a view that does not provoke a refusal again, because brokers log each one."""
        view = copy(self)
        view.refusals = refusals
        return view

    def topic_ids(self, *, internal: bool = False) -> dict[str, str]:
        """Return the id of each topic, in the order of their names."""
        *_, topics = self.connections.metadata(None, False, self.left)
        return {
            name: topic_id
            for code, name, topic_id, is_internal, _ in sorted(topics)
            if not code and (internal or not is_internal)
        }

    def close(self) -> None:
        """Close the connections, also for all views."""
        if self._security:
            self._security.close()
        self.connections.close()
