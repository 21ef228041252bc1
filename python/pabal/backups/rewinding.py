"""Turns a backup into that of an earlier time, as far as the timestamps of its records allow."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from typing import NamedTuple

from pabal.backups.batch_runs import commits, is_marker
from pabal.backups.manifest import Manifest, Position, SavedLog, SavedTopic, object_name
from pabal.backups.reports import names_of
from pabal.backups.repository import Repository
from pabal.descriptions import TopicPartition
from pabal.files.batches import Batch, batches_in

_STEP_BACK_MS = 1000  # How far a producer may be set back to a time between its transactions.


class _Commit(NamedTuple):
    """A commit marker, with the latest timestamp of the records that it commits."""

    time: int
    partition: TopicPartition
    offset: int
    producer_epoch: int
    written: int

    def may_continue(self, earlier: _Commit) -> bool:
        """Return whether both markers may belong to one transaction."""
        return (
            self.partition != earlier.partition
            and self.producer_epoch == earlier.producer_epoch
            and not earlier.time < self.written <= self.time
        )


def rewind(
    repository: Repository, manifest: Manifest, earlier: Manifest | None, until: int
) -> Manifest:
    """Change the first backup after a time, with the help of the last one before it."""
    problems, notes = manifest.remarks
    by_producer = defaultdict[int, list[_Commit]](list)
    compacted = []
    for partition, log in manifest.logs():
        topic = manifest.topics[partition.topic]
        end = _end_at(repository, topic, partition, until, by_producer)
        chunks = [chunk for chunk in log.chunks if max(chunk.start, log.start) < end]
        topic.partitions[partition.partition] = SavedLog(log.start, end, chunks, log.undone)
        if end < log.end and any(chunk.has_gaps for chunk in chunks):
            compacted.append(partition)
    for producer_id, own in sorted(by_producer.items()):
        _keep_whole(manifest, producer_id, sorted(own), until)
    if compacted:
        problems.append(
            "keys that were written again after this time may be missing, because these logs were "
            f"compacted: {names_of(compacted)}"
        )
    if earlier:
        _add_deleted(manifest, earlier)
    if inexact := _rewind_groups(manifest, earlier):
        effect = (
            f"go on from backup {earlier.number}, and may repeat work"
            if earlier
            else "count records as read that they may have read only later"
        )
        # Transactions promise that offsets match results.
        (problems if by_producer else notes).append(
            f"the offsets at this time are unknown, so these groups {effect}: {names_of(inexact)}"
        )
    return manifest._replace(time=until)


def _end_at(
    repository: Repository,
    topic: SavedTopic,
    partition: TopicPartition,
    until: int,
    by_producer: dict[int, list[_Commit]],
) -> int:
    """Return where a log ended at a time, and collect its commits around that time."""
    log, end = topic.partitions[partition.partition], None
    written: dict[int, int] = {}
    near = defaultdict[int, list[_Commit]](list)
    for chunk in log.chunks:
        if not chunk.has_transactions and (end is not None or chunk.max_timestamp < until):
            continue
        content = repository.read_chunk(object_name(topic.id, partition.partition, chunk), chunk)
        for batch in batches_in(content):
            time, producer_id, offset = batch.max_timestamp, batch.producer_id, batch.base_offset
            if time >= until and end is None and batch.last_offset >= log.start:
                end = max(_first_at(batch, until), log.start)
            if is_marker(batch):
                if time < until:  # By a broker's clock, all that precedes it existed by then.
                    end = None
                own, latest = near[producer_id], written.pop(producer_id, None)
                is_past = bool(own) and own[-1].time >= until
                if latest is None or is_past or offset in log.undone or not commits(batch):
                    continue
                if time < until - _STEP_BACK_MS:
                    own.clear()
                own.append(_Commit(time, partition, offset, batch.producer_epoch, latest))
            elif batch.transactional:
                written[producer_id] = max(time, written.get(producer_id, time))
    for producer_id, own in near.items():
        by_producer[producer_id] += own
    return log.end if end is None else end


def _first_at(batch: Batch, time: int) -> int:
    if batch.magic < 2 or batch.log_append_time:
        return batch.base_offset
    late = (record.offset for record in batch.records() if record.timestamp >= time)
    return next(late, batch.base_offset)


def _keep_whole(manifest: Manifest, producer_id: int, own: list[_Commit], until: int) -> None:
    """Undo a producer's last commits if that avoids a split, or else name the split."""
    recent = {commit.time for commit in own if until - _STEP_BACK_MS <= commit.time < until}
    times = (until, *sorted(recent, reverse=True))
    limit = next((time for time in times if not any(_split_at(own, time))), until)
    for commit in own:
        if commit.time >= limit:
            name, index = commit.partition
            manifest.topics[name].partitions[index].undone.append(commit.offset)
    if limit < until:
        manifest.remarks.notes.append(
            f"the transactions of producer {producer_id} end {until - limit} ms earlier, so that "
            "none is cut"
        )
    elif split := [*_split_at(own, until)]:
        markers = (f"{names_of([commit.partition])} at offset {commit.offset}" for commit in split)
        manifest.remarks.problems.append(
            f"the last transaction of producer {producer_id} may be cut: it lacks the records "
            f"that were committed in {names_of(markers)}, if they belong to it"
        )


