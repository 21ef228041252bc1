"""The manifest, which describes one backup in full, and its stored form.

The names of these fields are the data format. No name of an object is stored: it follows from
numbers and a checked id, so a manifest cannot point outside of its path. A field with a default may
be absent, and the releases before it ignore it.
"""

import json
import re
from collections.abc import Iterator
from types import UnionType
from typing import Any, NamedTuple, get_args, get_origin

from pabal import _core
from pabal._base.arguments import INT64, topic_name
from pabal._protocol.partitions import TopicPartition
from pabal.errors import InvalidTopicError

FORMAT = 1
_OF_BROKERS = ("__consumer_offsets", "__share_group_state", "__transaction_state")
_TOPIC_ID = re.compile(r"[A-Za-z0-9_-]{22}")


class Chunk(NamedTuple):
    """An object with the batches that were fetched from ``start`` up to ``end``."""

    backup: int  # The number of the backup that has stored it.
    start: int
    end: int
    size_bytes: int
    checksum: int
    record_count: int
    max_timestamp: int
    has_gaps: bool
    has_transactions: bool
    last_batch: int  # The checksum of its last batch, with offset and leader epoch.


class SavedLog(NamedTuple):
    """A partition. ``undone`` has the offsets of the markers that a restore turns into aborts."""

    start: int
    end: int
    chunks: list[Chunk]
    undone: list[int]
    merged_bytes: int = 0  # The size of the earlier chunks that this backup has stored again.


class SavedTopic(NamedTuple):
    """A topic. ``defaults`` has the settings that it took from its brokers."""

    id: str
    replication_factor: int
    leader_epoch: int
    settings: dict[str, str]
    defaults: dict[str, str]
    partitions: list[SavedLog]


class Jobs(NamedTuple):
    """Neighbouring jobs of a queue that are in the same state (KIP-932)."""

    first: int
    last: int
    state: int
    tries: int
    retry_at: int


class Position(NamedTuple):
    """A group's committed offset, or a queue's start offset with the jobs after it."""

    topic: str
    partition: int
    offset: int
    leader_epoch: int
    metadata: str
    jobs: list[Jobs]

    @property
    def topic_partition(self) -> TopicPartition:
        """The partition that the offset belongs to."""
        return TopicPartition(self.topic, self.partition)

    def within(self, end: int) -> Position:
        """Return this position for a log that ends at ``end``."""
        if self.offset > end:
            return self._replace(offset=end, leader_epoch=-1, jobs=[])
        jobs = [run._replace(last=min(run.last, end - 1)) for run in self.jobs if run.first < end]
        return self._replace(jobs=jobs)

    def not_before(self, start: int) -> Position:
        """Return this position for a log that begins at ``start``."""
        if self.offset >= start:
            return self
        jobs = [run._replace(first=max(run.first, start)) for run in self.jobs if run.last >= start]
        return self._replace(offset=start, leader_epoch=-1, jobs=jobs)


class SavedGroup(NamedTuple):
    """A group or a queue."""

    is_queue: bool
    settings: dict[str, str]
    defaults: dict[str, str]
    positions: list[Position]


class SavedQuota(NamedTuple):
    """The limits of a user, a client or an address."""

    entity: dict[str, str | None]
    limits: dict[str, float]


class Remarks(NamedTuple):
    """The texts of a report."""

    problems: list[str]
    notes: list[str]


class Origin(NamedTuple):
    """Random ids that no restore copies: those of the brokers' topics and the voters' disks."""

    internal_topics: list[str]
    directories: list[str]


