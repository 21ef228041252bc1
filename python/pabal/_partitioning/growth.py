"""The keys that move when a topic gets more partitions."""

from collections.abc import Callable
from dataclasses import dataclass
from itertools import compress
from operator import mul, ne
from typing import Any

from pabal._base.display import html_table, percent
from pabal._base.guesses import guiding
from pabal._base.plurals import counted
from pabal._partitioning.differences import Differences
from pabal._partitioning.distribution import Spread, spread_of
from pabal._partitioning.drawn import Drawn, above_table, with_fillings
from pabal._partitioning.filling import Filling
from pabal._partitioning.key_counts import Tally
from pabal._partitioning.key_drawing import WIDTH, KeyBars
from pabal._partitioning.placing import Choice, Placed, place
from pabal._partitioning.sheet import Sheet

__all__ = ["Growth", "changed_homes", "growth_of"]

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
    moved_records : int
        How many of the records have a key that moves.
    """

    before: Spread
    after: Spread
    _moves: Differences
    moved_records: int

    @property
    def moved(self) -> dict[Any, tuple[int, int]]:
        """For each key that moves, its old and its new partition."""
        return self._moves.by_key

    @property
    def moved_keys_share(self) -> float:
        """Share of the keys that move."""
        keys = self.before._key_count()
        return self._moves.count / keys if keys else 0.0

    @property
    def moved_records_share(self) -> float:
        """Share of the records whose key moves."""
        return self.moved_records / self.before.records if self.before.records else 0.0

    @property
    def svg(self) -> str:
        """The drawing as SVG."""
        keys, records = percent(self.moved_keys_share), percent(self.moved_records_share)
        fillings = self._fillings or (self.before._filling(), self.after._filling())
        summary = f"{keys} of the keys move, with {records} of the records"
        sheet = Sheet(self._headline(), summary, WIDTH, fillings[1].subject)
        most = max(max(filling.counts) for filling in fillings)
        notes = [_HATCHING] * bool(self._moves.count)
        for side, filling in zip(("Before", "After"), fillings, strict=True):
            bars = KeyBars(sheet, filling._replace(bars=filling.bars[:_MOST_BARS]), most)
            bars.add_verdict(f"{side}: ")
            bars.add_rows()
            sheet.add(10)
            notes += bars.legend()
        return sheet.finished(notes)

    def __str__(self) -> str:
        keys = counted(self.before._key_count(), "key", commas=True)
        records = counted(self.before.records, "record", commas=True)
        move = "moves" if self._moves.count == 1 else "move"
        have = "has" if self.moved_records == 1 else "have"
        return (
            f"{self._headline()}\n"
            f"  {self._moves.count:,} of {keys} {move} ({percent(self.moved_keys_share)})\n"
            f"  {self.moved_records:,} of {records} {have} such a key "
            f"({percent(self.moved_records_share)})\n"
            f"  skew {self.before.skew:.2f} → {self.after.skew:.2f}"
        )

    __repr__ = __str__

    def _repr_html_(self) -> str:
        return above_table(self.svg, html_table(self._headline(), _COLUMNS, self._rows()))

    def _repr_svg_(self) -> str:
        return self.svg

    def _headline(self) -> str:
        return f"{self.before.partitions} → {counted(self.after.partitions, 'partition')}"

    def _rows(self) -> list[tuple[str, ...]]:
        keys, records = self.before._key_count(), self.before.records
        share, weight = self.moved_keys_share, self.moved_records_share
        return [
            ("keys", f"{keys:,}", f"{keys:,}", f"{self._moves.count:,} ({percent(share)})"),
            (
                "records",
                f"{records:,}",
                f"{records:,}",
                f"{self.moved_records:,} ({percent(weight)})",
            ),
            ("skew", f"{self.before.skew:.2f}", f"{self.after.skew:.2f}", ""),
            ("idle partitions", str(self.before.idle), str(self.after.idle), ""),
        ]


def growth_of(tallied: Tally, before: int, after: int, partitioner: Choice) -> Growth:
    """Return the result of `pabal.explore.add_partitions` for counted keys."""
    if after < before:
        raise ValueError(
            f"a topic cannot shrink from {before:,} to {counted(after, 'partition')}: after is the "
            f"new total. For a new topic with {after:,}, use spread()"
        )
    # A topic's keys move from where they are, whichever partitioner the producers get.
    is_present = tallied.origin is not None and tallied.origin.partition_count == before
    old = place(tallied, before, None if is_present else partitioner)
    new = place(tallied, after, partitioner)
    outgoing: Callable[[int], Any]
    incoming: Callable[[int], Any]
    if old.may_split or new.may_split:
        changes = changed_homes(old, new)
        leaves, arrives = ([one in changes for one in side.identities] for side in (old, new))
        names = dict(zip(old.identities, old.keys, strict=True))
        moves = Differences.of({names[one]: pair for one, pair in changes.items()})
        pairs = [[changes.get(one) for one in side.identities] for side in (old, new)]
        outgoing, incoming = (own.__getitem__ for own in pairs)
    else:  # The rows are the same, and so are the scattered ones among them.
        leaves = arrives = list(map(ne, old.partitions, new.partitions, strict=False))
        moves = Differences(old.keys, (old.partitions, new.partitions), leaves)
        outgoing = incoming = moves.of_row
    first, second = spread_of(old), spread_of(new)
    return with_fillings(
        Growth(first, second, moves, sum(compress(old.counts, leaves))),
        _with_moves(first._filling(), old, leaves, outgoing, "→ {1}"),
        _with_moves(second._filling(), new, arrives, incoming, "← {0}"),
    )


def changed_homes(old: Placed, new: Placed) -> dict[Any, tuple[int, int]]:
    """Return an old and a new partition for each of the identities whose partitions change."""
    changes, later = {}, new.homes()
    for identity, before in old.homes().items():
        after = later.get(identity, before)
        if identity is not None and set(before) != set(after):
            first = next((one for one in before if one not in after), before[0])
            second = next((one for one in after if one not in before), after[0])
            if first is not None and second is not None:
                changes[identity] = first, second
    return changes


def _with_moves(
    filling: Filling, side: Placed, moves: list[bool], pair_of: Callable[[int], Any], wording: str
) -> Filling:
    """Marks the rows that move. ``wording`` is a format for their old and new partition."""
    moving, _ = side.totals(map(mul, side.loads, moves, strict=False))
    bars = []
    for bar in filling.bars:
        keys = (
            part._replace(move=wording.format(*pair_of(part.row))) if moves[part.row] else part
            for part in bar.keys
        )
        bars.append(bar._replace(keys=tuple(keys), moving=moving[bar.partition]))
    return filling._replace(bars=tuple(bars))
