"""Counts the keys that a topic has in each partition, within a bound on memory."""

from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import closing, suppress
from types import SimpleNamespace
from typing import Any

from pabal._client.serializing.key_bytes import key_bytes
from pabal._client.serializing.serializers import RegistryUnavailableError
from pabal._keys.placement import explain
from pabal._partitioning.key_counts import Origin, Sends, Tally
from pabal._partitioning.sampling import newest_share, offset_count
from pabal._protocol.records import Record
from pabal.tables._reading.scan import Scan

__all__ = ["BYTES", "LIMIT", "key_values", "tally_of_topic"]

BYTES = "bytes"  # As the name of a weight: the size of a record's key and value.
LIMIT = 1_000_000
_MOST_HELD_BYTES = 96 << 20
_BYTES_PER_KEY = 400  # What Python needs beside the key's own bytes.
_PROBED_KEYS = 2000

_Pair = tuple[bytes | None, int]  # A key, and a partition that has it.


def tally_of_topic(scan: Scan, limit: int, measures: Sequence[str] = ()) -> Tally:
    """Return the tally of about ``limit`` records at most. Its ``measures`` are their bytes."""
    scan.locate()
    parts, pairs, sizes = _sample(scan, limit, has_sizes=bool(measures))
    serialized, homes = [key for key, _ in pairs], [index for _, index in pairs]
    probe = [(key, index) for key, index in list(pairs)[:: len(pairs) // _PROBED_KEYS + 1] if key]
    is_sampled = sum(map(offset_count, parts)) < offset_count(scan.ranges)

    def sends() -> Sends:
        rows = {pair: row for row, pair in enumerate(pairs)}
        # Retention or compaction may have removed records since, but cannot have added one.
        known = [(rows[one.key, one.partition], _size(one)) for one in _records(scan, parts)]
        values = (record.value for record in _records(scan, parts))
        lengths = [size for _, size in known]
        return Sends([row for row, _ in known], values, dict.fromkeys(measures, lengths))

    return Tally(
        key_values(scan, serialized),
        serialized,
        list(pairs.values()),
        scan.topic,
        sends,
        measures={name: [sizes[pair] for pair in pairs] for name in measures},
        origin=Origin(
            len(scan.ranges), explain(probe, len(scan.ranges)).likeliest, homes, is_sampled
        ),
    )


def key_values(scan: Scan, keys: list[bytes | None]) -> list[bytes | None]:
    """Return keys that have a registry's schema as JSON, so that equal values are equal."""
    decoder, values = scan.decoder(), dict[bytes | None, bytes | None]()
    framed = {key for key in keys if key and key[0] == 0} if decoder.has_registry else ()
    with suppress(RegistryUnavailableError):  # The keys are then compared by their bytes.
        for key in framed:
            record: Any = SimpleNamespace(key=key, value=None, headers=())
            with suppress(ValueError, TypeError):  # A binary number also begins with a zero.
                values[key] = key_bytes(decoder.decode(record, "key"))
    return [values.get(key, key) for key in keys]


def _size(record: Record) -> int:
    return len(record.key or b"") + len(record.value or b"")


def _records(scan: Scan, parts: list[dict[int, range]]) -> Iterator[Record]:
    for ranges in parts:
        for index, offsets in ranges.items():  # One at a time, so that each pass has one order.
            only = {other: range(span.stop, span.stop) for other, span in ranges.items()}
            with closing(scan.within(only | {index: offsets}).lists()) as lists:
                for records in lists:
                    yield from records


def _sample(
    scan: Scan, limit: int, *, has_sizes: bool
) -> tuple[list[dict[int, range]], Counter[_Pair], Counter[_Pair]]:
    """Returns the offsets that were read, and their records and bytes by key and partition.

    A sample has both ends of each log, since a key that has moved lies in old and in new records.
    """
    limit = min(limit, offset_count(scan.ranges))
    newest = newest_share(scan.ranges, -(-limit // 2))
    oldest = {
        index: range(span.start, newest[index].start)[: len(newest[index])]
        for index, span in scan.ranges.items()
    }
    pairs, sizes, held_bytes = Counter[_Pair](), Counter[_Pair](), 0
    for ranges in (oldest, newest):
        with closing(scan.within(ranges).lists()) as lists:
            for records in lists:
                found = [(record.key, record.partition) for record in records]
                new = {pair for pair in found if pair not in pairs}
                held_bytes += sum(len(key or b"") + _BYTES_PER_KEY for key, _ in new)
                pairs.update(found)
                for record in records if has_sizes else ():
                    sizes[record.key, record.partition] += _size(record)
                if held_bytes > _MOST_HELD_BYTES:
                    break
        if held_bytes > _MOST_HELD_BYTES and limit > 2:
            fewer = min(pairs.total(), limit) * 3 // 4
            pairs.clear()
            return _sample(scan, fewer, has_sizes=has_sizes)
    return [oldest, newest], pairs, sizes
