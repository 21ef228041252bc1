"""The clients that prepare and inspect a cluster for a program."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from functools import cached_property
from typing import Any, Self

from pabal._base.local_clusters import (
    Address,
    LocalCluster,
    OpenCluster,
    backend_of,
    located,
    open_clusters,
)
from pabal._client.client_config import SECURITY
from pabal.admin._internal_topics import clients
from pabal.errors import GroupIdNotFoundError
from pabal.streams.settings import checked_settings

type Servers = Address


class Clients(clients.Clients):
    """The clients of a program, which get its login, client id and time-outs.

    Attributes
    ----------
    given, settings : dict
        The settings as they were given, with the login of a `pabal.Cluster`; and all their values.
    """

    def __init__(self, servers: Servers, given: Mapping[str, Any]) -> None:
        checked_settings(given)
        addresses, self.given = located(servers, given)
        self._given_cluster = backend_of(servers)
        self.settings = checked_settings(self.given)
        shared = {name: self.given[name] for name in self.given.keys() & SECURITY.keys()}
        shared |= {name: self.settings[name] for name in ("client_id", "request_timeout_ms")}
        super().__init__(addresses, shared, self.settings["default_api_timeout_ms"] / 1000)

    @cached_property
    def cluster_id(self) -> str:
        """The id that the brokers report."""
        return self.admin.describe_cluster().cluster_id

    @cached_property
    def local_cluster(self) -> LocalCluster | None:
        """The cluster, if this process has started it."""
        wanted = self.cluster_id
        for cluster in open_clusters:
            with suppress(RuntimeError):  # A cluster may not know its id while it is down.
                if cluster.cluster_id == wanted:
                    return cluster
        return None

    @property
    def open_cluster(self) -> OpenCluster | None:
        """The cluster whose registry the program uses, and whose closing stops it."""
        return self._given_cluster or self.local_cluster

    def member_count(self, program_id: str) -> int:
        """Return the number of instances in a program's group."""
        try:
            return len(self.admin.describe_group(program_id).members)
        except GroupIdNotFoundError:
            return 0

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
