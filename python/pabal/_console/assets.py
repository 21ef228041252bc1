"""The console's script and style sheet, which are data of the package."""

import re
from functools import cache
from pathlib import Path

__all__ = ["static_file", "style_sheet"]

_STATIC = Path(__file__).parent / "static"


@cache
def static_file(name: str) -> str:
    """Return the text of a file in ``static/``."""
    return (_STATIC / name).read_text(encoding="utf-8")


@cache
def style_sheet(*names: str) -> str:
    """Return these files of ``static/`` as one; by default all of ``static/style``, by name."""
    everything = sorted(f"style/{path.name}" for path in (_STATIC / "style").glob("*.css"))
    sheet = "".join(map(static_file, names or everything))
    return " ".join(re.sub(r"/\*.*?\*/", "", sheet, flags=re.DOTALL).split())  # Notebooks store it.
