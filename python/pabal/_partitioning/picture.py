"""The picture of records in partitions, and the ways to show it."""

from dataclasses import dataclass, field
from itertools import chain

from pabal._base.display import text_table
from pabal._base.plurals import counted
from pabal._partitioning.drawing import Logs, Sizes, add_lanes
from pabal._partitioning.drawn import Drawn
from pabal._partitioning.filling import Bar, Filling
from pabal._partitioning.key_drawing import UPPER_BOUND, WIDTH, KeyBars, summary_of
from pabal._partitioning.lanes import Lane, Mark, by_broker
from pabal._partitioning.replica_drawing import add_replicas
from pabal._partitioning.sheet import MARGIN, Sheet
from pabal._partitioning.skew import skew_of
from pabal._partitioning.svg import in_page

__all__ = ["Picture"]

_BAR_CHARACTERS = 12
_KEYS_IN_TEXT = 4
_OFFSETS = "Large counts are of offsets, which is exact without transactions and compaction."


@dataclass(frozen=True, repr=False)
class Picture(Drawn):
    """Records in their partitions at one moment, from `pabal.Topic.plot` or `sketch`.

    A notebook shows a drawing, and `print` shows a table. Neither needs another package. If a
    partition has over 100 records, the drawing shows which keys fill each partition.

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
    offline : tuple of int
        The partitions without a working leader, whose records are not counted.
    cut_off : tuple of int
        The brokers that `pabal.Cluster.partition` has cut off from all others.
    racks : dict of int to str
        The rack of each broker that has one, if replicas are drawn.
    """

    title: str
    lanes: tuple[Lane, ...]
    shown: tuple[int, ...]
    group: str | None = None
    idle_members: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()
    offline: tuple[int, ...] = ()
    cut_off: tuple[int, ...] = ()
    racks: dict[int, str] = field(default_factory=dict)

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
        drawn, has_group = [self.lanes[index] for index in self.shown], self.group is not None
        logs, notes, legend = Logs(drawn), self._notes(), list[str]()
        sizes = None if self._fillings else Sizes(self.counts)
        if sizes:
            sheet = Sheet(self.title, self._summary(), round(logs.width) + 2 * MARGIN)
            if len(drawn) < len(self.lanes):
                sizes.add_overview(sheet)
        else:
            sheet, legend = self._sheet_with_keys(self._fillings[0])
            if UPPER_BOUND not in legend:
                is_counted = len(drawn) == len(self.lanes) and not self._fillings[0].sample_count
                instead = "" if is_counted else _OFFSETS
                notes = [instead if note == UPPER_BOUND else note for note in notes]
        if by_broker(drawn):
            add_replicas(sheet, logs, drawn, self.cut_off, self.racks, has_group=has_group)
        elif sizes or self._fillings[0].is_chosen:
            add_lanes(sheet, logs, sizes, drawn, has_group=has_group)
            legend += sizes.legend() if sizes else ()
        return sheet.finished([*notes, *logs.legend(self.group), *legend])

    def _sheet_with_keys(self, filling: Filling) -> tuple[Sheet, list[str]]:
        """Returns a sheet that begins with the keys of each partition, and their legend."""
        if self.group is not None:
            filling = filling._replace(bars=tuple(map(self._with_reader, filling.bars)))
        sheet = Sheet(self.title, summary_of(filling), WIDTH, filling.subject)
        bars = KeyBars(sheet, filling)
        bars.add_verdict()
        bars.add_rows()
        return sheet, list(bars.legend())

    def _with_reader(self, bar: Bar) -> Bar:
        lane = self.lanes[bar.partition]
        reader = ", ".join(lane.readers) or "no member"
        return bar._replace(reader=reader, progress=lane.progress_text, lag=lane.lag or 0)

    def __repr__(self) -> str:
        drawn = [self.lanes[index] for index in self.shown]
        table = self._replica_table(drawn) if by_broker(drawn) else self._table(drawn)
        return "\n".join([f"{self.title}: {self._summary()}", table, *self._notes()])

    def _table(self, lanes: list[Lane]) -> str:
        most = max(self.counts) or 1
        columns = ["partition", "records", "", "offset:key"]
        rows = []
        for lane in lanes:
            bar = "█" * round(_BAR_CHARACTERS * lane.records / most)
            rows.append([str(lane.partition), lane.records_text, bar])
            rows[-1] += [_newest_keys(lane.keys, lane.records), *self._reader_cells(lane)]
        return text_table(columns + self._reader_columns(), rows)

    def _replica_table(self, lanes: list[Lane]) -> str:
        columns = ["broker", *["rack"] * bool(self.racks), "partition", "replica", "log"]
        columns += ["high watermark", "offset:key"]
        rows = []
        for lane, replica in chain(*by_broker(lanes).values()):
            watermark = "" if replica.high_watermark is None else f"{replica.high_watermark:,}"
            held = (replica.end or 0) - (replica.start or 0)
            keys = _newest_keys(_marked(replica.keys, replica.marks), held)
            rack = [self.racks.get(replica.broker, "-")] * bool(self.racks)
            rows.append([str(replica.broker), *rack, str(lane.partition), replica.role])
            rows[-1] += [lane.state_text(replica), watermark, keys]
            rows[-1] += [cell if replica.is_leader else "" for cell in self._reader_cells(lane)]
        return text_table(columns + self._reader_columns(), rows)

    def _reader_columns(self) -> list[str]:
        return [] if self.group is None else ["member", "position"]

    def _reader_cells(self, lane: Lane) -> list[str]:
        return [] if self.group is None else [", ".join(lane.readers) or "-", lane.progress_text]

    def _repr_svg_(self) -> str:
        return self.svg

    def _repr_html_(self) -> str:
        return in_page(self.svg)  # As a part of the page it follows the theme.

    def _summary(self) -> str:
        bound = "" if all(lane.is_exact for lane in self.lanes) else "at most "
        records = counted(sum(self.counts), "record", commas=True)
        partitions = counted(len(self.lanes), "partition", commas=True)
        if len(self.offline) == len(self.lanes):
            return f"{partitions}, offline"
        if self.offline:
            return f"{partitions}, {len(self.offline):,} offline, {bound}{records} in the rest"
        return f"{bound}{records} in {partitions}, skew {self.skew:.2f}"

    def _notes(self) -> list[str]:
        notes = list(self.notes)
        if not all(lane.is_exact and lane.is_lag_exact for lane in self.lanes):
            notes.append(UPPER_BOUND)
        if self.idle_members:
            notes.append(f"Without a partition here: {', '.join(self.idle_members)}.")
        if len(self.shown) < len(self.lanes):
            notes.append(f"Showing {len(self.shown):,} of {len(self.lanes):,} partitions.")
        return notes


def _marked(keys: dict[int, str], marks: dict[int, Mark]) -> dict[int, str]:
    """Adds the marks that the columns of a table do not imply."""
    named = {at: mark for at, mark in marks.items() if mark in ("diverged", "open", "aborted")}
    return {at: f"{key}({named[at]})" if at in named else key for at, key in keys.items()}


def _newest_keys(keys: dict[int, str], record_count: int) -> str:
    newest = [f"{offset}:{key}" for offset, key in keys.items()][-_KEYS_IN_TEXT:]
    return " ".join(["…", *newest] if len(newest) < record_count else newest)
