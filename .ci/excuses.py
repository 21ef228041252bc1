"""Reads the list of released tests and examples that may fail, and takes those examples out."""

from __future__ import annotations

import json
import re
from collections.abc import Collection
from pathlib import Path

from edits import text_of

MAY_FAIL = "tests/upgrade/may_fail.txt"
REASONS = ("wrong result", "refusal", "wording", "internal", "race")
_EXCUSE = re.compile(rf"((?:tests|docs|notebooks)/.+?) +((?:{'|'.join(REASONS)}): .+)")
_EXAMPLE = re.compile(r"^(?P<code>```.*?^```$)(?:\n\n(?P<output>```text\n.*?^```$))?", re.M | re.S)


def read_excuses(root: Path) -> dict[str, str]:
    """Returns the reason for each test or example."""
    excuses = {}
    for number, line in enumerate(text_of(root / MAY_FAIL).splitlines(), 1):
        if excuse := _EXCUSE.fullmatch(line):
            excuses[excuse[1]] = excuse[2]
        elif line.strip() and not line.startswith("#"):
            raise SystemExit(
                f"{MAY_FAIL}:{number}: expected `TEST  KIND: reason`, where KIND is one of: "
                + ", ".join(REASONS)
            )
    return excuses


def excuse_example(release: Path, name: str, edited: Collection[str]) -> bool:
    """Applies an excuse to an edited page or notebook, and returns whether it has matched."""
    file, _, example = name.partition(":")
    if file not in edited or not (path := release / file).is_file():
        return False
    if path.suffix == ".ipynb":
        return _excuse_cell(path, example)
    return path.suffix == ".md" and example.isdigit() and _remove_block(path, int(example))


def _remove_block(path: Path, line: int) -> bool:
    """Blank lines take the block's place, so that the other blocks keep their line numbers."""
    page = text_of(path)
    for example in _EXAMPLE.finditer(page):
        for start in (example.start("code"), example.start("output")):
            if start >= 0 and page.count("\n", 0, start) + 1 == line:
                blank = "\n" * page.count("\n", start, example.end())
                path.write_text(page[:start] + blank + page[example.end() :], encoding="utf-8")
                return True
    return False


def _excuse_cell(path: Path, cell_id: str) -> bool:
    notebook = json.loads(text_of(path))
    for cell in notebook["cells"]:
        if cell.get("id") == cell_id:
            cell["metadata"]["tags"] = sorted({*cell["metadata"].get("tags", ()), "varies"})
            path.write_text(json.dumps(notebook), encoding="utf-8")
            return True
    return False
