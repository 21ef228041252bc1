"""The picture of records in partitions, and the ways to show it."""

from __future__ import annotations

import os
from dataclasses import dataclass
from pathlib import Path

from pabal._base.plurals import counted
from pabal.display import text_table
from pabal.partitioning.distribution import skew_of
from pabal.partitioning.drawing import draw
from pabal.partitioning.lanes import Lane
from pabal.partitioning.svg import in_page, saved

__all__ = ["Picture"]

_BAR_CHARACTERS = 12
_KEYS_IN_TEXT = 4


@dataclass(frozen=True, repr=False)
class Picture:
    """Records in their partitions at one moment, from `pabal.Topic.plot` or `sketch`.

    A notebook shows a drawing, and `print` shows a table. Neither needs another package.

    Attributes
    ----------
    title : str
        The name of the topic or the partitioner.
    lanes : tuple of Lane
        All partitions, in order.
    shown : tuple of int
        The partitions whose records are drawn.
    group : str or None
        The group whose positions are drawn.
    idle_members : tuple of str
        Its members without a partition of this topic.
    notes : tuple of str
        Sentences below the picture.
    """

    title: str
    lanes: tuple[Lane, ...]
    shown: tuple[int, ...]
    group: str | None = None
    idle_members: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()

    @property
    def counts(self) -> tuple[int, ...]:
        """The records of each partition."""
        return tuple(lane.records for lane in self.lanes)

    @property
    def skew(self) -> float:
        """Records of the busiest partition divided by the mean; 1 is perfectly even."""
        return skew_of(self.counts)

    @property
    def svg(self) -> str:
        """The drawing as SVG."""
        return draw(self.title, self._summary(), self.lanes, self.shown, self.group, self._notes())

    def save(self, path: str | os.PathLike[str]) -> Path:
        """Write the drawing to an SVG file, and return its path.

        Examples
        --------
        >>> from pabal import explore
        >>> explore.sketch(["AA", "DL"], 2).save(cluster.data_dir / "keys.svg").name
        'keys.svg'
        """
        return saved(self.svg, path)

    def __repr__(self) -> str:
        most = max(self.counts) or 1
        columns = ["partition", "records", "", "offset:key"]
        rows = []
        for lane in (self.lanes[one] for one in self.shown):
            keys = [f"{offset}:{key}" for offset, key in lane.keys.items()][-_KEYS_IN_TEXT:]
            newest = " ".join(["…", *keys] if len(keys) < lane.records else keys)
            bar = "█" * round(_BAR_CHARACTERS * lane.records / most)
            rows.append([str(lane.partition), lane.records_text, bar, newest])
            if self.group is not None:
                rows[-1] += [", ".join(lane.readers) or "-", lane.progress_text]
        if self.group is not None:
            columns += ["member", "position"]
        table = text_table(columns, rows)
        return "\n".join([f"{self.title}: {self._summary()}", table, *self._notes()])

    def _repr_svg_(self) -> str:
        return self.svg

    def _repr_html_(self) -> str:
        return in_page(self.svg)  # As a part of the page it follows the theme.

    def _summary(self) -> str:
        bound = "" if all(lane.is_exact for lane in self.lanes) else "at most "
        records = counted(sum(self.counts), "record", commas=True)
        partitions = counted(len(self.lanes), "partition", commas=True)
        return f"{bound}{records} in {partitions}, skew {self.skew:.2f}"

    def _notes(self) -> list[str]:
        notes = list(self.notes)
        if not all(lane.is_exact and lane.is_lag_exact for lane in self.lanes):
            notes.append("≤ counts offsets, which is exact without transactions and compaction.")
        if self.idle_members:
            notes.append(f"Without a partition here: {', '.join(self.idle_members)}.")
        if len(self.shown) < len(self.lanes):
            notes.append(f"Showing {len(self.shown):,} of {len(self.lanes):,} partitions.")
        return notes
