"""Finds the partitioners that have put keys where they are."""

from __future__ import annotations

from typing import NamedTuple

from pabal._client.producing.partitioners import partitions_for
from pabal._client.settings import PartitionerName

__all__ = ["HASHES", "Placement", "Rule", "explain", "fit"]

# The partitioners that differ for records with a key, the most usual first.
HASHES: dict[PartitionerName, tuple[str, str]] = {
    "java": ("murmur2", "the default of Java, pabal and kafka-python"),
    "librdkafka": ("CRC-32", "the default of librdkafka and confluent-kafka"),
    "sarama": ("FNV-1a", "the default of Sarama, and librdkafka's fnv1a_random"),
}

_PROBE_COUNT = 64  # Keys that are tried with every earlier number of partitions.
_MOST_HASHED_BYTES = 64 << 20
_MOST_CHANCE = 0.01

_Pair = tuple[bytes, int]  # A key, and a partition that has it.


class Rule(NamedTuple):
    """A partitioner, and the number of partitions that it saw."""

    partitioner: PartitionerName
    partition_count: int


class Placement(NamedTuple):
    """One or two rules that together put every key where it is; none if there are no such."""

    rules: tuple[Rule, ...]
    is_certain: bool  # Chance is unlikely to give such a fit.

    @property
    def likeliest(self) -> PartitionerName:
        """The partitioner that has seen the most partitions; Java's if none fits."""
        return self.rules[0].partitioner if self.rules else "java"

    def cause(self, partition_count: int) -> str:
        """Return the same in words, for a topic that has so many partitions now."""
        rules, is_certain = self
        if partition_count == 1:
            return "With one partition, all partitioners do the same."
        if not rules:
            return (
                "No known partitioner explains where the keys are, nor do two together. Producers "
                "may name the partition, use round robin, or have a partitioner of their own."
            )
        if rules[0].partition_count == 1:
            return (
                "All keys are in partition 0. The topic had one partition when they were written, "
                "or producers name the partition."
            )
        fits = " and partly ".join(_rule_text(rule, partition_count) for rule in rules)
        text = f"The placement {'partly ' if rules[1:] else ''}fits {fits}."
        if not is_certain:
            return f"{text} With so few keys, that may be chance."
        if len({rule.partitioner for rule in rules if rule.partition_count > 1}) > 1:
            return f"{text} Give all producers the same partitioner."
        if rules[-1].partition_count < partition_count:
            return (
                f"{text} So the topic has grown. Consumers should finish the older records before "
                "they read the newer ones."
            )
        return f"{text} That is {HASHES[rules[0].partitioner][1]}."


def _rule_text(rule: Rule, partition_count: int) -> str:
    name = HASHES[rule.partitioner][0]
    if rule.partition_count == 1:
        return "a topic with one partition"
    if rule.partition_count < partition_count:
        return f"{name} with {rule.partition_count:,} partitions"
    return name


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


def fit(pairs: list[_Pair], rule: Rule) -> int:
    """Return the number of keys that lie where a rule puts them."""
    return len({key for key, _ in set(pairs).difference(_unexplained(pairs, rule))})


def _unexplained(pairs: list[_Pair], rule: Rule) -> list[_Pair]:
    keys = [key for key, _ in pairs]
    places = partitions_for(keys, rule.partition_count, partitioner=rule.partitioner)
    return [pair for pair, place in zip(pairs, places, strict=True) if place not in (None, pair[1])]
