"""Lists what security adds: metrics, environment variables, choices of settings, parts of ACLs."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import suppress
from typing import Any
from unittest import mock

import pabal
from pabal import acls, settings
from pabal.command.cli import main
from surface.exposition import metrics_in

QUOTAS = {
    "connection_creation_rate": {"ip": "192.0.2.7"},
    "consumer_byte_rate": {"client-id": "till"},
    "controller_mutation_rate": {"user": "alice"},
    "producer_byte_rate": {"user": "alice", "client-id": "till"},
    "request_percentage": {"user": "alice"},
}


def security_lines(cluster: pabal.Cluster) -> Iterator[str]:
    """Yields all promises of security, except for exported names and names of settings."""
    for field, words in acls.WORDS.items():
        yield from (f"argument pabal.AclFilter {field} accepts {word}" for word in words)
    yield from (f"argument pabal.Cluster.allow operations accepts {role}" for role in acls.ROLES)
    for client in ("Admin", "Consumer", "Producer", "Queue"):
        for name, setting in settings.table_of(getattr(settings, f"{client}Settings")).items():
            yield from (f"setting {client} {name} accepts {one!r}" for one in setting.choices)
    with cluster.admin() as admin:
        for name, entity in QUOTAS.items():
            admin.alter_quotas(entity, {name: 1000})
        for quota in admin.describe_quotas():
            yield from (f"setting quota {name}" for name in quota.limits)
    yield from _variables(cluster)
    yield from _metrics()


def _variables(cluster: pabal.Cluster) -> Iterator[str]:
    """Yields the environment variables that a client and a command read."""
    names: set[str] = set()

    class Environment(dict[str, str]):
        def get(self, name: str, default: Any = None) -> Any:
            names.add(name)
            return super().get(name, default)

    servers = cluster.bootstrap_servers
    with mock.patch.object(os, "environ", Environment(PABAL_BOOTSTRAP_SERVER=servers)):
        pabal.Admin(servers).close()
        with mock.patch("sys.stdout"):
            main(["topic", "list", "--json"])
    yield from (f"variable {name}" for name in names if name.startswith("PABAL_"))


def _metrics() -> Iterator[str]:
    """Yields the metrics of a broker after a login, a refusal and an exceeded quota."""
    with pabal.Cluster(security=pabal.Security(users=["alice"])) as cluster:
        cluster.allow("alice", "produce", topic="orders")
        cluster.set_quota("alice", producer_byte_rate=10_000)
        with cluster.admin(user="alice") as admin, suppress(pabal.errors.PabalError):
            admin.create_topic("salaries")
        with cluster.producer(user="alice") as producer:
            producer.send("orders", bytes(112_000)).result(30)
        yield from metrics_in(cluster.broker(0).metrics())
