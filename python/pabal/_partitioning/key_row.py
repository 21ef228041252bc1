"""Lays out one bar of the drawing of keys: its parts, and their labels.

A key's label stands in its part of the bar. If it does not fit there, it follows in the nearest
free room, after an arrowhead in the key's color. A key for whose label there is no room is drawn
among the others, so color is never the only sign.
"""

from collections.abc import Sequence
from typing import NamedTuple

from pabal._partitioning.filling import Bar, KeyPart
from pabal._partitioning.key_counts import key_text
from pabal._partitioning.key_words import NAME_COLUMNS, KeyWords, others_text
from pabal._partitioning.sheet import SMALL
from pabal._partitioning.svg import INK, box, caption, escaped, key_color, label, pixels, polygon

__all__ = ["BAR_HEIGHT", "OTHERS_OPACITY", "TEXT_SIZE", "Axis", "KeyRow", "hatching"]

# Lengths are in pixels.
BAR_HEIGHT, TEXT_SIZE = 32, 12
OTHERS_OPACITY = 0.1
_PADDING, _ARROW_WIDTH, _LABEL_GAP, _HATCH_STEP = 5, 12, 14, 6
_FARTHEST = 100  # From the end of a bar to its labels.
# Names are cut to so many columns at most; to the second only if a busy key would be left out.
_SHORT_NAME, _SHORTEST_NAME = 14, 8
_MOST_OUTSIDE = 3


class Axis(NamedTuple):
    """Where the bars are."""

    left: float
    right: float
    scale: float  # Pixels per record.
    even: float  # The line of the even share.


class _Label(NamedTuple):
    """The name of a part of a bar, above its share."""

    name: str
    share: str
    color: str = ""  # Empty for the other keys.

    @property
    def width(self) -> float:
        return max(pixels(self.name, TEXT_SIZE), pixels(self.share, SMALL) * 1.1)


class KeyRow:
    """The SVG of one bar.

    Attributes
    ----------
    parts : list of str
        Its elements.
    covers_line : bool
        Whether a label stands where the line of the even share would cross the row.
    """

    def __init__(self, bar: Bar, words: KeyWords, axis: Axis) -> None:
        self._bar, self._words, self._axis = bar, words, axis
        self.parts: list[str] = []
        self.covers_line = False
        if not bar.records:
            text = words.emptiness if bar.is_read else "not read"
            self.parts.append(caption(axis.left + _PADDING, 20, text, TEXT_SIZE))
            return
        for count in range(len(bar.keys), 0, -1):
            keys = bar.keys[:count]
            is_needed = count == 1 or words.is_busy(keys[-1], bar)
            if self._lay_out(keys, _SHORT_NAME, needs_others=True) or (
                is_needed and self._squeeze(keys)
            ):
                return
        self._lay_out((), _SHORT_NAME, needs_others=False)

    def _squeeze(self, keys: Sequence[KeyPart]) -> bool:
        """Draws the bar without a label for the other keys, or with shorter names."""
        return any(
            self._lay_out(keys, shortest, needs_others=False)
            for shortest in (_SHORT_NAME, _SHORTEST_NAME)
        )

    def _lay_out(self, keys: Sequence[KeyPart], shortest: int, *, needs_others: bool) -> bool:
        """Draws the bar with these keys, unless their labels do not fit."""
        bar, axis, x = self._bar, self._axis, self._axis.left
        shapes, inside, outside = [], [], list[KeyPart]()
        for part in keys:
            width = axis.scale * part.records
            shapes.append(_shape(x, width, self._label(part), bool(part.move)))
            # The labels keep the order of the parts, so none is inside after one that is not.
            if not outside and (text := self._fitted(part, width - _PADDING - 2, shortest)):
                inside.append((x + _PADDING, text))
            else:
                outside.append(part)
            x += width
        rest = max(0, bar.records - sum(part.records for part in keys))
        others = _Label(others_text(bar, len(keys)), self._words.share(rest, bar)) if rest else None
        if len(outside) > _MOST_OUTSIDE or not all(map(self._deserves_label, outside)):
            return False
        end = x + axis.scale * rest
        labels = self._placed([self._label(part) for part in outside], others, x, end)
        if labels is None and not needs_others:
            labels = self._placed_alone(outside, x, end, shortest)
        if labels is None:
            return False
        if others:
            moving = bar.moving - sum(part.records for part in keys if part.move)
            shapes.append(_shape(x, axis.scale * rest, others, moving / rest))
        self.parts += shapes
        for left, text in inside:
            self._write(left, text)
        for left, text in labels:
            if text.color:
                self.parts.append(
                    polygon([(left, 10), (left + 8, 5), (left + 8, 15)], text.color, 1)
                )
            self._write(left + _ARROW_WIDTH * bool(text.color), text)
        return True

    def _deserves_label(self, part: KeyPart) -> bool:
        bar = self._bar
        is_largest = part is bar.keys[0] and part.records > 1
        is_one_of_few = (bar.key_count or 0) in range(1, _MOST_OUTSIDE + 1)
        return is_largest or is_one_of_few or self._words.is_busy(part, bar)

    def _rooms(self, gray: float, end: float) -> list[tuple[float, float]]:
        """Returns the free stretches: the gray part, and then those after the end of the bar."""
        even, right = self._axis.even, self._axis.right
        # Labels beside a short bar stand before the line or after it, if they can.
        sides = [(end, even), (even, right)] if end < even < end + _FARTHEST else []
        return [(gray, end), *sides, (end, right)]

    def _placed(
        self, texts: list[_Label], others: _Label | None, gray: float, end: float
    ) -> list[tuple[float, _Label]] | None:
        """Finds room for the labels of keys whose parts are too small, and for that of the rest."""
        _, *beside = self._rooms(gray, end)
        if others is None or others.width + 2 * _PADDING > end - gray:
            return _in_a_row([*texts, others] if others else texts, beside)
        last = end - others.width - _PADDING
        if texts and (within := _in_a_row(texts, [(gray, last - _PADDING)])):
            return [*within, (last, others)]
        after = _in_a_row(texts, beside)
        return None if after is None else [(gray + _PADDING, others), *after]

    def _placed_alone(
        self, keys: list[KeyPart], gray: float, end: float, shortest: int
    ) -> list[tuple[float, _Label]] | None:
        """Finds room for the labels of keys only. The legend says what gray is."""
        for columns in range(NAME_COLUMNS, shortest - 1, -2):
            texts = [self._label(part, columns) for part in keys]
            if (placed := _in_a_row(texts, self._rooms(gray, end))) is not None:
                return placed
        return None

    def _fitted(self, part: KeyPart, width: float, shortest: int) -> _Label | None:
        """Returns the label with the longest name that fits."""
        texts = (self._label(part, columns) for columns in range(NAME_COLUMNS, shortest - 1, -2))
        return next((text for text in texts if text.width <= width), None)

    def _label(self, part: KeyPart, columns: int = NAME_COLUMNS) -> _Label:
        name = " ".join(filter(None, [self._words.name(part, columns), part.move]))
        share = self._words.share(part.records, self._bar)
        return _Label(name, share, key_color(key_text(part.serialized)))

    def _write(self, x: float, text: _Label) -> None:
        self.covers_line |= (
            x - _ARROW_WIDTH * bool(text.color) - 2 < self._axis.even < x + text.width + 2
        )
        if text.color:
            self.parts.append(label(x, 14, text.name, TEXT_SIZE))
            self.parts.append(label(x, 27, text.share, SMALL, font_weight=600))
        else:
            self.parts += [caption(x, 14, text.name, TEXT_SIZE), caption(x, 27, text.share, SMALL)]


