"""What a sample says about keys: how often each occurs, where, and which hash put it there."""

from collections import Counter
from contextlib import suppress
from dataclasses import dataclass
from typing import NamedTuple

from pabal._client.settings import PartitionerName
from pabal._console.readings.key_sample import Sample, Sighting
from pabal._keys.placement import HASHES, Placement, Rule, explain, fit
from pabal.tables._search.decoding import Decoded, RecordDecoder

__all__ = ["HASHES", "MOST_KEYS", "Census", "Key", "Placement", "Rule", "census_of", "explain"]

MOST_KEYS = 10  # Of a list on the page. Only these are decoded.


class Key(NamedTuple):
    """A key with its number of records, in all and by partition."""

    newest: Sighting
    record_count: int
    partitions: dict[int, int]
    is_usual_size: bool  # Most keys have its size, as binary numbers do.
    decoded: Decoded | None = None


@dataclass(frozen=True)
class Census:
    """The counts of a sample. ``keys`` has the most frequent first."""

    sample: Sample
    loads: dict[int, int]  # The records of each partition that was read.
    keys: list[Key]
    split_keys: list[Key]  # Those in several partitions.
    keyless_count: int
    placement: Placement
    fits: dict[PartitionerName, float]  # The share of keys that lie where it would put them now.
    period: tuple[int, int] | None  # The lowest and highest timestamp.

    @property
    def total(self) -> int:
        """The number of records."""
        return len(self.sample.records)


def census_of(sample: Sample, partition_count: int, decoder: RecordDecoder | None = None) -> Census:
    """Count the records of a sample by partition and by key."""
    loads = Counter(one.partition for one in sample.records)
    places: dict[bytes, dict[int, int]] = {}
    newest: dict[bytes, Sighting] = {}
    for one in sorted(sample.records, key=lambda one: (one.timestamp, one.offset)):
        if one.key is not None:
            counts = places.setdefault(one.key, {})
            counts[one.partition] = counts.get(one.partition, 0) + 1
            newest[one.key] = one
    sizes = Counter(map(len, places))
    keys = [
        Key(newest[key], sum(counts.values()), counts, 2 * sizes[len(key)] >= len(places))
        for key, counts in places.items()
    ]
    keys.sort(key=lambda key: (-key.record_count, key.newest.key))
    pairs = [(key, one) for key, counts in places.items() for one in counts]
    times = [one.timestamp for one in sample.records if one.timestamp >= 0]
    return Census(
        sample,
        {one: loads[one] for one in range(partition_count) if one not in sample.unread},
        _decoded(keys, decoder),
        _decoded([key for key in keys if len(key.partitions) > 1], decoder),
        len(sample.records) - sum(key.record_count for key in keys),
        explain(pairs, partition_count),
        {name: fit(pairs, Rule(name, partition_count)) / max(len(keys), 1) for name in HASHES},
        (min(times), max(times)) if times else None,
    )


def _decoded(keys: list[Key], decoder: RecordDecoder | None) -> list[Key]:
    keys = list(keys)
    for at, key in enumerate(keys[:MOST_KEYS]):
        with suppress(ValueError):  # Then its bytes are shown: many binary keys start like an id.
            keys[at] = key._replace(decoded=decoder.decode(key.newest, "key") if decoder else None)
    return keys