class Manifest(NamedTuple):
    """A backup. ``time`` is in milliseconds since 1970."""

    number: int
    time: int
    cluster_id: str
    topics: dict[str, SavedTopic]
    groups: dict[str, SavedGroup]
    acls: list[dict[str, str]]
    quotas: list[SavedQuota]
    remarks: Remarks
    origin: Origin = Origin([], [])
    since: int | None = None  # The time before which records were left out.

    def logs(self) -> Iterator[tuple[TopicPartition, SavedLog]]:
        """Yield each partition with its log."""
        for name, topic in self.topics.items():
            for index, log in enumerate(topic.partitions):
                yield TopicPartition(name, index), log

    def largest_chunk_bytes(self, partition: TopicPartition) -> int:
        """Return the memory that it takes to read a log chunk by chunk."""
        chunks = self.topics[partition.topic].partitions[partition.partition].chunks
        return max((chunk.size_bytes for chunk in chunks), default=0)

    def objects(self) -> dict[str, Chunk]:
        """Return all chunks by the names of their objects."""
        return {
            object_name(self.topics[name].id, index, chunk): chunk
            for (name, index), log in self.logs()
            for chunk in log.chunks
        }


class NewerFormatError(ValueError):
    """A later release has written the manifest."""


def object_name(topic_id: str, index: int, chunk: Chunk) -> str:
    """Return the name of a chunk's object."""
    offsets = f"{chunk.start}-{chunk.end}"
    return f"{chunk.backup:08d}.{topic_id}.{index}.{offsets}.{chunk.checksum:08x}.log"


def encoded(manifest: Manifest) -> bytes:
    """Return a manifest as JSON, with its format and checksum."""
    body = _plain(manifest)
    return json.dumps({"format": FORMAT, "checksum": _checksum(body), "backup": body}).encode()


def decoded(content: bytes) -> Manifest:
    """Return a checked manifest, or raise a `ValueError`."""
    try:
        document = json.loads(content)
        if document["format"] > FORMAT:
            raise NewerFormatError(
                f"has format {document['format']}, but this pabal reads up to format {FORMAT}"
            )
        if (document["format"], document["checksum"]) != (FORMAT, _checksum(document["backup"])):
            raise ValueError("its checksum is wrong")
        manifest: Manifest = _typed(Manifest, document["backup"])
        _check(manifest)
    except json.JSONDecodeError:
        raise ValueError("it is not JSON") from None
    except InvalidTopicError as error:
        raise ValueError(str(error)) from None
    except LookupError, TypeError, RecursionError:
        raise ValueError("it does not have the fields of a manifest") from None
    return manifest


def _checksum(body: object) -> int:
    return _core.crc32c(json.dumps(body, sort_keys=True).encode())


def _plain(value: Any) -> Any:
    if hasattr(value, "_asdict"):
        value = value._asdict()
    if isinstance(value, dict):
        return {name: _plain(field) for name, field in value.items()}
    return [*map(_plain, value)] if isinstance(value, list) else value


def _typed(kind: Any, value: Any) -> Any:
    if type(value) is kind and (kind is not int or abs(value) <= INT64):
        return value
    origin, arguments = get_origin(kind), get_args(kind)
    if origin is UnionType and type(value) in arguments:
        return value
    if origin is list and isinstance(value, list):
        return [_typed(arguments[0], item) for item in value]
    if origin is dict and isinstance(value, dict):
        return {name: _typed(arguments[1], item) for name, item in value.items()}
    if hasattr(kind, "_fields"):
        fields = kind.__annotations__
        return kind(**{name: _typed(fields[name], value[name]) for name in fields if name in value})
    raise TypeError(kind)


def _check(manifest: Manifest) -> None:
    for name, topic in manifest.topics.items():
        if topic_name(name) in _OF_BROKERS:
            raise ValueError(f"topic {name} belongs to the brokers")
        if not _TOPIC_ID.fullmatch(topic.id):
            raise ValueError(f"topic {name} has an invalid id")
    logs = dict(manifest.logs())
    for (name, index), log in logs.items():
        starts = [*(chunk.start for chunk in log.chunks), log.end]
        ends = [chunk.end for chunk in log.chunks]
        if starts[1:] != ends or not 0 <= starts[0] <= log.start <= log.end:
            raise ValueError(f"the objects of {name}-{index} do not cover its offsets")
    for name, group in manifest.groups.items():
        if any(
            position.topic_partition not in logs or position.offset < 0
            for position in group.positions
        ):
            raise ValueError(f"group {name!r} has an offset outside of the backup")
