"""Deletes the rows of an output topic that an edited program no longer computes.

The keys of the topic are spread by their hash over buckets in a temporary file, and compared one
bucket at a time. All partitions share the buckets, because a key moves to another partition when
their number changes.
"""

from collections.abc import Callable, Generator, Iterable, Iterator, Sequence
from typing import NamedTuple

from pabal import _core
from pabal._client.consuming.consumer import read_batches
from pabal._protocol.records import Record
from pabal._rows.changes import COLUMNS, KEY_COLUMNS, Headers
from pabal.streams._live.clients import Clients
from pabal.streams._live.spill import temporary_spill

__all__ = ["StaleRows", "stale_rows", "write_deletions"]

# A bucket has one key for this many bytes of `memory`, which leaves room for keys of 2 KB.
_BYTES_PER_KEY = 8192
_BUFFERED_BYTES_PER_KEY = 256
_READING_SHARE = 0.6  # Of the work.
# A fetch that waits at the end of a partition would delay the next partition.
_READING = {"max_poll_records": 4096, "fetch_max_wait_ms": 2}


class StaleRows(NamedTuple):
    """Rows of one partition, with the headers by which sinks read their keys."""

    topic: str
    partition: int
    headers: Headers
    keys: list[bytes]


def stale_rows(
    clients: Clients, topic: str, before: Sequence[int], report: Callable[[float], None]
) -> Generator[list[StaleRows]]:
    """Yield by buckets the rows that still have a value, and whose key was not written again.

    ``before`` has for each partition the offset at which the new records begin. ``report`` is
    called often, with the share of the work that is done.
    """
    starts, ends = (clients.admin.list_offsets(topic, at) for at in ("earliest", "latest"))
    logs = [range(starts[at] or 0, ends[at] or 0) for at in sorted(ends)]
    total, done = max(1, sum(map(len, logs))), 0
    capacity = clients.settings["memory"] // _BYTES_PER_KEY
    bucket_count = total // capacity + 1
    comparison = _core.KeyComparison(bucket_count, [COLUMNS, KEY_COLUMNS])
    with temporary_spill(f"the keys of {topic}", capacity * _BUFFERED_BYTES_PER_KEY) as spill:
        for age, records in _batches(clients, topic, logs, before):
            spill.add(age, comparison.pages(records))
            done += len(records)
            report(_READING_SHARE * done / total)
        for bucket in range(bucket_count):
            if stale := comparison.stale(spill.pages("old", bucket), spill.pages("new", bucket)):
                yield [StaleRows(topic, *rows) for rows in stale]
            report(_READING_SHARE + (1 - _READING_SHARE) * (bucket + 1) / bucket_count)


def write_deletions(clients: Clients, buckets: Iterable[list[StaleRows]]) -> int:
    """Write a tombstone for each row of `stale_rows`, and return their number."""
    count = 0
    with clients.producer() as producer:
        for bucket in buckets:
            sent = [
                producer.send_many(
                    topic, [None] * len(keys), keys=keys, partition=partition, headers=headers
                )
                for topic, partition, headers, keys in bucket
            ]
            count += sum(delivery.result(clients.timeout) for delivery in sent)
    return count


def _batches(
    clients: Clients, topic: str, logs: Sequence[range], before: Sequence[int]
) -> Iterator[tuple[str, list[Record]]]:
    """Yield the records of a topic in lists, and whether each list is "old" or "new"."""
    with clients.consumer(**_READING) as consumer:
        for partition, log in enumerate(logs):
            count = max(0, before[partition] - log.start) if partition < len(before) else 0
            for age, offsets in ("old", log[:count]), ("new", log[count:]):
                ranges = {(topic, partition): offsets}
                batches = read_batches(consumer, ranges, timeout=clients.timeout) if offsets else ()
                yield from ((age, records) for records in batches)
