"""The columns that sources announce, so that a program can read the topic of an empty table."""

import contextlib
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Literal

from pabal import errors
from pabal._rows.json_values import from_json, to_json
from pabal.admin._internal_topics import creation
from pabal.admin._internal_topics.clients import Clients
from pabal.admin._internal_topics.table import Table, Values, latest_values

__all__ = ["TOPIC", "Announcement", "Collation", "read", "withdraw", "write"]

TOPIC = "_pabal_columns"  # Compacted. The key is the name of a topic.

# How a database compares a column's texts, unless by their bytes. With "sorting" only their order
# differs; with "loose", texts with different bytes may be equal too; with "padded", those that
# differ in trailing spaces.
Collation = Literal["sorting", "loose", "padded"]


@dataclass(frozen=True)
class Announcement:
    """What a source will write to a topic."""

    columns: Mapping[str, str]  # The names of their types.
    key: Sequence[str]
    format: str = "json"  # Or "debezium", or the name of a converter.
    collations: Mapping[str, Collation] = field(default_factory=dict[str, Collation])


def write(clients: Clients, announcements: Mapping[str, Announcement]) -> None:
    """Store the announcements for some topics."""
    if not clients.has_topic(TOPIC):
        creation.create(clients, TOPIC, 1, {"cleanup.policy": "compact", "segment.bytes": 4 << 20})
    _send(clients, {topic: to_json(one) for topic, one in announcements.items()})


def withdraw(clients: Clients, topics: Iterable[str]) -> None:
    """Delete the announcements for some topics, if there are any."""
    if clients.has_topic(TOPIC):
        _send(clients, dict.fromkeys(topics))


def _send(clients: Clients, values: Mapping[str, str | None]) -> None:
    with clients.producer(max_block_ms=clients.timeout * 1000) as producer:
        sent = [producer.send(TOPIC, value, key=topic) for topic, value in values.items()]
        for future in sent:
            future.result(clients.timeout)


def read(clients: Clients, topic: str) -> Announcement | None:
    """Return the announcement for a topic, if there is one that the user may read."""
    empty: Values = {}
    with (
        contextlib.suppress(errors.UnknownTopicOrPartitionError),
        contextlib.suppress(errors.TopicAuthorizationFailedError),
        contextlib.closing(Table(clients, TOPIC, empty, latest_values)) as table,
    ):
        if value := table.read(clients.timeout).get(topic.encode()):
            fields = from_json(value, f"the record for {topic} in {TOPIC}")
            collations = fields.get("collations", {})  # Earlier versions stored none.
            return Announcement(fields["columns"], fields["key"], fields["format"], collations)
    return None
