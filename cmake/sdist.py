"""Makes dist/pabal-*.tar.gz from `git archive`, so that it holds the last commit and names it."""

import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from commit import ROOT, git

DIST = ROOT / "dist"


def require_clean_clone(root: Path) -> None:
    """The wheels are made from the work tree, and must not differ from the sdist."""
    if not (root / ".git").exists():
        raise SystemExit(f"{root} is not a git repository: make the sdist in a clone of pabal")
    if changes := git(root, "status", "--porcelain", "--untracked-files=normal"):
        raise SystemExit(f"the sdist would lack these changes; commit or remove them:\n{changes}")


def export(root: Path, folder: Path) -> Path:
    """Unpacks the last commit below the folder, and returns its tree."""
    archive = folder / "pabal.tar"
    git(root, "archive", "--prefix=pabal/", f"--output={archive}", "HEAD")
    subprocess.run(["tar", "-xf", archive], cwd=folder, check=True)
    return folder / "pabal"


def main() -> None:
    require_clean_clone(ROOT)
    with tempfile.TemporaryDirectory(prefix="pabal-sdist-") as name:
        tree = export(ROOT, Path(name))
        build = [sys.executable, "-m", "build", "--sdist", "--no-isolation"]
        subprocess.run(build, cwd=tree, check=True)
        (built,) = (tree / "dist").iterdir()
        DIST.mkdir(exist_ok=True)
        for old in DIST.glob("pabal-*.tar.gz"):
            old.unlink()
        shutil.move(built, DIST)


if __name__ == "__main__":
    main()
