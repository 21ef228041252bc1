"""Joins the backups before and after a time, so that nothing is lost that the earlier one has.

What was deleted or changed between them may be the very mistake that the restore is to undo.
"""

from __future__ import annotations

from pabal.backups.batch_runs import Run
from pabal.backups.manifest import Manifest, SavedLog, object_name
from pabal.backups.reports import names_of
from pabal.backups.repository import Repository
from pabal.descriptions import TopicPartition


def join(repository: Repository, later: Manifest, earlier: Manifest) -> dict[TopicPartition, int]:
    """Change the later manifest, and return where the logs of the earlier one end."""
    (problems, notes), outdated, shortened = later.remarks, [], []
    for name, old in earlier.topics.items():
        topic = later.topics.get(name)
        if not topic or topic.id != old.id or len(topic.partitions) < len(old.partitions):
            later.topics[name] = old
            outdated.append(name)
            continue
        differing = (old.defaults | old.settings).items() ^ (
            topic.defaults | topic.settings
        ).items()
        if changed := names_of({setting for setting, _ in differing}):
            notes.append(
                f"topic {name} has these settings as in backup {earlier.number}: {changed}"
            )
        epoch = max(old.leader_epoch, topic.leader_epoch)
        later.topics[name] = old._replace(leader_epoch=epoch, partitions=topic.partitions)
        for index, before in enumerate(old.partitions):
            log = _continued(repository, topic.id, index, before, topic.partitions[index])
            topic.partitions[index] = log or before
            if log is None:
                outdated.append(f"{name}-{index}")
            elif log.start > before.start:
                shortened.append(f"{name}-{index}")
    if outdated:
        problems.append(
            f"these logs end as in backup {earlier.number}, which cuts their later transactions, "
            f"because backup {later.number} does not continue them: {names_of(outdated)}"
        )
    if shortened:
        problems.append(
            f"these logs lack their oldest records, which were deleted between backups "
            f"{earlier.number} and {later.number}: {names_of(shortened)}"
        )
    return {partition: log.end for partition, log in earlier.logs()}


def _continued(
    repository: Repository, topic_id: str, index: int, before: SavedLog, log: SavedLog
) -> SavedLog | None:
    """Return the later log, if possible with the earlier start; None if it has another history."""
    if log.end < before.end or (before.chunks and log.start > before.end):
        return None
    if not before.chunks:
        return log
    newer = [chunk for chunk in log.chunks if chunk.end > before.end]
    is_adjacent = log.start == before.end == (newer[0].start if newer else log.end)
    if before.chunks[-1] in log.chunks or is_adjacent:
        return log._replace(start=before.start, chunks=before.chunks + newer)
    # It was stored anew. After compaction, no batch can show that it is still the same log.
    chunk = next(chunk for chunk in log.chunks if chunk.end >= before.end)
    content = repository.read_chunk(object_name(topic_id, index, chunk), chunk)
    run = Run.of(content, chunk.start, before.end)
    return log if run.has_gaps or run.last_batch() == before.chunks[-1].last_batch else None
