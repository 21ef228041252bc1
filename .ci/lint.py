"""Runs ruff, clang-format and clang-tidy on the files that were added after `LAST_UNLINTED`.

Older files are left as they are, also after a move. With --fix, the formatters rewrite the files
and ruff mends what it safely can.

The compiler's warnings about bugs are errors in old files too. `make sanitize` finds them in what
it compiles, and clang-tidy in the other folders.
"""

import argparse
import json
import os
import re
import shlex
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from changes import added_after, has_commit

LAST_UNLINTED = "140ec31"
CLANG = "22"
NOT_SANITIZED = ("cpp/bin", "cpp/bindings")

Command = list[str]


class Target(NamedTuple):
    name: str
    flags: tuple[str, ...]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--fix", action="store_true", help="rewrite the files where possible")
    parser.add_argument("--after", default=LAST_UNLINTED, metavar="COMMIT")
    options = parser.parse_args()
    root = Path.cwd()
    if not has_commit(root, options.after):
        raise SystemExit(
            f"cannot tell which files are new: this clone lacks the commit {options.after}; "
            "run `git fetch --unshallow`"
        )
    files = added_after(root, options.after)
    python = [name for name in files if name.endswith((".py", ".pyi", ".ipynb"))]
    cpp = [name for name in files if name.endswith((".cc", ".h"))]
    print(f"Linting {len(python)} Python and {len(cpp)} C++ files", flush=True)

    # These run one after the other, because with --fix they rewrite the same files.
    passed = [run(command) for command in quick_checks(python, cpp, fix=options.fix)]
    passed += [has_no_bare_marker(name) for name in python if name.endswith(".py")]
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        passed += pool.map(run, [*tidy_commands(root, cpp), *script_checks(files)])
    if all(passed):
        return 0
    print("The linters found faults; `make format` mends those of layout.")
    return 1


def quick_checks(python: list[str], cpp: list[str], *, fix: bool) -> Iterator[Command]:
    if python:
        ruff = [sys.executable, "-m", "ruff"]
        yield [*ruff, "check", "--quiet", "--fix" if fix else "--no-fix", "--", *python]
        yield [*ruff, "format", "--quiet", *([] if fix else ["--diff"]), "--", *python]
    if cpp:
        yield [f"clang-format-{CLANG}", "--Werror", "-i" if fix else "--dry-run", *cpp]


def has_no_bare_marker(name: str) -> bool:
    """Reports each constant that is an ``object()``, for which ruff has no rule."""
    markers = re.findall(r"^(\w+)(?:: .+)? = object\(\)", Path(name).read_text("utf-8"), re.M)
    for marker in markers:
        print(f'{name}: write {marker} = sentinel("{marker}"), which has a name and a type')
    return not markers


def script_checks(files: list[str]) -> Iterator[Command]:
    """The console's script has its types in comments, so that it needs no build."""
    if scripts := [name for name in files if name.endswith(".js")]:
        yield [
            "tsc",
            "--allowJs",
            "--checkJs",
            "--noEmit",
            "--strict",
            "--target",
            "es2022",
            *scripts,
        ]


def tidy_commands(root: Path, files: list[str]) -> Iterator[Command]:
    """Yields one run of clang-tidy for each target: most of its time goes into the headers.

    It reports its own findings only in `files`, but the compiler's errors wherever they are.
    """
    linted = {root / name for name in files}
    compiled = {path for folder in NOT_SANITIZED for path in (root / folder).rglob("*.cc")}
    if not linted | compiled:
        return
    build = root / "build" / "lint"
    targets = targets_of_sources(root, build)
    batches: dict[Target, list[Path]] = {}
    for path in sorted(linted | (compiled & targets.keys())):
        batches.setdefault(targets[nearest(path, list(targets))], []).append(path)
    for number, (target, paths) in enumerate(batches.items()):
        batch = build / f"batch_{number}.cc"
        batch.write_text("".join(f'#include "{path}"\n' for path in paths), encoding="utf-8")
        names = "|".join(re.escape(str(path)) for path in paths if path in linted)
        yield [
            *(f"clang-tidy-{CLANG}", "--quiet", f"--config-file={root / '.clang-tidy'}"),
            *(f"--header-filter=^({names})$", str(batch), "--", *target.flags),
        ]


def targets_of_sources(root: Path, build: Path) -> dict[Path, Target]:
    """Returns the target of each source, from a build that is configured but not compiled."""
    configure = [
        *("cmake", "-S", str(root), "-B", str(build), "-G", "Ninja", "-DCMAKE_UNITY_BUILD=OFF"),
        *(f"-DCMAKE_CXX_COMPILER=clang++-{CLANG}", f"-DPython3_EXECUTABLE={sys.executable}"),
        *("-DPABAL_PYTHON=ON", "-DPABAL_BENCHMARKS=ON", f"-DCMAKE_PREFIX_PATH={pybind11_folder()}"),
    ]
    for command in (configure, ["cmake", "--build", str(build), "--target", "pabal_schema"]):
        subprocess.run(command, stdout=subprocess.DEVNULL, check=True)
    targets = {}
    for entry in json.loads((build / "compile_commands.json").read_text(encoding="utf-8")):
        words = shlex.split(entry["command"])
        output = words.index("-o")
        name = words[output + 1].partition(".dir/")[0]
        targets[Path(entry["file"])] = Target(name, tuple(words[1:output]))
    return targets


def pybind11_folder() -> str:
    command = [sys.executable, "-m", "pybind11", "--cmakedir"]
    return subprocess.check_output(command, text=True).strip()


def nearest(path: Path, sources: list[Path]) -> Path:
    """Returns the source whose flags suit `path`: itself, its header's source, or a neighbour."""
    own = path.with_suffix(".cc")
    return max(sources, key=lambda source: len(Path(os.path.commonpath([own, source])).parts))


def run(command: Command) -> bool:
    """Runs a linter, and shows its output if it found something."""
    done = subprocess.run(
        command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False
    )
    if done.returncode:
        print(done.stdout, flush=True)
    return done.returncode == 0


if __name__ == "__main__":
    sys.exit(main())
