"""Finds out what became of each record in a replica, by comparing its log with the leader's."""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace
from typing import NamedTuple

from pabal._partitioning.key_counts import key_text
from pabal._partitioning.lanes import Mark, Replica
from pabal._protocol.data_files.batches import Batch

__all__ = ["Entry", "Log", "entries_of", "with_records"]


class Entry(NamedTuple):
    """What a log has at one offset. A transaction marker has no key."""

    key: str | None
    timestamp: int
    leader_epoch: int
    transaction: int | None  # The producer's id.
    is_tombstone: bool = False
    aborts: bool = False


Log = Mapping[int, Entry]


def entries_of(batches: Iterable[Batch], offsets: range) -> Iterator[tuple[int, Entry]]:
    """Yield what the batches have at these offsets."""
    for batch in batches:
        transaction = batch.producer_id if batch.transactional else None
        for record in batch.records():
            if record.offset not in offsets:
                continue
            entry = Entry(None, record.timestamp, batch.leader_epoch, transaction)
            if batch.control:
                yield record.offset, entry._replace(aborts=batch.control_of(record)[0] == "ABORT")
            else:
                key, is_tombstone = key_text(record.key), record.value is None
                yield record.offset, entry._replace(key=key, is_tombstone=is_tombstone)


def with_records(replica: Replica, log: Log, leader: Replica | None, leader_log: Log) -> Replica:
    """Return a replica with the keys and marks of its log, which was read before the leader's."""
    marks = {
        offset: mark
        for offset, entry in log.items()
        if (mark := _mark(offset, entry, leader, leader_log))
    }
    records = {offset: entry for offset, entry in log.items() if entry.key is not None}
    # The metadata lags behind the leader, which commits without a follower that it has dropped.
    committed = (leader and leader.high_watermark) or 0
    lacks_records = replica.end is not None and replica.end < committed
    has_diverged = "diverged" in marks.values()
    return replace(
        replica,
        is_in_sync=replica.is_in_sync and not lacks_records and not has_diverged,
        keys={offset: entry.key or "" for offset, entry in records.items()},
        marks=marks,
        timestamps={offset: entry.timestamp for offset, entry in records.items()},
    )


def _mark(offset: int, entry: Entry, leader: Replica | None, leader_log: Log) -> Mark | None:
    if entry.key is None:
        return "marker"
    if leader is None or leader.end is None:
        return "unconfirmed"
    # Two logs have the same record at an offset if it was written in the same leader epoch.
    if offset >= leader.end or leader_log.get(offset, entry).leader_epoch != entry.leader_epoch:
        return "diverged"
    if leader.high_watermark is None:
        return "unconfirmed"
    if offset >= leader.high_watermark:
        return "uncommitted"
    if entry.transaction is not None:
        later = (leader_log.get(at) for at in range(offset + 1, leader.high_watermark))
        markers = (other for other in later if other and other.key is None)
        ending = next((other for other in markers if other.transaction == entry.transaction), None)
        if ending is None or ending.aborts:
            return "open" if ending is None else "aborted"
    return "tombstone" if entry.is_tombstone else None
