"""Draws partitions as SVG: in each lane the newest records, a bar for the size, and the reader.

Text has the color of the page and fills are translucent, so one drawing suits light and dark pages.
"""

from __future__ import annotations

import html
import textwrap
from collections.abc import Iterator, Sequence
from itertools import cycle

from pabal.display import WARNING_COLOR, printable, text_width
from pabal.partitioning.distribution import HOT
from pabal.partitioning.key_counts import key_text
from pabal.partitioning.lanes import NEWEST_OFFSETS, Lane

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
_INK = "currentColor"
_BLUE = "#3D8FD9"
_KEY_COLORS = (
    *(_BLUE, "#E69F00", "#14A67C", "#D873AC", "#8E72E0"),
    *("#E0603C", "#2BB8CC", "#8DB523", "#AD7F52", "#7C8BA1"),
)
# A file has no page to take its colors from.
_STYLE = (
    "<style>svg:root{color:#1f2328;background:#fff}"
    "@media(prefers-color-scheme:dark){svg:root{color:#e6edf3;background:#111}}</style>"
)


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
        f'{_escaped(_shortened(title, 36))}</tspan><tspan dx="10">{summary}</tspan></text>'
    ]
    y = 46
    if len(drawn) < len(lanes):
        parts.append(_moved(y - 8, *bars.overview()))
        y += _OVERVIEW_HEIGHT + 30
    parts.append(_caption(_MARGIN, y, "partition, with keys and offsets from old to new"))
    parts.append(_caption(_BAR_X, y, "records"))
    if group is not None:
        parts.append(_caption(_READER_X, y, _shortened(f"▼ {group}", 24)))
        width += max([_READER_WIDTH, *(6 * len(lane.progress_text) for lane in drawn)])
    y += 16
    for lane in drawn:
        number = _text(_LOG_X - 14, 18, lane.partition, 13, text_anchor="end", font_weight=600)
        reader = () if group is None else _reader(lane)
        parts.append(_moved(y, number, *logs.draw(lane), *bars.draw(lane), *reader))
        y += _LANE_HEIGHT
    for note in [*notes, " ".join([*logs.legend(), *bars.legend()])]:
        for line in textwrap.wrap(note, 125):
            parts.append(_caption(_MARGIN, y + 8, line))
            y += 16
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {y + 4}" width="{width}" '
        f'height="{y + 4}" role="img" aria-label="{_escaped(title)}: {summary}" fill="{_INK}" '
        'font-family="system-ui, sans-serif" style="max-width:100%;height:auto">'
        f"{_STYLE}{''.join(parts)}</svg>"
    )


class _Logs:
    """Draws logs as rows of cells, with one width for all cells and one color for each key."""

    def __init__(self, lanes: Sequence[Lane]) -> None:
        self._lanes = lanes
        keys = sorted({key for lane in lanes for key in lane.keys.values()})
        self._colors = dict(zip(keys, cycle(_KEY_COLORS)))
        longest = max([1, *(lane.end - lane.start for lane in lanes)])
        room = int((_LOG_WIDTH / longest - 3 * _GAP) / _LETTER_WIDTH)
        # Keys are cut shorter if all records fit then.
        columns = room if room >= _SHORTEST_KEY else _USUAL_KEY
        self._labels = {key: "null" if key == _NO_KEY else _shortened(key, columns) for key in keys}
        labels = [*self._labels.values(), *(f"{lane.end:,}" for lane in lanes)]
        letters = max(map(text_width, labels), default=0)
        self._step = max(_LOG_WIDTH / NEWEST_OFFSETS, letters * _LETTER_WIDTH + 3 * _GAP)

    def draw(self, lane: Lane) -> Iterator[str]:
        offsets = self._offsets(lane)
        older = offsets.start - lane.start
        left = _LOG_X + (_LOG_WIDTH - len(offsets) * self._step if older else 0)
        yield _box(_LOG_X - 3, -3, _LOG_WIDTH + 2, _CELL_HEIGHT + 6, _INK, 0.045, rx=7)
        if older:
            yield _box(_LOG_X, 0, left - _LOG_X - _GAP, _CELL_HEIGHT, _INK, 0.1)
            yield _caption((_LOG_X + left) / 2, 17, "· · ·", text_anchor="middle")
            yield _caption(_LOG_X, 40, f"{lane.start:,} to {offsets.start - 1:,}")
        elif not offsets:
            yield _caption(_LOG_X + 8, 17, f"empty, next offset {lane.end:,}")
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

    def _offsets(self, lane: Lane) -> range:
        """Returns the offsets that get a cell."""
        if (lane.end - lane.start) * self._step <= _LOG_WIDTH:
            return range(lane.start, lane.end)
        return range(lane.end - int((_LOG_WIDTH - _OLDER_WIDTH) / self._step), lane.end)

    def _cell(self, x: float, lane: Lane, offset: int) -> Iterator[str]:
        width = self._step - _GAP
        place, middle = (x, 0, width, _CELL_HEIGHT), x + width / 2
        yield _caption(middle, 40, f"{offset:,}", text_anchor="middle")
        if (key := lane.keys.get(offset)) is None:
            yield _box(*place, _INK, 0, stroke=_INK, stroke_opacity=0.35, stroke_dasharray=3)
            return
        is_read, color = offset < (lane.position or 0), self._colors[key]
        yield f'<g opacity="{0.65 if is_read else 1}"><title>{_escaped(key)}</title>'
        yield _box(*place, color, 0.2) if is_read else _box(*place, color, 0.35, stroke=color)
        yield _text(middle, 17, self._labels[key], 11, text_anchor="middle")
        yield "</g>"


