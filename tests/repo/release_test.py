"""A build knows its version and its commit, or says that it does not know the commit."""

import re
import shutil
import subprocess
import sys
import sysconfig
from pathlib import Path

import pytest

import pabal
from support.package import ROOT, tracked

# Not for the whole run: cmake/wheel.py would hide the package `wheel`.
with pytest.MonkeyPatch.context() as patch:
    patch.syspath_prepend(ROOT / "cmake")
    from commit import commit_of, git
    from sdist import export, require_clean_clone


@pytest.fixture
def clone(tmp_path):
    """A repository with pabal's means of finding the commit."""
    root = tmp_path / "clone"
    (root / "cmake").mkdir(parents=True)
    for path in tracked("cmake/.gitattributes", "cmake/archived_commit.txt", "cmake/commit.py"):
        shutil.copy(path, root / "cmake")
    git(root, "init")
    commit_all(root)
    return root


def commit_all(root):
    author = ("-c", "user.name=Test", "-c", "user.email=test@example.org")
    git(root, "add", ".")
    git(root, *author, "commit", "--allow-empty", "--no-gpg-sign", "--message=Change")


def head(root):
    return git(root, "rev-parse", "--short=12", "HEAD").strip()


def test_a_clone_and_its_archive_name_the_commit(clone, tmp_path):
    require_clean_clone(clone)
    assert commit_of(clone) == commit_of(export(clone, tmp_path)) == head(clone)


@pytest.mark.parametrize(
    ("name", "suffix"),
    [("cmake/commit.py", "-modified"), ("cmake/new.cmake", "-modified"), ("notes.md", "")],
)
def test_changed_sources_are_marked_and_no_change_is_released(clone, name, suffix):
    (clone / name).write_text("changed")
    assert commit_of(clone) == head(clone) + suffix
    with pytest.raises(SystemExit, match=name):
        require_clean_clone(clone)


def test_a_copy_does_not_take_the_commit_of_a_repository_around_it(clone):
    shutil.copytree(clone / "cmake", clone / "copy" / "cmake")
    assert commit_of(clone / "copy") == "unknown"
    with pytest.raises(SystemExit, match="not a git repository"):
        require_clean_clone(clone / "copy")


def test_the_commit_is_unknown_without_git(clone, monkeypatch):
    monkeypatch.setenv("PATH", str(clone))
    assert commit_of(clone) == "unknown"


def test_only_a_new_commit_makes_the_compiler_run(clone, tmp_path):
    command = [sys.executable, clone / "cmake" / "commit.py", tmp_path]
    source = tmp_path / "commit.cc"
    subprocess.run(command, check=True)
    written = source.stat().st_mtime_ns
    subprocess.run(command, check=True)
    assert source.stat().st_mtime_ns == written
    commit_all(clone)
    subprocess.run(command, check=True)
    assert f'"{head(clone)}"' in source.read_text()


def test_the_version_stands_in_one_place():
    version = re.compile(rf"(?<![\w.]){re.escape(pabal.__version__)}(?![\w.])".encode())
    sources = tracked("CMakeLists.txt", "Makefile", "cmake", "cpp", "pyproject.toml", "python")
    found = [path for path in sources if version.search(path.read_bytes())]
    assert found == [ROOT / "pyproject.toml"]


def test_all_programs_show_the_same_version_and_commit():
    scripts = Path(sysconfig.get_path("scripts"))
    shown = set()
    for program, *words in (["pabal"], ["pabal", "kafka-topics"], ["pabal-server"], ["pabal-sim"]):
        line = subprocess.check_output([scripts / program, *words, "--version"], text=True)
        shown.add(line.removeprefix(f"{program} {pabal.__version__} "))
    assert len(shown) == 1, shown
    assert re.fullmatch(r"\(commit ([0-9a-f]{12}(-modified)?|unknown)\)\n", shown.pop())
