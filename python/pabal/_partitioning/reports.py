"""Saves results as one HTML file that needs no other file."""

from __future__ import annotations

import html
import os
from pathlib import Path

__all__ = ["saved_as"]

_PAGE = """<!DOCTYPE html>
<html lang="en"><head><meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1"><title>{title}</title>
<style>
:root{{color-scheme:light dark}}
body{{font:15px/1.5 system-ui,sans-serif;max-width:1000px;margin:2em auto;padding:0 8px}}
section{{margin:2em 0;overflow-x:auto}} td,th{{padding:2px 8px}} pre{{white-space:pre-wrap}}
</style></head><body><h1>{title}</h1>
{sections}
</body></html>
"""


def saved_as(path: str | os.PathLike[str], *parts: object, svg: str | None = None) -> Path:
    """Write results and paragraphs to an HTML file, or one result's ``svg`` to an SVG file."""
    file = Path(path)
    if file.suffix.lower() in (".html", ".htm"):
        sections = "\n".join(f"<section>{_html(part)}</section>" for part in parts)
        page = _PAGE.format(title=html.escape(file.stem), sections=sections)
        file.write_text(page, encoding="utf-8")
        return file
    if svg is None or parts[1:]:
        raise ValueError(f"cannot save {file}: a report is HTML, so use a name ending in .html")
    if file.suffix.lower() != ".svg":
        raise ValueError(f"cannot save {file}: use a name ending in .svg or .html")
    file.write_text(svg, encoding="utf-8")
    return file


def _html(part: object) -> str:
    if isinstance(part, str):
        return f"<p>{html.escape(part)}</p>"
    for method in ("_report_html", "_repr_html_"):
        if hasattr(part, method):
            return str(getattr(part, method)())
    return f"<pre>{html.escape(str(part))}</pre>"
