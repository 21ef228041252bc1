"""Runs the tests of the files that differ from the upstream branch, committed or not.

It chooses by folders and names, and leaves out the tests marked `slow` or `reference`. So it finds
most mistakes in a few minutes; `make test` finds the rest.
"""

from __future__ import annotations

import argparse
import os
import subprocess
import sys
from dataclasses import dataclass, field
from pathlib import Path

from changes import changes_since, git, has_commit

BUILD = "build/release"
BASICS = ("cluster", "produce_consume")
# For a folder of cpp/ or python/pabal/, the folders of tests/ and the files of tests/python/ that
# use it most. Other folders get BASICS.
USED_BY = {
    "application": ("streams",),
    "bindings": ("producer", "consumer", "admin", "arrow_streams"),
    "broker": (*BASICS, "conformance"),
    "client": ("producer", "consumer", "admin"),
    "cluster": ("cluster", "pytest_plugin"),
    "columns": ("streams",),
    "command": ("commands",),
    "connect": ("connect",),
    "console": ("console",),
    "files": ("dump",),
    "fixtures": ("pytest_plugin", "plugin_options", "shared_cluster"),
    "group": ("groups", "classic_groups"),
    "health": ("health", "console"),
    "queues": ("queues",),
    "registry": ("registry",),
    "schema": ("unit/schema",),
    "search": ("search", "console"),
    "security": ("security",),
    "sim": ("simulation",),
    "streams": ("streams",),
    "transaction": ("transactions",),
}


@dataclass
class Selection:
    programs: set[str] = field(default_factory=set)  # The C++ tests, by their names in ctest.
    paths: set[str] = field(default_factory=set)  # For pytest.
    simulations: bool = False


def select(root: Path, changed: list[str]) -> Selection:
    found = Selection(paths={"tests/repo/tidy_test.py"})

    def add(*names: str) -> None:
        paths = (path for name in names for path in (name, f"python/{name}_test.py"))
        found.paths |= {f"tests/{path}" for path in paths if (root / "tests" / path).exists()}

    for path in map(Path, changed):
        match path.parts:
            case (*_, name) if name.endswith("_test.py"):
                found.paths |= {str(path)} if (root / path).exists() else set()
            case ("cpp", folder, _, *_) if path.suffix != ".md":
                found.programs.add(folder)
                found.simulations = True
                add(*USED_BY.get(folder, BASICS), "repo/cold_code_test.py")
            case ("tests", "unit" | "scenario", folder, _, *_) if path.suffix != ".py":
                found.programs.add(folder)
            case ("tests", "sim", *_):
                found.simulations = True
            case ("python", "pabal", *names):
                add(*USED_BY.get(names[0], BASICS), f"python/{path.stem}_test.py")
            case ("tests", folder, _, *_):
                add(folder)
            case ("notebooks" | "benchmarks" as folder, *_):
                add(folder)
            case (".ci" | ".clang-tidy", *_):
                add("repo/lint_test.py", "repo/quick_test.py")
            case _ if path.suffix == ".md":
                add("docs", "pages")
            case _:
                add(*BASICS)
    units = (name for name in found.programs if any(root.glob(f"tests/unit/{name}/*_test.cc")))
    found.programs = {f"unit_{name}" for name in units}
    return found


def run_cpp_tests(selection: Selection) -> None:
    jobs = ("-j", str(os.cpu_count()))
    programs = sorted(selection.programs)
    # The Python tests of the schema and of Kafka's files run these programs.
    needed = {"tests/unit/schema": "wire_bridge", "tests/conformance": "tests/conformance/all"}
    targets = programs + [
        target
        for folder, target in needed.items()
        if any(path.startswith(folder) or folder.startswith(path) for path in selection.paths)
    ]
    names = programs + ["sim_.*_short"] * selection.simulations
    if targets or names:
        configure = ["cmake", "-S", ".", "-B", BUILD, "-DPABAL_TESTS=ON"]
        subprocess.run(configure, stdout=subprocess.DEVNULL, check=True)
    if targets:
        subprocess.run(["cmake", "--build", BUILD, *jobs, "--target", *targets], check=True)
    if names:
        ctest = ["ctest", "--test-dir", BUILD, "--output-on-failure", *jobs]
        subprocess.run([*ctest, "-R", f"^({'|'.join(names)})$"], check=True)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--since", metavar="COMMIT", help="compare with this commit instead")
    parser.add_argument("pytest", nargs="+", help="the command that runs pytest")
    options = parser.parse_args()
    root = Path.cwd()
    since = options.since or ("@{upstream}" if has_commit(root, "@{upstream}") else "HEAD")
    if not has_commit(root, since):
        raise SystemExit(f"SINCE={since} is not a commit of this repository")
    base = git(root, "merge-base", since, "HEAD").strip()
    changed = [change.path for change in changes_since(root, base)]
    if not changed:
        print(f"No file differs from {since}; to test the last commit: make quick SINCE=HEAD~")
        return 0

    selection = select(root, changed)
    print("Testing:", *sorted(selection.programs), *sorted(selection.paths), flush=True)
    try:
        run_cpp_tests(selection)
    except subprocess.CalledProcessError as failed:
        return failed.returncode
    quick = ["-m", "not slow and not reference", *sorted(selection.paths)]
    return subprocess.run([*options.pytest, *quick], check=False).returncode


if __name__ == "__main__":
    sys.exit(main())
