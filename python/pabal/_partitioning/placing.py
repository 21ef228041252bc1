"""Gives counted keys their partitions: by a hash, by a function, or as a topic has them."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from itertools import repeat
from typing import Any, NamedTuple

from pabal import _core
from pabal._base.arguments import whole
from pabal._client.producing.partitioners import MAX_COUNT, check_partitioner, key_partitioner
from pabal._client.settings import Partitioner, PartitionerName
from pabal._core import summed
from pabal._partitioning.key_counts import Origin, Sends, Tally

__all__ = [
    "Choice",
    "Placed",
    "as_read",
    "by_row",
    "called",
    "count_of",
    "partitioner_name",
    "place",
    "regrouped",
]

# None stands for the partitioner of the topic that was read, or else for Java's.
Choice = PartitionerName | Partitioner | None


class Placed(NamedTuple):
    """A row for each key in each of its partitions. The lists are those of `Tally`."""

    keys: list[Any]
    serialized: list[Any]
    counts: list[int]
    measures: Mapping[str, list[float]]
    partitions: Sequence[int | None]  # None if the key does not decide.
    partition_count: int
    partitioner: str  # Empty if a topic has the keys there.
    topic: str
    originals: list[Any] | None = None
    unit: str = ""
    is_read: bool = False  # Whether the keys are from a topic, where `keys` tells them apart.
    is_sampled: bool = False
    may_split: bool = False  # Whether a key may have several rows.
    columns: tuple[str, ...] = ()

    @property
    def loads(self) -> Sequence[float]:
        """The weight of each row, or else its records."""
        return self.measures.get("weight", self.counts)

    @property
    def identities(self) -> list[Any]:
        """For each row, something that is equal for the rows of one key."""
        return self.keys if self.is_read else self.serialized

    def totals(self, numbers: Iterable[Any]) -> tuple[list[Any], Any]:
        """Return the sum of the rows' numbers for each partition, and that of scattered rows."""
        *sums, scattered = summed(self.partitions, numbers, self.partition_count + 1)
        return sums, scattered

    def homes(self) -> dict[Any, tuple[int | None, ...]]:
        """Return the partitions of each of the `identities`, the one with most records first."""
        identities = self.identities
        if not self.may_split:
            return dict(zip(identities, zip(self.partitions), strict=True))
        homes: dict[Any, tuple[int | None, ...]] = dict.fromkeys(identities, ())
        for row in sorted(range(len(identities)), key=lambda row: -self.counts[row]):
            homes[identities[row]] += (self.partitions[row],)
        return homes

    def by_key(self) -> tuple[list[Any], list[int], Sequence[float]]:
        """Return the keys, their records and their loads, in the order of `homes`."""
        keys = dict(zip(self.identities, self.keys, strict=True))
        numbers = dict(zip(keys, range(len(keys)), strict=True))
        rows = [numbers[identity] for identity in self.identities]
        counts, loads = (summed(rows, own, len(keys)) for own in (self.counts, self.loads))
        return list(keys.values()), counts, loads


def count_of(found: Tally, partitions: int | None, name: str = "partitions") -> int:
    """Return the number of partitions, which only a topic need not be given."""
    if partitions is not None:
        return whole(partitions, name, 1, MAX_COUNT)
    if found.origin is None:
        raise TypeError(f"pass the number of partitions, as in {name}=12")
    return found.origin.partition_count


def place(found: Tally, count: int, partitioner: Choice) -> Placed:
    """Return where the keys lie in a topic with ``count`` partitions.

    A topic's own keys stay where they are, unless something else is asked for.
    """
    placed = by_row(found, count, partitioner)
    if callable(partitioner):
        sends = found.sends()
        return regrouped(placed, sends, called(found, sends, count, partitioner))
    if found.origin is None:
        return placed
    rows = Sends(range(len(found.keys)), (), found.measures, found.counts)
    return regrouped(placed, rows, placed.partitions)


def as_read(found: Tally) -> Placed:
    """Return where a topic has its records, also if their keys are made of fields."""
    assert found.origin is not None
    own = replace(found, origin=found.origin._replace(has_own_keys=True))
    return place(own, found.origin.partition_count, None)


def by_row(found: Tally, count: int, partitioner: Choice) -> Placed:
    """Like `place`, but with the rows of the tally. For a function, they have no partitions."""
    origin, chosen = found.origin, partitioner
    if chosen is None:
        chosen = origin.partitioner if origin else "java"
    name, homes = partitioner_name(chosen), list[int | None]()
    keys, serialized = found.keys, found.serialized
    if origin and origin.has_own_keys and partitioner is None and count == origin.partition_count:
        name, homes = "", list(origin.homes)
        if _scatters_empty_key(origin, serialized):
            keys, serialized = ([one or None for one in own] for own in (keys, serialized))
    elif not callable(chosen):
        homes = _core.partitions_for(found.serialized, count, key_partitioner(chosen))
    return Placed(
        keys,
        serialized,
        found.counts,
        found.measures,
        homes,
        count,
        name,
        found.topic,
        found.originals,
        found.unit,
        is_read=origin is not None,
        is_sampled=origin is not None and origin.is_sampled,
        columns=found.columns,
    )


def _scatters_empty_key(origin: Origin, keys: list[Any]) -> bool:
    """librdkafka treats the empty key as no key. Without other keys, no hash can be told."""
    return origin.partitioner == "librdkafka" or (not any(keys) and keys.count(b"") > 1)


def called(found: Tally, sends: Sends, count: int, function: Partitioner) -> list[int | None]:
    """Return the partition of each record. The function is called as a producer calls it."""
    check_partitioner(function)
    keys = [_core.bytes_of(key, "key") for key in found.serialized]
    each = map(keys.__getitem__, sends.rows)
    chosen: list[int | None] = list(
        map(function, repeat(found.topic), each, sends.values, repeat(count))
    )
    for result in set(chosen) - {None}:
        whole(result, "the partitioner's result", 0, count - 1)
    return chosen


def regrouped(placed: Placed, sends: Sends, partitions: Sequence[int | None]) -> Placed:
    """Return a row for each key in each of the partitions that these records have."""
    rows = sends.rows
    if placed.is_read:
        firsts: dict[Any, int] = {}
        same = [firsts.setdefault(key, row) for row, key in enumerate(placed.keys)]
        rows = [same[row] for row in rows]
    groups: dict[tuple[int, int | None], int] = {}
    each = [groups.setdefault(pair, len(groups)) for pair in zip(rows, partitions, strict=False)]

    def of_groups(items: list[Any]) -> list[Any]:
        return [items[row] for row, _ in groups]

    return placed._replace(
        keys=of_groups(placed.keys),
        serialized=of_groups(placed.serialized),
        counts=summed(each, sends.counts or repeat(1), len(groups)),
        measures={name: summed(each, own, len(groups)) for name, own in sends.measures.items()},
        partitions=[None if index is None else int(index) for _, index in groups],
        originals=placed.originals and of_groups(placed.originals),
        may_split=True,
    )


def partitioner_name(partitioner: PartitionerName | Partitioner) -> str:
    """Return the label of a partitioner."""
    return str(getattr(partitioner, "__name__", partitioner))
