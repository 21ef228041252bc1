"""Deletes the rows of an output topic that an edited program no longer computes."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence

from pabal.consumer import read_batches
from pabal.descriptions import TopicPartition
from pabal.records import Record
from pabal.rows.changes import COLUMNS, KEY_COLUMNS
from pabal.streams.live.clients import Clients

__all__ = ["stale_rows", "write_deletions"]

_CHUNK_ROWS = 10_000


def stale_rows(
    clients: Clients, topic: str, before: Sequence[int], keep_alive: Callable[[], None]
) -> list[Record]:
    """Return the last record of each key that has a value and was not written again.

    ``before`` has for each partition the offset at which the new records begin.
    """
    ends = {at: end or 0 for at, end in clients.admin.list_offsets(topic).items()}
    firsts = {at: before[at.partition] if at.partition < len(before) else 0 for at in ends}

    def read(ranges: dict[TopicPartition, range]) -> Iterator[Record]:
        with clients.consumer() as consumer:
            for records in read_batches(consumer, ranges, timeout=clients.timeout):
                keep_alive()
                yield from records

    written = {record.key for record in read({at: range(firsts[at], ends[at]) for at in ends})}
    stale: dict[bytes, Record] = {}
    for record in read({at: range(min(firsts[at], ends[at])) for at in ends}):
        if record.value is None:
            stale.pop(record.key, None)
        elif record.key is not None and record.key not in written:
            stale[record.key] = record
    return list(stale.values())


def write_deletions(
    clients: Clients, rows: Sequence[Record], keep_alive: Callable[[], None]
) -> None:
    """Write a tombstone for each row, with the headers by which sinks read its key."""
    with clients.producer() as producer:
        for first in range(0, len(rows), _CHUNK_ROWS):
            keep_alive()
            sent = [
                producer.send(
                    row.topic,
                    None,
                    key=row.key,
                    partition=row.partition,
                    headers=[one for one in row.headers if one[0] in (COLUMNS, KEY_COLUMNS)],
                )
                for row in rows[first : first + _CHUNK_ROWS]
            ]
            for delivery in sent:
                delivery.result(clients.timeout)
