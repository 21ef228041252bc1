"""Joins the backups before and after a time, so that nothing is lost that the earlier one has.

What was deleted or changed between them may be the very mistake that the restore is to undo.
"""

from collections.abc import Callable

from pabal._protocol.data_files.batches import batch_in
from pabal._protocol.partitions import TopicPartition
from pabal.admin._backups.batch_runs import Run
from pabal.admin._backups.manifest import Chunk, Manifest, SavedLog, object_name
from pabal.admin._backups.reports import names_of
from pabal.admin._backups.repository import Repository


def join(
    repository: Repository, later: Manifest, earlier: Manifest, until: int
) -> dict[TopicPartition, int]:
    """Change the later manifest, and return where the logs of the earlier one end."""
    (problems, notes), outdated = later.remarks, []
    logs: dict[TopicPartition, SavedLog] = {}  # The earlier logs of topics that still exist.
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
        logs |= {TopicPartition(name, index): log for index, log in enumerate(old.partitions)}

    def continued(at: TopicPartition) -> SavedLog | None:
        topic = later.topics[at.topic]

        def read(chunk: Chunk) -> bytes:
            return repository.read_chunk(object_name(topic.id, at.partition, chunk), chunk)

        return _continued(read, logs[at], topic.partitions[at.partition], until)

    shortened = []
    with repository.transfers() as transfers:
        joined = transfers.map(continued, logs, later.largest_chunk_bytes)
        for ((name, index), before), log in zip(logs.items(), joined, strict=True):
            later.topics[name].partitions[index] = log or before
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
    read: Callable[[Chunk], bytes], before: SavedLog, log: SavedLog, until: int
) -> SavedLog | None:
    """Return the earlier log and what follows it; None if the later one has another history.

    The first of the later chunks may begin before the earlier log ends.
    """
    if log.end < before.end or (before.chunks and log.start > before.end):
        return None
    if not before.chunks:
        return log
    newer = [chunk for chunk in log.chunks if chunk.end > before.end]
    is_adjacent = log.start == before.end == (newer[0].start if newer else log.end)
    if before.chunks[-1] not in log.chunks and not is_adjacent:
        chunk = next(chunk for chunk in log.chunks if chunk.end >= before.end)
        known, rest = Run.of(read(chunk), chunk.start).split(before.end)
        # After compaction, no batch can show that it is still the same log.
        if not known.has_gaps and known.last_batch() != before.chunks[-1].last_batch:
            return None
        if log.start <= before.start and all(each.max_timestamp < until for each in log.chunks):
            return log  # Nothing was written after the time, so compaction has lost nothing.
        if rest.content:
            if batch_in(rest.content).base_offset < before.end:
                return None
            newer[0] = chunk._replace(has_gaps=Run.of(rest.content, before.end).has_gaps)
    return log._replace(start=before.start, chunks=before.chunks + newer)
