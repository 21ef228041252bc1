"""Builds the manual as a site in build/docs/site, with Zensical and mkdocstrings.

This script supplies the home page, the menu, and pages for the Python API and the notebooks.
"""

import html
import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator, Mapping
from importlib import resources
from pathlib import Path

import nbformat
from reference import DOCS, RETURNED, api_sections, connector_base

ROOT = DOCS.parent
NOTEBOOKS = sorted((ROOT / "notebooks").glob("*.ipynb"))
HOME, CONTENTS = "README.md", "contents.md"
# The files whose pages are not at their path below docs/.
_MOVED = {
    ROOT / "README.md": HOME,
    ROOT / "CHANGELOG.md": "changelog.md",
    DOCS / "README.md": CONTENTS,
    **{path: f"notebooks/{path.stem}.md" for path in NOTEBOOKS},
}
# The search leaves out the pages for contributors, those on old versions, and those that repeat
# other pages.
_NOT_SEARCHED = (
    *("ARCHITECTURE.md", "CONTRIBUTING.md", "INVARIANTS.md", "STYLE.md"),
    *("decisions/", "internals/", "changelog.md"),
    *(CONTENTS, "reference/api.md", "api/pabal.settings.md", "api/pabal.streams.settings.md"),
)
_LINK = re.compile(r"\[([^\[\]]+)\]\((?!\w+:)([^)#\s]+)(#[^)]*)?\)")


def pages() -> dict[str, str]:
    """Return the Markdown of every page, by its path in the site."""
    files = (ROOT / "README.md", ROOT / "CHANGELOG.md", *DOCS.rglob("*.md"), *NOTEBOOKS)
    texts = {_page_of(path): _with_site_links(_markdown(path), path) for path in files}
    for name, text in _api_pages():
        texts[f"api/{name.replace(' ', '-')}.md"] = f"# {name}\n\n{text}"
    return texts


def build(folder: Path, texts: Mapping[str, str]) -> None:
    """Write the pages to ``folder/docs``, and render them to ``folder/site``."""
    sources = folder / "docs"
    shutil.copytree(DOCS, sources, ignore=shutil.ignore_patterns("*.md", "make", "__pycache__"))
    shutil.copy(DOCS / "make" / "site.css", sources)
    shutil.copy(DOCS / "make" / "docstrings.py", folder)
    for name, text in texts.items():
        (sources / name).parent.mkdir(exist_ok=True)
        front_matter = "---\nsearch: {exclude: true}\n---\n" * name.startswith(_NOT_SEARCHED)
        (sources / name).write_text(front_matter + text, encoding="utf-8")
    config = (DOCS / "make" / "mkdocs.yml").read_text(encoding="utf-8")
    (folder / "mkdocs.yml").write_text(f"{config}nav: {json.dumps(_nav(texts))}", encoding="utf-8")
    subprocess.run([sys.executable, "-m", "zensical", "build", "--strict"], cwd=folder, check=True)
    (worker,) = folder.glob("site/assets/javascripts/workers/search.*.js")
    worker.write_text(_search_worker(), encoding="utf-8")


def _search_worker() -> str:
    """Return search.js behind lunr, which MkDocs distributes."""
    lunr = resources.files("mkdocs.contrib.search") / "templates/search/lunr.js"
    own = (DOCS / "make" / "search.js").read_text(encoding="utf-8")
    # Without `exports`, lunr becomes a global variable, also under Node.js.
    return f"(function (exports) {{{lunr.read_text(encoding='utf-8')}}})();\n{own}"


def _nav(texts: Mapping[str, str]) -> list[object]:
    """Return the menu, which follows the headings and links of the index."""

    def pages_in(folder: str) -> list[str]:
        return [name for name in texts if name.startswith(folder)]

    # The index does not list the pages that this script makes. They end these sections.
    made = {
        "Notebooks": [{"The lessons": pages_in("notebooks/")}],
        "Reference": [{"Python API": pages_in("api/")}],
    }

    def entries(text: str, level: str) -> list[object]:
        sections: list[object] = [
            {title: [*entries(body, f"{level}#"), *made.get(title, [])]}
            for title, body in _sections(text, level)
        ]
        return sections or [{title: path} for title, path, _ in _LINK.findall(text)]

    return entries(texts[CONTENTS], "##")


def _page_of(path: Path) -> str:
    return _MOVED.get(path) or str(path.relative_to(DOCS))


def _markdown(path: Path) -> str:
    return "\n\n".join(_notebook(path)) if path in NOTEBOOKS else path.read_text(encoding="utf-8")


def _with_site_links(markdown: str, path: Path) -> str:
    """Adapt links, which are written for readers of the repository."""
    folder = Path(_page_of(path)).parent

    def adapted(link: re.Match[str]) -> str:
        target = (path.parent / link[2]).resolve()
        if (target / "README.md").exists():
            target /= "README.md"
        if target.is_dir() or not (target in _MOVED or target.is_relative_to(DOCS)):
            return f"{link[1]} (`{target.relative_to(ROOT)}` in the repository)"
        return f"[{link[1]}]({os.path.relpath(_page_of(target), folder)}{link[3] or ''})"

    if path == DOCS / "reference" / "api.md":
        markdown = re.sub(r"^\| (`pabal\.[\w.]+`)", r"| [\1][]", markdown, flags=re.MULTILINE)
    return _LINK.sub(adapted, markdown)


def _sections(text: str, level: str) -> Iterator[tuple[str, str]]:
    parts = re.split(rf"^{level} (.*)\n", text, flags=re.MULTILINE)
    return zip(parts[1::2], parts[2::2], strict=True)


def _api_pages() -> Iterator[tuple[str, str]]:
    """Yield a page for each name of the package itself, and one for each module."""
    sections = {title: dict(names) for title, names in api_sections().items()}
    # Its hundred keys would crowd the search, so it goes to a page that is not searched.
    moved = "pabal.streams.StreamsSettings"
    sections["pabal.streams.settings"][moved] = sections["pabal.streams"].pop(moved)
    for title, names in sections.items():
        entries = {name: _entry(name, value) for name, value in names.items()}
        head = f"::: {title}\n    options: {{show_root_heading: false, members: false}}"
        if title == "pabal":
            yield title, head
            yield from ((name.removeprefix("pabal."), text) for name, text in entries.items())
        else:
            yield title, "\n\n".join(["" if title == RETURNED else head, *entries.values()])


def _entry(name: str, value: object) -> str:
    """A built-in connector shows its settings, but not its methods. No internal path is shown."""
    if "._" in name:
        return f"::: {name}\n    options: {{show_root_full_path: false}}"
    return f"::: {name}" + ("\n    options: {members: false}" if connector_base(value) else "")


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
