"""Each test is in exactly one suite, and the short suite touches every feature."""

import subprocess
import sys
import sysconfig
import venv
from pathlib import Path

import pytest

from support.package import ROOT, SUBPACKAGES
from support.suites import EXCEPT, LONG_SUITE_ADDS, SHORT, is_short


def collection(*arguments: str) -> list[str]:
    command = [sys.executable, "-m", "pytest", "--collect-only", "-q", *arguments]
    return subprocess.check_output(command, cwd=ROOT, text=True).splitlines()


def ids_in(lines: list[str]) -> list[str]:
    return sorted(line.removeprefix("tests/") for line in lines if line.startswith("tests/"))


def test_plain_pytest_has_each_listed_part_and_says_what_is_left():
    lines = collection()
    ids = ids_in(lines)
    assert all(map(is_short, ids))
    assert [start for start in SHORT if not any(test.startswith(start) for test in ids)] == []
    assert lines[-1] == LONG_SUITE_ADDS


def test_plain_pytest_names_missing_libraries_and_their_extra(tmp_path):
    venv.create(tmp_path, symlinks=True)
    (packages,) = tmp_path.glob("lib/*/site-packages")
    for path in Path(sysconfig.get_path("purelib")).iterdir():
        if not path.name.startswith(("psutil", "pytest_timeout")):
            (packages / path.name).symlink_to(path)
    command = [tmp_path / "bin" / "python", "-m", "pytest", "--collect-only"]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == pytest.ExitCode.USAGE_ERROR
    assert "need psutil, pytest-timeout.\nRun `make test`" in done.stderr


def test_the_two_suites_have_each_test_once():
    folders = ("tests/python/base", "tests/python/cluster", "tests/python/health")
    short = ids_in(collection("--suite=short", *folders))
    long = ids_in(collection("--suite=long", *folders))
    assert short and long
    assert sorted(short + long) == ids_in(collection(*folders))


@pytest.mark.parametrize("start", EXCEPT)
def test_an_exception_names_tests_that_exist(start):
    path, _, name = start.partition("::")
    assert start.startswith(SHORT)
    assert f"def {name}" in (ROOT / "tests" / path).read_text(encoding="utf-8")


def test_the_short_suite_touches_every_subpackage():
    folders = {name.removeprefix("_") for name in SUBPACKAGES}
    assert folders <= {start.split("/")[1] for start in SHORT}
