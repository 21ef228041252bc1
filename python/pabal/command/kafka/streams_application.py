"""What the two tools for Kafka Streams share: internal topics, and requests to a coordinator."""

from __future__ import annotations

import argparse
import re
from collections.abc import Mapping
from typing import Any

from pabal import _core, admin_requests
from pabal.command.connection import core_admin
from pabal.command.kafka.tool import admin_settings
from pabal.errors import CoordinatorNotAvailableError

__all__ = ["ask_coordinator", "is_internal"]

_INTERNAL_ENDING = re.compile(
    r"-(changelog|repartition|subscription-(registration|response)-topic"
    r"|KTABLE-FK-JOIN-SUBSCRIPTION-(REGISTRATION|RESPONSE)-\d+-topic)$"
)


def is_internal(topic: str, application: str) -> bool:
    """Whether a topic has a name that Kafka Streams gives to the application's internal topics.

    Examples
    --------
    >>> is_internal("shop-counts-changelog", "shop"), is_internal("shop-orders", "shop")
    (True, False)
    """
    return topic.startswith(f"{application}-") and bool(_INTERNAL_ENDING.search(topic))


def ask_coordinator(
    admin: _core.Admin,
    options: argparse.Namespace,
    coordinator: int,
    api: str,
    request: Mapping[str, Any],
) -> tuple[str, admin_requests.Message]:
    """Send a request to a group's coordinator; returns its address and its response."""
    servers, settings = admin_settings(options)
    limit = settings["default_api_timeout_ms"] / 1000
    _, _, brokers = admin.describe_cluster(timeout=limit)
    addresses = {broker: f"{host}:{port}" for broker, host, port, *_ in brokers}
    if coordinator not in addresses:
        raise CoordinatorNotAvailableError(f"the coordinator, broker {coordinator}, is down")
    protocol = "".join(re.findall(r"^\w+://", servers))
    with core_admin(protocol + addresses[coordinator], settings) as direct:
        return addresses[coordinator], admin_requests.send(direct, api, request, limit)
