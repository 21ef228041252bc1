"""The connection of a command to its cluster, and hints for names that do not exist there.

The modules for settings are slow to import, so a command without settings does without them.
"""

from __future__ import annotations

import os
from argparse import Namespace
from collections.abc import Iterator
from contextlib import closing, contextmanager
from typing import Any

from pabal._base.real_time import attempts, monotonic
from pabal._cli.parser import DEFAULT_ADDRESS, did_you_mean, settings_in
from pabal._client import requests
from pabal._client.requests import Client
from pabal.errors import (
    GroupIdNotFoundError,
    NotControllerError,
    PabalError,
    UnknownTopicOrPartitionError,
)
lazy from pabal._base.arguments import INT32, address_text
lazy from pabal._cli.client_properties import client_settings, properties_of, settings_of
lazy from pabal._client.client_config import ADMIN, SECURITY
lazy from pabal._client.client_security import with_defaults
lazy from pabal._protocol.descriptions import ClusterDescription
lazy from pabal.admin._admin import Admin

__all__ = [
    "active_controller",
    "address_of",
    "administrator",
    "command_properties",
    "connected",
    "connection_settings",
    "nearest_group",
    "nearest_topic",
    "open_client",
    "security_settings",
    "servers_of",
    "user_errors",
]


@contextmanager
def user_errors() -> Iterator[None]:
    """Within this, a wrong argument or setting becomes an error message of the command."""
    try:
        yield
    except (TypeError, ValueError) as error:
        raise PabalError(str(error)) from error


def servers_of(options: Namespace) -> str:
    """The addresses of the cluster that a command is for."""
    return str(
        options.bootstrap_server
        or _configured(options).get("bootstrap_servers")
        or os.environ.get("PABAL_BOOTSTRAP_SERVER")
        or DEFAULT_ADDRESS
    )


def connection_settings(options: Namespace) -> dict[str, Any]:
    """The settings of an admin client that a command was given. Clients add the environment's."""
    return {name: one for name, one in _configured(options).items() if name != "bootstrap_servers"}


def security_settings(options: Namespace) -> dict[str, Any]:
    """Those of them that are for TLS and SASL, which every client takes."""
    return {name: value for name, value in _configured(options).items() if name in SECURITY}


def command_properties(options: Namespace) -> dict[str, str]:
    """The properties of ``--command-config``. The file is read once: it may be a pipe."""
    if "command_properties" not in options:
        with user_errors():
            options.command_properties = properties_of(options.command_config)
    return dict(options.command_properties)


def _configured(options: Namespace) -> dict[str, Any]:
    """The settings of ``-X`` and ``--command-config``."""
    words = getattr(options, "client_config", ())
    if not words and options.command_config is None:
        return {}
    if "configured" not in options:
        with user_errors():
            given = client_settings(settings_in(words).items(), ADMIN)
            given = {name: given[name] for name in given.keys() & {*ADMIN, "bootstrap_servers"}}
            lines = [f"{name}={text}" for name, text in command_properties(options).items()]
            options.configured = with_defaults(given, settings_of(ADMIN, None, lines))
    return dict(options.configured)


@contextmanager
def administrator(options: Namespace) -> Iterator[Admin]:
    """An admin client of the cluster that a command is for, with the command's time limit."""
    settings = connection_settings(options)
    settings["default_api_timeout_ms"] = min(options.timeout * 1000, INT32)
    servers = active_controller(options, settings) or servers_of(options)
    with user_errors(), Admin(servers, **settings) as admin:
        yield admin


def active_controller(options: Namespace, settings: dict[str, Any]) -> str | None:
    """Its address, if the command has ``--bootstrap-controller``.

    Unlike brokers, the other controllers do not forward requests (KIP-919).
    """
    if (controllers := getattr(options, "bootstrap_controller", None)) is None:
        return None
    if options.bootstrap_server:
        raise PabalError("give either --bootstrap-server or --bootstrap-controller")
    deadline = monotonic() + settings["default_api_timeout_ms"] / 1000
    with open_client(controllers, settings) as admin:
        for left in attempts(deadline, 0.05, 1.0):
            quorum = requests.cluster.describe_controllers(admin.within(left))
            if any(node.id == quorum.controller for node in quorum.brokers):
                return address_of(quorum.controller, quorum, controllers)
    raise NotControllerError(
        f"{controllers} knows no active controller: more than half of the voters must be running"
    )


def address_of(node: int, cluster: ClusterDescription, servers: str) -> str:
    """The address of a node, with the security protocol that ``servers`` may start with."""
    protocol = "".join(servers.partition(",")[0].rpartition("://")[:2])
    for one in cluster.brokers:
        if one.id == node:
            return protocol + address_text(one.host, one.port)
    known = ", ".join(str(one.id) for one in cluster.brokers)
    raise PabalError(f"there is no node {node}: the nodes are {known}")


@contextmanager
def connected(options: Namespace) -> Iterator[Client]:
    """A bare client with the command's time limit, which is quicker to import than `Admin`."""
    with open_client(servers_of(options), connection_settings(options)) as admin:
        admin.timeout = options.timeout
        yield admin


def open_client(servers: str, given: dict[str, Any]) -> closing[Client]:
    """A client with these settings, for a ``with`` block."""
    variables = {name for name in os.environ if name.startswith("PABAL_")}
    is_plain = not given and "://" not in servers and variables <= {"PABAL_BOOTSTRAP_SERVER"}
    with user_errors():
        return closing(Client(servers) if is_plain else Client.configured(servers, given))


@contextmanager
def nearest_topic(admin: Client, name: str) -> Iterator[None]:
    """Within this, the error for an unknown topic suggests the nearest name."""
    try:
        yield
    except UnknownTopicOrPartitionError as error:
        hint = did_you_mean(name, admin.topic_ids())
        raise UnknownTopicOrPartitionError(f"there is no topic {name}{hint}") from error


@contextmanager
def nearest_group(admin: Client, name: str) -> Iterator[None]:
    """Within this, the error for an unknown group suggests the nearest name."""
    try:
        yield
    except GroupIdNotFoundError as error:
        hint = did_you_mean(name, (group.id for group in requests.groups.list_all(admin)))
        raise GroupIdNotFoundError(f"there is no group {name}{hint}") from error
