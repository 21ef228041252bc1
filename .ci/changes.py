"""Asks git which files of the work tree are new or changed, whether committed or not."""

import os
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

STATUS = ("--name-status", "--find-renames", "-l0", "-z")


class Change(NamedTuple):
    kind: str  # git's letter: A, D, M, R or T.
    before: str  # Differs from `path` if the file was moved.
    path: str


def added_after(root: Path, commit: str) -> list[str]:
    """Returns the files that `commit` did not have, under their present or an earlier name."""
    changes = changes_since(root, commit)
    added = {change.path for change in changes if change.kind == "A"}
    # A file that was moved and later rewritten looks new when only the two ends are compared.
    old = set(git(root, "ls-tree", "-r", "--name-only", "-z", commit).split("\0"))
    history = git(root, "log", "--reverse", "--topo-order", "--format=", *STATUS, f"{commit}..")
    for change in (*parse(history), *changes_since(root, "HEAD")):
        if change.kind == "R" and change.before in old:
            old.add(change.path)
        elif change.kind in "AR":
            old.discard(change.path)
    return sorted(added - old)


def changes_since(root: Path, commit: str) -> list[Change]:
    """Compares the work tree with a commit. Files that git does not track yet are included."""
    with tempfile.TemporaryDirectory() as scratch:
        # git compares only files that are in the index, so they are added to a copy of it.
        index = Path(scratch, "index")
        shutil.copy2(root / git(root, "rev-parse", "--git-path", "index").strip(), index)
        git(root, "add", "--all", "--intent-to-add", index=index)
        return list(parse(git(root, "diff", *STATUS, commit, "--", index=index)))


def parse(listing: str) -> Iterator[Change]:
    words = iter(listing.split("\0")[:-1])
    for status in words:
        before = next(words)
        yield Change(status[0], before, next(words) if status[0] == "R" else before)


def has_commit(root: Path, name: str) -> bool:
    command = ["git", "rev-parse", "--quiet", "--verify", f"{name}^{{commit}}"]
    return subprocess.run(command, cwd=root, capture_output=True, check=False).returncode == 0


def git(root: Path, *words: str, index: Path | None = None) -> str:
    environment = os.environ | ({"GIT_INDEX_FILE": str(index)} if index else {})
    return subprocess.check_output(["git", *words], cwd=root, env=environment, text=True)
