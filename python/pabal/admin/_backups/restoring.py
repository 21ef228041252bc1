"""One run of a restore: chooses what to restore, and leads its topics through their steps."""

from bisect import bisect_left
from collections.abc import Collection
from dataclasses import replace
from datetime import datetime
from functools import partial

from pabal._base.arguments import INT64, timestamp
from pabal._client.requests import Client
from pabal._protocol.positions import bound
from pabal.admin._backups.lineage import cluster_id_of, is_same_cluster, origin_of
from pabal.admin._backups.loading import load
from pabal.admin._backups.manifest import Manifest
from pabal.admin._backups.reports import BackupError, Report, names_of, report_of
from pabal.admin._backups.repository import Repository
from pabal.admin._backups.selection import SCHEMAS, Selection
from pabal.admin._backups.target import Target
lazy from pabal.admin._backups.rewinding import rewind


def time_limit(given: object, name: str = "until") -> int | None:
    """Return an argument in milliseconds since 1970."""
    if given is None:
        return None
    if not isinstance(time := bound(given, name), datetime):
        raise ValueError(
            f'{name} must be a time such as "2026-11-21T10:00:00Z", or a duration before now such '
            f'as "2h", not {given!r}'
        )
    return timestamp(time)


def restore_into(
    client: Client,
    repository: Repository,
    selection: Selection,
    *,
    number: int | None = None,
    until: int | None = None,
    acls: bool | None = None,
) -> Report:
    """Restore a backup. If that fails, delete the topics that do not accept writes yet."""
    manifest = _chosen(repository, selection, number, until)
    cluster_id, client = cluster_id_of(client), client.unattended()
    is_same = is_same_cluster(manifest, cluster_id, origin_of(client))
    existing = client.topic_ids(internal=True)
    if SCHEMAS in existing.keys() & manifest.topics and not selection.names_topic(SCHEMAS):
        if existing[SCHEMAS] != manifest.topics[SCHEMAS].id:
            manifest.remarks.problems.append(
                f"the cluster keeps its own {SCHEMAS}, in which the schema ids of the restored "
                "records may mean other schemas"
            )
        manifest = _narrowed(manifest, selection, without=[SCHEMAS])
    target = Target(client, manifest, is_same)
    target.check(existing)
    try:
        target.create_topics()
        target.report_aborts(load(client, repository, manifest))
        target.add_groups()
        target.release_topics()
    except BaseException:
        target.delete_topics()
        raise
    # In their own cluster, or for other topics, the ACLs may have been revoked on purpose.
    is_whole = selection.has_all_topics and not selection.excludes
    if is_whole and target.is_new() if acls is None else acls:
        target.add_access()
    elif acls is None and (manifest.acls or manifest.quotas):
        manifest.remarks.notes.append(
            "ACLs and quotas are restored only with --acls or acls=True; to add them now, restore "
            "again with --acls --exclude '.*'"
        )
    return replace(report_of(manifest), is_restore=True)


def _chosen(
    repository: Repository, selection: Selection, number: int | None, until: int | None
) -> Manifest:
    numbers = repository.existing(number)
    index = 0  # The position of the first backup after `until`, unless `number` is given.
    if until is not None and number is None:
        index = bisect_left(numbers, until, key=partial(_latest_time, repository, numbers))
        number = numbers[min(index, len(numbers) - 1)]
    number = number or numbers[-1]
    manifest = _narrowed(repository.manifest(number), selection)
    if until is not None and until < manifest.time:
        earlier = _narrowed(repository.manifest(numbers[index - 1]), selection) if index else None
        manifest = rewind(repository, manifest, earlier, until)
    elif until is not None and until > manifest.time:
        manifest.remarks.notes.append(f"backup {number} ends before the time that was asked for")
    if unmatched := selection.unmatched(manifest.topics):
        others = repository.intact(reversed(numbers))
        other = next((each for each in others if not selection.unmatched(each.topics)), None)
        hint = f"; restore number {other.number}, the latest that has it" if other else ""
        raise BackupError(f"backup {number} has no topic {names_of(unmatched)}{hint}")
    if unmatched := selection.unmatched_groups(manifest.groups):
        raise BackupError(f"backup {number} has no group {names_of(unmatched)} in these topics")
    return manifest


def _latest_time(repository: Repository, numbers: list[int], number: int) -> int:
    """Return the time of a backup or, if its manifest is damaged, that of the next one."""
    intact = repository.intact(numbers[numbers.index(number) :])
    return next((manifest.time for manifest in intact), INT64)


def _narrowed(manifest: Manifest, selection: Selection, without: Collection[str] = ()) -> Manifest:
    topics = {
        name: topic
        for name, topic in manifest.topics.items()
        if selection.has_topic(name) and name not in without
    }
    groups = {}
    for name, group in manifest.groups.items():
        positions = [position for position in group.positions if position.topic in topics]
        is_wanted = positions if group.positions else selection.has_all_topics
        if is_wanted and selection.has_group(name):
            groups[name] = group._replace(positions=positions)
    return manifest._replace(topics=topics, groups=groups)
