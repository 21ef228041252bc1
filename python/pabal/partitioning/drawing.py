"""Draws partitions: in each lane the newest records, a bar for the size, and the reader."""

from __future__ import annotations

import textwrap
from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import cycle

from pabal.display import WARNING_COLOR, text_width
from pabal.partitioning.distribution import HOT
from pabal.partitioning.key_counts import key_text
from pabal.partitioning.labels import distinct_labels, shortened
from pabal.partitioning.lanes import NEWEST_OFFSETS, Lane
from pabal.partitioning.svg import (
    BLUE,
    INK,
    KEY_COLORS,
    box,
    caption,
    document,
    escaped,
    label,
    moved,
)

__all__ = ["draw"]

# Lengths are in pixels.
_MARGIN = 12
_LOG_X, _LOG_WIDTH = 52, 552
_BAR_X, _BAR_WIDTH = 624, 110
_READER_X, _READER_WIDTH = 756, 150
_LANE_HEIGHT, _CELL_HEIGHT, _GAP = 54, 26, 4
_OLDER_WIDTH = 130  # The least for the block that stands for all older offsets.
_LETTER_WIDTH = 6.8
_SHORTEST_KEY, _USUAL_KEY = 5, 12  # Letters.
_OVERVIEW_BARS, _OVERVIEW_HEIGHT = 200, 44

_NO_KEY = key_text(None)


def draw(
    title: str,
    summary: str,
    lanes: Sequence[Lane],
    shown: Sequence[int],
    group: str | None,
    notes: Sequence[str],
) -> str:
    """Return the SVG document with the lanes whose numbers are in ``shown``."""
    drawn = [lanes[one] for one in shown]
    logs, bars = _Logs(drawn), _Bars([lane.records for lane in lanes])
    width = _READER_X
    parts = [
        f'<text x="{_MARGIN}" y="22" font-size="13"><tspan font-size="15" font-weight="600">'
        f'{escaped(shortened(title, 36))}</tspan><tspan dx="10">{summary}</tspan></text>'
    ]
    y = 46
    if len(drawn) < len(lanes):
        parts.append(moved(y - 8, *bars.overview()))
        y += _OVERVIEW_HEIGHT + 30
    parts.append(caption(_MARGIN, y, "partition, with keys and offsets from old to new"))
    parts.append(caption(_BAR_X, y, "records"))
    if group is not None:
        parts.append(caption(_READER_X, y, shortened(f"▼ {group}", 24)))
        width += max([_READER_WIDTH, *(6 * len(lane.progress_text) for lane in drawn)])
    y += 16
    for lane in drawn:
        number = label(_LOG_X - 14, 18, lane.partition, 13, text_anchor="end", font_weight=600)
        reader = () if group is None else _reader(lane)
        parts.append(moved(y, number, *logs.draw(lane), *bars.draw(lane), *reader))
        y += _LANE_HEIGHT
    for note in [*notes, " ".join([*logs.legend(), *bars.legend()])]:
        for line in textwrap.wrap(note, 125):
            parts.append(caption(_MARGIN, y + 8, line))
            y += 16
    return document(width, y + 4, f"{title}: {summary}", parts)


