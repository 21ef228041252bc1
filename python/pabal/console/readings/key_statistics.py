"""What a sample says about keys: how often each occurs, where, and which hash put it there."""

from __future__ import annotations

from collections import Counter
from contextlib import suppress
from dataclasses import dataclass
from typing import NamedTuple

from pabal._client.partitioners import partitions_for
from pabal.console.readings.key_sample import Sample, Sighting
from pabal.search.decoding import Decoded, RecordDecoder
from pabal.settings import PartitionerName

__all__ = ["HASHES", "MOST_KEYS", "Census", "Key", "Placement", "Rule", "census_of", "explain"]

# The partitioners that differ for records with a key, the most usual first.
HASHES: dict[PartitionerName, tuple[str, str]] = {
    "java": ("murmur2", "the default of Java, pabal and kafka-python"),
    "librdkafka": ("CRC-32", "the default of librdkafka and confluent-kafka"),
    "fnv1a": ("FNV-1a", "librdkafka's fnv1a, which follows Sarama"),
}

MOST_KEYS = 10  # Of a list on the page. Only these are decoded.

_PROBE_COUNT = 64  # Keys that are tried with every earlier number of partitions.
_MOST_HASHED_BYTES = 64 << 20
_MOST_CHANCE = 0.01

_Pair = tuple[bytes, int]  # A key, and a partition that has it.


class Key(NamedTuple):
    """A key with its number of records, in all and by partition."""

    newest: Sighting
    record_count: int
    partitions: dict[int, int]
    is_usual_size: bool  # Most keys have its size, as binary numbers do.
    decoded: Decoded | None = None


class Rule(NamedTuple):
    """A partitioner, and the number of partitions that it saw."""

    partitioner: PartitionerName
    partition_count: int


class Placement(NamedTuple):
    """One or two rules that together put every key where it is; none if there are no such."""

    rules: tuple[Rule, ...]
    is_certain: bool  # Chance is unlikely to give such a fit.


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
        {name: _fit(pairs, Rule(name, partition_count)) / max(len(keys), 1) for name in HASHES},
        (min(times), max(times)) if times else None,
    )


def _decoded(keys: list[Key], decoder: RecordDecoder | None) -> list[Key]:
    keys = list(keys)
    for at, key in enumerate(keys[:MOST_KEYS]):
        with suppress(ValueError):  # Then its bytes are shown: many binary keys start like an id.
            keys[at] = key._replace(decoded=decoder.decode(key.newest, "key") if decoder else None)
    return keys


def explain(pairs: list[_Pair], partition_count: int) -> Placement:
    """Find the partitioners that put keys into these partitions, also before the topic grew.

    Examples
    --------
    >>> explain([(b"AA", 3), (b"B6", 5)], 6)
    Placement(rules=(Rule(partitioner='librdkafka', partition_count=6),), is_certain=False)
    """
    rules: list[Rule] = []
    rest = pairs
    while rest and len(rules) < 2:
        rules.append(_best_rule(rest, partition_count, rules))
        rest = _unexplained(rest, rules[-1])
    if rest or not rules:
        return Placement((), False)
    # How many of the rules that were tried would fit keys that lie anywhere.
    choices = max(rule.partition_count for rule in rules)
    chance = (1 - (1 - 1 / choices) ** len(rules)) ** len(pairs)
    for rule in rules:
        chance *= len(HASHES) * (1 if rule.partition_count == partition_count else partition_count)
    return Placement(tuple(sorted(rules, key=lambda r: -r.partition_count)), chance < _MOST_CHANCE)


def _best_rule(pairs: list[_Pair], partition_count: int, found: list[Rule]) -> Rule:
    """Among equals the simplest: today's partitions, and a partitioner that was found before."""
    probe = pairs[:: -(-len(pairs) // _PROBE_COUNT)]
    affordable = _MOST_HASHED_BYTES // sum(len(key) + 100 for key, _ in probe)
    counts = range(partition_count, 0, -1)[: max(affordable, 1)]
    names = sorted(HASHES, key=lambda name: all(name != rule.partitioner for rule in found))
    rules = [Rule(name, count) for name in names for count in counts]
    rules.sort(key=lambda rule: rule.partition_count != partition_count)
    for rule in rules[: len(names)]:
        if not _unexplained(probe, rule) and not _unexplained(pairs, rule):
            return rule
    return min(rules, key=lambda rule: len(_unexplained(probe, rule)))


def _fit(pairs: list[_Pair], rule: Rule) -> int:
    return len({key for key, _ in set(pairs).difference(_unexplained(pairs, rule))})


def _unexplained(pairs: list[_Pair], rule: Rule) -> list[_Pair]:
    keys = [key for key, _ in pairs]
    places = partitions_for(keys, rule.partition_count, partitioner=rule.partitioner)
    return [pair for pair, place in zip(pairs, places, strict=True) if place not in (None, pair[1])]
