"""One run of a backup: copies the logs, cuts them, adds the settings, and stores the manifest."""

import math
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import asdict
from itertools import count

from pabal import errors
from pabal._base.arguments import LOG_START
from pabal._base.real_time import attempts, monotonic
from pabal._client import requests
from pabal._client.requests import Client
from pabal._client.requests.configs import RESTORE_LINK
from pabal._client.requests.results import time_of
from pabal._protocol.descriptions import ConfigEntry
from pabal._protocol.partitions import TopicPartition
from pabal.admin._backups.cut import Cut, take_cut
from pabal.admin._backups.fallback import fill_in
from pabal.admin._backups.groups import Progress
from pabal.admin._backups.hidden import unseen
from pabal.admin._backups.lineage import check_successor, cluster_id_of, origin_of
from pabal.admin._backups.log_copies import LogCopies, LogCopy
from pabal.admin._backups.manifest import (
    Manifest,
    Remarks,
    SavedGroup,
    SavedLog,
    SavedQuota,
    SavedTopic,
)
from pabal.admin._backups.reports import BackupError, Report, names_of, report_of
from pabal.admin._backups.repository import Repository
from pabal.admin._backups.selection import SCHEMAS, Selection
from pabal.admin._backups.source import Changed, Narrowed, Offsets, Source

Settings = Mapping[str, ConfigEntry]

_LEAST_ATTEMPTS = 5
_PASSING = (Changed, errors.UnknownTopicOrPartitionError, errors.BrokerNotAvailableError)
# These decide what a log holds and when a job is given up, so even their defaults are saved.
_DECISIVE = (
    *("cleanup.policy", "compression.type", "delete.retention.ms", "max.", "message.timestamp."),
    *("min.cleanable.", "min.compaction.", "retention.", "segment.ms"),
    *("share.delivery.count.limit", "share.record.lock.duration.ms"),
)
# These name brokers or other clusters.
_OF_THIS_CLUSTER = ("pabal.link", "leader.replication.", "follower.replication.")


def save(
    client: Client,
    repository: Repository,
    selection: Selection,
    *,
    since: int | None,
    full: bool,
    force: bool,
) -> Report:
    """Add a backup. If another run finishes first, this one adds the next."""
    source = Source(client, selection)
    cluster_id = cluster_id_of(client)
    for _ in range(_LEAST_ATTEMPTS):
        numbers = repository.numbers()
        number, previous = max(numbers, default=0) + 1, next(repository.intact(numbers[::-1]), None)
        origin = origin_of(source.client)
        manifest = Manifest(number, 0, cluster_id, {}, {}, [], [], Remarks([], []), origin, since)
        if previous and not force:
            check_successor(repository.path, previous, manifest, source.client)
        with repository.transfers() as uploads:
            copies = LogCopies(source, repository, uploads, number, None if full else previous)
            manifest = _add_contents(manifest, source, copies)
        if source.unreadable:
            fill_in(repository, manifest, source.unreadable)
        if since is not None:
            _note_start(manifest, since)
        _add_access(manifest, source, previous)
        if (previous.number if previous else 0) != number - 1:
            manifest.remarks.notes.append(f"the manifest of backup {number - 1} is damaged")
        if previous:
            manifest.remarks.notes.extend(_losses(previous, manifest))
        if repository.commit(manifest):
            return report_of(manifest)
    raise BackupError(f"other runs keep adding backups to {repository.path}: try again later")


def _add_contents(manifest: Manifest, source: Source, copies: LogCopies) -> Manifest:
    """Each attempt keeps what the earlier ones have copied, and so is shorter."""
    deadline, failures, since = math.inf, count(1), manifest.since
    for _ in attempts(math.inf, 0.005, 0.1):
        try:
            source.refresh()
            unmatched = source.selection.unmatched(source.selected)
            if unmatched and not any(map(source.selection.names_topic, source.selected)):
                raise BackupError(
                    f"no topic of the cluster matches {names_of(unmatched)}, of those that this "
                    "user may see"
                )
            if source.selection.excludes and not source.selected:
                raise BackupError("all topics that this user may see are excluded")
            settings = _topic_settings(source)
            copies.follow_metadata(_starts(source, settings, since))
            copies.catch_up(_tombstone_seconds(settings))
            source.refresh()
            copies.follow_metadata(_starts(source, settings, since))
            cut = take_cut(source, copies)
            copies.finish(cut.ends)
            settings = _topic_settings(source)
            break
        except Narrowed:
            continue
        except _PASSING as change:
            deadline = min(deadline, monotonic() + source.client.timeout)
            if next(failures) >= _LEAST_ATTEMPTS and monotonic() > deadline:
                raise BackupError(
                    f"no consistent backup was possible: {change}; try again with a longer timeout"
                ) from None
    problems, notes = manifest.remarks
    problems += cut.progress.problems
    problems += [f"no topic of the cluster matches {pattern}" for pattern in unmatched]
    for name, own in settings.items():
        manifest.topics[name] = _saved_topic(source, name, own, copies, cut)
    if hidden := [name for name, own in settings.items() if not own]:
        problems.append(
            "the settings of these topics are not saved, which needs DescribeConfigs on them: "
            + names_of(hidden)
        )
    if linked := [name for name, own in settings.items() if _is_copy(own)]:
        notes.append(f"transactions may be cut where a link has copied them: {names_of(linked)}")
    _add_groups(manifest, source, cut.progress)
    if unmatched := source.selection.unmatched_groups(manifest.groups):
        problems.append(f"no group of these topics matches {names_of(unmatched)}")
    return manifest._replace(time=cut.time)


