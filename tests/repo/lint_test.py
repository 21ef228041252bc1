"""`make lint` finds faults in new files, and leaves older files alone."""

import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from changes import added_after, git

ROOT = Path(__file__).parents[2]
FAULTY = "import os\n" + "".join(f"value_{number} = {number}\n" for number in range(20))
PROJECT = """
cmake_minimum_required(VERSION 4.4)
project(sample CXX)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
add_library(sample old.cc)
add_custom_target(pabal_schema)
"""
BINDINGS = f"""
set(PABAL_WARNINGS ON)
include([[{ROOT}/cmake/PabalTargets.cmake]])
add_library(module cpp/bindings/module.cc)
target_link_libraries(module PRIVATE pabal_flags)
"""
USED_AFTER_MOVE = """#include <utility>

inline int sum(std::pair<int, int> both) {
    const std::pair<int, int> taken = std::move(both);
    return taken.first + both.second;
}
"""


def commit(root):
    git(root, "add", "--all")
    identity = ("-c", "user.name=test", "-c", "user.email=test@localhost")
    git(root, *identity, "-c", "commit.gpgsign=false", "commit", "--quiet", "-m", "Change")


@pytest.fixture
def root(tmp_path):
    """A repository whose commit `start` has faults."""
    for name in (".clang-format", ".clang-tidy", ".gitignore", "pyproject.toml"):
        shutil.copy(ROOT / name, tmp_path)
    (tmp_path / "CMakeLists.txt").write_text(PROJECT)
    (tmp_path / "old.py").write_text(FAULTY)
    (tmp_path / "old.cc").write_text("int  spaced ;\n")
    git(tmp_path, "init", "--quiet")
    commit(tmp_path)
    git(tmp_path, "tag", "start")
    return tmp_path


def require_cpp_linters():
    if not shutil.which("clang-tidy-22"):
        pytest.skip("C++ LINTERS NOT TESTED: `make lint` installs them")


def lint(root, *options):
    command = [sys.executable, ROOT / ".ci" / "lint.py", "--after", "start", *options]
    return subprocess.run(command, cwd=root, capture_output=True, text=True, check=False)


def test_new_files_count_before_and_after_their_commit(root):
    (root / "with space ü.py").write_text("first = 1\n")
    (root / "old.py").write_text(FAULTY + "more = 1\n")
    assert added_after(root, "start") == ["with space ü.py"]
    assert git(root, "diff", "--cached", "--name-only") == ""
    commit(root)
    assert added_after(root, "start") == ["with space ü.py"]
    (root / "with space ü.py").rename(root / "moved.py")
    assert added_after(root, "start") == ["moved.py"]


def test_a_moved_file_stays_old_even_if_it_is_rewritten_later(root):
    (root / "old.py").rename(root / "moved.py")
    assert added_after(root, "start") == []
    commit(root)
    (root / "moved.py").write_text("nothing = 'in common'\n")
    commit(root)
    assert added_after(root, "start") == []


def test_faults_in_old_files_pass(root):
    (root / "new.py").write_text("clean = 1\n")
    done = lint(root)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.parametrize(
    ("name", "text", "finding"),
    [
        ("new.py", "import sys\n", "F401"),
        ("new.py", "crowded=1\n", "+crowded = 1"),
        ("new.py", "from __future__ import annotations\n", "TID251"),
        ("new.py", 'import typing\n\nT = typing.TypeVar("T")\n', "def first[T]"),
        ("new.py", "UNSET = object()\n", 'sentinel("UNSET")'),
        ("new.cc", "int  wide ;\n", "clang-format-violations"),
        ("new.cc", USED_AFTER_MOVE, "bugprone-use-after-move"),
        ("new.h", USED_AFTER_MOVE, "bugprone-use-after-move"),
    ],
    ids=[
        *("ruff check", "ruff format", "the future import", "a TypeVar", "a bare marker"),
        *("clang-format", "clang-tidy", "clang-tidy on a header"),
    ],
)
def test_a_fault_in_a_new_file_fails(root, name, text, finding):
    if not name.endswith(".py"):
        require_cpp_linters()
    (root / name).write_text(text)
    done = lint(root)
    assert done.returncode == 1
    assert finding in done.stdout, done.stdout + done.stderr
    assert name in done.stdout


@pytest.mark.parametrize(
    ("text", "finding"),
    [
        ("[[nodiscard]] int status();\nvoid drop() { status(); }\n", "unused-result"),
        (USED_AFTER_MOVE + "void  untidy() { int unused; }\n", None),
    ],
    ids=["a bug", "findings of the linters"],
)
def test_an_old_binding_fails_only_for_the_compilers_warnings_about_bugs(root, text, finding):
    require_cpp_linters()
    (root / "cpp" / "bindings").mkdir(parents=True)
    (root / "cpp" / "bindings" / "module.cc").write_text(text)
    (root / "CMakeLists.txt").write_text(PROJECT + BINDINGS)
    commit(root)
    git(root, "tag", "--force", "start")
    done = lint(root)
    assert done.returncode == bool(finding), done.stdout + done.stderr
    assert not finding or finding in done.stdout


def test_two_new_programs_are_not_linted_as_one(root):
    require_cpp_linters()
    for name in ("first", "second"):
        (root / f"{name}.cc").write_text("int main() {}\n")
    programs = "add_executable(first first.cc)\nadd_executable(second second.cc)\n"
    (root / "CMakeLists.txt").write_text(PROJECT + programs)
    done = lint(root)
    assert done.returncode == 0, done.stdout + done.stderr


def test_fixing_rewrites_only_new_files(root):
    (root / "new.py").write_text("crowded=1\n")
    assert lint(root, "--fix").returncode == 0
    assert (root / "new.py").read_text() == "crowded = 1\n"
    assert (root / "old.py").read_text() == FAULTY


def test_a_clone_without_the_commit_is_refused(root):
    git(root, "tag", "--delete", "start")
    done = lint(root)
    assert done.returncode == 1
    assert "git fetch --unshallow" in done.stderr
