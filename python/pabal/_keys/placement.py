"""Fits the hashes of Kafka's clients to the partitions in which keys lie.

This is the only place that does so. A fit is a guess: it may refuse a call or word a message, and a
new source or program may record it.
"""

from collections.abc import Sequence
from itertools import compress
from math import exp, lgamma, log, log1p
from typing import NamedTuple

from pabal import _core
from pabal._client.producing.partitioners import key_partitioner
from pabal._client.settings import PartitionerName

__all__ = ["CLEAR_SHARE", "HASHES", "Growth", "Place", "Placement", "Rule", "explain", "fit"]

# The partitioners that differ for records with a key, the most usual first.
HASHES: dict[PartitionerName, tuple[str, str]] = {
    "java": ("murmur2", "the default of Java, pabal and kafka-python"),
    "librdkafka": ("CRC-32", "the default of librdkafka and confluent-kafka"),
    "sarama": ("FNV-1a", "the default of Sarama, and librdkafka's fnv1a_random"),
}
CLEAR_SHARE = 2 / 3  # A topic clearly has the hash or the spelling of so many of its keys.

_PARTITIONERS = {name: key_partitioner(name) for name in HASHES}
_PROBE_COUNT = 64  # Keys that are tried with every earlier number of partitions.
_SAMPLE_COUNT = 2000  # Keys with which each hash is tried by itself.
_MOST_HASHED_BYTES = 64 << 20
_MOST_SIZES = 4  # A topic that has grown more often fits too much by chance.
_MOST_CHANCE = 0.01

type Place = tuple[bytes, int]  # A key, and a partition that has it.


class Rule(NamedTuple):
    """A partitioner, and the number of partitions that it saw."""

    partitioner: PartitionerName
    partition_count: int


class Growth(NamedTuple):
    """One partitioner, and the numbers of partitions with which it has placed all keys."""

    partitioner: PartitionerName
    partition_counts: list[int]  # Ascending.
    is_certain: bool  # Chance is unlikely to give such a fit.


class Placement(NamedTuple):
    """What explains where some keys are."""

    rules: tuple[Rule, ...] = ()  # One or two that together explain every key, if there are such.
    is_certain: bool = False  # Chance is unlikely to give the fit of these rules.
    growth: Growth | None = None  # The simplest history of one partitioner that explains every key.
    prevailing: PartitionerName | None = None  # It has clearly placed the keys, or all but a few.

    @property
    def likeliest(self) -> PartitionerName:
        """The partitioner that has seen the most partitions; Java's if none fits."""
        return self.rules[0].partitioner if self.rules else "java"

    def cause(self, partition_count: int) -> str:
        """Return the same in words, for a topic that has so many partitions now."""
        rules, is_certain = self.rules, self.is_certain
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


def explain(places: Sequence[Place], partition_count: int) -> Placement:
    """Find the partitioners that put keys into these partitions, also before the topic grew.

    Examples
    --------
    >>> explain([(b"AA", 3), (b"B6", 5)], 6).rules
    (Rule(partitioner='librdkafka', partition_count=6),)
    >>> from pabal.explore import partitions_for
    >>> keys = [b"%d" % number for number in range(40)]
    >>> places = [pair for count in (3, 4) for pair in zip(keys, partitions_for(keys, count))]
    >>> explain(places, 6).growth
    Growth(partitioner='java', partition_counts=[3, 4], is_certain=True)
    """
    if not places:
        return Placement()
    mixed = _Fit(places, partition_count, list(HASHES), most_rules=2)
    rules = () if mixed.strays else tuple(sorted(mixed.rules, key=lambda r: -r.partition_count))
    fits = [mixed]
    if len(rules) != 1:
        sample = _thinned(places, _SAMPLE_COUNT)
        fits = [_Fit(sample, partition_count, [name], _MOST_SIZES) for name in HASHES]
    growth = None
    if whole := [one for one in fits if not one.strays]:
        best = min(whole, key=lambda one: (not one.is_certain, len(one.rules)))
        counts = sorted(rule.partition_count for rule in best.rules)
        growth = Growth(best.rules[0].partitioner, counts, best.is_certain)
    clearest = max(fits, key=_Fit.share)
    prevailing = clearest.rules[0].partitioner if clearest.share() >= CLEAR_SHARE else None
    return Placement(rules, bool(rules) and mixed.is_certain, growth, prevailing)


