"""The settings of the users' topics that an instance has to follow."""

import hashlib
import re

from pabal import _core
from pabal._base.arguments import LOG_START
from pabal._base.real_time import since_1970
from pabal._client import requests
from pabal._protocol.partitions import TopicPartition
from pabal.admin._admin import client_of
from pabal.admin._internal_topics import creation
from pabal.errors import TopicAuthorizationFailedError
from pabal.streams._live.clients import Clients

_BATCH_OVERHEAD_BYTES = 128  # A batch's header, and the fields of one record.
_SAMPLED_BYTES = 1 << 20
_SETTINGS = ("cleanup.policy", "delete.retention.ms", "max.message.bytes", "pabal.link.epoch")
# In a task's checkpoint: the wall time at which it last read a record. See stages/source.cc.
_READ_AT = re.compile(r"[0-9a-f]{8}:-?\d+:(\d+);")


def record_limits(clients: Clients, plan: _core.Plan) -> dict[int, int]:
    """Return the largest record of each written topic that takes less than the program writes.

    With compression, only the broker knows the size of a record.
    """
    if clients.settings["compression_type"] != "none":
        return {}
    written = {plan.dead_letters, *(node.late_topic for node in plan.nodes)}
    written |= {t for node in plan.nodes if node.kind == "sink" for t in (node.topic, *node.topics)}
    limits = {
        index: max(int(size) - _BATCH_OVERHEAD_BYTES, 1)
        for index, topic in enumerate(plan.topics)
        if index in written and (size := _config(clients, topic.name).get("max.message.bytes"))
    }
    return {
        key: size for key, size in limits.items() if size < clients.settings["max_request_size"]
    }


def tombstone_retentions(clients: Clients, plan: _core.Plan) -> dict[int, int]:
    """Return for how many milliseconds the compacted topics of tables keep a deletion."""
    tables = {i: _config(clients, one.name) for i, one in enumerate(plan.topics) if one.is_table}
    return {
        index: int(config["delete.retention.ms"])
        for index, config in tables.items()
        if "compact" in config.get("cleanup.policy", "")
    }


def history(clients: Clients, plan: _core.Plan) -> str:
    """Return a name for the fail-overs of the topics that saved state comes from, if any."""
    names = sorted(one.name for one in plan.topics if one.is_table or one.kind == "changelog")
    epochs = {one: at for one in names if (at := _config(clients, one).get("pabal.link.epoch"))}
    # The logs also show them in a copy, and to a user who may not see the settings.
    client = client_of(clients.admin)
    partitions = [
        TopicPartition(name, index)
        for name in names
        for index in range(len(creation.describe(clients, name).partitions))
    ]
    found = requests.epochs.fail_overs(client, dict.fromkeys(partitions, 0)) if names else {}
    found = {at: own for at, own in found.items() if own}
    starts = requests.offsets.at(client, found, LOG_START).all() if found else {}
    # After a drill, a fail-over may have the same epoch. The log start moves, and says nothing.
    leaps = {
        at: [(epoch, offset if offset > starts[at] else 0) for epoch, offset in own]
        for at, own in found.items()
    }
    if not epochs and not leaps:
        return ""
    return hashlib.sha256(repr((clients.cluster_id, epochs, leaps)).encode()).hexdigest()


def missed_deletions(clients: Clients, plan: _core.Plan) -> set[str]:
    """Return the topics of tables in which compaction may have removed unread tombstones."""
    retentions = {plan.topics[i].name: ms for i, ms in tombstone_retentions(clients, plan).items()}
    missed: set[str] = set()
    if not retentions:
        return missed
    offsets = clients.admin.list_group_offsets(plan.id)
    with clients.consumer(group_id=plan.id, isolation_level="read_uncommitted") as consumer:
        for at in (one for one in offsets if one.topic in retentions):
            if (committed := consumer.committed(at)) is None:
                continue
            read_at = _READ_AT.search(committed.metadata or "")
            away_ms = since_1970() * 1000 - (int(read_at[1]) / 1000 if read_at else 0)
            if away_ms < retentions[at.topic]:
                continue
            log = range(consumer.beginning_offsets(at)[at] + 1, consumer.end_offsets(at)[at])
            if committed.offset in log and _has_gap(clients, at, committed.offset):
                missed.add(at.topic)
    return missed


def _has_gap(clients: Clients, at: TopicPartition, offset: int) -> bool:
    """A consumer could not tell the markers of transactions from records that are gone."""
    batches = requests.batches.fetch(client_of(clients.admin), at, offset, _SAMPLED_BYTES)
    found = [one.offset for batch in batches for one in batch.records() if one.offset >= offset]
    return bool(batches) and len(found) <= batches[-1].last_offset - offset


def _config(clients: Clients, topic: str) -> dict[str, str]:
    """Return the `_SETTINGS` of a topic, or none if the user may not see them."""
    client = client_of(clients.admin)
    try:
        return requests.configs.values(client, "topic", [topic], _SETTINGS).one()
    except TopicAuthorizationFailedError:
        return {}
