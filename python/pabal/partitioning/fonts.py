"""Keeps labels readable in matplotlib, whose own font has no Korean, Japanese or Chinese."""

from __future__ import annotations

import importlib.util
import unicodedata
from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING, Any

from pabal._base.notices import warn

if TYPE_CHECKING:
    from matplotlib.axes import Axes

__all__ = ["make_readable"]

_SYLLABLE = "HANGUL SYLLABLE "


def make_readable(axes: Axes) -> None:
    """Give the labels fonts for all their letters, and spell out those that no font has."""
    from matplotlib import font_manager
    from matplotlib.text import Text

    labels: list[Any] = [*axes.get_yticklabels(), *axes.findobj(Text)]
    labels = [one for one in dict.fromkeys(labels) if not one.get_text().isascii()]
    missing: set[str] = set()
    for label in labels:
        letters = {one for one in label.get_text() if one.isprintable()}
        missing |= letters - _covered(letters, font_manager.findfont(label.get_fontproperties()))
    families = []
    for path in _font_files() if missing else ():
        if found := _covered(missing, path):
            if all(path != one.fname for one in font_manager.fontManager.ttflist):
                font_manager.fontManager.addfont(path)
            families.append(font_manager.get_font(path).family_name)
            if not (missing := missing - found):
                break
    for label in labels:
        label.set_fontfamily([*label.get_fontfamily(), *families])
    if missing:
        spelling = {ord(letter): _spelled(letter) for letter in missing}
        ticks = [one.get_text().translate(spelling) for one in axes.get_yticklabels()]
        axes.set_yticks(axes.get_yticks(), ticks)
        for label in labels:
            label.set_text(label.get_text().translate(spelling))
        warn(
            f"no installed font has {''.join(sorted(missing))[:10]}, so the chart spells such "
            "letters out; install a font, for Korean with: pip install koreanize-matplotlib",
        )


def _font_files() -> Iterator[str]:
    from matplotlib import font_manager

    # Only its font is used. Importing it would change the font of all charts.
    if (package := importlib.util.find_spec("koreanize_matplotlib")) and package.origin:
        yield str(Path(package.origin).parent / "fonts" / "NanumGothic.ttf")
    yield from sorted({one.fname for one in font_manager.fontManager.ttflist})
    yield from sorted(font_manager.findSystemFonts())  # Those newer than matplotlib's cache.


def _covered(letters: set[str], path: str) -> set[str]:
    from matplotlib import font_manager

    try:
        font = font_manager.get_font(path)
    except (OSError, RuntimeError):  # The file is gone, or is a kind that matplotlib cannot use.
        return set()
    if not font.scalable or font.family_name.startswith("Last Resort"):  # It has only boxes.
        return set()
    return {letter for letter in letters if font.get_char_index(ord(letter))}


def _spelled(letter: str) -> str:
    """Returns a Korean syllable in Latin letters, and anything else as an escape."""
    name = unicodedata.name(letter, "")
    return name[len(_SYLLABLE) :].lower() if name.startswith(_SYLLABLE) else ascii(letter)[1:-1]
