"""Chooses where the logs of a backup end, so that no transaction is split and no group is ahead.

The cut is a set of offsets in the logs of the transaction coordinators. A transaction that was
decided before it is in the backup, with the offsets that it commits. All others count as aborted.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from pabal import errors
from pabal._base.arguments import INT64
from pabal._base.real_time import attempts, monotonic, since_1970
from pabal._client import requests
from pabal._client.requests.groups import OFFSETS_TOPIC
from pabal._client.requests.transactions import STATE_TOPIC
from pabal._protocol.data_files.batches import Batch, StoredRecord, batches_in
from pabal._protocol.data_files.internal_records import DECODERS
from pabal._protocol.partitions import TopicPartition
from pabal.admin._backups.batch_runs import commits, is_marker
from pabal.admin._backups.groups import Progress, read_progress
from pabal.admin._backups.log_copies import LogCopies
from pabal.admin._backups.manifest import Position
from pabal.admin._backups.markers import Ending, MiscountError, Sample, Writer, count_included
from pabal.admin._backups.reports import names_of
from pabal.admin._backups.source import Changed, Offsets, Source, compacted_meanwhile

_PREPARED, _COMPLETED = (2, 3), (4, 5)  # The states of a transaction in its coordinator's log.
_OFFSET_KEYS = (b"\0\0", b"\0\1")
_SAMPLES_AT_ONCE = 2
_CUTS_IN_A_ROW = 5


class Cut(NamedTuple):
    """The ends of the logs, the markers below them that came too late, and the groups."""

    time: int
    ends: Offsets
    undone: dict[TopicPartition, list[int]]
    progress: Progress


def take_cut(source: Source, copies: LogCopies) -> Cut:
    """Return an exact cut, or else one whose problems name the transactions that it may split."""
    reason = f"grant Read on the topics {STATE_TOPIC} and {OFFSETS_TOPIC}"
    cut = None
    if broken := [at for at in source.unreadable if at.topic in (STATE_TOPIC, OFFSETS_TOPIC)]:
        reason = f"{names_of(broken)} cannot be read"
    elif STATE_TOPIC in source.topics:
        try:
            cut = _exact_cut(source, copies)
            reason = "transactions did not end in time; back up again"
        except errors.TopicAuthorizationFailedError:
            pass
        except errors.UnsupportedVersionError:
            reason = "an exact cut needs at least Kafka 3.0"
        except MiscountError:
            raise Changed("a coordinator has repeated a transaction's marker") from None
    cut = cut or _inexact_cut(source, copies, reason)
    # A new leader may get a marker twice, and a new coordinator may have hidden a group.
    if source.refresh():
        raise Changed("topics or leaders have changed")
    return cut


def _exact_cut(source: Source, copies: LogCopies) -> Cut | None:
    """Cut again while the cut has a transaction, but not one whose records it has read."""
    for _ in range(_CUTS_IN_A_ROW):
        observation = _Observation(source, copies)
        if not (cut := observation.cut()) or not (ahead := observation.groups_ahead(cut)):
            return cut
    assert cut
    cut.progress.problems.extend(
        f"group {group} has read a transaction in {names_of(partitions)} that committed after this "
        "backup, so a restore aborts those records but keeps the group's results; another backup "
        "can be exact if the group reads with isolation.level=read_committed"
        for group, partitions in sorted(ahead.items())
    )
    return cut


def _inexact_cut(source: Source, copies: LogCopies, reason: str) -> Cut:
    partitions = source.partitions(source.selected)
    before, progress = source.offsets(partitions), read_progress(source)
    copies.settle()
    ends, time = source.offsets(partitions), _now()
    copies.follow(ends)
    stable = source.offsets(partitions, stable=True)
    unstable = [partition for partition in partitions if stable[partition] < ends[partition]]
    active = defaultdict[int, set[TopicPartition]](set)
    producers = requests.transactions.producers(source.client, unstable).all()
    for partition, states in producers.items():
        for state in states:
            if state.transaction_start is not None:
                active[state.producer_id].add(partition)
    for partition, run in source.read(before, source.offsets(partitions)):
        for producer_id in run.transactions if run else ():
            active[producer_id].add(partition)
    progress.problems.extend(
        f"the last transactions of producer {producer_id} may be cut, in {names_of(written)} or "
        f"in their groups' offsets: {reason}"
        for producer_id, written in sorted(active.items())
    )
    return Cut(time, ends, {}, progress)


def _now() -> int:
    return int(since_1970() * 1000)


class _Observation:
    """Watches transactions end, until it knows the markers of those before the cut."""

    def __init__(self, source: Source, copies: LogCopies) -> None:
        self._source = source
        self._copies = copies
        self._logs = source.partitions([STATE_TOPIC])
        self._samples: list[Sample] = []
        self._endings: list[Ending] = []
        self._incomplete: dict[bytes | None, Ending] = {}
        self._markers = defaultdict[Writer, list[int]](list)
        self._read_to = source.offsets(self._logs)
        self._ends: Offsets = {}  # From the latest sample of each partition.
        self._stable: Offsets = {}  # No transaction after the cut has records below these.
        self._consumed = defaultdict[TopicPartition, dict[str, int]](dict)  # In transactions.

    def cut(self) -> Cut | None:
        source = self._source
        if not self._await_earlier_endings():
            return None
        stable = source.offsets(source.partitions([OFFSETS_TOPIC]), stable=True)
        progress = read_progress(source)
        self._copies.settle()
        self._stable = source.offsets(source.partitions(source.selected), stable=True)
        self._sample([*self._stable, *stable], 2)
        time, (first, second) = _now(), self._samples
        self._read_to |= first.ends
        for _ in self._attempts():
            followed = self._copies.follow(self._ends)
            self._read_on()
            decided = [each for each in self._endings if each.prepared < first.after[each.log]]
            written = {partition for ending in decided for partition in ending.partitions}
            if (counts := count_included(self._endings, self._markers, self._samples)) is not None:
                break
            self._sample(written, _SAMPLES_AT_ONCE)
        else:
            return None
        # The second sample follows the cut, so it has all that these transactions have read.
        cut = Cut(time, {**second.ends, **followed}, defaultdict(list), progress)
        for writer, offsets in self._markers.items():
            partition, count = writer[1], counts[writer]
            cut.undone[partition] += offsets[count:]
            if count:
                cut.ends[partition] = max(cut.ends[partition], offsets[count - 1] + 1)
        for partition in written & stable.keys():
            self._replay_commits(cut, partition, stable[partition])
        return cut

    def groups_ahead(self, cut: Cut) -> dict[str, list[TopicPartition]]:
        """Return the groups whose transactions have read records that a restore would abort.

        The coordinators answer one by one, and both transactions may commit between two answers.
        """
        ahead = defaultdict[str, list[TopicPartition]](list)
        for partition, offsets in self._consumed.items():
            is_doubtful = partition in self._stable and cut.undone[partition]
            if is_doubtful and max(offsets.values()) > self._stable[partition]:
                first = min(self._undone_starts(partition, cut.undone[partition]), default=INT64)
                for group, offset in offsets.items():
                    if offset > first:
                        ahead[group].append(partition)
        return ahead

    def _undone_starts(self, partition: TopicPartition, undone: list[int]) -> Iterator[int]:
        """Yield the first offset of each transaction that one of these markers commits."""
        starts: dict[int, int] = {}
        end = max(undone) + 1
        for _, batch in self._batches({partition: self._stable[partition]}, {partition: end}):
            if is_marker(batch):
                start = starts.pop(batch.producer_id, None)
                if start is not None and batch.base_offset in undone and commits(batch):
                    yield start
            elif batch.transactional:
                starts.setdefault(batch.producer_id, batch.base_offset)

    def _attempts(self) -> Iterator[float]:
        return attempts(monotonic() + self._source.client.timeout / 2)

    def _await_earlier_endings(self) -> bool:
        """Wait for the markers of the transactions that were decided before the observation."""
        waiting = None
        for _ in self._attempts():
            states = ("PrepareCommit", "PrepareAbort")
            listed = requests.transactions.list_all(self._source.client, states)
            waiting = {each.id for each in listed if waiting is None or each.id in waiting}
            if not waiting:
                return True
        return False

    def _sample(self, partitions: Iterable[TopicPartition], count: int) -> None:
        before = self._source.offsets(self._logs)
        for _ in range(count):
            ends, after = self._source.offsets(partitions), self._source.offsets(self._logs)
            self._samples.append(Sample(before, ends, after))
            self._ends |= ends | after
            before = after

    def _read_on(self) -> None:
        for log, batch in self._new_batches(self._logs):
            for record in () if batch.control else batch.records():
                self._note_state(log, record)
        written = {partition for ending in self._endings for partition in ending.partitions}
        for partition, batch in self._new_batches(written):
            if is_marker(batch):
                self._markers[batch.producer_id, partition].append(batch.base_offset)

    def _note_state(self, log: TopicPartition, record: StoredRecord) -> None:
        if (state := DECODERS["transactions"](record).value) is None:
            return
        if (status := state["transactionStatus"]) in _PREPARED:
            partitions = [
                TopicPartition(topic["topic"], index)
                for topic in state["transactionPartitions"] or ()
                for index in topic["partitionIds"]
            ]
            if any(at.topic == OFFSETS_TOPIC and at not in self._ends for at in partitions):
                raise errors.TopicAuthorizationFailedError(OFFSETS_TOPIC)
            watched = [partition for partition in partitions if partition in self._ends]
            self._endings.append(Ending(state["producerId"], watched, log, record.offset))
            self._incomplete[record.key] = self._endings[-1]
        elif ending := self._incomplete.pop(record.key, None):
            ending.completed = record.offset
        elif status in _COMPLETED and record.offset >= self._samples[0].before[log]:
            raise Changed("a transaction has ended that no coordinator had listed")

    def _new_batches(
        self, partitions: Iterable[TopicPartition]
    ) -> Iterator[tuple[TopicPartition, Batch]]:
        starts = {partition: self._read_to[partition] for partition in partitions}
        self._read_to |= {partition: self._ends[partition] for partition in starts}
        return self._batches(starts, self._ends)

    def _batches(self, starts: Offsets, ends: Offsets) -> Iterator[tuple[TopicPartition, Batch]]:
        for partition, run in self._source.read(starts, ends):
            if run is None or run.has_gaps:
                raise compacted_meanwhile([partition])
            for batch in batches_in(run.content):
                yield partition, batch

    def _replay_commits(self, cut: Cut, partition: TopicPartition, start: int) -> None:
        """Add the offsets that transactions have committed since the groups were read."""
        records: list[StoredRecord] = []
        pending = defaultdict[int, list[StoredRecord]](list)
        for _, batch in self._batches({partition: start}, cut.ends):
            if is_marker(batch):
                ended = pending.pop(batch.producer_id, [])
                if commits(batch) and batch.base_offset not in cut.undone[partition]:
                    records += ended
                    self._note_consumed(batch.producer_id, ended)
            elif batch.transactional:
                pending[batch.producer_id] += batch.records()
            elif not batch.control and batch.base_offset < self._samples[0].ends[partition]:
                records += batch.records()
        for group, position in _positions_in(sorted(records)):
            cut.progress.add(group, position)

    def _note_consumed(self, producer_id: int, records: list[StoredRecord]) -> None:
        own = (ending for ending in self._endings if ending.producer_id == producer_id)
        has_saved_results = any(at in self._stable for ending in own for at in ending.partitions)
        for group, position in _positions_in(records):
            if has_saved_results or self._source.selection.has_group(group):
                self._consumed[position.topic_partition][group] = position.offset


def _positions_in(records: Iterable[StoredRecord]) -> Iterator[tuple[str, Position]]:
    for record in records:
        if (record.key or b"").startswith(_OFFSET_KEYS):
            _, _, key, value = DECODERS["offsets"](record)
            if key and value:
                fields = value["offset"], value.get("leaderEpoch", -1), value["metadata"]
                yield key["group"], Position(key["topic"], key["partition"], *fields, [])
