"""The partition in which a Streams program describes its commits, within their transactions.

A link copies records at once, but the offsets of groups only now and then. So after a fail-over,
this partition has the positions that belong to the results. Its values are JSON objects:

- ``topics``: the names of the topics that are ``read`` and ``written``.
- ``read/TOPIC/PARTITION``: ``topic_id``, ``offset``, ``leader_epoch`` and ``metadata``, as they are
  committed for the group.
- ``written/TOPIC/PARTITION``: ``topic_id``, and the ``offset`` after the commit's last result. With
  ``is_first``, the program's results begin there instead.

Commits write the last two (cpp/application/commit_log.cc), and a start writes the rest.
"""

import json
import re
from collections.abc import Collection, Iterator
from dataclasses import dataclass, field
from typing import Any

from pabal._base.arguments import LOG_END
from pabal._client import requests
from pabal._client.requests import Client
from pabal._client.requests.group_offsets import GroupOffset, GroupOffsets
from pabal._protocol.partitions import TopicPartition
from pabal.errors import PabalError
lazy from pabal._client.consuming.consumer import Consumer

__all__ = [
    "CHECKPOINT",
    "LISTED",
    "SUFFIX",
    "CommitLog",
    "first_ends",
    "is_program_key",
    "kind_of",
    "partition_of",
    "topics_entry",
]

Entry = tuple[str, dict[str, Any]]

SUFFIX = "-program"
# What a program commits with its offsets. Earlier versions of pabal wrote only the last two.
CHECKPOINT = re.compile(r"^pabal\.streams;|^[0-9a-f]{8}:-?\d+:\d+;| changelog:")

# The keys of the first partition, or what they begin with, and the members that their values have.
LISTED = {
    "store/": {"definition", "fields"},
    "topic/": {"kind"},
    "instance/": {"url"},
    "caller/": {"url"},
    "output/": {"is_own", "stale_before"},
    "claim/": {"at"},
    "rows/": {"topic_id", "type", "key"},
    "spelling/": {"form", "names", "kinds", "is_spaced", "around", "size_bytes"},
    "partitioner/": {"name"},
    "failure": {"error"},
    "format": {"number"},
    "version": {"results", "sources"},
    "joins": {"by_key"},
}
_LOGGED = ("topics", "read/", "written/")
# In committed metadata, the ends of changelogs follow this. A fail-over may have cut them.
_CHANGELOG_ENDS = " changelog:"


def partition_of(program: str) -> TopicPartition:
    """Return the partition of a program's commit log."""
    return TopicPartition(program + SUFFIX, 1)


def is_program_key(key: bytes | None) -> bool:
    """Return whether a key is one of those in either partition of a program's topic."""
    return kind_of((key or b"").decode(errors="replace")) in (*LISTED, *_LOGGED)


def kind_of(key: str) -> str:
    """Return a key up to and with its first slash."""
    return "".join(key.partition("/")[:2])


def topics_entry(read: Collection[str], written: Collection[str]) -> Entry:
    """Return the key and the value that name a program's topics."""
    return "topics", {"read": sorted(read), "written": sorted(written)}


def first_ends(client: Client, topics: Collection[str]) -> Iterator[Entry]:
    """Yield the keys and values which say that a program's results follow the present records."""
    described = requests.topics.describe_each(client, topics).all()
    partitions = [
        TopicPartition(name, index)
        for name, topic in described.items()
        for index in range(len(topic.partitions))
    ]
    for (name, index), end in requests.offsets.at(client, partitions, LOG_END).all().items():
        value = {"topic_id": described[name].id, "offset": end, "is_first": True}
        yield f"written/{name}/{index}", value


@dataclass
class CommitLog:
    """What a cluster has of a program's commits. Topics that it lacks have no offsets here."""

    program: str
    read: list[str] = field(default_factory=list[str])
    written: list[str] = field(default_factory=list[str])
    positions: GroupOffsets = field(default_factory=GroupOffsets)
    ends: dict[TopicPartition, int] = field(default_factory=dict[TopicPartition, int])

    @classmethod
    def load(cls, client: Client, consumer: Consumer, program: str, end: int) -> CommitLog:
        """Read the partition up to ``end``, with a consumer of committed records."""
        log, ids = cls(program), client.topic_ids()
        ranges = {partition_of(program): range(end)}
        for record in consumer.read(ranges, timeout=client.left):
            try:
                log._replay(record.key.decode(), json.loads(record.value), ids)
            except AttributeError, LookupError, TypeError, ValueError:
                raise PabalError(
                    f"the record at offset {record.offset} of {record.topic} describes no commit"
                ) from None
        return log

    def _replay(self, key: str, value: dict[str, Any], ids: dict[str, str]) -> None:
        if key == "topics":
            self.read, self.written = value["read"], value["written"]
            return
        kind, topic, index = key.split("/")
        at, offset = TopicPartition(topic, int(index)), int(value["offset"])
        if ids.get(topic) != value["topic_id"]:
            return
        if kind == "read":
            checkpoint = value["metadata"].partition(_CHANGELOG_ENDS)[0]
            self.positions[at] = GroupOffset(offset, value["leader_epoch"], metadata=checkpoint)
        elif kind == "written":
            # Threads reach this partition in another order than those of their results.
            self.ends[at] = max(offset, 0 if value.get("is_first") else self.ends.get(at, 0))

    def kept_positions(self, client: Client) -> GroupOffsets:
        """Return the positions, each at most where the records end that the program has read."""
        ends = requests.offsets.at(client, self.positions, LOG_END).all()
        epochs = {at: one.leader_epoch for at, one in self.positions.items()}
        known = {at: epoch for at, epoch in epochs.items() if epoch >= 0}
        for at, (_, end) in requests.epochs.ends(client, known).items():
            ends[at] = ends[at] if end < 0 else min(end, ends[at])
        return {
            at: one if one.offset <= ends[at] else one._replace(offset=ends[at], leader_epoch=-1)
            for at, one in self.positions.items()
        }

    def unset_positions(self, client: Client) -> GroupOffsets:
        """Return the `kept_positions` that the group lacks, unless its offsets were reset."""
        stored = requests.group_offsets.committed(client, self.program)
        return {
            at: one
            for at, one in self.kept_positions(client).items()
            if at not in stored or (stored[at].metadata and stored[at].offset != one.offset)
        }
