"""Runs the examples of the last release's README, manual and notebooks on today's code.

A file whose examples are unchanged is left to today's tests. A file that fails must be named below
the entry of the changelog that breaks it.
"""

import os
import re
import subprocess
import sys

import nbformat
import pytest

from support import notebooks
from support.manual import ROOT, blocks, run_page, script_of

LAST_RELEASE = "e4f90dbe"
DOCUMENTS = ("README.md", "docs/guides/*.md", "docs/reference/*.md", "notebooks/*.ipynb")
BROKEN = set(re.findall(r"<!-- breaks (\S+) -->", (ROOT / "CHANGELOG.md").read_text("utf-8")))


def git(*words):
    return subprocess.check_output(["git", *words], cwd=ROOT, encoding="utf-8")


def released(name):
    return git("show", f"{LAST_RELEASE}:{name}")


def current(name):
    path = ROOT / name
    return path.read_text("utf-8") if path.exists() else ""


def code_of(name, text):
    if name.endswith(".ipynb"):
        return [cell.source for cell in notebooks.code_cells(nbformat.reads(text, as_version=4))]
    return re.findall(r"^```(?!text)\w.*?^```$", text, re.MULTILINE | re.DOTALL)


def changed_documents():
    """The files with an example that the work tree has changed or lost."""
    if not (ROOT / ".git").exists():
        return
    options = ("--name-only", "--no-renames", "--diff-filter=MD")
    for name in git("diff", *options, LAST_RELEASE, "--", *DOCUMENTS).splitlines():
        today = code_of(name, text) if (text := current(name)) else []
        if name in BROKEN:
            yield pytest.param(name, marks=pytest.mark.xfail(run=False, reason="see CHANGELOG.md"))
        elif not set(code_of(name, released(name))) <= set(today):
            yield name


def run_with_its_own_test(name, page, test, folder):
    """Runs a page that needs a set-up, with the test that has that set-up."""
    (folder / name).parent.mkdir(parents=True)
    (folder / name).write_text(page, encoding="utf-8")
    command = [sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", test]
    variables = os.environ | {"PABAL_OTHER_PAGES": str(folder / "docs")}
    done = subprocess.run(command, cwd=ROOT, env=variables, check=False)
    assert done.returncode in (pytest.ExitCode.OK, pytest.ExitCode.NO_TESTS_COLLECTED)


@pytest.mark.timeout(600)
@pytest.mark.parametrize("name", list(changed_documents()))
def test_the_examples_of_the_last_release_run(name, tmp_path):
    text = released(name)
    if name.endswith(".ipynb"):
        notebooks.run(nbformat.reads(text, as_version=4), tmp_path)
    elif name == "README.md":  # Each of its examples stands alone.
        for example in blocks(text, "python"):
            run_page(f"```python\n{example}```\n", tmp_path)
    elif own_test := re.search(r"<!-- tested by (\S+) -->", current(name)):  # Tests may move.
        run_with_its_own_test(name, text, own_test[1], tmp_path)
    elif script_of(text):
        run_page(text, tmp_path)
