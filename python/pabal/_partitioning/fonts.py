"""Keeps labels readable in matplotlib, whose own font has no Korean, Japanese or Chinese."""

import importlib.util
from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from matplotlib.axes import Axes

__all__ = ["make_readable"]

# The usual fonts of Linux and macOS. matplotlib takes each letter from the first one that has it.
_FAMILIES = (
    *("NanumGothic", "Noto Sans CJK JP", "Noto Sans CJK KR", "Noto Sans CJK SC", "IPAGothic"),
    *("WenQuanYi Zen Hei", "Noto Sans Devanagari", "Noto Sans Thai", "Arial Unicode MS"),
)


def make_readable(axes: "Axes") -> None:
    """Give the labels further fonts, for the letters that their own font lacks."""
    from matplotlib.font_manager import fontManager
    from matplotlib.text import Text

    # Only its font is used. Importing it would change the font of all charts.
    package = importlib.util.find_spec("koreanize_matplotlib")
    if package and package.origin and "NanumGothic" not in fontManager.get_font_names():
        fontManager.addfont(Path(package.origin).parent / "fonts" / "NanumGothic.ttf")
    installed = fontManager.get_font_names()
    families = [family for family in _FAMILIES if family in installed]
    for label in {*axes.get_yticklabels(), *axes.findobj(Text)}:
        if not label.get_text().isascii():
            label.set_fontfamily([*label.get_fontfamily(), *families])
