"""The sources of the Python package, for the tests that read them."""

import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
PACKAGE = ROOT / "python" / "pabal"
BUILT_MODULES = {"_core", "config", "errors"}
LOOSE_MODULES = {path.stem for path in PACKAGE.glob("*.py")} - BUILT_MODULES
SUBPACKAGES = {path.parent.name for path in PACKAGE.glob("*/__init__.py")}


def tracked(*patterns: str) -> list[Path]:
    """Returns the matching files that git tracks. Outside a clone, it skips the test."""
    if not (ROOT / ".git").exists():
        pytest.skip(f"TRACKED FILES NOT CHECKED: {ROOT} is not a git repository")
    listing = subprocess.run(
        ["git", "ls-files", "-z", "--", *patterns],
        cwd=ROOT,
        check=True,
        capture_output=True,
        text=True,
    ).stdout
    return [ROOT / name for name in listing.split("\0") if name and (ROOT / name).is_file()]
