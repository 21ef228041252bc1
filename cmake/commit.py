"""Writes the commit of this tree into a folder: commit.cc for the programs, commit.txt for Python.

In a checkout, git knows the commit. `git archive` writes it into archived_commit.txt, and the sdist
is made from such an archive.
"""

import re
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).parent.parent
DIGITS = 12
# What an installation is made of. The simulator contains its scenarios.
SOURCES = (
    "CMakeLists.txt",
    "cmake",
    "cpp",
    "notebooks",
    "pyproject.toml",
    "python",
    "tests/core/sim",
)


def commit_of(root: Path) -> str:
    """Returns the abbreviated commit, with "-modified" if the sources differ, or "unknown"."""
    archived = (root / "cmake" / "archived_commit.txt").read_text(encoding="utf-8").strip()
    if re.fullmatch("[0-9a-f]+", archived):
        return archived[:DIGITS]
    if not (root / ".git").exists():  # git would answer for a repository around this tree.
        return "unknown"
    try:
        commit = git(root, "rev-parse", "HEAD")[:DIGITS]
        changes = git(root, "status", "--porcelain", "--untracked-files=normal", "--", *SOURCES)
    except OSError, subprocess.CalledProcessError:
        return "unknown"
    return f"{commit}-modified" if changes else commit


def git(root: Path, *words: str) -> str:
    command = ["git", "--no-optional-locks", *words]
    return subprocess.check_output(command, cwd=root, text=True)


def write_if_changed(path: Path, text: str) -> None:
    if not path.exists() or path.read_text(encoding="utf-8") != text:
        path.write_text(text, encoding="utf-8")


def main() -> None:
    folder, commit = Path(sys.argv[1]), commit_of(ROOT)
    folder.mkdir(parents=True, exist_ok=True)
    write_if_changed(folder / "commit.txt", f"{commit}\n")
    write_if_changed(
        folder / "commit.cc",
        f'#include "bin/commit.h"\n\nconst char* const pabal::bin::commit = "{commit}";\n',
    )


if __name__ == "__main__":
    main()
