"""Follows the metadata log of a shared cluster, to learn what a test has changed.

The log has the changes of every client, and reading its end costs the same however many topics and
groups earlier tests have left.
"""

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from pabal._base.real_time import is_true_by, monotonic
from pabal._client import requests
from pabal._protocol.data_files.batches import Batch, CorruptFileError, read_batches
from pabal._protocol.data_files.internal_records import type_name
from pabal._protocol.properties import CONFIG_RESOURCES
from pabal.cluster._history import decoded_records, metadata_files
from pabal.cluster._local_backend import LocalBackend

__all__ = ["Changes", "MetadataLog"]

_PATIENCE = 0.1  # Seconds in which the files may lag behind the high watermark.
_KINDS = {number: kind for kind, number in CONFIG_RESOURCES.items()}
_OTHER_SETTINGS = ("CLIENT_QUOTA", "USER_SCRAM_CREDENTIAL", "FEATURE_LEVEL", "ACCESS_CONTROL_ENTRY")


@dataclass
class Changes:
    """What has changed in a period. Topics are given by name, and exist unless they are deleted."""

    # The kind and name of each resource with a changed setting. The kind "cluster" stands for
    # quotas, users, features and ACLs.
    resources: set[tuple[str, str]] = field(default_factory=set)
    created: set[str] = field(default_factory=set)
    deleted: set[str] = field(default_factory=set)  # They may have been created again.
    # The number of partitions of each topic that has gained some.
    partitions: dict[str, int] = field(default_factory=dict)


class MetadataLog:
    """A reader of the active controller's copy of ``__cluster_metadata``.

    Attributes
    ----------
    changes : Changes
        Those that `read` has found since the owner last replaced this attribute.
    """

    def __init__(self, backend: LocalBackend) -> None:
        self.changes = Changes()
        self._backend = backend
        self._last: Batch | None = None  # The latest committed batch that has been read.
        self._topics: dict[str, str] = {}  # Their names, by id.

    def read(self) -> Changes:
        """Add the new records to `changes`, and return it.

        If the files cannot be read, as under a fake file system, all settings count as changed.
        """
        if not is_true_by(monotonic() + _PATIENCE, self._catch_up):
            self.changes.resources.add(("cluster", ""))
            for kind in ("group", "client-metrics"):
                names = requests.configs.names(self._backend.admin(), kind)
                self.changes.resources.update((kind, name) for name in names)
        return self.changes

    def _catch_up(self) -> bool:
        """Read on, and return whether that has reached the high watermark."""
        quorum = requests.quorum.describe(self._backend.admin())
        files = metadata_files(self._backend.broker(quorum.leader))
        # The broker may be writing the last batch, or replacing a segment with a snapshot.
        with suppress(CorruptFileError, OSError):
            for batch in _batches_after(self._last, files):
                for _, record in decoded_records(batch, "metadata"):
                    self._add(type_name("metadata", record.type), record.value or {})
                # A new leader may replace the batches above the high watermark.
                if batch.path.endswith(".log") and batch.last_offset < quorum.high_watermark:
                    self._last = batch
        ends = [int(path.stem[:20]) for path in files if path.suffix == ".checkpoint"]
        ends.append(self._last.last_offset + 1 if self._last else 0)
        return max(ends) >= quorum.high_watermark

    def _add(self, kind: str, record: dict[str, Any]) -> None:
        changes, topic = self.changes, self._topics.get(record.get("topicId", ""))
        if kind == "CONFIG_RECORD":
            changes.resources.add((_KINDS[record["resourceType"]], record["resourceName"]))
        elif kind.removeprefix("REMOVE_").startswith(_OTHER_SETTINGS):
            changes.resources.add(("cluster", ""))
        elif kind == "TOPIC_RECORD" and topic is None:
            self._topics[record["topicId"]] = record["name"]
            changes.created.add(record["name"])
        elif kind == "PARTITION_RECORD" and topic:
            changes.partitions[topic] = record["partitionId"] + 1
        elif kind == "REMOVE_TOPIC_RECORD" and topic:
            del self._topics[record["topicId"]]
            changes.deleted.add(topic)
            changes.created.discard(topic)
            changes.partitions.pop(topic, None)
            changes.resources.discard(("topic", topic))


def _batches_after(last: Batch | None, files: list[Path]) -> Iterator[Batch]:
    """Return the batches after one, or all if a snapshot or the loss of a disk has removed it."""
    for index, path in reversed(list(enumerate(files))):
        if last and path.suffix == ".log" and int(path.stem) <= last.base_offset:
            rest = _batches(files[index:], last.position if str(path) == last.path else 0)
            with suppress(CorruptFileError):  # Another file may have got that name.
                if any((one.base_offset, one.crc) == (last.base_offset, last.crc) for one in rest):
                    return rest
            break
    return _batches(files, 0)


def _batches(files: list[Path], first_position: int) -> Iterator[Batch]:
    for index, path in enumerate(files):
        yield from read_batches(path, start=0 if index else first_position)