def fit(places: Sequence[Place], rule: Rule) -> int:
    """Return the number of keys that lie where a rule puts them."""
    return len({key for key, _ in set(places).difference(_unexplained(places, rule))})


class _Fit:
    """A few rules of some partitioners, each of which explains the most of the remaining keys."""

    def __init__(
        self,
        places: Sequence[Place],
        partition_count: int,
        names: list[PartitionerName],
        most_rules: int,
    ) -> None:
        self._places = places
        self._partition_count = partition_count
        self.rules: list[Rule] = []
        self.strays = places
        while self.strays and len(self.rules) < most_rules:
            before = len(self.strays)
            self.rules.append(self._best_rule(names))
            self.strays = _unexplained(self.strays, self.rules[-1])
            if 2 * most_rules * (before - len(self.strays)) < before:
                break  # Later rules would explain even less, and so not half of the keys in all.
        self._proven = list(filter(self._is_proven, self.rules))

    @property
    def is_certain(self) -> bool:
        """Whether a rule is proven, and so is each that claims an earlier number of partitions."""
        earlier = {rule for rule in self.rules if rule.partition_count < self._partition_count}
        return bool(self._proven) and earlier.issubset(self._proven)

    def share(self) -> float:
        """Estimate the share of the keys that the proven rules have placed, without chance hits."""
        hashing = [rule for rule in self._proven if rule.partition_count > 1]
        if not hashing:
            return 0.0
        # The keys from the time of a single partition show no hash.
        telling = _unexplained(self._places, *set(self._proven).difference(hashing))
        miss_chance = 1 - 1 / max(rule.partition_count for rule in hashing)
        return 1 - len(_unexplained(telling, *hashing)) / (len(telling) * miss_chance)

    def _best_rule(self, names: list[PartitionerName]) -> Rule:
        """Among equals the simplest: today's partitions, and a partitioner that was used before."""
        probe, today = _thinned(self.strays, _PROBE_COUNT), self._partition_count
        used = {rule.partitioner for rule in self.rules}
        names = sorted(names, key=lambda name: name not in used)
        rules = [Rule(name, today) for name in names]
        for rule in rules:
            if not _unexplained(probe, rule) and not _unexplained(self.strays, rule):
                return rule
        affordable = _MOST_HASHED_BYTES // sum(len(key) + 100 for key, _ in probe)
        rules += [Rule(name, n) for name in names for n in range(today - 1, 0, -1)[:affordable]]
        return min(rules, key=lambda rule: len(_unexplained(probe, rule)))

    def _is_proven(self, rule: Rule) -> bool:
        """Return whether it explains more than chance would, of the keys that the others leave."""
        today = self._partition_count
        if today == 1:
            return False
        left = _unexplained(self._places, *(other for other in self.rules if other != rule))
        choices = today if rule.partition_count == 1 else rule.partition_count
        tried_count = len(HASHES) * (1 if rule.partition_count == today else today)
        chance = _chance(len(left) - len(self.strays), len(left), 1 / choices)
        return tried_count * chance < _MOST_CHANCE


def _chance(hits: int, tries: int, single: float) -> float:
    """Return the chance of at least so many hits, if each try has the ``single`` chance."""

    def exactly(count: int) -> float:
        ways = lgamma(tries + 1) - lgamma(count + 1) - lgamma(tries - count + 1)
        return exp(ways + count * log(single) + (tries - count) * log1p(-single))

    # Above the mean, the terms soon vanish.
    return sum(map(exactly, range(hits, tries + 1)[:1000])) if hits > tries * single else 1.0


def _thinned(places: Sequence[Place], most: int) -> Sequence[Place]:
    return places[:: -(-len(places) // most)]


def _unexplained(places: Sequence[Place], *rules: Rule) -> Sequence[Place]:
    for name, count in rules:
        homes = _core.partitions_for([key for key, _ in places], count, _PARTITIONERS[name])
        misses = (home not in (None, at) for (_, at), home in zip(places, homes, strict=True))
        places = list(compress(places, misses))
    return places