class _Logs:
    """Draws logs as rows of cells, with one width for all cells and one color for each key."""

    def __init__(self, lanes: Sequence[Lane]) -> None:
        self._lanes = lanes
        keys = sorted({key for lane in lanes for key in lane.keys.values()})
        self._colors = dict(zip(keys, cycle(KEY_COLORS)))
        longest = max([1, *(lane.end - lane.start for lane in lanes)])
        room = int((_LOG_WIDTH / longest - 3 * _GAP) / _LETTER_WIDTH)
        # Keys are cut shorter if all records fit then.
        columns = room if room >= _SHORTEST_KEY else _USUAL_KEY
        self._labels = distinct_labels(keys, columns)
        if _NO_KEY in keys:
            self._labels[_NO_KEY] = "null"
        seen = Counter(key for lane in lanes for key in set(lane.keys.values()) - {_NO_KEY})
        self._split = {key for key, count in seen.items() if count > 1}
        labels = [*self._labels.values(), *(f"{lane.end:,}" for lane in lanes)]
        letters = max(map(text_width, labels), default=0)
        self._step = max(_LOG_WIDTH / NEWEST_OFFSETS, letters * _LETTER_WIDTH + 3 * _GAP)

    def draw(self, lane: Lane) -> Iterator[str]:
        offsets = self._offsets(lane)
        older = offsets.start - lane.start
        left = _LOG_X + (_LOG_WIDTH - len(offsets) * self._step if older else 0)
        yield box(_LOG_X - 3, -3, _LOG_WIDTH + 2, _CELL_HEIGHT + 6, INK, 0.045, rx=7)
        if older:
            yield box(_LOG_X, 0, left - _LOG_X - _GAP, _CELL_HEIGHT, INK, 0.1)
            yield caption((_LOG_X + left) / 2, 17, "· · ·", text_anchor="middle")
            yield caption(_LOG_X, 40, f"{lane.start:,} to {offsets.start - 1:,}")
        elif not offsets:
            yield caption(_LOG_X + 8, 17, f"empty, next offset {lane.end:,}")
        for index, offset in enumerate(offsets):
            yield from self._cell(left + index * self._step, lane, offset)
        if lane.position is not None:
            at = min(max(lane.position, lane.start), lane.end)
            if at < offsets.start:
                x = _LOG_X + (left - _LOG_X) * (at - lane.start) / older
            else:
                x = left + (at - offsets.start) * self._step
            yield f'<path d="M{x - _GAP / 2:.1f} -8h5l-4 6v31h-2v-31l-4 -6z"/>'

    def legend(self) -> Iterator[str]:
        if any(lane.position is not None for lane in self._lanes):
            yield "▼ marks the next offset to read."
        if any(one not in lane.keys for lane in self._lanes for one in self._offsets(lane)):
            yield "A dashed offset is compacted, aborted, uncommitted or a transaction marker."
        if self._split:
            yield "A dot marks a key that lies in several partitions."

    def _offsets(self, lane: Lane) -> range:
        """Returns the offsets that get a cell."""
        if (lane.end - lane.start) * self._step <= _LOG_WIDTH:
            return range(lane.start, lane.end)
        return range(lane.end - int((_LOG_WIDTH - _OLDER_WIDTH) / self._step), lane.end)

    def _cell(self, x: float, lane: Lane, offset: int) -> Iterator[str]:
        width = self._step - _GAP
        place, middle = (x, 0, width, _CELL_HEIGHT), x + width / 2
        yield caption(middle, 40, f"{offset:,}", text_anchor="middle")
        if (key := lane.keys.get(offset)) is None:
            yield box(*place, INK, 0, stroke=INK, stroke_opacity=0.35, stroke_dasharray=3)
            return
        is_read, color = offset < (lane.position or 0), self._colors[key]
        yield f'<g opacity="{0.65 if is_read else 1}"><title>{escaped(key)}</title>'
        yield box(*place, color, 0.2) if is_read else box(*place, color, 0.35, stroke=color)
        yield label(middle, 17, self._labels[key], 11, text_anchor="middle")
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
        yield label(_BAR_X, 11, lane.records_text, 12)
        yield box(_BAR_X, 17, _BAR_WIDTH, 8, INK, 0.08)
        if lane.records:
            length = max(2, _BAR_WIDTH * lane.records / self._most)
            yield box(_BAR_X, 17, length, 8, self._color(lane.records), 1)

    def overview(self) -> Iterator[str]:
        """Draws all partitions side by side. Of those that share a bar, the largest counts."""
        counts, right = self._counts, _BAR_X + _BAR_WIDTH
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


def _reader(lane: Lane) -> Iterator[str]:
    if lane.readers:
        names = ", ".join(lane.readers) if len(lane.readers) < 3 else f"{len(lane.readers)} members"
        yield label(_READER_X, 11, shortened(names, 18), 12, font_weight=600)
    else:
        yield caption(_READER_X, 11, "no member")
    yield caption(_READER_X, 25, lane.progress_text)