def _starts(source: Source, settings: Mapping[str, Settings], since: int | None) -> Offsets:
    """Return where each copy begins. A table needs its old records too."""
    starts = source.offsets(source.partitions(source.selected), LOG_START)
    if since is not None:
        names = [name for name, own in settings.items() if name != SCHEMAS and not _is_table(own)]
        recent = source.offsets_since(source.partitions(names), since)
        starts |= {at: max(starts[at], offset) for at, offset in recent.items()}
    return starts


def _note_start(manifest: Manifest, since: int) -> None:
    """Raise the groups' offsets to the log start offsets, or they would skip all saved records."""
    for group in manifest.groups.values():
        for index, position in enumerate(group.positions):
            log = manifest.topics[position.topic].partitions[position.partition]
            group.positions[index] = position.not_before(log.start)
    manifest.remarks.notes.append(
        f"records before {time_of(max(since, 0)):%Y-%m-%dT%H:%M:%SZ} are left out, except in "
        "compacted topics"
    )


def _topic_settings(source: Source) -> Mapping[str, Settings]:
    """Return no settings for a topic where this user may not see them."""
    described = requests.configs.describe_each(source.client, "topic", source.selected)
    visible = described.all(errors.TopicAuthorizationFailedError)
    found = {name: visible.get(name, {}) for name in source.selected}
    links = {name: own["pabal.link"].value for name, own in found.items() if _is_copy(own)}
    if unfinished := [name for name, link in links.items() if link == RESTORE_LINK]:
        raise BackupError(
            f"a restore has not finished {names_of(unfinished)}: wait for it, or if it was killed, "
            "delete these topics and restore again"
        )
    return found


def _tombstone_seconds(settings: Mapping[str, Settings]) -> dict[str, float]:
    """A topic with unknown settings may be compacted, and drop its tombstones at once."""
    return {
        name: int(own["delete.retention.ms"].value or 0) / 1000 if own else 0
        for name, own in settings.items()
        if not own or _is_table(own)
    }


def _is_table(settings: Settings) -> bool:
    return bool(settings) and "compact" in (settings["cleanup.policy"].value or "")


def _is_copy(settings: Settings) -> bool:
    state = settings.get("pabal.link.state")
    return state is not None and state.value in ("copying", "paused")


def _split(settings: Settings, kind: str) -> tuple[dict[str, str], dict[str, str]]:
    """Return the settings of a topic or group itself, and its decisive defaults."""
    own, defaults = {}, {}
    for name, entry in sorted(settings.items()):
        if entry.value is None or name.startswith(_OF_THIS_CLUSTER):
            continue
        if entry.source == kind:
            own[name] = entry.value
        elif name.startswith(_DECISIVE):
            defaults[name] = entry.value
    return own, defaults


def _saved_topic(
    source: Source, name: str, settings: Settings, copies: LogCopies, cut: Cut
) -> SavedTopic:
    topic, logs = source.topics[name], []
    for state in topic.partitions:
        partition = TopicPartition(name, state.index)
        log = copies.logs.get(partition) or LogCopy(topic.id, [])  # It may be unreadable.
        undone = sorted(offset for offset in cut.undone.get(partition, ()) if offset < log.end)
        logs.append(SavedLog(log.start, log.end, log.chunks, undone, log.merged_bytes))
    replicas = min(len(state.replicas) for state in topic.partitions)
    epoch = max(state.leader_epoch for state in topic.partitions)
    own, defaults = _split(settings, "topic")
    if name == SCHEMAS and not settings:
        own["cleanup.policy"] = "compact"  # A registry refuses any other policy.
    return SavedTopic(topic.id, replicas, epoch, own, defaults, logs)


