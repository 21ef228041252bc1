"""The cluster that a backup is restored into: its topics, groups and ACLs."""

from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from functools import partial

from pabal import errors
from pabal._base.notices import warn
from pabal._base.real_time import since_1970
from pabal._client import requests
from pabal._client.requests import Client, configs, group_offsets, transactions
from pabal._client.requests.configs import RESTORE_LINK
from pabal._client.requests.kafka_nodes import why_mixed_given
from pabal._client.requests.results import Message
from pabal._protocol.partitions import TopicPartition
from pabal.admin._backups.manifest import Manifest, Position, SavedGroup, SavedTopic
from pabal.admin._backups.reports import BackupError, names_of
lazy from pabal._client.requests import security
lazy from pabal._protocol.acls import Acl

_LINK, _STATE, _MIN_IN_SYNC = "pabal.link", "pabal.link.state", "min.insync.replicas"
_SINCE = "pabal.link.since"
_ACLS_AT_ONCE = 5000  # The controller takes twice as many.
_FINISHED = (2, 4)  # The states of jobs that are acknowledged or archived.
_JOB_FIELDS = ("firstOffset", "lastOffset", "deliveryState", "deliveryCount", "retryAt")


class Target:
    """Adds what a manifest describes, and nothing else. Its remarks get what could not be added."""

    def __init__(self, client: Client, manifest: Manifest, is_same: bool | None) -> None:
        self._client = client
        self._is_same = is_same  # Whether the backup is of this cluster, if that is known.
        self._manifest = manifest
        self._problems, self._notes = manifest.remarks
        self._created: list[str] = []
        self._brokers = requests.cluster.describe_registered(client).brokers

    def is_new(self) -> bool:
        """Return whether this is another cluster. In doubt, one without ACLs and quotas is."""
        if self._is_same is not None:
            return not self._is_same
        with suppress(errors.SecurityDisabledError):
            if requests.security.describe_acls(self._client, None):
                return False
        return not requests.security.describe_quotas(self._client, None)

    def check(self, existing: Collection[str]) -> None:
        """Raise an error unless the restore can begin without changing anything that exists."""
        # A broker that is down may mistake a deleted topic's log for that of the restored topic.
        if down := [str(broker.id) for broker in self._brokers if broker.is_fenced]:
            raise BackupError(f"broker {names_of(down)} is down: start or unregister it first")
        ids = [str(broker.id) for broker in self._brokers]
        statuses = configs.values(self._client, "broker", ids, [configs.LINK_STATUS]).all()
        if not any(statuses.values()):
            raise BackupError("only pabal's brokers can restore records with their offsets")
        if refusal := why_mixed_given(self._client, "a restore", statuses):
            raise BackupError(refusal)
        if taken := self._manifest.topics.keys() & existing:
            found = configs.values(self._client, "topic", taken, [_LINK, _STATE]).found
            restoring = {_LINK: RESTORE_LINK, _STATE: "paused"}
            if unfinished := [name for name in found if found[name] == restoring]:
                raise BackupError(
                    f"another restore has not finished {names_of(unfinished)}: if it was killed, "
                    "delete these topics and restore again"
                )
            raise BackupError(
                f"the cluster already has {names_of(taken)}, and a restore overwrites nothing: "
                "delete or exclude these topics, and stop the clients that would create them"
            )
        listed = requests.groups.list_all(self._client)
        active = {group.id for group in listed if group.state not in ("Empty", "Dead")}
        if busy := active & self._manifest.groups.keys():
            raise BackupError(
                f"the offsets of groups with members cannot be restored: stop {names_of(busy)}, or "
                "choose other groups"
            )
        if transactions.STATE_TOPIC in existing:
            self._check_transactions()
        self._await("drop the deleted topics", self._has_no_old_logs)

    def _check_transactions(self) -> None:
        """Refuse if an open transaction wrote to a deleted topic: it would commit only in part."""
        listed = transactions.list_all(self._client, transactions.OPEN_STATES)
        for name, described in transactions.describe_each(self._client, listed).all().items():
            if (
                written := {topic for topic, _ in described.partitions}
                & self._manifest.topics.keys()
            ):
                raise BackupError(
                    f"the open transaction of {name} has written {names_of(written)}: abort it"
                )

    def report_aborts(self, partitions: Collection[TopicPartition]) -> None:
        """Name the partitions whose transactions had not committed at the time of the backup."""
        text = f"the transactions that were open in {names_of(partitions)} are aborted"
        if partitions and self._is_same is not False:
            self._problems.append(f"{text}, but may since have committed in other topics")
        elif partitions:
            self._notes.append(text)

    def _has_no_old_logs(self, client: Client) -> bool:
        return not any(
            name in self._manifest.topics
            for directories in requests.replicas.log_dirs(client).values()
            for directory in directories
            for name, _ in directory.replicas
        )

    def _await(self, what: str, is_done: Callable[[Client], bool]) -> None:
        client = self._client.within()
        if not any(is_done(client) for _ in client.attempts()):
            raise BackupError(f"the brokers did not {what} within {client.timeout:g} s")

    def create_topics(self) -> None:
        """Create the topics under their old ids. Only the restore can write them."""
        if not (topics := self._manifest.topics):
            return
        default_replicas, defaults = requests.topics.defaults(self._client, next(iter(topics)))
        for name, topic in topics.items():
            replicas = min(max(topic.replication_factor, default_replicas), len(self._brokers))
            settings = _settings_of(topic, defaults)
            if int(settings.get(_MIN_IN_SYNC, 1)) > replicas:
                settings[_MIN_IN_SYNC] = str(replicas)
            create = partial(self._create, name, topic, replicas)
            self._with_valid(settings, create, f"topic {name}")
            self._created.append(name)
        count = len(self._brokers)
        if any(topic.replication_factor > count for topic in topics.values()):
            self._notes.append(
                f"replicas and {_MIN_IN_SYNC} are limited to {count}, one per broker"
            )

    def _create(
        self,
        name: str,
        topic: SavedTopic,
        replicas: int,
        settings: Mapping[str, str],
        *,
        validate_only: bool = False,
    ) -> None:
        config = {
            **settings,
            _LINK: RESTORE_LINK,
            _STATE: "paused",
            _SINCE: str(int(since_1970() * 1000)),
            "pabal.link.source.id": topic.id,
            "pabal.link.source.epoch": str(topic.leader_epoch),
        }
        count, create = len(topic.partitions), requests.topics.create
        try:
            create(self._client, name, count, replicas, config, validate_only=validate_only)
        except errors.TopicAlreadyExistsError:
            # If a response was lost, the repeated request finds this run's own topic.
            requests.topics.await_creation(self._client.within(), name)
            found = configs.values(self._client, "topic", [name], [_SINCE]).one()
            if found.get(_SINCE) != config[_SINCE]:
                raise
        except errors.ClusterAuthorizationFailedError as error:
            raise type(error)("a restore needs ALTER on the cluster") from None

    def _with_valid(self, settings: dict[str, str], apply: Callable[..., None], what: str) -> None:
        """Apply settings. One that this cluster refuses must not keep the others out."""
        with suppress(errors.InvalidConfigError):
            apply(settings)
            return
        valid: dict[str, str] = {}
        for name, value in settings.items():
            try:
                apply({**valid, name: value}, validate_only=True)
                valid[name] = value
            except errors.InvalidConfigError as error:
                self._notes.append(f"{name}={value} of {what} is not restored: {error}")
        apply(valid)

    def delete_topics(self) -> None:
        """Delete the topics that this run has created."""
        try:
            while self._created:
                with suppress(errors.UnknownTopicOrPartitionError):  # After a lost response.
                    requests.topics.delete(self._client, self._created[-1])
                self._created.pop()
        except errors.KafkaError as error:
            warn(f"delete the unfinished topics {names_of(self._created)} yourself: {error}")

    def release_topics(self) -> None:
        """Let clients write the topics, and wait until the running brokers know that."""
        change = {_STATE: None, _SINCE: str(int(since_1970() * 1000))}
        last = self._created[:1]
        while self._created:  # A topic that may have accepted a write is never deleted again.
            configs.alter(self._client, "topic", self._created.pop(), change)

        def is_known(client: Client) -> bool:
            return not any(
                any(configs.values(client, "topic", last, [_STATE], broker=broker).found.values())
                for broker in requests.cluster.running_brokers(client)
            )

        self._await("learn that the restore has finished", is_known)

    def add_groups(self) -> None:
        """Give the groups their offsets, and their settings unless they have some."""
        groups = self._manifest.groups
        ends = {partition: log.end for partition, log in self._manifest.logs()}
        configured = [name for name, group in groups.items() if group.settings or group.defaults]
        for name, found in configs.describe_each(self._client, "group", configured).all().items():
            present = {key: entry.value for key, entry in found.items()}
            settings = _settings_of(groups[name], present)
            if not any(entry.source == "group" for entry in found.values()):
                alter = partial(configs.alter, self._client, "group", name)
                self._with_valid(settings, alter, f"group {name}")
            elif settings.items() - present.items():
                self._notes.append(f"group {name} keeps its settings, which differ from the backup")
        for name, group in groups.items():
            saved = {position.topic_partition: position for position in group.positions}
            positions = {at: position.within(ends[at]) for at, position in saved.items()}
            try:
                (self._add_queue if group.is_queue else self._add_offsets)(name, positions)
            except (
                errors.NonEmptyGroupError,
                errors.GroupIdNotFoundError,
                errors.OffsetMetadataTooLargeError,
            ) as error:
                self._problems.append(f"the offsets of group {name} are not restored: {error}")

    def _add_offsets(self, name: str, positions: Mapping[TopicPartition, Position]) -> None:
        offsets = {
            at: group_offsets.GroupOffset(saved.offset, saved.leader_epoch, metadata=saved.metadata)
            for at, saved in positions.items()
        }
        group_offsets.commit(self._client, name, offsets)

    def _add_queue(self, name: str, positions: Mapping[TopicPartition, Position]) -> None:
        starts = {partition: position.offset for partition, position in positions.items()}
        group_offsets.set_starts(self._client, name, starts)
        states = {at: _state_of(position) for at, position in positions.items() if position.jobs}
        ids = {at.topic: self._manifest.topics[at.topic].id for at in states}
        requests.shares.write_states(self._client, name, states, ids)

    def add_access(self) -> None:
        """Add the missing quotas, and last the ACLs, which may lock this user out."""
        acls, quotas = self._manifest.acls, self._manifest.quotas
        if not acls and not quotas:
            return
        try:
            limited = [quota.entity for quota in security.describe_quotas(self._client, None)]
            for entity, limits in quotas:
                if entity not in limited:
                    security.alter_quotas(self._client, entity, limits, validate_only=False)
        except (errors.KafkaError, ValueError) as error:
            self._problems.append(f"not all quotas are restored: {error}")
        try:
            # No grant takes effect before the denials that limit it.
            rules = sorted((Acl(**each) for each in acls), key=lambda acl: acl.permission != "deny")
            for first in range(0, len(rules), _ACLS_AT_ONCE):
                security.create_acls(self._client, rules[first : first + _ACLS_AT_ONCE])
        except errors.SecurityDisabledError:
            self._notes.append("the ACLs are not restored, because the cluster has no authorizer")
        except (errors.KafkaError, TypeError, ValueError) as error:
            self._problems.append(f"not all ACLs are restored: {error}")


def _settings_of(
    saved: SavedTopic | SavedGroup, defaults: Mapping[str, str | None]
) -> dict[str, str]:
    """Return the saved settings, with the old cluster's defaults where this one has others."""
    old = saved.defaults.items()
    return {
        name: value for name, value in old if defaults.get(name, value) != value
    } | saved.settings


def _state_of(position: Position) -> Message:
    finished = sum(run.last + 1 - run.first for run in position.jobs if run.state in _FINISHED)
    return {
        "startOffset": position.offset,
        "deliveryCompleteCount": finished,
        "stateBatches": [dict(zip(_JOB_FIELDS, run, strict=True)) for run in position.jobs],
    }
