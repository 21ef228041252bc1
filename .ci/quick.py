"""Runs the tests of the files that differ from the upstream branch, committed or not.

It chooses by folders, names and imports, and leaves out the tests that are marked as long. So it
finds most mistakes in a few minutes; `make test-all` finds the rest.
"""

import argparse
import os
import re
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

from changes import changes_since, git, has_commit
from imports import PACKAGE, module_name, modules, modules_used_by

BUILD = "build/release"
ALWAYS = ("repo/layers_test.py", "repo/private_members_test.py", "repo/tidy_test.py")
BASICS = ("python/cluster/cluster_test.py", "python/cli/produce_consume_test.py")
# A folder of cpp/ selects its unit tests, and these. So does a file at the top of the package.
TESTED_IN = {
    "__init__": ("repo/surface", "python/base/lazy_test.py"),
    "__main__": ("python/cli/commands_test.py",),
    "_core": ("repo/typing_test.py",),
    "_for_core": ("repo/bindings_test.py",),
    "application": ("python/streams",),
    "bin": ("system/broker/server_arguments_test.py", "python/testing/simulation_test.py"),
    "bindings": ("python/client",),
    "broker": ("system/broker", "system/conformance"),
    "client": ("python/client",),
    "columns": ("python/streams",),
    "group": ("system/broker/groups_test.py", "python/client/classic_groups_test.py"),
    "kerberos": ("system/security/kerberos",),
    "links": ("python/admin/links",),
    "pytest_plugin": ("python/testing",),
    "schema": ("core/unit/schema",),
    "security": ("system/security",),
    "share": ("python/queues",),
    "sim": ("python/testing/simulation_test.py",),
    "streams": ("python/streams",),
    "transaction": ("python/client/transactions_test.py",),
}


@dataclass
class Selection:
    programs: set[str] = field(default_factory=set)  # The C++ tests, by their names in ctest.
    paths: set[str] = field(default_factory=set)  # For pytest.
    simulations: bool = False


def own_tests(root: Path, module: str) -> tuple[str, ...]:
    """Returns the innermost folder that mirrors a module's."""
    folders = [part.removeprefix("_") for part in module.split(".")]
    if folders[:2] == ["client", "requests"]:
        folders = ["admin"]  # They are tested through `Admin`.
    while folders and not root.joinpath("tests", "python", *folders).is_dir():
        folders.pop()
    return (
        ("/".join(["python", *folders]),) if folders else TESTED_IN.get(module, ("repo/surface",))
    )


def importers_tests(root: Path, module: str) -> Iterator[str]:
    """Yields the tests that import a module, and those of the modules that import it.

    It follows only one import: through `Cluster`, every test depends on nearly every module.
    """
    for name, path in modules().items():
        if module in modules_used_by(path):
            yield from own_tests(root, name)
    for path in root.glob("tests/*/**/*.py"):
        if module in modules_used_by(path):
            tests = path.relative_to(root / "tests")
            if path.name.endswith("_test.py"):
                yield str(tests)
            elif tests.parts[0] != "support":
                yield str(tests.parent)


def unit_programs(root: Path) -> dict[str, str]:
    """Returns the program that contains each folder of tests/core/unit."""
    text = (root / "tests/core/unit/CMakeLists.txt").read_text(encoding="utf-8")
    calls = re.findall(r"^ *pabal_unit_tests\((\w+) FOLDERS ([a-z\s]+)", text, re.MULTILINE)
    return {folder: f"unit_{name}" for name, folders in calls for folder in folders.split()}


def select(root: Path, changed: list[str]) -> Selection:
    found = Selection()

    def add(*names: str) -> None:
        found.paths |= {f"tests/{name}" for name in names if (root / "tests" / name).exists()}

    add(*ALWAYS)
    for path in map(Path, changed):
        match path.parts:
            case ("tests", *names) if path.name.endswith("_test.py"):
                add("/".join(names))
            case _ if path.suffix == ".md":
                add("repo/docs_test.py", "repo/manual_test.py", "repo/pages_test.py")
            case ("cpp", folder, _, *_):
                found.programs.add(folder)
                found.simulations = True
                add(*TESTED_IN.get(folder, ()), *BASICS, "repo/cold_code_test.py")
            case ("python", "pabal", *below):
                module = module_name(PACKAGE.joinpath(*below))
                add(*own_tests(root, module))
                if path.suffix == ".py":
                    add(*importers_tests(root, module))
            case ("tests", "core", "unit" | "scenario", folder, _, *_) if path.suffix != ".py":
                found.programs.add(folder)
            case ("tests", "core", "sim", *_):
                found.simulations = True
            case ("tests", kind, folder, _, *_) if kind != "support":
                add(f"{kind}/{folder}")
            case ("docs", "examples", *_) if path.name in ("compose.yaml", "pabal.service"):
                add("python/cli/container_test.py")
            case ("notebooks", *_):
                add("repo/notebooks_test.py", "repo/changed_cells_test.py")
            case ("benchmarks", *_):
                add("repo/benchmarks_test.py", "repo/summary_test.py")
            case (".ci" | ".clang-tidy", *_):
                add("repo/lint_test.py", "repo/quick_test.py")
            case _:
                add(*BASICS, f"repo/{path.stem}_test.py")
    found.paths -= {
        path for path in found.paths if found.paths.intersection(map(str, Path(path).parents))
    }
    programs = unit_programs(root)
    found.programs = {programs[name] for name in found.programs if name in programs}
    return found


def run_cpp_tests(selection: Selection) -> None:
    jobs = ("-j", str(os.cpu_count()))
    programs = sorted(selection.programs)
    # The Python tests of the schema and of Kafka's files run these programs.
    needed = {
        "tests/core/unit/schema": "wire_bridge",
        "tests/system/conformance": "tests/system/conformance/all",
    }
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
    quick = ["-m", "not (slow or reference or exhaustive)", *sorted(selection.paths)]
    return subprocess.run([*options.pytest, *quick], check=False).returncode


if __name__ == "__main__":
    sys.exit(main())
