"""Runs the tests and examples of the last release that were edited or deleted since.

They are taken from git, and run on the installed pabal. So a change cannot hide a break by editing
the test that shows it. tests/upgrade/may_fail.txt lists those that may fail.
"""

from __future__ import annotations

import argparse
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

from changes import changes_since, has_commit
from edits import Edits, text_of

LAST_RELEASE = "988426f"
MAY_FAIL = "tests/upgrade/may_fail.txt"
REASONS = ("wrong result", "refusal", "wording", "internal")
# These folders check the tree and the build, except for the files that run examples.
NOT_PUBLIC = ("repo", "unit")
EXAMPLE_RUNNERS = ("docs", "examples", "manual", "notebooks", "tutorial")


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
    excuses = read_excuses(root / MAY_FAIL)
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
            return 0
        plan = {
            "tests": tests,
            "inputs": list(map(str, edits.inputs)),
            "docstrings": edits.docstrings(),
            "readme": text_of(root / "README.md"),
            "excuses": excuses,
        }
        (old / "plan.json").write_text(json.dumps(plan), encoding="utf-8")
        shutil.copy(Path(__file__).with_name("released_conftest.py"), old / "conftest.py")
        variables = {"PABAL_BUILD": str(root / "build" / "release"), **os.environ}
        done = subprocess.run([*options.pytest, *tests], cwd=old, env=variables, check=False)
    if done.returncode in (pytest.ExitCode.OK, pytest.ExitCode.NO_TESTS_COLLECTED):
        return 0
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


def read_excuses(path: Path) -> dict[str, str]:
    """Returns the reason for each pattern of test ids."""
    excuses = {}
    for number, line in enumerate(text_of(path).splitlines(), 1):
        if excuse := re.fullmatch(rf"(tests/.+?) +((?:{'|'.join(REASONS)}): .+)", line):
            excuses[excuse[1]] = excuse[2]
        elif line.strip() and not line.startswith("#"):
            raise SystemExit(
                f"{MAY_FAIL}:{number}: expected `TEST  KIND: reason`, where KIND is one of: "
                + ", ".join(REASONS)
            )
    return excuses


if __name__ == "__main__":
    sys.exit(main())