def _add_groups(manifest: Manifest, source: Source, progress: Progress) -> None:
    names, settings = set(progress.positions), {}
    if source.selection.has_all_topics:
        idle = _readable(manifest, "the settings of unused groups", _group_names, source)
        names.update(filter(source.selection.has_group, [*idle, *progress.queues]))
    with suppress(errors.UnsupportedVersionError):
        described = requests.configs.describe_each(source.client, "group", names)
        settings = described.all(errors.GroupAuthorizationFailedError)
        if described.errors:
            manifest.remarks.notes.append(
                "the settings of these groups are not saved, which needs DescribeConfigs on them: "
                + names_of(described.errors)
            )
    for name in sorted(names):
        own, defaults = _split(settings.get(name, {}), "group")
        positions = sorted(progress.positions.get(name, {}).values())
        if positions or own:
            is_queue = name in progress.queues
            manifest.groups[name] = SavedGroup(
                is_queue, own, defaults if is_queue else {}, positions
            )


def _group_names(client: Client) -> list[str]:
    return requests.configs.names(client, "group")


def _add_access(manifest: Manifest, source: Source, previous: Manifest | None) -> None:
    """Add ACLs and quotas, and name what no backup has."""
    security = requests.security

    def read[T](what: str, request: Callable[[Client, None], Iterable[T]]) -> list[T]:
        return _readable(manifest, what, lambda client: request(client, None), source)

    manifest.acls.extend(map(asdict, read("ACLs", security.describe_acls)))
    for quota in read("quotas", security.describe_quotas):
        manifest.quotas.append(SavedQuota(quota.entity, quota.limits))
    if security.may_hide(source.client):
        manifest.remarks.notes.append("only the topics and groups that this user may see are saved")
        if source.selection.has_all_topics:
            manifest.remarks.problems.extend(unseen(source, previous))
    tokens = read("delegation tokens", security.describe_tokens)
    changed = _readable(manifest, "the settings of brokers", _broker_settings, source)
    for what, names in (
        ("the passwords of these users", read("users", security.describe_users)),
        ("the delegation tokens of these users", {token.owner for token in tokens}),
        ("these settings of the brokers", set(changed)),
    ):
        if names:
            manifest.remarks.notes.append(f"{what} are not saved: {names_of(names)}")


def _broker_settings(client: Client) -> Iterator[str]:
    """Yield the names of those that were set while the cluster ran. They include its links."""
    brokers = [*map(str, requests.cluster.running_brokers(client))]
    once = client.without_retries(client.left / 2)
    each = requests.configs.describe_each(once, "broker", brokers).found.values()
    for settings in (requests.configs.describe(client, "broker", "", synonyms=False), *each):
        for name, entry in settings.items():
            # The controller itself sets the default of min.insync.replicas (KIP-966).
            if entry.source in ("broker", "brokers") and name != "min.insync.replicas":
                yield name


def _readable[T](
    manifest: Manifest, what: str, request: Callable[[Client], Iterable[T]], source: Source
) -> list[T]:
    """Return nothing if the cluster lacks the feature, and also note if the user lacks a right."""
    try:
        return [*request(source.client)]
    except errors.ClusterAuthorizationFailedError as error:
        manifest.remarks.notes.append(f"{what} are not saved: {error}")
    except (
        errors.SecurityDisabledError,
        errors.UnsupportedVersionError,
        errors.DelegationTokenAuthDisabledError,
        errors.DelegationTokenRequestNotAllowedError,
    ):
        pass
    return []


def _losses(previous: Manifest, manifest: Manifest) -> Iterator[str]:
    ids = {topic.id for topic in manifest.topics.values()}
    if gone := {name for name, topic in previous.topics.items() if topic.id not in ids}:
        yield (
            f"backup {previous.number} is the last with these topics, which were deleted or left "
            f"out since: {names_of(gone)}"
        )
    ends = {at: log.end for at, log in previous.logs() if at.topic not in gone}
    logs = {at: log for at, log in manifest.logs() if at in ends}
    if skipped := [
        at for at, log in logs.items() if manifest.since is None and log.start > ends[at]
    ]:
        yield f"records were deleted before any backup had them, in {names_of(skipped)}"
    if shorter := [at for at, log in logs.items() if log.end < ends[at]]:
        yield f"these logs end earlier than in backup {previous.number}: {names_of(shorter)}"
