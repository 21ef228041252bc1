"""Turns a backup into that of an earlier time, as far as the timestamps of its records allow."""

from collections import defaultdict
from collections.abc import Iterator
from itertools import dropwhile
from typing import NamedTuple

from pabal._protocol.data_files.batches import Batch, batches_in
from pabal._protocol.partitions import TopicPartition
from pabal.admin._backups.batch_runs import batches_from, commits, is_marker
from pabal.admin._backups.joining import join
from pabal.admin._backups.manifest import Manifest, Position, SavedLog, SavedTopic, object_name
from pabal.admin._backups.reports import names_of
from pabal.admin._backups.repository import Repository

_DISORDER_MS = 1000  # The timestamps of several producers are never quite in order.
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


class _End(NamedTuple):
    """Where a log ended, whether older records follow, and each producer's commits near there."""

    offset: int
    drops_older: bool
    commits: dict[int, list[_Commit]]


def rewind(
    repository: Repository, manifest: Manifest, earlier: Manifest | None, until: int
) -> Manifest:
    """Change the first backup after a time, with the help of the last one before it."""
    problems, notes = manifest.remarks
    by_producer = defaultdict[int, list[_Commit]](list)
    floors = join(repository, manifest, earlier, until) if earlier else {}
    floors = {at: max(log.start, floors.get(at, 0)) for at, log in manifest.logs()}

    def end_of(at: TopicPartition) -> _End:
        return _end_at(repository, manifest.topics[at.topic], at, floors[at], until)

    with repository.transfers() as transfers:
        ends = [*transfers.map(end_of, floors, manifest.largest_chunk_bytes)]
    compacted, unordered = [], []
    for (partition, log), (end, drops_older, near) in zip(manifest.logs(), ends, strict=True):
        topic, floor = manifest.topics[partition.topic], floors[partition]
        for producer_id, own in near.items():
            by_producer[producer_id] += own
        if drops_older:
            unordered.append(partition)
        chunks = [chunk for chunk in log.chunks if max(chunk.start, log.start) < end]
        topic.partitions[partition.partition] = SavedLog(log.start, end, chunks, log.undone)
        if floor < end < log.end and any(chunk.has_gaps and chunk.end > floor for chunk in chunks):
            compacted.append(partition)
    for producer_id, own in sorted(by_producer.items()):
        _keep_whole(manifest, producer_id, sorted(own), until)
    if compacted:
        effect = f"as in backup {earlier.number}" if earlier else "missing"
        problems.append(
            f"keys that were written again after this time may be {effect}, because these logs "
            f"were compacted: {names_of(compacted)}"
        )
    if unordered:
        problems.append(
            "records with timestamps before this time are left out, because they follow a later "
            f"one, in {names_of(unordered)}"
        )
    for name, old in earlier.topics.items() if earlier else ():
        logs = manifest.topics[name].partitions
        if (added := logs[len(old.partitions) :]) and not any(log.end for log in added):
            del logs[len(old.partitions) :]
            notes.append(f"topic {name} lacks its added partitions, which had no records yet")
    if inexact := _rewind_groups(manifest, earlier):
        place = f"backup {earlier.number}" if earlier else "the first record"
        effect = f"go on from {place}, and may repeat work"
        # Transactions promise that offsets match results.
        (problems if by_producer else notes).append(
            f"the offsets at this time are unknown, so these groups {effect}: {names_of(inexact)}"
        )
    return manifest._replace(time=until)


def _end_at(
    repository: Repository, topic: SavedTopic, partition: TopicPartition, floor: int, until: int
) -> _End:
    """Return where a log ended at a time. The offsets below ``floor`` are known to have existed."""
    log, end, drops_older = topic.partitions[partition.partition], None, False
    written: dict[int, int] = {}
    near = defaultdict[int, list[_Commit]](list)
    for index, chunk in enumerate(log.chunks):
        is_early = end is None and (chunk.end <= floor or chunk.max_timestamp < until)
        if (is_early or drops_older) and not chunk.has_transactions:
            continue
        content = repository.read_chunk(object_name(topic.id, partition.partition, chunk), chunk)
        start = log.chunks[index - 1].end if index else chunk.start  # Joined backups may overlap.
        for batch in batches_in(batches_from(content, chunk.start, start)):
            time, producer_id, offset = batch.max_timestamp, batch.producer_id, batch.base_offset
            if time >= until and end is None and batch.last_offset >= floor:
                end, drops_older = _end_within(batch, floor, until)
            elif end is not None and batch.count and not batch.transactional:
                drops_older |= time < until - _DISORDER_MS
            if is_marker(batch):
                if time < until:  # By a broker's clock, all that precedes it existed by then.
                    end, drops_older = None, False
                own, latest = near[producer_id], written.pop(producer_id, None)
                is_past = bool(own) and own[-1].time >= until
                if latest is None or is_past or offset in log.undone or not commits(batch):
                    continue
                if time < until - _STEP_BACK_MS:
                    own.clear()
                own.append(_Commit(time, partition, offset, batch.producer_epoch, latest))
            elif batch.transactional:
                written[producer_id] = max(time, written.get(producer_id, time))
    return _End(log.end if end is None else end, drops_older, near)


def _end_within(batch: Batch, floor: int, until: int) -> tuple[int, bool]:
    records = (record for record in batch.records() if record.offset >= floor)
    late = [*dropwhile(lambda record: record.timestamp < until, records)]
    if batch.magic < 2 or batch.log_append_time or not late:
        return max(batch.base_offset, floor), False
    return late[0].offset, any(record.timestamp < until - _DISORDER_MS for record in late)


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


def _rewind_groups(manifest: Manifest, earlier: Manifest | None) -> list[str]:
    """Give the groups offsets that they had at the time or before, and return the inexact ones."""
    logs, known, inexact = dict(manifest.logs()), earlier.groups if earlier else {}, []
    for name, group in (known | manifest.groups).items():
        read = {position.topic_partition for position in group.positions} & logs.keys()
        positions = {at: Position(*at, logs[at].start, -1, "", []) for at in read}
        for position in known[name].positions if name in known else ():
            positions[position.topic_partition] = position
        manifest.groups[name] = group._replace(positions=sorted(positions.values()))
        if manifest.groups[name] != group:
            inexact.append(name)
    return inexact
