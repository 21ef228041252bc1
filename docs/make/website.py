"""Builds the manual as a site in build/docs/site, with Zensical and mkdocstrings.

This script supplies the menu, and pages for the Python API and the notebooks.
"""

from __future__ import annotations

import html
import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator, Mapping
from pathlib import Path

import nbformat
from reference import DOCS, RETURNED, api_sections

ROOT = DOCS.parent
NOTEBOOKS = sorted((ROOT / "notebooks").glob("*.ipynb"))
_LINK = re.compile(r"\[([^\[\]]+)\]\((?!\w+:)([^)#\s]+)(#[^)]*)?\)")


def pages() -> dict[str, str]:
    """Return the Markdown of every page, by its path in the site."""
    texts = {
        str(path.relative_to(DOCS)): path.read_text(encoding="utf-8") for path in DOCS.rglob("*.md")
    }
    texts |= {f"notebooks/{path.stem}.md": "\n\n".join(_notebook(path)) for path in NOTEBOOKS}
    texts |= {
        f"api/{name.replace(' ', '-')}.md": f"# {name}\n\n{text}" for name, text in _api_pages()
    }
    return {name: _with_site_links(text, Path(name)) for name, text in texts.items()}


def build(folder: Path, texts: Mapping[str, str]) -> None:
    """Write the pages to ``folder/docs``, and render them to ``folder/site``."""
    sources = folder / "docs"
    shutil.copytree(DOCS, sources, ignore=shutil.ignore_patterns("*.md", "make", "__pycache__"))
    shutil.copy(DOCS / "make" / "site.css", sources)
    shutil.copy(DOCS / "make" / "docstrings.py", folder)
    for name, text in texts.items():
        (sources / name).parent.mkdir(exist_ok=True)
        (sources / name).write_text(text, encoding="utf-8")
    config = (DOCS / "make" / "mkdocs.yml").read_text(encoding="utf-8")
    (folder / "mkdocs.yml").write_text(f"{config}nav: {json.dumps(_nav(texts))}", encoding="utf-8")
    subprocess.run([sys.executable, "-m", "zensical", "build", "--strict"], cwd=folder, check=True)


def _nav(texts: Mapping[str, str]) -> list[object]:
    """Return the menu, which follows the headings and links of the index."""
    nav: list[object] = [{"Home": "README.md"}]
    for title, text in _sections(texts["README.md"], "##"):
        groups = [{name: _menu(body)} for name, body in _sections(text, "###")]
        nav.append({title: groups or _menu(text)})
    for title, folder in (("Python API", "api/"), ("Notebooks", "notebooks/")):
        if names := [name for name in texts if name.startswith(folder)]:
            nav.insert(-1, {title: names})
    return nav


def _with_site_links(markdown: str, name: Path) -> str:
    """Adapt links, which are written for readers of the repository."""
    folder = (ROOT if name.parts[0] == "notebooks" else DOCS) / name.parent

    def adapted(link: re.Match[str]) -> str:
        target = (folder / link[2]).resolve()
        if (target / "README.md").exists():
            target /= "README.md"
        if target in NOTEBOOKS:
            target = DOCS / "notebooks" / f"{target.stem}.md"
        if target.is_dir() or not target.is_relative_to(DOCS):
            return f"{link[1]} (`{target.relative_to(ROOT)}` in the repository)"
        return f"[{link[1]}]({os.path.relpath(target, DOCS / name.parent)}{link[3] or ''})"

    if name == Path("reference/api.md"):
        markdown = re.sub(r"^\| (`pabal\.[\w.]+`)", r"| [\1][]", markdown, flags=re.MULTILINE)
    return _LINK.sub(adapted, markdown)


def _sections(text: str, level: str) -> Iterator[tuple[str, str]]:
    parts = re.split(rf"^{level} (.*)\n", text, flags=re.MULTILINE)
    return zip(parts[1::2], parts[2::2], strict=True)


def _menu(text: str) -> list[dict[str, str]]:
    return [{title: path} for title, path, _ in _LINK.findall(text)]


def _api_pages() -> Iterator[tuple[str, str]]:
    """Yield a page for each name of the package itself, and one for each module."""
    for title, names in api_sections().items():
        entries = {name: f"::: {name}" for name in names}
        head = f"::: {title}\n    options: {{show_root_heading: false, members: false}}"
        if title == "pabal":
            yield title, head
            yield from ((name.removeprefix("pabal."), text) for name, text in entries.items())
        else:
            yield title, "\n\n".join(["" if title == RETURNED else head, *entries.values()])


def _notebook(path: Path) -> Iterator[str]:
    for cell in nbformat.read(path, as_version=4).cells:
        if cell.cell_type == "markdown":
            yield cell.source.replace("<details>", "<details markdown>")
        else:
            yield f"```python\n{cell.source}\n```"
        for output in cell.get("outputs", ()):
            data = output.get("data", {})
            text = html.escape(data.get("text/plain") or output.get("text", ""))
            shown = data.get("text/html") or data.get("image/svg+xml") or f"<pre>{text}</pre>"
            if "image/png" in data:
                shown = f'<img alt="{text}" src="data:image/png;base64,{data["image/png"]}">'
            yield f'<div class="output" data-search-exclude>{shown}</div>'


if __name__ == "__main__":
    shutil.rmtree(ROOT / "build" / "docs", ignore_errors=True)
    build(ROOT / "build" / "docs", pages())
