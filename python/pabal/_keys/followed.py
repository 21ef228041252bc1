"""Lets a new file source or program spell its keys as those of its topic are spelled.

Such a writer has to replace and delete its own records later, whatever others write meanwhile. So
it looks at the topic once, and stores a spelling that is not its own.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import asdict, replace
from typing import Any

from pabal._client.settings import PartitionerName
from pabal._keys.placement import explain
from pabal._keys.spelling import Spelling, spelling_in
from pabal._protocol.records import Record
from pabal.admin._internal_topics.clients import Clients
from pabal.errors import TopicAuthorizationFailedError, UnknownTopicOrPartitionError

_SAMPLE_COUNT = 200
_SMALL_FETCHES = {"max_partition_fetch_bytes": 1 << 16, "fetch_max_wait_ms": 10}
_KINDS: dict[str, type] = {"integer": int, "text": str}


def topic_spelling(clients: Clients, topic: str, names: Sequence[str]) -> Spelling | None:
    """Return the spelling of a topic's newest keys, if they have one, and these fields."""
    try:
        found = spelling_in(_newest(clients, topic))
    except UnknownTopicOrPartitionError, TopicAuthorizationFailedError:
        return None  # A writer need not be allowed to read.
    if found is None or not found.fits(names):
        return None
    return replace(found, names=found.names or tuple(names))


def topic_partitioner(clients: Clients, topic: str) -> PartitionerName | None:
    """Return the partitioner that has clearly placed a topic's newest keys, unless it is Java's."""
    try:
        count = len(clients.admin.describe_topic(topic).partitions)
        records = _newest(clients, topic) if count > 1 else []
    except UnknownTopicOrPartitionError, TopicAuthorizationFailedError:
        return None
    match explain(sorted({(one.key, one.partition) for one in records if one.key}), count):
        case [(name, found)], True if name != "java" and found == count:
            return name
    return None


def _newest(clients: Clients, topic: str) -> list[Record]:
    """Return the last records of each partition."""
    starts, ends = (clients.admin.list_offsets(topic, at) for at in ("earliest", "latest"))
    logs = {at: log for at in ends if (log := range(starts[at] or 0, ends[at] or 0))}
    if not logs:
        return []
    count = max(_SAMPLE_COUNT // len(logs), 4)  # Some offsets are the markers of transactions.
    # An open transaction would hold the read up.
    with clients.consumer(isolation_level="read_uncommitted", **_SMALL_FETCHES) as consumer:
        ranges = {at: log[-count:] for at, log in logs.items()}
        return list(consumer.read(ranges, timeout=clients.timeout))


def stored_spelling(spelling: Spelling) -> dict[str, Any]:
    """Return a spelling as it is stored in JSON."""
    names = {kind: name for name, kind in _KINDS.items()}
    return asdict(spelling) | {
        "names": list(spelling.names),
        "kinds": [kind and names.get(kind) for kind in spelling.kinds],
        "around": list(spelling.around),
    }


def restored_spelling(stored: Mapping[str, Any]) -> Spelling:
    """Reverse `stored_spelling`."""
    before, after = stored["around"]
    names, kinds = tuple(stored["names"]), tuple(map(_KINDS.get, stored["kinds"]))
    return Spelling(
        stored["form"], names, kinds, stored["is_spaced"], (before, after), stored["size_bytes"]
    )
