"""Checks that a cluster's topics suit a program, and creates those that it lacks."""

from __future__ import annotations

import contextlib
from collections.abc import Mapping, Set

from pabal import _core
from pabal._base.guesses import nearest
from pabal._client.dead_letters import topics as letter_topics
from pabal.admin._admin import client_of
from pabal.admin._internal_topics import creation
from pabal.errors import (
    InvalidConfigError,
    TopicAuthorizationFailedError,
    UnknownTopicOrPartitionError,
)
from pabal.streams._building.changes import as_recomputed, continuation
from pabal.streams._building.upstream import sources_by_node
from pabal.streams._live import program_topic
from pabal.streams._live.clients import Clients
from pabal.streams._live.record_checks import (
    UnsuitableTopicError,
    check_hashes,
    check_positions,
    read_entries,
)

__all__ = ["UnsuitableTopicError"]

_WEEK_MS = 7 * 86_400_000  # Kafka's default retention.
# Saved state that is older than this may have missed deletions, and is rebuilt.
DELETE_RETENTION_MS = _WEEK_MS
# State grows, as the distinct values of a key do, and a record that is refused stops the program.
_INTERNAL_RECORD_BYTES = 64 << 20
_SEGMENT_BYTES = 128 << 20
_CONFIGS: Mapping[str, Mapping[str, object]] = {
    "changelog": {"cleanup.policy": "compact", "delete.retention.ms": DELETE_RETENTION_MS},
    # The program deletes the records that it has read.
    "repartition": {"cleanup.policy": "delete", "retention.ms": -1, "retention.bytes": -1},
}
_INTERNAL_CONFIG = {
    "max.message.bytes": _INTERNAL_RECORD_BYTES,
    "segment.bytes": _SEGMENT_BYTES,
    "message.timestamp.type": "CreateTime",
}


class Preparation:
    """What a cluster has and lacks for a plan. Only `create` changes the cluster.

    The stores that are ``recomputed`` count as empty.

    Attributes
    ----------
    layout : Layout
        The numbers of partitions with which the plan runs.
    changes : list of StateChange
        What happens to the state of earlier versions.
    missing : dict of str to int
        The topics to create, with their numbers of partitions.

    Raises
    ------
    UnsuitableTopicError
        If the plan cannot run on these topics.
    """

    def __init__(
        self, clients: Clients, plan: _core.Plan, recomputed: Set[str] = frozenset()
    ) -> None:
        self._clients = clients
        topics = plan.topics
        self._letters = None if plan.dead_letters is None else topics[plan.dead_letters].name
        existing = set(clients.admin.list_topics())
        for topic in topics:
            if topic.kind == "source" and topic.name not in existing:
                # The list also lacks the topics that the user may not describe.
                with contextlib.suppress(UnknownTopicOrPartitionError):
                    clients.admin.describe_topic(topic.name)
                raise _missing_source(plan.id, topic.name, existing)
        counts = {
            topic.name: len(clients.admin.describe_topic(topic.name).partitions)
            for topic in topics
            if topic.name in existing
        }
        self.program_topic = program_topic.ProgramTopic(clients, plan.id, existing)
        self._plan, changes, self._stores = continuation(
            [store for store in self.program_topic.stores if store.name not in recomputed],
            plan,
            lambda topic: read_entries(clients, topic) if topic in existing else (),
        )
        self.changes = as_recomputed(changes, recomputed)
        for store in plan.stores:
            if store.name in recomputed and store.changelog is not None:
                counts.pop(topics[store.changelog].name, None)
        try:
            self.layout = _core.lay_out(self._plan, counts)
        except ValueError as error:
            raise UnsuitableTopicError(str(error)) from None
        check_hashes(clients, plan, counts)
        check_positions(clients, plan, counts)

        needed = {self.program_topic.name: program_topic.PARTITIONS}
        needed |= zip((topic.name for topic in topics), self.layout.partitions, strict=True)
        if self._letters is not None:
            needed[self._letters] = 1
        self.missing = {name: count for name, count in needed.items() if name not in existing}

    def create(self) -> None:
        """Create the missing topics. Other instances may do the same at the same time."""
        clients, counts = self._clients, {}
        if self.missing:
            clients.admin.list_group_offsets(self._plan.id)  # Waits for a coordinator.
        self._prepare_internal(self.program_topic.name, program_topic.TOPIC_CONFIG)
        # First, so that a reset finds every topic.
        self.program_topic.add_plan(self._plan, self._stores)
        replicas = clients.settings["replication_factor"]
        for topic, count in zip(self._plan.topics, self.layout.partitions, strict=True):
            name, counts[topic.name] = topic.name, count
            if topic.kind in _CONFIGS:
                self._prepare_internal(name, {**_INTERNAL_CONFIG, **_CONFIGS[topic.kind]})
            elif name == self._letters:
                self._prepare_dead_letters(name, replicas)
            elif name in self.missing:
                clients.create_topic(name, count, replicas, self._sink_config(name))
            if name in self.missing.keys() - clients.created_topics:
                counts[name] = len(creation.describe(clients, name).partitions)
        self.layout = _core.lay_out(self._plan, counts)

    def _prepare_dead_letters(self, name: str, replicas: int | None) -> None:
        patient = client_of(self._clients.admin).patient(self._clients.timeout)
        try:
            letter_topics.prepare(patient, name, replicas=replicas)
        except (TopicAuthorizationFailedError, InvalidConfigError) as error:
            raise type(error)(
                f"{error}; with dead_letters=False, a failed record stops {self._plan.id}"
            ) from None

    def _prepare_internal(self, name: str, config: Mapping[str, object]) -> None:
        replicas = self._clients.settings["replication_factor"]
        if name not in self.missing:
            creation.check(self._clients, name, config, replicas)
        elif replicas is None:
            creation.create(self._clients, name, self.missing[name], config)
        else:
            self._clients.create_topic(name, self.missing[name], replicas, config)

    def _sink_config(self, name: str) -> Mapping[str, object]:
        """A topic that has only the updates of tables keeps the newest of each key for good."""
        index, nodes = [topic.name for topic in self._plan.topics].index(name), self._plan.nodes
        writers = [at for at, node in enumerate(nodes) if index in (node.topic, *node.topics)]
        if writers and all(nodes[at].shape.is_table for at in writers):
            return _CONFIGS["changelog"]
        # Results bear the event times of their sources, so they need as long a retention.
        feeding = sources_by_node(self._plan, only_awaited=True)
        retentions = [
            -1 if node.has_own_times else self._retention_ms(source)
            for node, sources in zip(nodes, feeding, strict=True)
            if node.kind == "source"
            for source in sources
            if not writers or any(source in feeding[at] for at in writers)
        ]
        longest = -1 if -1 in retentions else max(retentions, default=0)
        return {"retention.ms": longest} if longest == -1 or longest > _WEEK_MS else {}

    def _retention_ms(self, source: str) -> int:
        """Return how old its records may be: -1 for any age, and 0 for the brokers' default."""
        try:
            config = self._clients.admin.describe_configs("topic", source)
        except TopicAuthorizationFailedError:
            return 0
        if "delete" not in str(config["cleanup.policy"].value):
            return -1
        entry = config["retention.ms"]
        return int(entry.value or 0) if entry.source == "topic" else 0


def _missing_source(program_id: str, name: str, existing: set[str]) -> UnsuitableTopicError:
    near = nearest(name, existing, 0.8)
    hint = f"did you mean {near}?" if near else f"create it: pabal topic create {name}"
    return UnsuitableTopicError(
        f"{program_id} reads the topic {name}, which does not exist; {hint}"
    )
