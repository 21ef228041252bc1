"""Draws partitions: in each lane the newest records, a bar for the size, and the reader."""

from __future__ import annotations

import textwrap
from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import chain, cycle

from pabal.display import WARNING_COLOR, text_width
from pabal.partitioning.distribution import HOT
from pabal.partitioning.key_counts import key_text
from pabal.partitioning.labels import is_wide, label_lines, shortened
from pabal.partitioning.lanes import NEWEST_OFFSETS, Lane, Replica
from pabal.partitioning.svg import (
    BLUE,
    INK,
    KEY_COLORS,
    box,
    caption,
    centered,
    document,
    escaped,
    label,
    moved,
)

__all__ = [
    "BAR_X",
    "LANE_HEIGHT",
    "MARGIN",
    "Logs",
    "Sheet",
    "draw",
    "partition_number",
    "reader_of",
]

# Lengths are in pixels.
MARGIN = 12
_LOG_X, _LOG_WIDTH = 52, 552
BAR_X, _BAR_WIDTH = 624, 110
_READER_X, _READER_WIDTH = 756, 150
LANE_HEIGHT, _CELL_HEIGHT, _GAP = 54, 26, 4
_OLDER_WIDTH = 130  # The least for the block that stands for all older offsets.
_LETTER_WIDTH = 6.8
_SHORTEST_KEY, _SHORTEST_WIDE_KEY, _USUAL_KEY = 5, 6, 12  # Columns, as in a terminal.
_OVERVIEW_BARS, _OVERVIEW_HEIGHT = 200, 44

_WATERMARK_COLOR = "#14A67C"
_NO_KEY = key_text(None)


class Sheet:
    """A drawing that grows downwards. It begins with the title and an overview of all lanes."""

    def __init__(
        self,
        title: str,
        summary: str,
        lanes: Sequence[Lane],
        shown: Sequence[int],
        group: str | None,
    ) -> None:
        self.group = group
        self.bars = _Bars([lane.records for lane in lanes])
        self.width = _READER_X
        if group is not None:
            self.width += max([_READER_WIDTH, *(6 * len(lanes[at].progress_text) for at in shown)])
        self._description = f"{title}: {summary}"
        self._y = 46
        self._parts = [
            f'<text x="{MARGIN}" y="22" font-size="13"><tspan font-size="15" font-weight="600">'
            f'{escaped(shortened(title, 36))}</tspan><tspan dx="10">{summary}</tspan></text>'
        ]
        if len(shown) < len(lanes):
            self.add(_OVERVIEW_HEIGHT + 30, moved(-8, *self.bars.overview()))

    def add(self, height: int, *parts: str) -> None:
        """Append a row."""
        self._parts.append(moved(self._y, *parts))
        self._y += height

    def add_headings(self, middle: str) -> None:
        """Append the headings of the logs, of the column after them, and of the group's column."""
        headings = [caption(MARGIN, 0, "partition, with keys and offsets from old to new")]
        headings.append(caption(BAR_X, 0, middle))
        if self.group is not None:
            headings.append(caption(_READER_X, 0, shortened(f"▼ {self.group}", 24)))
        self.add(16, *headings)

    def finished(self, notes: Sequence[str]) -> str:
        """Append the notes, and return the SVG document."""
        for note in notes:
            for line in textwrap.wrap(note, 125):
                self.add(16, caption(MARGIN, 8, line))
        return document(self.width, self._y + 4, self._description, self._parts)


def draw(sheet: Sheet, lanes: Sequence[Lane], notes: Sequence[str]) -> str:
    """Return the SVG document with one log for each of these lanes."""
    logs = Logs(lanes)
    sheet.add_headings("records")
    for lane in lanes:
        log, bar = logs.draw(lane), sheet.bars.draw(lane)
        reader = () if sheet.group is None else reader_of(lane)
        sheet.add(LANE_HEIGHT, partition_number(lane), *log, *bar, *reader)
    return sheet.finished([*notes, " ".join([*logs.legend(), *sheet.bars.legend()])])


