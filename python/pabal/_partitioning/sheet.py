"""The frame of a drawing: a title, rows below each other, and notes."""

from collections.abc import Iterable

from pabal._partitioning.labels import shortened
from pabal._partitioning.svg import caption, document, escaped, label, moved, pixels

__all__ = ["MARGIN", "SMALL", "Sheet"]

# Lengths are in pixels.
MARGIN = 16
SMALL = 11  # The size of the smallest text.


class Sheet:
    """A drawing that grows downwards. Without a title, it begins with its first row.

    The ``subject`` stands below the title.
    """

    def __init__(self, title: str, summary: str, width: int, subject: str = "") -> None:
        self.width = width
        self._description = f"{title}: {summary}" if title else summary
        self._parts: list[str] = []
        self._y = 0
        if title:
            title = shortened(title, 36 if summary else 56)
            is_long = pixels(title, 17) + pixels(summary, 13) > width - 2 * MARGIN
            where = f'x="{MARGIN}" dy="18"' if is_long else 'dx="10"'
            self._y = 54 if is_long else 36
            self._parts.append(
                f'<text x="{MARGIN}" y="22" font-size="13"><tspan font-size="15" font-weight="600">'
                f"{escaped(title)}</tspan><tspan {where}>{escaped(summary)}</tspan></text>"
            )
        if subject:
            self._y -= 6
            self.add_text(subject, 12)
            self._y += 8

    def add(self, height: int, *parts: str) -> None:
        """Append a row."""
        self._parts.append(moved(self._y, *parts))
        self._y += height

    def add_text(self, text: str, size: int, *, line_count: int = 0, **style: object) -> None:
        """Append a paragraph; with a ``line_count``, cut or padded to so many lines."""
        lines = self._wrapped(text, size * (1.12 if style else 1))
        if 0 < line_count < len(lines):
            lines[line_count - 1 :] = [f"{lines[line_count - 1]} …"]
        for row in lines + [""] * (line_count - len(lines)):
            self.add(size + 5, label(MARGIN, size, row, size, **style))

    def finished(self, notes: Iterable[str]) -> str:
        """Append the notes, and return the SVG document."""
        notes = list(dict.fromkeys(notes))
        if "skew" in self._description:
            notes.append("Skew is the size of the largest partition divided by the mean.")
        for note in notes:
            for row in self._wrapped(note, SMALL):
                self.add(15, caption(MARGIN, 10, row, SMALL))
        return document(self.width, self._y + 6, self._description, self._parts)

    def _wrapped(self, text: str, size: float) -> list[str]:
        lines: list[str] = []
        for word in filter(None, text.split(" ")):
            if lines and pixels(f"{lines[-1]} {word}", size) <= self.width - 2 * MARGIN:
                lines[-1] += f" {word}"
            else:
                lines.append(word)
        return lines
