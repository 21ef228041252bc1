"""Draws partitions: in each lane the newest records, below a line with its size and its reader.

A drawing is at most 600 pixels wide, so that a narrow window does not shrink its text.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import chain

from pabal._base.display import WARNING_COLOR, text_width
from pabal._partitioning.key_counts import key_text
from pabal._partitioning.labels import is_wide, label_lines, shortened
from pabal._partitioning.lanes import NEWEST_OFFSETS, Lane, Mark, Replica
from pabal._partitioning.legend import MEANINGS
from pabal._partitioning.sheet import MARGIN, SMALL, Sheet
from pabal._partitioning.skew import HOT
from pabal._partitioning.svg import (
    BLUE,
    INK,
    box,
    caption,
    centered,
    escaped,
    key_color,
    label,
    line,
    moved,
)

__all__ = ["LANE_HEIGHT", "Logs", "Sizes", "add_lanes", "lane_title", "reader_of"]

# Lengths are in pixels.
_LEAST_LOG_WIDTH, _MOST_LOG_WIDTH = 440, 552
_BAR_X, _BAR_WIDTH = 108, 56
LANE_HEIGHT, _TITLE_HEIGHT, _CELL_HEIGHT, _GAP = 76, 23, 26, 4
_OLDER_WIDTH = 130  # The least for the block that stands for all older offsets.
_LETTER_WIDTH, _PROSE_LETTER_WIDTH = 6.8, 6.1
_SHORTEST_KEY, _SHORTEST_WIDE_KEY, _USUAL_KEY = 5, 6, 12  # Columns, as in a terminal.
_OVERVIEW_BARS, _OVERVIEW_HEIGHT = 200, 44

_WATERMARK_COLOR = "#14A67C"
_NO_KEY = key_text(None)
_DASHED: tuple[Mark, ...] = ("uncommitted", "unconfirmed", "open")
_CROSSED: tuple[Mark, ...] = ("aborted", "diverged")


def add_lanes(
    sheet: Sheet, logs: Logs, sizes: Sizes | None, lanes: Sequence[Lane], *, has_group: bool
) -> None:
    """Add one log for each of these lanes."""
    for lane in lanes:
        reader = reader_of(lane, sheet.width - MARGIN, 11) if has_group else ""
        bar = sizes.draw(lane) if sizes else ()
        sheet.add(LANE_HEIGHT, lane_title(lane), *bar, reader, logs.draw(lane))


class Logs:
    """Draws logs as rows of cells of one width. Equal offsets of a partition line up."""

    def __init__(self, lanes: Sequence[Lane]) -> None:
        self._signs: set[str] = set()  # The marks and other signs that have been drawn.
        lanes = [_aligned(lane, replica) for lane in lanes for replica in lane.replicas or [None]]
        keys = sorted({key for lane in lanes for key in lane.keys.values()})
        longest = max([1, *(lane.end - lane.start for lane in lanes)])
        room = int((_MOST_LOG_WIDTH / longest - 3 * _GAP) / _LETTER_WIDTH)
        # Keys get shorter labels if that lets all records of the longest lane fit.
        is_roomy = room >= (_SHORTEST_WIDE_KEY if any(map(is_wide, keys)) else _SHORTEST_KEY)
        self._labels = label_lines(keys, room if is_roomy else _USUAL_KEY)
        if _NO_KEY in keys:
            self._labels[_NO_KEY] = ["null"]
        placed = {(key, lane.partition) for lane in lanes for key in lane.keys.values()}
        seen = Counter(key for key, _ in placed if key != _NO_KEY)
        self._split = {key for key, count in seen.items() if count > 1}
        labels = [*chain(*self._labels.values()), *(f"{lane.end:,}" for lane in lanes)]
        letters = max(map(text_width, labels), default=0)
        self._step = max(_MOST_LOG_WIDTH / NEWEST_OFFSETS, letters * _LETTER_WIDTH + 3 * _GAP)
        self.width = min(max(_LEAST_LOG_WIDTH, longest * self._step), _MOST_LOG_WIDTH)

    def draw(self, lane: Lane, replica: Replica | None = None) -> str:
        """Draw a lane, or the part of it that a replica has, below the lane's title."""
        return moved(_TITLE_HEIGHT, *self._log(_aligned(lane, replica), replica))

    def legend(self, group: str | None) -> Iterator[str]:
        """Explain the signs in the lanes that have been drawn."""
        signs = self._signs
        if "record" in signs:
            yield "A box is a record with its key. The number below it is its offset."
        if "older" in signs:
            yield "A gray block stands for older offsets."
        if "watermark" in signs:
            yield "▲ marks the high watermark: consumers read only the records before it."
        if "position" in signs:
            name = "the group" if group in (None, "group") else shortened(group or "", 24)
            yield f"▼ marks the next offset that {name} reads; pale records are read."
        for look, marks in (("dashed", _DASHED), ("crossed-out", _CROSSED)):
            if meanings := [MEANINGS[mark] for mark in marks if mark in signs]:
                yield f"A {look} record is {' or '.join(meanings)}."
        if "tombstone" in signs:
            yield f"A hollow record is {MEANINGS['tombstone']}."
        if "marker" in signs:
            yield f"◆ is {MEANINGS['marker']}."
        if "gap" in signs:
            yield "An empty box is compacted, aborted, uncommitted or a transaction marker."
        if "unread" in signs:
            yield "An empty box is compacted, or could not be read."
        if "split" in signs:
            yield "A dot marks a key that lies in several partitions."

    def _log(self, lane: Lane, replica: Replica | None) -> Iterator[str]:
        yield box(MARGIN - 3, -3, self.width + 2, _CELL_HEIGHT + 6, INK, 0.045, rx=7)
        held = range(lane.start, lane.end)
        if replica is not None:
            if replica.start is None or replica.end is None:
                return
            held = range(replica.start, replica.end)
        offsets = self._offsets(lane)
        if older := range(held.start, min(held.stop, offsets.start)):
            self._signs.add("older")
            left, right = self._x(lane, older.start), self._x(lane, older.stop)
            yield box(left, 0, max(2, right - left - _GAP), _CELL_HEIGHT, INK, 0.1)
            if right - left > _OLDER_WIDTH / 4:
                yield caption((left + right) / 2, 17, "· · ·", SMALL, text_anchor="middle")
            yield caption(MARGIN, 41, f"{older.start:,} to {older.stop - 1:,}", SMALL)
        elif not held:
            yield caption(MARGIN + 8, 17, f"empty, next offset {held.stop:,}", SMALL)
        for offset in offsets:
            if offset in held:
                yield from self._cell(lane, offset)
        if lane.high_watermark is not None and "diverged" not in lane.marks.values():
            self._signs.add("watermark")
            x = self._x(lane, lane.high_watermark) - _GAP / 2
            yield f'<path d="M{x:.1f} 32h6l-4.5 -6v-29h-3v29l-4.5 6z" fill="{_WATERMARK_COLOR}"/>'
        if lane.position is not None and (replica is None or replica.is_leader):
            self._signs.add("position")
            x = self._x(lane, lane.position) - _GAP / 2
            yield f'<path d="M{x:.1f} -6h5l-4 6v29h-2v-29l-4 -6z"/>'

    def _offsets(self, lane: Lane) -> range:
        """Returns the offsets that get a cell."""
        if (lane.end - lane.start) * self._step <= self.width:
            return range(lane.start, lane.end)
        return range(lane.end - int((self.width - _OLDER_WIDTH) / self._step), lane.end)

    def _x(self, lane: Lane, offset: int) -> float:
        """Returns where an offset begins. Those without a cell share the room that is left."""
        offsets, offset = self._offsets(lane), min(max(offset, lane.start), lane.end)
        older_count = offsets.start - lane.start
        older_width = self.width - len(offsets) * self._step if older_count else 0
        if offset < offsets.start:
            return MARGIN + older_width * (offset - lane.start) / older_count
        return MARGIN + older_width + (offset - offsets.start) * self._step

    def _cell(self, lane: Lane, offset: int) -> Iterator[str]:
        x, width = self._x(lane, offset), self._step - _GAP
        outline, middle = (x, 0, width, _CELL_HEIGHT), x + width / 2
        key, mark = lane.keys.get(offset), lane.marks.get(offset)
        yield caption(middle, 41, f"{offset:,}", SMALL, text_anchor="middle")
        if key is None:
            self._signs.add(mark or ("unread" if lane.replicas else "gap"))
            yield box(*outline, INK, 0, stroke=INK, stroke_opacity=0.35, stroke_dasharray=3)
            yield caption(middle, 17, "◆", SMALL, text_anchor="middle") if mark else ""
            return
        self._signs |= {"record", mark or "record"}
        is_read, color = offset < (lane.position or 0), key_color(key)
        yield f'<g opacity="{0.65 if is_read else 1}"><title>{escaped(key)}</title>'
        if mark in _DASHED + _CROSSED:
            yield box(*outline, color, 0.12, stroke=color, stroke_width=1.5, stroke_dasharray=3)
        elif mark == "tombstone":
            yield box(*outline, color, 0, stroke=color, stroke_width=2)
        else:
            yield box(*outline, color, 0.2) if is_read else box(*outline, color, 0.35, stroke=color)
        if mark in _CROSSED:
            corners = (x + 2, _CELL_HEIGHT - 2), (x + width - 2, 2)
            yield line(corners, WARNING_COLOR, stroke_width=1.5)
        yield centered(middle, 17, self._labels[key], 12)
        if key in self._split:
            self._signs.add("split")
            yield box(x + width - 5, -2, 7, 7, WARNING_COLOR, 1)
        yield "</g>"


