"""Deletes old backups, unless they may be the last good copy."""

from pabal.admin._backups.manifest import Manifest
from pabal.admin._backups.reports import BackupError, names_of
from pabal.admin._backups.repository import Repository
from pabal.admin._backups.selection import SCHEMAS


def prune(
    repository: Repository, deleted: list[int], kept: list[int], *, dry_run: bool, force: bool
) -> None:
    """Delete backups, and then all chunks that neither the kept ones nor a run can need."""
    stored = repository.object_names()
    if missing := repository.manifest(kept[-1]).objects().keys() - stored:
        raise BackupError(
            f"nothing is pruned, because the latest backup lacks {repository.path}/data/"
            f"{min(missing)}: back up again first"
        )
    used: set[str] = set()
    kept_topics: set[str] = set()
    for manifest in repository.intact(kept):
        used.update(manifest.objects())
        kept_topics.update(_written_topics(manifest))
    if not force:
        _check_succession(repository, deleted, kept_topics)
        _check_contents(repository, deleted, kept)
    if not dry_run:
        repository.delete(deleted, stored - used, kept[-1])


def _written_topics(manifest: Manifest) -> dict[str, str]:
    """Return the name by id of each topic that ever had a record.

    The topic of schemas is part of every selection, so it does not tell two selections apart.
    """
    topics = {
        topic.id: name
        for name, topic in manifest.topics.items()
        if any(log.end for log in topic.partitions)
    }
    return {key: name for key, name in topics.items() if name != SCHEMAS} or topics


def _check_succession(repository: Repository, deleted: list[int], later_topics: set[str]) -> None:
    for manifest in repository.intact(reversed(deleted)):
        if (topics := _written_topics(manifest)) and later_topics.isdisjoint(topics):
            raise BackupError(
                f"nothing is pruned, because no later backup has any topic of backup "
                f"{manifest.number} ({names_of(topics.values())}): if these were given up on "
                "purpose, prune with --force (force=True)"
            )
        later_topics.update(topics)


def _check_contents(repository: Repository, deleted: list[int], kept: list[int]) -> None:
    """Find a kept backup that has no more damage than any of the deleted ones.

    What it shares with all of them need not be read, so this usually reads the data of one run.
    """
    shared: set[str] | None = None
    for manifest in repository.intact(deleted):
        shared = set(manifest.objects()) if shared is None else shared & manifest.objects().keys()
    if shared is None:
        return
    checked = dict.fromkeys(shared, "")
    for manifest in repository.intact(kept):
        if not repository.faults(manifest, checked):
            return
    raise BackupError(
        "nothing is pruned, because all backups that would stay are damaged: "
        f"{max(checked.values())}. Make a backup with --full or full=True first"
    )
