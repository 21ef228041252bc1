"""Keeps the stored chunks of each partition equal to its log, which may change while it is read."""

import logging
import math
from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from functools import partial

from pabal import _core
from pabal._base.display import progress_line, size_text
from pabal._base.real_time import monotonic
from pabal._protocol.partitions import TopicPartition
from pabal.admin._backups.batch_runs import Run
from pabal.admin._backups.manifest import Chunk, Manifest, object_name
from pabal.admin._backups.merging import CHUNK_BYTES, chunks_to_merge
from pabal.admin._backups.reports import BackupError, DamageError, names_of
from pabal.admin._backups.repository import Repository, ranges_of
from pabal.admin._backups.source import Changed, Offsets, Source, compacted_meanwhile
from pabal.admin._backups.transfers import Transfers

_HELD_BYTES = 24 << 20  # Short ends stay in memory, because a cut must not wait for the store.
_COPIES_IN_A_ROW = 4
_PROBE_BYTES = 64 << 10
# A tombstone's life begins with the cleaning that removes its value, which itself takes time.
_CLEANING_SECONDS = 60.0

_log = logging.getLogger("pabal.backups")


class LogCopy:
    """The chunks of one partition, and what is known about them."""

    def __init__(self, topic_id: str, chunks: list[Chunk]) -> None:
        self.topic_id = topic_id
        self.chunks = chunks
        self.held: list[Run] = []  # The batches after the chunks, which are not stored yet.
        self.merged_bytes = 0
        self.breaks: list[int] = []  # Where the next chunks have to end; the nearest is last.
        self.start = 0
        self.last_epoch = -1
        self.is_inherited = bool(chunks)  # From the previous backup, and not compared yet.
        # Since when, and under which leader epoch, each record of the chunks was seen in the log.
        self.seen = (-math.inf, -1)
        self.has_crossed_gap = False

    @property
    def end(self) -> int:
        """The offset from which the copy continues."""
        return self.start if self.is_empty else (self.held or self.chunks)[-1].end

    @property
    def is_empty(self) -> bool:
        """Whether the copy has no batch."""
        return not self.chunks and not self.held

    @property
    def record_count(self) -> int:
        """The number of records and markers."""
        stored = sum(chunk.record_count for chunk in self.chunks)
        return stored + sum(run.record_count for run in self.held)

    @property
    def held_bytes(self) -> int:
        """The size of the batches that are not stored yet."""
        return sum(len(run.content) for run in self.held)

    def clear(self) -> None:
        """Begin again at the log start offset."""
        self.chunks, self.held, self.merged_bytes = [], [], 0

    def begin_at(self, start: int) -> None:
        """Take over the log start offset."""
        if start < (self.chunks[0].start if self.chunks else self.start):
            self.clear()
        self.chunks = [chunk for chunk in self.chunks if chunk.end > start]
        self.held = [run for run in self.held if run.end > start]
        self.start = start


