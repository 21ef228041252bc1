"""The console's script and style sheet, which are data of the package."""

from __future__ import annotations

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
def style_sheet() -> str:
    """Return all files of ``static/style`` as one, in the order of their names."""
    names = sorted(path.name for path in (_STATIC / "style").glob("*.css"))
    sheet = "".join(static_file(f"style/{name}") for name in names)
    return " ".join(re.sub(r"/\*.*?\*/", "", sheet, flags=re.DOTALL).split())  # Notebooks store it.
