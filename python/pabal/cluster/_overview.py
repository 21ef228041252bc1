"""A cluster as notebooks show it."""

from __future__ import annotations

import html

from pabal._base.arguments import address_text
from pabal._base.display import html_table
from pabal._client import requests
from pabal._protocol.partitions import TopicDescription
from pabal.cluster._backend import Backend
from pabal.cluster._local_backend import LocalBackend
from pabal.errors import PabalError


def overview_html(backend: LocalBackend) -> str:
    """Return a table of the brokers, and one of the partitions."""
    brokers = backend.brokers
    controller, topics = _summary(backend)
    has_racks = any(broker.rack for broker in brokers)
    shown = html_table(
        "pabal cluster",
        ("broker", "address", *("rack",) * has_racks, "state", "controller"),
        [
            (
                one.id,
                one.address,
                *(one.rack or "",) * has_racks,
                one._state(),
                "active" if one.id == controller else "",
            )
            for one in brokers
        ],
    )
    partitions = [
        (topic.name, one.index, one.leader, _listed(one.replicas), _listed(one.isr))
        for topic in topics
        for one in topic.partitions
    ]
    if partitions:
        columns = ("topic", "partition", "leader", "replicas", "in sync")
        shown += html_table("", columns, partitions)
    return shown


def connected_html(backend: Backend) -> str:
    """Return tables of the brokers and topics. A real cluster may have too many partitions."""
    try:
        admin = backend.admin().within(3.0)
        brokers = requests.cluster.describe(admin).brokers
        topics = [topic for topic in requests.topics.describe_all(admin) if not topic.internal]
    except (PabalError, RuntimeError) as error:
        return html.escape(f"{backend.bootstrap_servers}: {error}")
    rows = [(node.id, address_text(node.host, node.port), node.rack or "") for node in brokers]
    shown = html_table("connected cluster", ("broker", "address", "rack"), rows)
    sizes = [(topic.name, len(topic.partitions)) for topic in topics]
    return shown + html_table("", ("topic", "partitions"), sizes)


def _listed(ids: tuple[int, ...]) -> str:
    return ", ".join(map(str, ids))


def _summary(backend: LocalBackend) -> tuple[int, list[TopicDescription]]:
    """The active controller and the topics, as far as brokers answer within a second."""
    if backend.is_closed or not any(broker.is_running for broker in backend.brokers):
        return -1, []
    try:
        topics = requests.topics.describe_all(backend.admin().within(1.0))
    except (PabalError, RuntimeError):
        return -1, []
    return backend.quorum.leader(1.0), [topic for topic in topics if not topic.internal]