class LogCopies:
    """The copies of all selected partitions, for the backup with this number."""

    def __init__(
        self,
        source: Source,
        repository: Repository,
        uploads: Transfers[None],
        number: int,
        previous: Manifest | None,
    ) -> None:
        self._source = source
        self._repository = repository
        self._uploads = uploads
        self._number = number
        self._stored = repository.object_names()
        self._leftovers = ranges_of(self._stored, number)  # The chunks of interrupted runs.
        self._tombstone_seconds: Mapping[str, float] = {}
        self._held_bytes = 0
        self.logs: dict[TopicPartition, LogCopy] = {}
        if previous is not None:
            for partition, log in previous.logs():
                topic_id = previous.topics[partition.topic].id
                names = {object_name(topic_id, partition.partition, chunk) for chunk in log.chunks}
                if names <= self._stored:
                    self.logs[partition] = LogCopy(topic_id, log.chunks)

    def follow_metadata(self, starts: Offsets) -> None:
        """Take over the source's present partitions, and the offsets at which they begin."""
        source, logs = self._source, {}
        for partition, start in starts.items():
            log, topic_id = self.logs.get(partition), source.topics[partition.topic].id
            if not log or log.topic_id != topic_id:
                log = LogCopy(topic_id, [])
            log.begin_at(start)
            logs[partition] = log
        self.logs = logs

    def catch_up(self, tombstone_seconds: Mapping[str, float]) -> None:
        """Copy all that the logs have now. The argument has each compacted topic."""
        inherited = [partition for partition, log in self.logs.items() if log.is_inherited]
        self._drop_diverged(inherited)
        self._drop_compacted([at for at in inherited if at.topic in tombstone_seconds])
        for partition in inherited:
            self.logs[partition].is_inherited = False
        self._tombstone_seconds = tombstone_seconds
        self._copy(self._source.offsets(self.logs))

    def settle(self) -> None:
        """Bring the compacted logs up to date, right before a cut."""
        behind = self._compacted()
        for _ in range(_COPIES_IN_A_ROW):
            self._copy(self._source.offsets(behind))
            doubtful = [partition for partition in self.logs if self._may_lack_tombstone(partition)]
            if not (behind := self._drop_compacted(doubtful)):
                return
        raise compacted_meanwhile(behind)

    def follow(self, ends: Offsets) -> Offsets:
        """Copy the compacted logs on while a cut is taken, and return their new ends."""
        followed = {partition: ends[partition] for partition in self._compacted()}
        self._copy_all_of(followed)
        return followed

    def finish(self, ends: Offsets) -> None:
        """Copy the rest up to a cut, and store what is still in memory."""
        self._copy_all_of({partition: ends[partition] for partition in self.logs})
        self._flush(self.logs)
        self._uploads.wait()

    def _compacted(self) -> list[TopicPartition]:
        return [partition for partition in self.logs if partition.topic in self._tombstone_seconds]

    def _may_lack_tombstone(self, partition: TopicPartition) -> bool:
        """A gap may have held the tombstone of a copied value, or the marker of a copied record."""
        log = self.logs[partition]
        since, epoch = log.seen
        safe_seconds = self._tombstone_seconds.get(partition.topic, 0) / 2 - _CLEANING_SECONDS
        has_new_leader = epoch != self._source.leader_epochs[partition]
        return log.has_crossed_gap and (has_new_leader or monotonic() - since > safe_seconds)

    def _copy_all_of(self, ends: Offsets) -> None:
        # A record that is missing here may have been replaced by one after the cut.
        if gaps := self._copy(ends):
            raise compacted_meanwhile(gaps)
        if truncated := [at for at, end in ends.items() if self.logs[at].end != end]:
            for partition in truncated:
                self.logs[partition].clear()
            raise Changed(f"{names_of(truncated)} lost records while it was read")

    def _drop_diverged(self, partitions: Collection[TopicPartition]) -> None:
        """Empty the copies whose last batch is no longer in the log, as after a truncation."""
        ends = {at: self.logs[at].end for at in partitions if not self.logs[at].is_empty}
        present = self._source.offsets(ends)
        starts = {at: end - 1 for at, end in ends.items() if end <= present[at]}
        matching = set()
        for partition, run in self._source.read(starts, ends, fetch_bytes=_PROBE_BYTES):
            log = self.logs[partition]
            if run and run.content and run.last_batch() == log.chunks[-1].last_batch:
                log.last_epoch = run.last_epoch
                matching.add(partition)
        for partition in ends.keys() - matching:
            self.logs[partition].clear()

    def _drop_compacted(self, partitions: Collection[TopicPartition]) -> list[TopicPartition]:
        """Empty and return the copies that have more records than their logs.

        Compaction removes a value before its tombstone, so the others lack none that matters.
        """
        logs = {at: self.logs[at] for at in partitions if not self.logs[at].is_empty}
        starts = {partition: log.start for partition, log in logs.items()}
        began, counts = monotonic(), Counter[TopicPartition]()
        for partition, run in self._source.read(starts, {at: logs[at].end for at in logs}):
            counts[partition] += run.record_count if run else 0
        for partition, log in logs.items():
            log.seen, log.has_crossed_gap = (began, self._source.leader_epochs[partition]), False
            if counts[partition] != log.record_count:
                log.clear()
        return [partition for partition, log in logs.items() if log.is_empty]

    def _copy(self, ends: Offsets) -> set[TopicPartition]:
        """Store the batches up to these offsets, and return the partitions that had gaps."""
        for partition in ends:
            if (log := self.logs[partition]).is_empty:
                log.seen = monotonic(), self._source.leader_epochs[partition]
                log.last_epoch, log.has_crossed_gap = -1, False
            # Chunks that end where those of the earlier run did need not be sent again.
            leftovers = self._leftovers.get((log.topic_id, partition.partition), ())
            usable = [at for at in leftovers if log.end <= at.start and at.stop <= ends[partition]]
            log.breaks = sorted({end for at in usable for end in (at.start, at.stop)}, reverse=True)
        starts = {partition: self.logs[partition].end for partition in ends}
        epochs = {partition: self.logs[partition].last_epoch for partition in ends}
        total = sum(max(ends[partition] - start, 0) for partition, start in starts.items())
        gaps, done, done_bytes = set(), 0, 0
        with progress_line() as show:
            for partition, run in self._source.read(starts, ends, epochs):
                log = self.logs[partition]
                if run is None:
                    log.clear()
                    continue
                if run.has_gaps:
                    gaps.add(partition)
                    log.has_crossed_gap |= not log.is_empty
                if run.content:
                    done, done_bytes = done + run.end - log.end, done_bytes + len(run.content)
                    self._add(partition, run)
                    show(done / total, f"{size_text(done_bytes)} saved")
        return gaps

    def _add(self, partition: TopicPartition, run: Run) -> None:
        log = self.logs[partition]
        log.last_epoch = run.last_epoch
        self._held_bytes += len(run.content)
        while log.breaks and log.breaks[-1] <= run.end:
            head, run = run.split(log.breaks.pop())
            log.held += [head] if head.content else []
            self._store(partition)
        log.held += [run] if run.content else []
        if log.held_bytes >= CHUNK_BYTES * (2 if log.breaks else 1):
            self._store(partition)
        if self._held_bytes > _HELD_BYTES:
            self._flush([at for at, each in self.logs.items() if not each.breaks])

    def _flush(self, partitions: Collection[TopicPartition]) -> None:
        """Store what these logs hold in memory, merged with their small chunks."""
        merged: dict[TopicPartition, Sequence[Chunk]] = {}
        for partition in partitions:
            log = self.logs[partition]
            if chunks := chunks_to_merge(log.chunks, log.held_bytes, self._number):
                merged[partition] = chunks
            else:
                self._store(partition)
        with self._repository.transfers() as downloads:
            for partition in downloads.map(
                lambda at: self._reopen(at, merged[at]),
                merged,
                lambda at: sum(chunk.size_bytes for chunk in merged[at]),
            ):
                self._store(partition)
        self._held_bytes = sum(log.held_bytes for log in self.logs.values())
        if damaged := [partition for partition in merged if self.logs[partition].is_empty]:
            raise Changed(f"the stored copy of {names_of(damaged)} is damaged")

    def _reopen(self, partition: TopicPartition, chunks: Sequence[Chunk]) -> TopicPartition:
        """Take the last chunks back into memory, or empty the copy if one is damaged."""
        log, runs = self.logs[partition], []
        try:
            for chunk in chunks:
                name = object_name(log.topic_id, partition.partition, chunk)
                runs.append(Run.of(self._repository.read_chunk(name, chunk), chunk.start))
        except DamageError:
            log.clear()
        except BackupError as error:  # The store may have archived it. The copy is right anyway.
            _log.warning("the small objects of %s are not merged: %s", names_of([partition]), error)
        else:
            _, runs[0] = runs[0].split(log.start)  # Or else expired records would stay for ever.
            log.chunks, log.held = log.chunks[: -len(chunks)], runs + log.held
            log.merged_bytes += sum(len(run.content) for run in runs)
        return partition

    def _store(self, partition: TopicPartition) -> None:
        log = self.logs[partition]
        runs, log.held = log.held, []
        if not runs:
            return
        pieces, checksum = [run.content for run in runs], 0
        for piece in pieces:
            checksum = _core.crc32c(piece, checksum)
        chunk = Chunk(
            backup=self._number,
            start=runs[0].start,
            end=runs[-1].end,
            size_bytes=sum(map(len, pieces)),
            checksum=checksum,
            record_count=sum(run.record_count for run in runs),
            max_timestamp=max(run.max_timestamp for run in runs),
            has_gaps=any(run.has_gaps for run in runs),
            has_transactions=any(run.transactions for run in runs),
            last_batch=runs[-1].last_batch(),
        )
        if (name := object_name(log.topic_id, partition.partition, chunk)) not in self._stored:
            write = partial(self._repository.write_chunk, name, pieces)
            self._uploads.start(write, chunk.size_bytes)
        log.chunks.append(chunk)
        self._held_bytes -= chunk.size_bytes
