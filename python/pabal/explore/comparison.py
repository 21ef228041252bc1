"""Where the partitioners of several clients disagree."""

from __future__ import annotations

import heapq
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from itertools import cycle
from typing import TYPE_CHECKING, Any

from pabal._base.arguments import TopicName, items, whole
from pabal._base.guesses import checking_keywords, guiding
from pabal._base.plurals import counted
from pabal._client.partitioners import MAX_COUNT
from pabal.display import (
    COLORS,
    html_table,
    legend_below,
    percent,
    plot_axes,
    rich_table,
    text_width,
)
from pabal.partitioning.distribution import Spread, spread_of
from pabal.partitioning.fonts import make_readable
from pabal.partitioning.key_counts import key_text, tally
from pabal.serializers import Format, Serializer
from pabal.settings import Partitioner, PartitionerName

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from rich.table import Table

__all__ = ["Comparison", "compare"]

_KEYS_SHOWN = 16

Places = tuple[int | None, ...]


@guiding()
@dataclass(frozen=True, repr=False)
class Comparison:
    """The keys that get different partitions from different partitioners.

    If such clients write to one topic, the records of these keys lose their order, compaction keeps
    a value in each partition, and joins miss them.

    Attributes
    ----------
    spreads : dict of str to Spread
        The distribution by each partitioner.
    differing : dict
        For each key on which they disagree, its partitions in the order of `spreads`. None stands
        for a partitioner that scatters the key.
    differing_records : int
        How many of the records have such a key.
    keys : int
        The number of different keys, counting None as one.
    hottest : tuple of (key, int, tuple)
        The keys with the most records: the key, its records, its partitions.
    """

    spreads: dict[str, Spread]
    differing: dict[Any, Places]
    differing_records: int
    keys: int
    hottest: tuple[tuple[Any, int, Places], ...]

    @property
    def differing_keys_share(self) -> float:
        """Share of the keys on which the partitioners disagree."""
        return len(self.differing) / self.keys if self.keys else 0.0

    @property
    def differing_records_share(self) -> float:
        """Share of the records that have such a key."""
        return self.differing_records / self._first.records if self.keys else 0.0

    def plot(self, ax: Axes | None = None) -> Axes:
        """Plot the partitions of the hottest keys. Needs matplotlib.

        A line joins the partitions of a key on which the partitioners disagree.
        """
        axes = plot_axes(ax, size=(7, 1.8 + 0.22 * len(self.hottest)))
        partitions = self._first.partitions
        scattered_at = -max(1.0, partitions / 8)
        rows = [
            [scattered_at if place is None else place for place in places]
            for *_, places in self.hottest
        ]
        every = range(len(rows))
        axes.hlines(every, list(map(min, rows)), list(map(max, rows)), color="0.7", zorder=1)
        # Rings of different sizes stay visible where the partitioners agree.
        for index, (name, color) in enumerate(zip(self.spreads, cycle(COLORS))):
            size = (4 + 9 * index / max(len(self.spreads) - 1, 2)) ** 2
            axes.scatter(
                [row[index] for row in rows],
                every,
                s=size,
                edgecolors=color,
                facecolors="none" if index else color,
                linewidths=1.5,
                label=name,
            )
        ticks = {float(at): str(at) for at in range(0, partitions, -(-partitions // 16))}
        if any(scattered_at in row for row in rows):
            ticks[scattered_at] = "any"
        axes.set_xticks(list(ticks), list(ticks.values()))
        axes.set_yticks(every, [key_text(key) for key, *_ in self.hottest], parse_math=False)
        axes.set_ylim(len(rows) - 0.3, -0.8)
        axes.set_xlabel("partition")
        axes.set_title(f"disagreement on {percent(self.differing_keys_share)} of the keys")
        legend_below(axes)
        make_readable(axes)
        return axes

    def __str__(self) -> str:
        rows = [self._columns(), *self._rows()]
        widths = [max(map(text_width, column)) for column in zip(*rows, strict=True)]
        lines = ["  ".join(map(_right_aligned, row, widths)).rstrip() for row in rows]
        return "\n".join([self._headline(), *lines])

    __repr__ = __str__

    def __rich__(self) -> Table:
        return rich_table(self._headline(), self._columns(), self._rows())

    def _repr_html_(self) -> str:
        return html_table(self._headline(), self._columns(), self._rows())

    @property
    def _first(self) -> Spread:
        return next(iter(self.spreads.values()))

    def _headline(self) -> str:
        return (
            f"{counted(self._first.partitions, 'partition')}: disagreement on "
            f"{len(self.differing):,} of {counted(self.keys, 'key', commas=True)}, "
            f"with {percent(self.differing_records_share)} of the records"
        )

    def _columns(self) -> tuple[str, ...]:
        return ("key", "records", *self.spreads, "")

    def _rows(self) -> list[tuple[str, ...]]:
        return [
            (
                key_text(key),
                f"{count:,}",
                *("any" if place is None else str(place) for place in places),
                "differs" if len(set(places)) > 1 else "",
            )
            for key, count, places in self.hottest
        ]


def _right_aligned(text: str, width: int) -> str:
    return " " * (width - text_width(text)) + text


@checking_keywords
def compare(
    keys: Iterable[object],
    partitions: int,
    *,
    partitioners: Iterable[PartitionerName] | Mapping[str, PartitionerName | Partitioner] = (
        "java",
        "kafka-python",
        "librdkafka",
    ),
    key_serializer: Serializer | Format | None = None,
    topic: TopicName = "topic",
) -> Comparison:
    """Return the keys that get different partitions from different clients.

    Parameters
    ----------
    keys, partitions, key_serializer, topic
        As for `partitions_for`.
    partitioners : iterable of str, or mapping
        Two or more names from `pabal.explore`. A mapping gives labels to names or callables.

    Examples
    --------
    >>> compare(["AA", "B6", "B6", ""], partitions=6)
    6 partitions: disagreement on 2 of 3 keys, with 75% of the records
        key  records  java  kafka-python  librdkafka
         B6        2     0             0           5  differs
         AA        1     3             3           3
    (empty)        1     3             3         any  differs
    """
    count = whole(partitions, "partitions", 1, MAX_COUNT)
    if not isinstance(partitioners, Mapping):
        names = items(partitioners, "partitioners")
        partitioners = {getattr(one, "__name__", str(one)): one for one in names}
        if len(partitioners) < len(names):
            raise ValueError("partitioners has a name twice: give them labels with a dict")
    if len(partitioners) <= 1:
        raise ValueError(f"partitioners must name two or more, not {list(partitioners)}")
    tallied = tally(keys, key_serializer, topic)
    places = {label: tallied.places(count, one) for label, one in partitioners.items()}
    rows = list(zip(*places.values(), strict=True))
    differing = [index for index, row in enumerate(rows) if row.count(row[0]) < len(row)]
    hottest = heapq.nlargest(_KEYS_SHOWN, range(len(rows)), key=tallied.counts.__getitem__)
    return Comparison(
        {label: spread_of(tallied, chosen, count) for label, chosen in places.items()},
        {tallied.keys[index]: rows[index] for index in differing},
        sum(tallied.counts[index] for index in differing),
        len(rows),
        tuple((tallied.keys[index], tallied.counts[index], rows[index]) for index in hottest),
    )
