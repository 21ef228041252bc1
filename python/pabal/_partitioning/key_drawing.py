"""Draws which keys fill which partition: a bar for each, divided into its largest keys."""

from collections.abc import Iterator

from pabal._base.display import WARNING_COLOR
from pabal._base.plurals import counted
from pabal._partitioning.filling import Bar, Filling, amount_text
from pabal._partitioning.key_row import BAR_HEIGHT, OTHERS_OPACITY, TEXT_SIZE, Axis, KeyRow
from pabal._partitioning.key_words import KeyWords, share_text
from pabal._partitioning.labels import shortened
from pabal._partitioning.lanes import MOST_LANES
from pabal._partitioning.sheet import MARGIN, SMALL, Sheet
from pabal._partitioning.svg import INK, box, caption, label, line, pixels, polygon

__all__ = ["LAG", "UPPER_BOUND", "WIDTH", "KeyBars", "draw_keys", "summary_of"]

UPPER_BOUND = "≤ counts offsets, which is exact without transactions and compaction."
LAG = "The orange line below a bar is its lag: the records that are not read yet."

# Lengths are in pixels.
WIDTH = 584
_LEFT, _MIDDLE, _ROW_HEIGHT = 70, 20, BAR_HEIGHT + 6
_COLUMN_GAP = 10
_WEDGE_STEPS = 64


def draw_keys(title: str, filling: Filling, summary: str = "") -> str:
    """Return the SVG document for one filling."""
    sheet = Sheet(title, summary or summary_of(filling), WIDTH, filling.subject)
    bars = KeyBars(sheet, filling)
    bars.add_verdict()
    bars.add_rows()
    return sheet.finished(bars.legend())


def summary_of(filling: Filling) -> str:
    """Return the size and the skew in words."""
    bound = "" if all(bar.is_exact for bar in filling.bars) else "at most "
    records = counted(filling.records, "record", commas=True)
    if filling.unit:
        records = f"total {shortened(filling.unit, 20)} {amount_text(filling.records)}"
    partitions = counted(len(filling.counts), "partition", commas=True)
    return f"{bound}{records} in {partitions}, skew {filling.skew:.2f}"


