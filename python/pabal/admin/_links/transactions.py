"""Finds the transactions that begin before an offset and end after it.

The log that has their ends is asked, because compaction keeps a marker for as long as the records
of its transaction. In a log that has aborted them, it leaves no trace of either.
"""

from collections.abc import Iterator
from contextlib import suppress

from pabal._base.real_time import attempts, monotonic
from pabal._client import requests
from pabal._protocol.data_files.batches import Batch
from pabal._protocol.partitions import TopicPartition
from pabal.admin._links.broker_status import name_of
from pabal.admin._links.session import Session
from pabal.errors import OffsetOutOfRangeError, RetriableError

__all__ = ["split_by"]

_FETCH_BYTES = 1 << 20
_FIRST_LOOK_BACK = 1000  # Offsets.


def split_by(session: Session, partition: TopicPartition, start: int, end: int) -> set[int]:
    """The offsets before ``start`` of the transactions that end between there and ``end``."""
    first: dict[int, int] = {}
    producers = set()
    for batch in _transactional(session, partition, start, end):
        # No transaction reaches back beyond its producer's sequence number 0.
        if first.setdefault(batch.producer_id, batch.base_sequence) != 0 and batch.control:
            producers.add(batch.producer_id)

    offsets: set[int] = set()
    distance = _FIRST_LOOK_BACK
    while producers and start > 0:
        start, end, distance = max(start - distance, 0), start, 2 * distance
        still_open: dict[int, list[int]] = {producer: [] for producer in producers}
        for batch in _transactional(session, partition, start, end):
            if (own := still_open.get(batch.producer_id)) is None:
                continue
            if batch.control or batch.base_sequence == 0:
                producers.discard(batch.producer_id)
            if batch.control:
                own.clear()
            else:
                own.extend(range(batch.base_offset, batch.last_offset + 1))
        offsets.update(*still_open.values())
    return offsets


def _transactional(
    session: Session, partition: TopicPartition, start: int, end: int
) -> Iterator[Batch]:
    """The batches and markers of transactions within these offsets."""
    while start < end:
        batches, start = _fetch(session, partition, start)
        session.deadline = monotonic() + session.timeout
        yield from (one for one in batches if one.transactional and one.base_offset < end)


def _fetch(session: Session, partition: TopicPartition, offset: int) -> tuple[list[Batch], int]:
    """The next batches, and the offset to go on from. A consumer would hide their producers."""
    for _ in attempts(monotonic() + session.timeout):
        with suppress(RetriableError, OffsetOutOfRangeError):
            if offset < (log_start := session.consumer.beginning_offsets(partition)[partition]):
                return [], log_start
            if batches := requests.batches.fetch(session.admin, partition, offset, _FETCH_BYTES):
                return batches, batches[-1].last_offset + 1
    raise TimeoutError(f"{name_of(partition)} cannot be read beyond offset {offset}")