class Logs:
    """Draws logs as rows of cells, with one width for all cells and one color for each key."""

    def __init__(self, lanes: Sequence[Lane]) -> None:
        self.has_gaps = False  # A cell without a key has been drawn.
        self._lanes = lanes
        keys = sorted({key for lane in lanes for key in lane.keys.values()})
        self._colors = dict(zip(keys, cycle(KEY_COLORS)))
        longest = max([1, *(lane.end - lane.start for lane in lanes)])
        room = int((_LOG_WIDTH / longest - 3 * _GAP) / _LETTER_WIDTH)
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
        self._step = max(_LOG_WIDTH / NEWEST_OFFSETS, letters * _LETTER_WIDTH + 3 * _GAP)

    def draw(
        self, lane: Lane, replica: Replica | None = None, high_watermark: int | None = None
    ) -> Iterator[str]:
        """Draw a lane, or the part of it that a replica has."""
        yield box(_LOG_X - 3, -3, _LOG_WIDTH + 2, _CELL_HEIGHT + 6, INK, 0.045, rx=7)
        held = range(lane.start, lane.end)
        if replica is not None:
            if replica.start is None or replica.end is None:
                return
            held = range(replica.start, replica.end)
        offsets = self._offsets(lane)
        if older := range(held.start, min(held.stop, offsets.start)):
            left, right = self._x(lane, older.start), self._x(lane, older.stop)
            yield box(left, 0, max(2, right - left - _GAP), _CELL_HEIGHT, INK, 0.1)
            if right - left > _OLDER_WIDTH / 4:
                yield caption((left + right) / 2, 17, "· · ·", text_anchor="middle")
            yield caption(_LOG_X, 40, f"{older.start:,} to {older.stop - 1:,}")
        elif not held:
            yield caption(_LOG_X + 8, 17, f"empty, next offset {held.stop:,}")
        for offset in offsets:
            if offset in held:
                is_committed = high_watermark is None or offset < high_watermark
                yield from self._cell(lane, offset, is_committed=is_committed)
        if high_watermark is not None:
            x = self._x(lane, high_watermark) - _GAP / 2
            yield f'<path d="M{x:.1f} 32h6l-4.5 -6v-29h-3v29l-4.5 6z" fill="{_WATERMARK_COLOR}"/>'
        if lane.position is not None and (replica is None or replica.is_leader):
            x = self._x(lane, lane.position) - _GAP / 2
            yield f'<path d="M{x:.1f} -8h5l-4 6v31h-2v-31l-4 -6z"/>'

    def legend(self) -> Iterator[str]:
        """Explain the signs in the lanes that have been drawn."""
        if any(lane.position is not None for lane in self._lanes):
            yield "▼ marks the next offset to read."
        if self.has_gaps:
            yield "A dashed offset is compacted, aborted, uncommitted or a transaction marker."
        if self._split:
            yield "A dot marks a key that lies in several partitions."

    def _offsets(self, lane: Lane) -> range:
        """Returns the offsets that get a cell."""
        if (lane.end - lane.start) * self._step <= _LOG_WIDTH:
            return range(lane.start, lane.end)
        return range(lane.end - int((_LOG_WIDTH - _OLDER_WIDTH) / self._step), lane.end)

    def _x(self, lane: Lane, offset: int) -> float:
        """Returns where an offset begins. Those without a cell share the room that is left."""
        offsets, offset = self._offsets(lane), min(max(offset, lane.start), lane.end)
        older_count = offsets.start - lane.start
        older_width = _LOG_WIDTH - len(offsets) * self._step if older_count else 0
        if offset < offsets.start:
            return _LOG_X + older_width * (offset - lane.start) / older_count
        return _LOG_X + older_width + (offset - offsets.start) * self._step

    def _cell(self, lane: Lane, offset: int, *, is_committed: bool) -> Iterator[str]:
        x, width = self._x(lane, offset), self._step - _GAP
        outline, middle = (x, 0, width, _CELL_HEIGHT), x + width / 2
        yield caption(middle, 40, f"{offset:,}", text_anchor="middle")
        if (key := lane.keys.get(offset)) is None:
            self.has_gaps = True
            yield box(*outline, INK, 0, stroke=INK, stroke_opacity=0.35, stroke_dasharray=3)
            return
        is_read, color = offset < (lane.position or 0), self._colors[key]
        yield f'<g opacity="{0.65 if is_read else 1}"><title>{escaped(key)}</title>'
        if not is_committed:
            yield box(*outline, color, 0.12, stroke=color, stroke_width=1.5, stroke_dasharray=3)
        else:
            yield box(*outline, color, 0.2) if is_read else box(*outline, color, 0.35, stroke=color)
        yield centered(middle, 17, self._labels[key], 11)
        if key in self._split:
            yield box(x + width - 5, -2, 7, 7, WARNING_COLOR, 1)
        yield "</g>"


class _Bars:
    """Draws the sizes of partitions on one scale."""

    def __init__(self, counts: Sequence[int]) -> None:
        self._counts = counts
        self._most = max(counts) or 1
        self._hot = HOT * sum(counts) / len(counts)

    def draw(self, lane: Lane) -> Iterator[str]:
        yield label(BAR_X, 11, lane.records_text, 12)
        yield box(BAR_X, 17, _BAR_WIDTH, 8, INK, 0.08)
        if lane.records:
            length = max(2, _BAR_WIDTH * lane.records / self._most)
            yield box(BAR_X, 17, length, 8, self._color(lane.records), 1)

    def overview(self) -> Iterator[str]:
        """Draws all partitions side by side. Of those that share a bar, the largest counts."""
        counts, right = self._counts, BAR_X + _BAR_WIDTH
        sharing = -(-len(counts) // _OVERVIEW_BARS)
        peaks = [max(counts[at : at + sharing]) for at in range(0, len(counts), sharing)]
        step = (right - _LOG_X) / len(peaks)
        for index, peak in enumerate(peaks):
            height = max(0.5, _OVERVIEW_HEIGHT * peak / self._most)
            x, y = _LOG_X + index * step, _OVERVIEW_HEIGHT - height
            yield box(x, y, step - 1, height, self._color(peak), 1, rx=1)
        yield caption(_LOG_X, _OVERVIEW_HEIGHT + 13, "partition 0")
        yield caption(right, _OVERVIEW_HEIGHT + 13, len(counts) - 1, text_anchor="end")

    def legend(self) -> Iterator[str]:
        if max(self._counts) > self._hot:
            yield f"An orange bar is over {HOT} times the mean."

    def _color(self, count: int) -> str:
        return WARNING_COLOR if count > self._hot else BLUE


def partition_number(lane: Lane) -> str:
    """Draw the number before a log."""
    return label(_LOG_X - 14, 18, lane.partition, 13, text_anchor="end", font_weight=600)


def reader_of(lane: Lane) -> Iterator[str]:
    """Draw the member that reads a lane, and its position."""
    if lane.readers:
        names = ", ".join(lane.readers) if len(lane.readers) < 3 else f"{len(lane.readers)} members"
        yield label(_READER_X, 11, shortened(names, 18), 12, font_weight=600)
    else:
        yield caption(_READER_X, 11, "no member")
    yield caption(_READER_X, 25, lane.progress_text)
