"""Enters measured rows into the published figures, and writes the pages from those."""

import re
from pathlib import Path

from benchmarks.summary import long_page, results, short_page
from benchmarks.summary.pages import Shown
from benchmarks.summary.rows import MEASURED, ROWS

ROOT = Path(__file__).parents[2]
PUBLISHED = "benchmarks/summary/published.jsonl"
SHORT_PAGE, LONG_PAGE = "docs/reference/performance.md", "benchmarks/SUMMARY.md"
PICTURE = "benchmarks/summary/ratios.svg"
COMMENT = "<!-- written by `python -m benchmarks publish` -->"
HEADLINE = re.compile(rf"(?<={COMMENT}\n)(?:.+\n)*")  # The README's paragraph after that comment.


def publish(folder: Path, root: Path = ROOT) -> None:
    """The rows that are saved in the folder replace their published ones; the others stay."""
    known = results.load(root / PUBLISHED) | results.load(folder / MEASURED)
    tables = {name: row.table for name, row in ROWS.items()}
    shown = Shown({name: known[name] for name in ROWS if name in known}, tables)
    readme = (root / "README.md").read_text(encoding="utf-8")
    readme, count = HEADLINE.subn(lambda _: short_page.headline(shown), readme)
    if count != 1:
        raise SystemExit(f"README.md needs this line once, above its headline: {COMMENT}")
    texts = {SHORT_PAGE: short_page.text(shown), LONG_PAGE: long_page.text(shown)}
    results.save(root / PUBLISHED, shown.results.values())
    for name, text in {**texts, "README.md": readme}.items():
        (root / name).write_text(text, encoding="utf-8")
    long_page.draw(shown, root / PICTURE)
    print(f"Wrote {SHORT_PAGE}, {LONG_PAGE} and the headline of README.md")
