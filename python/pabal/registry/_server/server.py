"""A running schema registry: its topic and its HTTP server."""

from __future__ import annotations

import secrets
from collections.abc import Iterable
from contextlib import ExitStack, closing
from typing import Any, Self

from pabal._base.arguments import Connected, TopicName, text, topic_name
from pabal._base.duration import Duration, seconds
from pabal._base.local_clusters import Address, backend_of, is_private, located
from pabal._client.client_security import logs_in
from pabal._http.server import HttpServer, is_loopback, lacks_login
from pabal._http.settings import of_server
from pabal.registry._server.catalog import LEVELS, Catalog
from pabal.registry._server.routes import routes
from pabal.registry._server.store import Store

__all__ = ["Registry"]


class Registry(Connected):
    """A schema registry, which serves in the background until it is closed.

    Any number of registries can share a topic, and each of them accepts writes.

    Parameters
    ----------
    bootstrap_servers : str, sequence of str or Cluster
        The cluster that stores the schemas. If it is a `pabal.Cluster` with logins, a registry on
        loopback needs no setting for its port: it is open if the cluster is temporary, and
        otherwise `url` contains a random password.
    host, port : str, int
        Where to listen; by default a free port on loopback.
    topic : str
        The topic with the schemas. It is created if it does not exist.
    compatibility : str
        The compatibility level that applies until one is set with ``PUT /config``.
    allowed_hosts : iterable of str
        The names that clients may use, besides ``host``, ``localhost`` and IP addresses. With
        a login or TLS, any name will do unless some are given.
    timeout : float or timedelta
        How long the start, and later each write, waits for the cluster.
    **settings
        Settings that all of pabal's clients take, such as ``security_protocol``; and the
        `pabal.settings.HttpSettings` that protect the port, such as ``http_token``.

    Examples
    --------
    >>> from pabal.registry_client import RegistryClient
    >>> with Registry(cluster.bootstrap_servers) as registry:
    ...     RegistryClient(registry.url).register("cups-value", "long").id
    1
    """

    def __init__(
        self,
        bootstrap_servers: Address = "localhost:9092",
        *,
        host: str = "127.0.0.1",
        port: int = 0,
        topic: TopicName = "_schemas",
        compatibility: str = "BACKWARD",
        allowed_hosts: Iterable[str] = (),
        timeout: Duration = 30.0,
        **settings: Any,
    ) -> None:
        level = text(compatibility, "compatibility").upper()
        if level not in LEVELS:
            raise ValueError(
                f"compatibility must be one of {', '.join(LEVELS)}, not {compatibility!r}"
            )
        limit = seconds(timeout, "timeout")
        names = [name for name in settings if name.startswith("http_")]
        protection = of_server({name: settings.pop(name) for name in names})
        servers, settings = located(bootstrap_servers, settings)
        uses_login = logs_in(servers, settings)
        self._login = ""
        cluster = backend_of(bootstrap_servers)
        if cluster and is_loopback(host) and lacks_login(protection, host, uses_login):
            if cluster.is_temporary:  # Tests reach it with other libraries.
                protection["http_open"] = True
            else:
                password = secrets.token_hex(16)
                protection |= {"http_username": "pabal", "http_password": password}
                self._login = f"pabal:{password}@"
        with ExitStack() as parts:
            store = Store(servers, topic_name(topic), Catalog(level), limit, settings)
            parts.enter_context(closing(store))
            server = HttpServer(
                routes(store),
                host=host,
                port=port,
                allowed_hosts=allowed_hosts,
                settings=protection,
                uses_cluster_login=uses_login,
                serves_private_cluster=is_private(servers),
                content_type="application/vnd.schemaregistry.v1+json",
            )
            self._url = parts.enter_context(server).url
            self._parts = parts.pop_all()
        self._is_closed = False

    @property
    def url(self) -> str:
        """The address for clients, such as ``http://127.0.0.1:8081``."""
        return self._url.replace("://", f"://{self._login}")

    @property
    def is_closed(self) -> bool:
        """Whether `close` was called."""
        return self._is_closed

    def close(self) -> None:
        """Answer the requests that are being served, and stop. The schemas stay in the topic."""
        self._is_closed = True
        self._parts.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __repr__(self) -> str:
        return f"<pabal.registry.Registry {self._url}>"