class KeyBars:
    """Adds the bars of a filling to a sheet. ``most`` is the records of a bar of full length."""

    def __init__(self, sheet: Sheet, filling: Filling, most: int = 0) -> None:
        self._sheet, self._filling, self._words = sheet, filling, KeyWords(filling)
        most = max(most, *filling.counts, filling.scattered_count) or 1
        readers = [text for bar in filling.bars if bar.reader for text in _reader_lines(bar)]
        self._reader_width = max((pixels(text, SMALL) + _COLUMN_GAP for text in readers), default=0)
        self._edge = sheet.width - MARGIN - self._reader_width
        right = self._edge - max(pixels(amount_text(filling.records), TEXT_SIZE), 42) - _COLUMN_GAP
        self._even = sum(filling.counts) / len(filling.counts) if filling.counts[1:] else 0
        scale = (right - _LEFT) / most
        self._axis = Axis(_LEFT, right, scale, _LEFT + scale * self._even)

    def add_verdict(self, prefix: str = "", *, is_steady: bool = False) -> None:
        """Say why the fullest partition is full. With ``is_steady``, the height is fixed."""
        finding, figures = self._words.verdict()
        self._sheet.add_text(prefix + finding, 14, line_count=1 * is_steady, font_weight=600)
        self._sheet.add_text(figures, TEXT_SIZE, line_count=2 * is_steady)
        self._sheet.add(10)

    def add_rows(self) -> None:
        """Add the headings, the bars, and the partitions without a bar."""
        filling, sheet = self._filling, self._sheet
        sheet.add(20, *self._headings())
        has_room = len(filling.counts) <= MOST_LANES
        bars = [bar for bar in filling.bars if bar.records or has_room or not bar.is_read]
        for bar in bars:
            sheet.add(_ROW_HEIGHT, '<g class="partition">', *self._row(bar), "</g>")
        drawn = {bar.partition for bar in bars}
        if rest := [count for index, count in enumerate(filling.counts) if index not in drawn]:
            self._add_wedge(sorted(rest, reverse=True))
        if scattered := filling.scattered_count:
            is_known = sum(part.records for part in filling.scattered) == scattered
            keys = filling.scattered if is_known else ()
            sheet.add(_ROW_HEIGHT, *self._row(Bar(-1, scattered, keys, len(keys))))
        sheet.add(6)

    def legend(self) -> Iterator[str]:
        """Explain what the labels do not."""
        filling = self._filling
        if filling.records:
            whole = self._words.whole
            yield f"A percentage is a share of {whole}. Gray is a partition's other keys."
        if filling.sample_count:
            sample = counted(filling.sample_count, "record", commas=True)
            yield f"≈ marks an estimate from a sample of {sample}."
        if not all(bar.is_exact and "≤" not in bar.progress for bar in filling.bars):
            yield UPPER_BOUND
        if filling.scattered_count:
            yield "The records in the row “any” go to whichever partition the producer chooses."
        if any(bar.reader for bar in filling.bars):
            yield LAG

    def _headings(self) -> Iterator[str]:
        yield caption(MARGIN, 11, "partition", SMALL)
        yield caption(
            self._edge, 11, shortened(self._filling.unit or "records", 12), SMALL, text_anchor="end"
        )
        if self._reader_width:
            yield caption(self._sheet.width - MARGIN, 11, "read by", SMALL, text_anchor="end")
        if self._even:
            text, x = (
                f"even share: {share_text(self._even / self._filling.records)}",
                self._axis.even,
            )
            if x + pixels(text, SMALL) < self._axis.right:
                yield caption(x + 5, 11, text, SMALL)
            else:
                yield caption(x - 5, 11, text, SMALL, text_anchor="end")
            yield self._even_line(1, 20)

    def _even_line(self, top: float, bottom: float) -> str:
        ends = (self._axis.even, top), (self._axis.even, bottom)
        return line(ends, INK, stroke_opacity=0.65) if self._even else ""

    def _row(self, bar: Bar) -> Iterator[str]:
        row, name = KeyRow(bar, self._words, self._axis), bar.partition
        name_style = {"font_weight": 600, "text_anchor": "end"}
        yield label(_LEFT - _COLUMN_GAP, _MIDDLE, "any" if name < 0 else name, 13, **name_style)
        count = f"{'' if bar.is_exact else '≤'}{amount_text(bar.records)}"
        yield label(self._edge, _MIDDLE, count, TEXT_SIZE, text_anchor="end")
        yield from row.parts
        if bar.reader:
            (member, lag), x = _reader_lines(bar), self._sheet.width - MARGIN
            yield caption(x, 14 if lag else _MIDDLE, member, SMALL, text_anchor="end")
            yield label(x, 27, lag, SMALL, text_anchor="end")
        if bar.lag:
            length = max(1.5, self._axis.scale * min(bar.lag, bar.records) - 1)
            yield box(_LEFT, BAR_HEIGHT, length, 3.5, WARNING_COLOR, 1, rx=1)
        if bar.partition >= 0:
            yield self._even_line(BAR_HEIGHT - 2 if row.covers_line else 0, _ROW_HEIGHT)

    def _add_wedge(self, counts: list[int]) -> None:
        """Draws many partitions as thin bars without gaps, the fullest first."""
        axis, steps = self._axis, counts[:: -(-len(counts) // _WEDGE_STEPS)]
        height, outline = BAR_HEIGHT / len(steps), []
        for index, count in enumerate(steps):
            x = _LEFT + axis.scale * count
            outline += [(x, index * height), (x, (index + 1) * height)]
        self._sheet.add(
            BAR_HEIGHT,
            polygon([(_LEFT, 0), *outline, (_LEFT, BAR_HEIGHT)], INK, 2 * OTHERS_OPACITY),
            caption(_LEFT - _COLUMN_GAP, _MIDDLE, "the rest", TEXT_SIZE, text_anchor="end"),
            label(self._edge, _MIDDLE, amount_text(sum(counts)), TEXT_SIZE, text_anchor="end"),
            self._even_line(0, BAR_HEIGHT),
        )
        sizes = " to ".join(dict.fromkeys(map(amount_text, (counts[-1], counts[0]))))
        sizes += "" if self._filling.unit else " records"
        each = f"{sizes} each" if counts[0] else self._words.emptiness
        name = counted(len(counts), "partition", commas=True)
        self._sheet.add(20, caption(_LEFT, 13, f"{name}: {each}", SMALL))


def _reader_lines(bar: Bar) -> tuple[str, str]:
    return shortened(bar.reader, 14), bar.progress