def _aligned(lane: Lane, replica: Replica | None) -> Lane:
    """Returns a replica's records on the offsets of all replicas together."""
    if replica is None:
        return lane
    start = min((other.start for other in lane.replicas if other.start is not None), default=0)
    end = max(other.end or 0 for other in lane.replicas)
    return replace(lane, start=start, end=end, keys=replica.keys, marks=replica.marks)


class Sizes:
    """Draws the sizes of partitions on one scale."""

    def __init__(self, counts: Sequence[int]) -> None:
        self._counts = counts
        self._most = max(counts) or 1
        self._hot = HOT * sum(counts) / len(counts)

    def draw(self, lane: Lane) -> Iterator[str]:
        """Draw a small bar beside the title of a lane."""
        yield box(_BAR_X, 3, _BAR_WIDTH, 8, INK, 0.08)
        if lane.records:
            length = max(2, _BAR_WIDTH * lane.records / self._most)
            yield box(_BAR_X, 3, length, 8, self._color(lane.records), 1)
        yield label(_BAR_X + _BAR_WIDTH + 6, 11, lane.records_text, 12)

    def add_overview(self, sheet: Sheet) -> None:
        """Add a row with all partitions."""
        sheet.add(_OVERVIEW_HEIGHT + 26, *self._overview(sheet.width - 2 * MARGIN))

    def _overview(self, width: float) -> Iterator[str]:
        """Draws all partitions side by side. Of those that share a bar, the largest counts."""
        counts, below = self._counts, _OVERVIEW_HEIGHT + 13
        sharing = -(-len(counts) // _OVERVIEW_BARS)
        peaks = [max(counts[at : at + sharing]) for at in range(0, len(counts), sharing)]
        step = width / len(peaks)
        for index, peak in enumerate(peaks):
            height = max(0.5, _OVERVIEW_HEIGHT * peak / self._most)
            x, y = MARGIN + index * step, _OVERVIEW_HEIGHT - height
            yield box(x, y, step - 1, height, self._color(peak), 1, rx=1)
        yield caption(MARGIN, below, "partition 0", SMALL)
        yield caption(MARGIN + width, below, len(counts) - 1, SMALL, text_anchor="end")

    def legend(self) -> Iterator[str]:
        """Explain the bars."""
        hot = f"; an orange one is over {HOT} times the mean" * (max(self._counts) > self._hot)
        yield f"A bar counts a partition's records{hot}."

    def _color(self, count: int) -> str:
        return WARNING_COLOR if count > self._hot else BLUE


def lane_title(lane: Lane) -> str:
    """Draw the partition's number above a log."""
    return label(MARGIN, 11, f"partition {lane.partition}", 12, font_weight=600)


def reader_of(lane: Lane, right: float, y: float) -> str:
    """Draw the member that reads a lane and its position, in a line that ends at this point."""
    names = ", ".join(lane.readers) if len(lane.readers) < 3 else f"{len(lane.readers)} members"
    left = right - _PROSE_LETTER_WIDTH * len(lane.progress_text)
    progress = caption(right, y, lane.progress_text, SMALL, text_anchor="end")
    if not names:
        return caption(left - 6, y, "no member", SMALL, text_anchor="end") + progress
    name = label(left - 6, y, shortened(names, 16), 12, font_weight=600, text_anchor="end")
    return name + progress
