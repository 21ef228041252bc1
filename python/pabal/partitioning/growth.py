"""The keys that move when a topic gets more partitions."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from pabal._base.arguments import TopicName, whole
from pabal._base.guesses import checking_keywords, guiding
from pabal._base.plurals import counted
from pabal._client.partitioners import MAX_COUNT
from pabal.display import html_table, percent, rich_table
from pabal.partitioning.distribution import Spread, spread_of
from pabal.partitioning.drawn import Drawn, above_table, with_fillings
from pabal.partitioning.filling import Filling
from pabal.partitioning.key_counts import tally
from pabal.partitioning.key_drawing import WIDTH, KeyBars
from pabal.partitioning.sheet import Sheet
from pabal.serializers import Format, Serializer
from pabal.settings import Partitioner, PartitionerName

if TYPE_CHECKING:
    from rich.table import Table

__all__ = ["Growth", "add_partitions"]

_COLUMNS = ("", "before", "after", "moving")
_MOST_BARS = 16  # On each side.
_HATCHING = "Hatched keys move: → points to a key's new partition, and ← to its old one."


@guiding()
@dataclass(frozen=True, repr=False)
class Growth(Drawn):
    """The keys that move when partitions are added. Their records lose their order.

    A notebook draws the partitions before and after, with these keys hatched.

    Attributes
    ----------
    before, after : Spread
        The distribution before and after.
    moved : dict
        For each key that moves, its old and its new partition.
    moved_records : int
        How many of the records have a key that moves.
    """

    before: Spread
    after: Spread
    moved: dict[Any, tuple[int, int]]
    moved_records: int

    @property
    def moved_keys_share(self) -> float:
        """Share of the keys that move."""
        keys = sum(self.before.keys)
        return len(self.moved) / keys if keys else 0.0

    @property
    def moved_records_share(self) -> float:
        """Share of the records whose key moves."""
        return self.moved_records / self.before.records if self.before.records else 0.0

    @property
    def svg(self) -> str:
        """The drawing as SVG."""
        keys, records = percent(self.moved_keys_share), percent(self.moved_records_share)
        sheet = Sheet(
            self._headline(), f"{keys} of the keys move, with {records} of the records", WIDTH
        )
        fillings = self._fillings or (self.before._filling(), self.after._filling())
        most = max(*self.before.counts, *self.after.counts)
        notes = [_HATCHING] * bool(self.moved)
        for side, filling in zip(("Before", "After"), fillings, strict=True):
            bars = KeyBars(sheet, filling._replace(bars=filling.bars[:_MOST_BARS]), most)
            bars.add_verdict(f"{side}: ")
            bars.add_rows()
            sheet.add(10)
            notes += bars.legend()
        return sheet.finished(notes)

    def __str__(self) -> str:
        keys = counted(sum(self.before.keys), "key", commas=True)
        records = counted(self.before.records, "record", commas=True)
        move = "moves" if len(self.moved) == 1 else "move"
        have = "has" if self.moved_records == 1 else "have"
        return (
            f"{self._headline()}\n"
            f"  {len(self.moved):,} of {keys} {move} ({percent(self.moved_keys_share)})\n"
            f"  {self.moved_records:,} of {records} {have} such a key "
            f"({percent(self.moved_records_share)})\n"
            f"  skew {self.before.skew:.2f} → {self.after.skew:.2f}"
        )

    __repr__ = __str__

    def __rich__(self) -> Table:
        return rich_table(self._headline(), _COLUMNS, self._rows())

    def _repr_html_(self) -> str:
        return above_table(self.svg, html_table(self._headline(), _COLUMNS, self._rows()))

    def _repr_svg_(self) -> str:
        return self.svg

    def _headline(self) -> str:
        return f"{self.before.partitions} → {counted(self.after.partitions, 'partition')}"

    def _rows(self) -> list[tuple[str, ...]]:
        keys, records = sum(self.before.keys), self.before.records
        share, weight = self.moved_keys_share, self.moved_records_share
        return [
            ("keys", f"{keys:,}", f"{keys:,}", f"{len(self.moved):,} ({percent(share)})"),
            (
                "records",
                f"{records:,}",
                f"{records:,}",
                f"{self.moved_records:,} ({percent(weight)})",
            ),
            ("skew", f"{self.before.skew:.2f}", f"{self.after.skew:.2f}", ""),
            ("idle partitions", str(self.before.idle), str(self.after.idle), ""),
        ]


@checking_keywords
def add_partitions(
    keys: Iterable[object],
    before: int,
    after: int,
    *,
    partitioner: PartitionerName | Partitioner = "java",
    key_serializer: Serializer | Format | None = None,
    topic: TopicName = "topic",
) -> Growth:
    """Return the keys that move when a topic grows from ``before`` to ``after`` partitions.

    The other arguments are those of `spread`. Scattered records have no order to lose, and do not
    count as moving.

    Examples
    --------
    >>> print(add_partitions(["AA", "DL", "UA", "B6", "AA"], before=2, after=3))
    2 → 3 partitions
      3 of 4 keys move (75%)
      4 of 5 records have such a key (80%)
      skew 1.20 → 1.80
    """
    before = whole(before, "before", 1, MAX_COUNT)
    after = whole(after, "after", 1, MAX_COUNT)
    tallied = tally(keys, key_serializer, topic)
    old_places = tallied.places(before, partitioner)
    new_places = tallied.places(after, partitioner)
    moved: dict[Any, tuple[int, int]] = {}
    leaving, arriving = [0] * before, [0] * after
    for key, count, old, new in zip(
        tallied.keys, tallied.counts, old_places, new_places, strict=True
    ):
        if old != new and old is not None and new is not None:
            moved[key] = (old, new)
            leaving[old] += count
            arriving[new] += count
    first, second = spread_of(tallied, old_places, before), spread_of(tallied, new_places, after)
    return with_fillings(
        Growth(first, second, moved, sum(leaving)),
        _with_moves(first._filling(), leaving, moved, "→ {1}"),
        _with_moves(second._filling(), arriving, moved, "← {0}"),
    )


def _with_moves(
    filling: Filling, moving: Sequence[int], moved: Mapping[Any, tuple[int, int]], wording: str
) -> Filling:
    """Marks the keys that move. ``wording`` is a format for their old and new partition."""
    bars = []
    for bar in filling.bars:
        keys = (
            part._replace(move=wording.format(*moved[part.key])) if part.key in moved else part
            for part in bar.keys
        )
        bars.append(bar._replace(keys=tuple(keys), moving=moving[bar.partition]))
    return filling._replace(bars=tuple(bars))
