"""How evenly keys distribute records over partitions."""

from __future__ import annotations

import heapq
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from pabal._base.arguments import TopicName, whole
from pabal._base.guesses import checking_keywords, guiding
from pabal._base.plurals import counted
from pabal._client.partitioners import MAX_COUNT
from pabal.display import html_table, rich_table
from pabal.partitioning.drawn import Drawn, above_table, with_fillings
from pabal.partitioning.filling import Filling, filling_from, filling_of
from pabal.partitioning.key_counts import Tally, key_text, tally
from pabal.partitioning.key_drawing import draw_keys
from pabal.partitioning.skew import HOT, is_hot_key, skew_of
from pabal.serializers import Format, Serializer
from pabal.settings import Partitioner, PartitionerName

if TYPE_CHECKING:
    from rich.table import Table

__all__ = ["HOT", "Spread", "is_hot_key", "skew_of", "spread", "spread_of"]

_HOTTEST_SHOWN = 5
_BAR_CHARACTERS = 30


@guiding()
@dataclass(frozen=True, repr=False)
class Spread(Drawn):
    """The distribution of records over partitions by their keys.

    A notebook draws which keys fill which partition, and `print` shows a table.

    Attributes
    ----------
    counts : tuple of int
        How many records each partition gets because of their keys.
    keys : tuple of int
        How many different keys each partition gets.
    hottest : tuple of (key, int, int)
        The keys with the most records: the key, its records, its partition.
    scattered : int
        The records that are not in `counts`, because their key does not decide their partition.
        `skew` and `idle` assume that they are spread evenly, as they are in the long run.
    """

    counts: tuple[int, ...]
    keys: tuple[int, ...]
    hottest: tuple[tuple[Any, int, int], ...]
    scattered: int = 0

    @property
    def partitions(self) -> int:
        """Number of partitions."""
        return len(self.counts)

    @property
    def records(self) -> int:
        """Number of records, including the scattered ones."""
        return sum(self.counts) + self.scattered

    @property
    def skew(self) -> float:
        """Records of the busiest partition divided by the mean; 1 is perfectly even."""
        return skew_of(self.counts, self.scattered)

    @property
    def idle(self) -> int:
        """Number of partitions without records."""
        return max(self.counts.count(0) - self.scattered, 0)

    @property
    def svg(self) -> str:
        """The drawing as SVG."""
        keys = counted(sum(self.keys), "key", commas=True)
        return draw_keys(
            keys if any(self.keys) or not self.scattered else "scattered", self._filling()
        )

    def __str__(self) -> str:
        lines = [self._headline()]
        for partition, bar in enumerate(self._bars()):
            records = counted(self.counts[partition], "record", commas=True)
            keys = counted(self.keys[partition], "key", commas=True)
            lines.append(f"{partition:>4} {bar:<{_BAR_CHARACTERS}} {records}, {keys}")
        hot = ", ".join(f"{key_text(key)} ({count:,})" for key, count, _ in self.hottest)
        return "\n".join([*lines, f"hottest keys: {hot}"] if hot else lines)

    __repr__ = __str__

    def __rich__(self) -> Table:
        rows = [(*row, bar) for row, bar in zip(self._rows(), self._bars(), strict=True)]
        return rich_table(self._headline(), ("partition", "records", "keys", ""), rows)

    def _repr_html_(self) -> str:
        columns = ("partition", "records", "keys")
        table = html_table(self._headline(), columns, self._rows(), self._lengths())
        return above_table(self.svg, table)

    def _repr_svg_(self) -> str:
        return self.svg

    def _filling(self) -> Filling:
        if self._fillings:
            return self._fillings[0]
        hottest = [(key, str(key), count, index) for key, count, index in self.hottest]
        return filling_from(self.counts, self.keys, hottest)._replace(
            scattered_count=self.scattered
        )

    def _rows(self) -> list[tuple[str, ...]]:
        return [
            (str(partition), f"{count:,}", f"{self.keys[partition]:,}")
            for partition, count in enumerate(self.counts)
        ]

    def _lengths(self) -> list[float]:
        most = max(self.counts) or 1
        return [count / most for count in self.counts]

    def _bars(self) -> list[str]:
        return ["█" * round(length * _BAR_CHARACTERS) for length in self._lengths()]

    def _headline(self) -> str:
        scattered = f" ({self.scattered:,} scattered)" if self.scattered else ""
        return (
            f"{counted(self.records, 'record', commas=True)}{scattered}, "
            f"{counted(sum(self.keys), 'key', commas=True)}, "
            f"{counted(self.partitions, 'partition')}: skew {self.skew:.2f}, {self.idle} idle"
        )


@checking_keywords
def spread(
    keys: Iterable[object],
    partitions: int,
    *,
    partitioner: PartitionerName | Partitioner = "java",
    key_serializer: Serializer | Format | None = None,
    topic: TopicName = "topic",
) -> Spread:
    """Count the records of each partition, for one key per record.

    The arguments are those of `partitions_for`. A callable partitioner is called once for each
    different key. ``keys`` may also be a `collections.Counter` or the result of ``value_counts()``.

    Examples
    --------
    >>> print(spread(["AA"] * 4 + ["DL", "UA"], partitions=2))
    6 records, 3 keys, 2 partitions: skew 1.67, 0 idle
       0 ██████                         1 record, 1 key
       1 ██████████████████████████████ 5 records, 2 keys
    hottest keys: AA (4), DL (1), UA (1)
    >>> spread(["AA", "DL", "", None], partitions=2, partitioner="librdkafka").scattered
    2
    """
    count = whole(partitions, "partitions", 1, MAX_COUNT)
    tallied = tally(keys, key_serializer, topic)
    return spread_of(tallied, tallied.places(count, partitioner), count)


def spread_of(tallied: Tally, places: Sequence[int | None], partitions: int) -> Spread:
    """Return the distribution of keys that have these partitions."""
    counts = [0] * partitions
    distinct = [0] * partitions
    for count, place in zip(tallied.counts, places, strict=True):
        if place is not None:
            counts[place] += count
            distinct[place] += 1
    placed = (index for index, place in enumerate(places) if place is not None)
    hottest = tuple(
        (tallied.keys[index], tallied.counts[index], places[index] or 0)
        for index in heapq.nlargest(_HOTTEST_SHOWN, placed, key=tallied.counts.__getitem__)
    )
    found = Spread(tuple(counts), tuple(distinct), hottest, sum(tallied.counts) - sum(counts))
    entries = zip(tallied.keys, tallied.serialized, tallied.counts, strict=True)
    return with_fillings(found, filling_of(entries, places, counts))
