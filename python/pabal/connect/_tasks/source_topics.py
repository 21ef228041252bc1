"""The topics that a source's task writes: their creation, and its answers to `TableTopics`."""

import contextlib
import zlib
from collections.abc import Mapping, MutableSet, Sequence
from functools import cached_property
from typing import Literal

from pabal import errors
from pabal._client.settings import PartitionerName
from pabal._keys.followed import first_look
from pabal._keys.look import Look
from pabal.connect._config.error import ConfigError, TopicRefused
from pabal.connect._repair.new_keys import NewKeys
from pabal.connect._repair.snapshot_diff import Comparison
from pabal.connect._repair.table_topics import Origin, Replacement, SnapshotRequest, TableTopics
from pabal.connect._tasks.pipeline import Pipeline
from pabal.connect._tasks.task import Task
from pabal.connect._transforms import ConnectRecord

# A replacement finds deleted rows in the topic, which therefore has to keep each row's newest
# record. The odd number of milliseconds marks a topic that was compacted by this choice.
_LAG = str(7 * 86_400_000 + 1)
_COMPACTION = {
    "cleanup.policy": "compact,delete",  # Without `delete`, brokers refuse DeleteRecords.
    "retention.ms": "-1",
    "min.compaction.lag.ms": _LAG,
    "delete.retention.ms": _LAG,
}
_CLEANUP_SETTINGS = ("cleanup.policy", "retention.", "max.compaction.")


class LiveTopics(TableTopics):
    """The topics of one attempt. ``refused`` outlives it."""

    def __init__(self, task: Task, claims: MutableSet[str], refused: Mapping[str, str]) -> None:
        self.watched: dict[str, bool] = {}  # Whether the table has a key.
        self.repaired: set[str] = set()
        self.partitioners: dict[str, PartitionerName] = {}  # Where they are not the producer's.
        self.live: list[Comparison] = []  # They have to see the records that are sent.
        self.pipeline = Pipeline(task)
        self._task = task
        self._clients = task.storage.clients
        self._claims = claims
        self._new_keys = NewKeys(claims)
        self._refused = refused
        self._existing: set[str] = set()
        self._without_keys: set[str] = set()  # The topics that are known to take such records.

    @property
    def refused(self) -> Mapping[str, str]:
        return self._refused

    def free_name(self, topic: str) -> str:
        other = f"{topic[:240]}-{zlib.crc32(topic.encode()):08x}"
        if _folded(other) in self._names:
            return other
        return topic if self._names.setdefault(_folded(topic), topic) == topic else other

    @cached_property
    def _names(self) -> dict[str, str]:
        return {_folded(topic): topic for topic in self._clients.admin.list_topics()}

    def watch(self, topic: str, *, has_key: bool, is_repaired: bool = True) -> None:
        self.watched[topic] = has_key
        if is_repaired:
            self.repaired.add(topic)

    def is_empty(self, topic: str) -> bool:
        return not any(self._offsets(topic, "latest"))

    def look(self, topic: str) -> Look:
        # Transforms may change the topic and the key, and a converter spells keys itself.
        return first_look(self._clients, topic) if self.pipeline.is_empty else Look()

    def place_by(self, topic: str, partitioner: PartitionerName) -> None:
        self.partitioners[topic] = partitioner

    def is_whole(self, topic: str) -> bool:
        return not any(self._offsets(topic, "earliest"))

    def replacement(
        self, origin: Origin, *, is_live: bool, request: SnapshotRequest | None
    ) -> Replacement:
        is_partial = request is not None and request.keys is not None
        if origin in self._new_keys and self.is_empty(origin.topic):
            self._new_keys.discard(origin)  # The topic was deleted in the middle of a repair.
        if not (is_live or is_partial) and self.is_empty(origin.topic):
            return Replacement()
        topics = self._destinations(origin.topic)
        comparison = Comparison(self._task, self.pipeline, origin, topics, request, self._new_keys)
        if is_live:
            self.live.append(comparison)
        return comparison

    def requests(self) -> Sequence[SnapshotRequest]:
        return self._task.entry.snapshots

    def answer(self, request: SnapshotRequest, error: str | None) -> None:
        self._task.answer(request, error)

    def _destinations(self, topic: str) -> list[str]:
        """Return the topics that may have records of a table, also by transforms."""
        routed = [new for old, new in self._routes if old == topic]
        return [each for each in (topic, *routed) if self._clients.has_topic(each)]

    def _offsets(self, topic: str, at: Literal["earliest", "latest"]) -> list[int | None]:
        found = [self._clients.admin.list_offsets(each, at) for each in self._destinations(topic)]
        return [offset for by_partition in found for offset in by_partition.values()]

    @cached_property
    def _routes(self) -> set[tuple[str, str]]:
        claims = map(str.split, self._claims if self._task.definition.options.transforms else ())
        return {(words[1], words[2]) for words in claims if words[0] == "route"}

    def note_routes(self, topic: str, records: Sequence[ConnectRecord]) -> None:
        """Remember where the transforms send the records for a topic, before they are sent."""
        for record in records if topic in self.watched else ():
            if record.topic != topic and (topic, record.topic) not in self._routes:
                self._claims.add(f"route {topic} {record.topic}")
                self._routes.add((topic, record.topic))

    def note_changes(self, topic: str, records: Sequence[ConnectRecord]) -> None:
        """Show a table's changes to its comparison."""
        if self.live:
            self.live = [one for one in self.live if not one.is_closed]
            for comparison in self.live:
                if comparison.origin.topic == topic:
                    comparison.spare(records)

    def create(self, topic: str, config: Mapping[str, object]) -> None:
        """Create a topic unless it exists. One that transforms route to may mix tables."""
        if topic in self._existing:
            return
        options = self._task.definition.options
        given = options.topic_settings or {}
        is_free = not any(name.startswith(_CLEANUP_SETTINGS) for name in given)
        is_compacted = is_free and topic in self.repaired and self.watched[topic]
        compaction = _COMPACTION if is_compacted else {}
        try:
            if not self._clients.has_topic(topic):
                self._clients.create_topic(
                    topic,
                    options.topic_partitions,
                    options.topic_replicas,
                    {**compaction, **config, **given},
                    chosen=given,
                )
        except errors.InvalidTopicError as error:
            raise TopicRefused(f"cannot create topic {topic!r}: {error}") from None
        except (errors.InvalidConfigError, errors.InvalidPartitionsError) as error:
            raise ConfigError(f"cannot create topic {topic!r}: {error}") from None
        self._existing.add(topic)

    def allow_missing_keys(self, topic: str) -> None:
        """End the compaction that was chosen while a table had a key."""
        if topic in self._without_keys:
            return
        admin = self._clients.admin
        with contextlib.suppress(errors.TopicAuthorizationFailedError):
            config = admin.describe_configs("topic", topic)
            if "compact" in str(config["cleanup.policy"].value):
                if str(config["min.compaction.lag.ms"].value) != _LAG:
                    raise TopicRefused(
                        f"topic {topic} is compacted, but the records have no key: "
                        "set its cleanup.policy to delete, and restart the connector"
                    )
                admin.alter_configs("topic", topic, dict.fromkeys(_COMPACTION))
        self._without_keys.add(topic)


def _folded(topic: str) -> str:
    return topic.replace(".", "_")
