"""Saves results as one HTML file that needs no other file."""

import base64
import html
import io
import os
from pathlib import Path
from typing import Any

from pabal._client.serializing.frame_values import is_instance

__all__ = ["saved_as"]

_PAGE = """<!DOCTYPE html>
<html lang="en"><head><meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1"><title>{title}</title>
<style>
:root{{color-scheme:light dark}}
body{{font:15px/1.5 system-ui,sans-serif;max-width:1000px;margin:2em auto;padding:0 8px}}
section{{margin:2em 0;overflow-x:auto}} td,th{{padding:2px 8px}} pre{{white-space:pre-wrap}}
img{{max-width:100%}} th{{text-align:left}}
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
        tag = "h2" if part.startswith("# ") else "p"
        return f"<{tag}>{html.escape(part.removeprefix('# '))}</{tag}>"
    if (figure := _figure_of(part)) is not None:
        # An image of its own, since the ids and styles of one chart would clash with another's.
        figure.savefig(image := io.BytesIO(), format="svg", bbox_inches="tight")
        data = base64.b64encode(image.getvalue()).decode()
        return f'<img alt="a chart" src="data:image/svg+xml;base64,{data}">'
    for method in ("_report_html", "_repr_html_", "_repr_svg_"):
        if hasattr(part, method) and (markup := getattr(part, method)()):
            return str(markup)
    return f"<pre>{html.escape(str(part))}</pre>"


def _figure_of(part: Any) -> Any:
    """Returns the figure of matplotlib, for a figure, its axes, or a list or array of these."""
    if is_instance(part, "numpy", "ndarray") and part.size:
        part = part.flat[0]
    elif isinstance(part, list | tuple) and part:
        part = part[0]
    figure: Any = getattr(part, "figure", None)
    return figure.figure if is_instance(figure, "matplotlib.figure", "FigureBase") else None
