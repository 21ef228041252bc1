"""Runs the tests and examples of the last release that were edited or deleted since.

They are taken from git, and run on the installed pabal. So a change cannot hide a break by editing
the test that shows it. tests/upgrade/may_fail.txt lists those that may fail.
"""

from __future__ import annotations

import argparse
import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

from changes import changes_since, has_commit
from edits import Edits, text_of
from excuses import MAY_FAIL, excuse_example, read_excuses

LAST_RELEASE = "ca17f781"
# These folders check the tree and the build, except for the files that run examples.
NOT_PUBLIC = ("repo", "unit")
EXAMPLE_RUNNERS = ("docs", "examples", "manual", "notebooks", "tutorial")
DOCSTRINGS = "tests/repo/docs_test.py"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--release", default=LAST_RELEASE, metavar="COMMIT")
    parser.add_argument("pytest", nargs="+", help="the command that runs pytest")
    options = parser.parse_args()
    root = Path.cwd()
    if not has_commit(root, options.release):
        raise SystemExit(
            f"this clone lacks the release {options.release}; run `git fetch --unshallow`"
        )
    excuses = read_excuses(root)
    with tempfile.TemporaryDirectory(prefix="pabal-released-") as folder:
        old = Path(folder)
        archive = subprocess.check_output(["git", "archive", options.release])
        subprocess.run(["tar", "-x", "-C", old], input=archive, check=True)
        changes = changes_since(root, options.release)
        edits = Edits(
            old, root, (name for change in changes for name in (change.before, change.path))
        )
        if not (tests := edited_tests(old, edits)):
            print(f"No test has been edited since {options.release}.")
            return report_unmatched(set(excuses))
        inputs, docstrings = list(map(str, edits.inputs)), edits.docstrings()
        matched = {name for name in excuses if excuse_example(old, name, inputs)}
        matched |= {f"{DOCSTRINGS}::{name}" for module in docstrings.values() for name in module}
        plan = {
            "tests": tests,
            "inputs": inputs,
            "docstrings": docstrings,
            "readme": text_of(root / "README.md"),
            "excuses": excuses,
        }
        (old / "plan.json").write_text(json.dumps(plan), encoding="utf-8")
        shutil.copy(Path(__file__).with_name("released_conftest.py"), old / "conftest.py")
        variables = {"PABAL_BUILD": str(root / "build" / "release"), **os.environ}
        done = subprocess.run([*options.pytest, *tests], cwd=old, env=variables, check=False)
        matched.update(text_of(old / "matched.txt").splitlines())
    status = report_unmatched(excuses.keys() - matched)
    if done.returncode in (pytest.ExitCode.OK, pytest.ExitCode.NO_TESTS_COLLECTED):
        return status
    print(f"These tests passed at {options.release}. Undo the break, or see {MAY_FAIL}.")
    return 1


def edited_tests(old: Path, edits: Edits) -> dict[str, list[str]]:
    """Returns the files that pytest has to collect, each with its edited tests."""
    found = {}
    for file in sorted(path.relative_to(old) for path in old.glob("tests/**/*_test.py")):
        if file.parts[1] not in NOT_PUBLIC:
            if names := edits.tests(file):
                found[str(file)] = names
        elif file.name.removesuffix("_test.py") in EXAMPLE_RUNNERS:
            found[str(file)] = edits.tests(file)
    return found


def report_unmatched(excuses: set[str]) -> int:
    """Prints the excuses that have matched nothing, and returns the exit status."""
    for name in sorted(excuses):
        print(f"{MAY_FAIL}: {name} is not one edited test or example of the release")
    return 1 if excuses else 0


if __name__ == "__main__":
    sys.exit(main())