def _in_a_row(
    texts: list[_Label], rooms: Sequence[tuple[float, float]]
) -> list[tuple[float, _Label]] | None:
    """Places labels side by side in the first room that is wide enough."""
    widths = [text.width + _ARROW_WIDTH * bool(text.color) + _LABEL_GAP for text in texts]
    for left, right in rooms:
        if not texts or sum(widths) - _LABEL_GAP + 2 * _PADDING <= right - left:
            starts = (left + _PADDING + 1 + sum(widths[:index]) for index in range(len(texts)))
            return list(zip(starts, texts, strict=True))
    return None


def _shape(x: float, width: float, text: _Label, moving: float) -> str:
    """Draws a part of a bar. ``moving`` is the fraction of it that is hatched."""
    if text.color and width > 4:
        shape = box(
            x + 0.5, 0.5, width - 2, BAR_HEIGHT - 1, text.color, 0.35, stroke=text.color, rx=3
        )
    else:
        fill = (text.color, 1) if text.color else (INK, OTHERS_OPACITY)
        shape = box(x, 0, max(1, width - 1), BAR_HEIGHT, *fill, rx=3 if width > 8 else 1)
    strokes = hatching(x, (width - 1) * moving) if moving > 0 else ""
    return f"<g><title>{escaped(f'{text.name}: {text.share}')}</title>{shape}{strokes}</g>"


def hatching(x: float, width: float) -> str:
    """Draw single strokes, since the id of a pattern would clash with other pictures of a page."""
    strokes = []
    for start in range(_HATCH_STEP // 2 - BAR_HEIGHT, int(width), _HATCH_STEP):
        low, high = max(0, -start), min(BAR_HEIGHT, width - start)
        strokes.append(
            f"M{x + start + low:.1f} {BAR_HEIGHT - low}l{high - low:.1f} {low - high:.1f}"
        )
    return f'<path d="{"".join(strokes)}" stroke="{INK}" stroke-opacity="0.22"/>'
