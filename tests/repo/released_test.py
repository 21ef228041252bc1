"""`make test-released` finds a break, however the test that showed it was edited."""

import json
import os
import subprocess
import sys

import pytest

from changes import git
from excuses import excuse_example
from repo.lint_test import ROOT, commit

RELEASE = {
    "pytest.ini": "[pytest]\npythonpath = tests\naddopts = --import-mode=importlib\n",
    "python/shop.py": "PRICE = 2\n",
    "docs/guides/shop.md": "Prices\n\n```python\nassert shop.PRICE == 2\n```\n",
    "tests/support/prices.py": "def expected(): return 2\n",
    "tests/conftest.py": "import pytest\n@pytest.fixture\ndef price(): return 2\n",
    "tests/shop/price.txt": "2",
    "tests/shop/price_test.py": """
import shop
from pathlib import Path
from support.prices import expected

USUAL = 2
def test_body(): assert shop.PRICE == 2
def test_constant(): assert shop.PRICE == USUAL
def test_helper(): assert shop.PRICE == expected()
def test_fixture(price): assert shop.PRICE == price
def test_data(): assert shop.PRICE == int(Path(__file__).with_name("price.txt").read_text())
""",
    "tests/repo/manual_test.py": """
import pytest, shop

@pytest.mark.parametrize("name", [f"guides/{shop.__name__}"])
def test_page(name): exec(open(f"docs/{name}.md").read().split("\\n")[3])
""",
}
PRICES = "tests/shop/price_test.py"


@pytest.fixture
def root(tmp_path):
    """A repository in which a break has followed the release."""
    for name, text in RELEASE.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    git(tmp_path, "init", "--quiet")
    commit(tmp_path)
    edit(tmp_path, "python/shop.py", "2", "3")
    return tmp_path


def edit(root, name, old, new):
    (root / name).write_text(RELEASE[name].replace(old, new))


def gate(root):
    command = [sys.executable, ROOT / ".ci" / "released.py", "--release", "HEAD", "--"]
    variables = {"PYTHONPATH": str(root / "python"), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    return subprocess.run(
        [*command, sys.executable, "-m", "pytest"],
        cwd=root,
        env=os.environ | variables,
        capture_output=True,
        text=True,
        check=False,
    )


@pytest.mark.parametrize(
    ("name", "old", "new", "test"),
    [
        (PRICES, "== 2", "== 3", "test_body"),
        (PRICES, "def test_body", "# ", "test_body"),
        (PRICES, "def test_body", "@skip\ndef test_body", "test_body"),
        (PRICES, "USUAL = 2", "USUAL = 3", "test_constant"),
        ("tests/support/prices.py", "2", "3", "test_helper"),
        ("tests/conftest.py", "2", "3", "test_fixture"),
        ("tests/shop/price.txt", "2", "3", "test_data"),
        ("docs/guides/shop.md", "2", "3", "test_page"),
    ],
)
def test_only_the_edited_test_runs_and_shows_the_break(root, name, old, new, test):
    edit(root, name, old, new)
    done = gate(root)
    assert done.returncode == 1
    assert f"::{test}" in done.stdout
    assert " 1 failed" in done.stdout


def test_a_deleted_file_runs_whole(root):
    (root / PRICES).unlink()
    assert " 5 failed" in gate(root).stdout


def test_comments_prose_and_new_tests_run_nothing_twice(root):
    edit(root, PRICES, "USUAL = 2", "USUAL = 2  # Euros.\ndef test_new(): pass")
    edit(root, "docs/guides/shop.md", "Prices", "Our prices")
    assert gate(root).returncode == 0


def excuse(root, line):
    (root / "tests/upgrade").mkdir()
    (root / "tests/upgrade/may_fail.txt").write_text(f"{line}: the tax was missing\n")


@pytest.mark.parametrize(("kind", "status"), [("race", 0), ("inconvenient", 1)])
def test_a_failure_needs_one_of_the_known_reasons(root, kind, status):
    edit(root, PRICES, "== 2", "== 3")
    excuse(root, f"{PRICES}::test_body  {kind}")
    assert gate(root).returncode == status


@pytest.mark.parametrize(
    "name", [PRICES, f"{PRICES}::*", "tests/repo/manual_test.py::test_page[guides/shop]"]
)
def test_a_whole_file_or_guide_is_not_excused(root, name):
    edit(root, PRICES, "== 2", "== 3")
    edit(root, "docs/guides/shop.md", "2", "3")
    excuse(root, f"{name}  wording")
    printed = gate(root).stdout
    assert " 2 failed" in printed
    assert f"{name} is not one edited test" in printed


def test_an_excuse_that_matches_nothing_fails(root):
    excuse(root, f"{PRICES}::test_gone  wording")
    assert gate(root).returncode == 1


def test_a_file_that_cannot_be_imported_is_excused_whole(root):
    edit(root, PRICES, "import shop", "from shop import GONE")
    commit(root)
    edit(root, PRICES, "== 2", "== 3")
    excuse(root, f"{PRICES}  internal")
    assert gate(root).returncode == 0


def test_an_example_is_excused_by_its_line(root):
    edit(root, "docs/guides/shop.md", "2", "3")
    excuse(root, "docs/guides/shop.md:3  wrong result")
    assert gate(root).returncode == 0


@pytest.mark.parametrize(("line", "left"), [(1, "3"), (5, "13"), (9, "12"), (2, "123")])
def test_the_other_examples_of_a_page_stay(tmp_path, line, left):
    page = tmp_path / "page.md"
    page.write_text("```python\n1\n```\n\n```text\n2\n```\n\n```python\n3\n```\n")
    assert excuse_example(tmp_path, f"page.md:{line}", ["page.md"]) == (left != "123")
    assert "".join(filter(str.isdigit, page.read_text())) == left


def test_a_cell_is_excused_by_its_id(tmp_path):
    path = tmp_path / "shop.ipynb"
    path.write_text(json.dumps({"cells": [{"id": name, "metadata": {}} for name in "ab"]}))
    assert excuse_example(tmp_path, "shop.ipynb:b", ["shop.ipynb"])
    cells = json.loads(path.read_text())["cells"]
    assert [cell["metadata"] for cell in cells] == [{}, {"tags": ["varies"]}]