class _Bars:
    """Draws the sizes of partitions on one scale."""

    def __init__(self, counts: Sequence[int]) -> None:
        self._counts = counts
        self._most = max(counts) or 1
        self._hot = HOT * sum(counts) / len(counts)

    def draw(self, lane: Lane) -> Iterator[str]:
        yield _text(_BAR_X, 11, lane.records_text, 12)
        yield _box(_BAR_X, 17, _BAR_WIDTH, 8, _INK, 0.08)
        if lane.records:
            length = max(2, _BAR_WIDTH * lane.records / self._most)
            yield _box(_BAR_X, 17, length, 8, self._color(lane.records), 1)

    def overview(self) -> Iterator[str]:
        """Draws all partitions side by side. Of those that share a bar, the largest counts."""
        counts, right = self._counts, _BAR_X + _BAR_WIDTH
        sharing = -(-len(counts) // _OVERVIEW_BARS)
        peaks = [max(counts[at : at + sharing]) for at in range(0, len(counts), sharing)]
        step = (right - _LOG_X) / len(peaks)
        for index, peak in enumerate(peaks):
            height = max(0.5, _OVERVIEW_HEIGHT * peak / self._most)
            x, y = _LOG_X + index * step, _OVERVIEW_HEIGHT - height
            yield _box(x, y, step - 1, height, self._color(peak), 1, rx=1)
        yield _caption(_LOG_X, _OVERVIEW_HEIGHT + 13, "partition 0")
        yield _caption(right, _OVERVIEW_HEIGHT + 13, len(counts) - 1, text_anchor="end")

    def legend(self) -> Iterator[str]:
        if max(self._counts) > self._hot:
            yield f"An orange bar is over {HOT} times the mean."

    def _color(self, count: int) -> str:
        return WARNING_COLOR if count > self._hot else _BLUE


def _reader(lane: Lane) -> Iterator[str]:
    if lane.readers:
        names = ", ".join(lane.readers) if len(lane.readers) < 3 else f"{len(lane.readers)} members"
        yield _text(_READER_X, 11, _shortened(names, 18), 12, font_weight=600)
    else:
        yield _caption(_READER_X, 11, "no member")
    yield _caption(_READER_X, 25, lane.progress_text)


def _shortened(text: str, columns: int) -> str:
    """Cuts out the middle, because keys often differ only at their end."""
    kept, short = min(len(text), columns), text
    while text_width(short) > columns:
        kept -= 1
        short = f"{text[: kept // 2]}…{text[-kept // 2 :]}"
    return short


def _moved(y: float, *parts: str) -> str:
    return f'<g transform="translate(0 {y})">{"".join(parts)}</g>'


def _box(
    x: float, y: float, width: float, height: float, fill: str, opacity: float, **style: object
) -> str:
    rest = _attributes({"rx": 4, "fill": fill, "fill_opacity": opacity, **style})
    return f'<rect x="{x:.1f}" y="{y:.1f}" width="{width:.1f}" height="{height:.1f}"{rest}/>'


def _caption(x: float, y: float, text: object, **style: object) -> str:
    return _text(x, y, text, 10, opacity=0.7, **style)


def _text(x: float, y: float, text: object, size: int, **style: object) -> str:
    rest = _attributes({"font_size": size, **style})
    return f'<text x="{x:.1f}" y="{y}"{rest}>{_escaped(text)}</text>'


def _attributes(values: dict[str, object]) -> str:
    return "".join(f' {name.replace("_", "-")}="{value}"' for name, value in values.items())


def _escaped(text: object) -> str:
    return html.escape(printable(text))
