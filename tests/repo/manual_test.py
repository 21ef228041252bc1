"""Runs the examples of every guide and reference page."""

import re
from pathlib import Path

import pytest

from support.manual import ROOT, read_page, run_page, script_of

NAMES = [
    f"{part}/{path.stem}"
    for part in ("guides", "reference")
    for path in sorted((ROOT / "docs" / part).glob("*.md"))
]


@pytest.mark.parametrize("name", [name for name in NAMES if script_of(read_page(name))])
def test_the_examples_run(name: str, tmp_path: Path) -> None:
    page = read_page(name)
    if own_test := re.search(r"<!-- tested by (\S+) -->", page):
        assert name in (ROOT / own_test[1]).read_text(encoding="utf-8")
    else:
        run_page(page, tmp_path)


def test_a_failing_example_is_reported_with_its_line_in_the_page(tmp_path: Path) -> None:
    page = "# Title\n\n```python\nzero = 0\n```\n\nText\n\n```python\n1 / zero\n```\n"
    with pytest.raises(AssertionError, match=r"(?s)line 10,.*ZeroDivisionError"):
        run_page(page, tmp_path)


def test_output_that_differs_from_the_page_is_reported(tmp_path: Path) -> None:
    example = "```python\nprint(1 + 1)\n```\n\n```text\n{}\n```\n\n"
    page = "# Title\n\n" + example.format(2) + example.format(3)
    with pytest.raises(AssertionError, match=r"(?s)line 13,.*the example printed:\s+2"):
        run_page(page, tmp_path)
