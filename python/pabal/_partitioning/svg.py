"""The elements of pictures and charts.

Text has the color of the page and fills are translucent, so one drawing suits light and dark pages.
"""

import colorsys
import html
import zlib
from collections.abc import Iterable, Sequence

from pabal._base.display import printable, text_width
from pabal._partitioning.key_counts import key_text

INK = "currentColor"
BLUE = "#3D8FD9"
KEY_COLORS = (
    *(BLUE, "#E69F00", "#14A67C", "#D873AC", "#8E72E0"),
    *("#E0603C", "#2BB8CC", "#8DB523", "#AD7F52", "#7C8BA1"),
)
_HUES = 26
# The widths of letters in a wide font, as multiples of its size.
_LETTER_WIDTHS = {
    **dict.fromkeys("ABCDEFGHKNOPQRSTUVXYZ", 0.72),
    **dict.fromkeys("0123456789abdeghnopqu", 0.64),
    **dict.fromkeys('frt()[]/\\-"!', 0.4),
    **dict.fromkeys("IJijl.,:;'|· ", 0.32),
    **dict.fromkeys("MWmw%@…≈≤<>→←#&+=", 0.95),
}
# A file has no page to take its colors from.
_STYLE = (
    "<style>svg:root{color:#1f2328;background:#fff}"
    "@media(prefers-color-scheme:dark){svg:root{color:#e6edf3;background:#111}}</style>"
)


def key_color(key: str) -> str:
    """Return the color of a key, which is the same in every picture."""
    if key == key_text(None):
        return KEY_COLORS[-1]
    shade, hue = divmod(zlib.crc32(key.encode(errors="replace")), _HUES)
    parts = colorsys.hls_to_rgb(hue / _HUES, (0.4, 0.58)[shade % 2], 0.72)
    return "#" + "".join(f"{round(255 * part):02X}" for part in parts)


def pixels(text: str, size: float) -> float:
    """Return about the most room that a text takes. The browser chooses the font."""
    return size * sum(_LETTER_WIDTHS.get(letter) or _width(letter) for letter in text)


def _width(letter: str) -> float:
    return (0, 0.58 if letter.isascii() else 0.68, 1.05)[text_width(letter)]


def document(width: float, height: float, title: str, parts: Iterable[str]) -> str:
    """Return a whole drawing. Screen readers read its title."""
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {height}" width="{width}" '
        f'height="{height}" role="img" aria-label="{escaped(title)}" fill="{INK}" '
        'font-family="system-ui, sans-serif" style="max-width:100%;height:auto">'
        f"{_STYLE}{''.join(parts)}</svg>"
    )


def in_page(markup: str) -> str:
    """Return HTML for a notebook. The classes keep a dollar sign from starting a formula."""
    return f'<div class="tex2jax_ignore mathjax_ignore">{markup}</div>'


def line(points: Iterable[tuple[float, float]], color: str, **style: object) -> str:
    """Return a line through the points."""
    listed = " ".join(f"{x:.1f},{y:.1f}" for x, y in points)
    return f'<polyline points="{listed}"{_attributes({"fill": "none", "stroke": color, **style})}/>'


def polygon(points: Iterable[tuple[float, float]], fill: str, opacity: float) -> str:
    """Return the area within the points."""
    return line(points, "none", fill=fill, fill_opacity=opacity)


def moved(y: float, *parts: str) -> str:
    """Return the parts, moved down."""
    return f'<g transform="translate(0 {y})">{"".join(parts)}</g>'


def box(
    x: float, y: float, width: float, height: float, fill: str, opacity: float, **style: object
) -> str:
    """Return a rectangle with round corners."""
    rest = _attributes({"rx": 4, "fill": fill, "fill_opacity": opacity, **style})
    return f'<rect x="{x:.1f}" y="{y:.1f}" width="{width:.1f}" height="{height:.1f}"{rest}/>'


def caption(x: float, y: float, text: object, size: int = 10, **style: object) -> str:
    """Return a small and faint text."""
    return label(x, y, text, size, opacity=0.7, **style)


def label(x: float, y: float, text: object, size: int, **style: object) -> str:
    """Return a text whose baseline begins at this point."""
    rest = _attributes({"font_size": size, **style})
    return f'<text x="{x:.1f}" y="{y}"{rest}>{escaped(text)}</text>'


def centered(x: float, y: float, lines: Sequence[str], size: int) -> str:
    """Return one or more lines of text, centered on the position that a single line would have."""
    if len(lines) == 1:
        return label(x, y, lines[0], size, text_anchor="middle")
    top = y - size * (len(lines) - 1) / 2
    spans = (
        f'<tspan x="{x:.1f}" y="{top + size * index}">{escaped(text)}</tspan>'
        for index, text in enumerate(lines)
    )
    return f'<text font-size="{size - 1}" text-anchor="middle">{"".join(spans)}</text>'


def _attributes(values: dict[str, object]) -> str:
    return "".join(f' {name.replace("_", "-")}="{value}"' for name, value in values.items())


def escaped(text: object) -> str:
    """Return a value as the content of an element."""
    return html.escape(printable(text))