def _split_at(own: list[_Commit], time: int) -> Iterator[_Commit]:
    """Yield the commits from a time on that may belong to the last transaction before it."""
    last_time = max((commit.time for commit in own if commit.time < time), default=None)
    last = [commit for commit in own if commit.time == last_time]
    following = {commit.partition: commit for commit in reversed(own) if commit.time >= time}
    return (commit for commit in following.values() if any(map(commit.may_continue, last)))


def _add_deleted(manifest: Manifest, earlier: Manifest) -> None:
    """Take from the earlier backup what was deleted before the later one."""
    outdated, shortened = [], []
    for name, old in earlier.topics.items():
        topic = manifest.topics.get(name)
        if not topic or (topic.id != old.id and not any(log.end for log in topic.partitions)):
            manifest.topics[name] = old
            outdated.append(name)
        elif topic.id == old.id:
            for index, (before, log) in enumerate(
                zip(old.partitions, topic.partitions, strict=False)
            ):
                if before.chunks and not log.chunks:
                    topic.partitions[index] = before
                    outdated.append(f"{name}-{index}")
                elif before.start < log.start:
                    shortened.append(TopicPartition(name, index))
    if outdated:
        manifest.remarks.problems.append(
            f"these logs end as in backup {earlier.number}, because backup {manifest.number} no "
            f"longer has their records: {names_of(outdated)}"
        )
    if shortened:
        manifest.remarks.notes.append(
            f"backup {earlier.number} has older records, which were deleted before backup "
            f"{manifest.number}, in {names_of(shortened)}"
        )


def _rewind_groups(manifest: Manifest, earlier: Manifest | None) -> list[str]:
    """Give the groups offsets that they had at the time or before, and return the inexact ones."""
    if earlier is None:
        return [name for name, group in manifest.groups.items() if group.positions]
    logs, inexact = dict(manifest.logs()), []
    same = {name for name, old in earlier.topics.items() if manifest.topics[name].id == old.id}
    for name, group in (earlier.groups | manifest.groups).items():
        read = {TopicPartition(*position[:2]) for position in group.positions} & logs.keys()
        positions = {at: Position(*at, logs[at].start, -1, "", []) for at in read}
        for position in earlier.groups[name].positions if name in earlier.groups else ():
            if position.topic in same:
                positions[TopicPartition(*position[:2])] = position
        manifest.groups[name] = group._replace(positions=sorted(positions.values()))
        if manifest.groups[name] != group:
            inexact.append(name)
    return inexact
