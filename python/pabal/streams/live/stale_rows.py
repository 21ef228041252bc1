"""Deletes the rows of an output topic that an edited program no longer computes.

The keys of the topic are spread by their hash over buckets in a temporary file, and compared one
bucket at a time. That yields offsets, so only the stale rows have their values and headers read.
"""

from __future__ import annotations

from collections.abc import Callable, Generator, Iterable, Iterator, Sequence
from itertools import chain, groupby

from pabal import _core
from pabal.consumer import Consumer, read_batches
from pabal.records import Record
from pabal.rows.changes import COLUMNS, KEY_COLUMNS, Headers
from pabal.streams.live.clients import Clients
from pabal.streams.live.spill import Spill, temporary_spill

__all__ = ["stale_rows", "write_deletions"]

# One key is held for this many bytes of `memory`, which leaves room for keys of 2 KB.
_BYTES_PER_KEY = 8192
_RANGE_OFFSETS = 1 << 20
# A fetch that waits at the end of a partition would delay the next partition.
_READING = {"max_poll_records": 4096, "fetch_max_wait_ms": 2}


def stale_rows(
    clients: Clients, topic: str, before: Sequence[int], report: Callable[[float], None]
) -> Generator[list[Record], None, None]:
    """Yield the last record of each key that has a value and was not written again.

    ``before`` has for each partition the offset at which the new records begin. Each list is from
    one partition. ``report`` is called often, with the share of the work that is done.
    """
    starts, ends = (clients.admin.list_offsets(topic, at) for at in ("earliest", "latest"))
    logs = [range(starts[at] or 0, ends[at] or 0) for at in sorted(ends)]
    capacity = clients.settings["memory"] // _BYTES_PER_KEY
    with (
        clients.consumer(**_READING) as consumer,
        temporary_spill(f"the keys of {topic}", capacity) as spill,
    ):
        sweep = _Sweep(clients, consumer, spill, topic, logs, report)
        for partition, log in enumerate(logs):
            first = before[partition] if partition < len(before) else 0
            sweep.store_keys(partition, range(log.start, min(first, log.stop)), is_old=True)
            sweep.store_keys(partition, range(max(first, log.start), log.stop), is_old=False)
        sweep.compare()
        for partition in range(len(logs)):
            yield from sweep.stale_records(partition)


def write_deletions(clients: Clients, batches: Iterable[list[Record]]) -> int:
    """Write a tombstone for each row of `stale_rows`, and return their number."""
    count = 0
    with clients.producer() as producer:
        for rows in batches:
            topic, partition = rows[0].topic, rows[0].partition
            runs = [(one, [row.key for row in run]) for one, run in groupby(rows, _key_headers)]
            sent = [
                producer.send_many(
                    topic, [None] * len(keys), keys=keys, partition=partition, headers=headers
                )
                for headers, keys in runs
            ]
            count += sum(delivery.result(clients.timeout) for delivery in sent)
    return count


def _key_headers(row: Record) -> Headers:
    """Return the headers by which sinks read a row's key."""
    return [one for one in row.headers if one[0] in (COLUMNS, KEY_COLUMNS)]


class _Sweep:
    """The steps of `stale_rows`, which hand their results on through the spill.

    "new" has the keys that were written again, and "old N" and "offsets N" the earlier records of
    partition N, all by the hash of the key. "stale N" has the offsets that are left, by ranges. All
    partitions share "new", because a key moves to another partition when their number changes.
    """

    def __init__(
        self,
        clients: Clients,
        consumer: Consumer,
        spill: Spill,
        topic: str,
        logs: Sequence[range],
        report: Callable[[float], None],
    ) -> None:
        self._consumer, self._spill, self._topic, self._report = consumer, spill, topic, report
        self._timeout = clients.timeout
        self._partitions = range(len(logs))
        self._total = max(1, sum(map(len, logs)))
        self._bucket_count = self._total // spill.capacity + 1
        self._done = 0.0  # Each of the three steps adds at most 1.

    def store_keys(self, partition: int, offsets: range, *, is_old: bool) -> None:
        spill = self._spill
        hashing = _core.KeyPartitioner.murmur2_random  # A record without a key gets no bucket.
        for records in self._read(partition, offsets):
            keys = [record.key for record in records]
            buckets = _core.partitions_for(keys, self._bucket_count, hashing)
            spill.add(f"old {partition}" if is_old else "new", buckets, keys)
            if is_old:
                spill.add(f"offsets {partition}", buckets, [record.offset for record in records])
            self._advance(len(records) / self._total)

    def compare(self) -> None:
        spill = self._spill
        buckets = {one for at in self._partitions for one in spill.buckets(f"old {at}")}
        for bucket in buckets:
            old = (spill.items(f"old {at}", bucket) for at in self._partitions)
            gone = set(chain.from_iterable(old))
            gone.difference_update(spill.items("new", bucket))
            for at in self._partitions if gone else ():
                keys, offsets = (spill.items(f"{name} {at}", bucket) for name in ("old", "offsets"))
                last = {key: one for key, one in zip(keys, offsets, strict=True) if key in gone}
                stale = [*last.values()]
                spill.add(f"stale {at}", [one // _RANGE_OFFSETS for one in stale], stale)
            self._advance(1 / len(buckets))

    def stale_records(self, partition: int) -> Iterator[list[Record]]:
        name = f"stale {partition}"
        buckets = self._spill.buckets(name)
        for bucket in buckets:
            base, is_stale = bucket * _RANGE_OFFSETS, bytearray(_RANGE_OFFSETS)
            for offset in self._spill.items(name, bucket):
                is_stale[offset - base] = True
            offsets = range(base + is_stale.find(True), base + is_stale.rfind(True) + 1)
            for records in self._read(partition, offsets):
                self._advance(len(records) / len(offsets) / len(buckets) / len(self._partitions))
                rows = [one for one in records if is_stale[one.offset - base]]
                if rows := [one for one in rows if one.value is not None]:
                    yield rows

    def _read(self, partition: int, offsets: range) -> Iterable[list[Record]]:
        ranges = {(self._topic, partition): offsets}
        return read_batches(self._consumer, ranges, timeout=self._timeout) if offsets else ()

    def _advance(self, share: float) -> None:
        self._done += share
        self._report(self._done / 3)
