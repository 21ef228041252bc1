"""A build on a system that lacks packages stops at once, and names all of them."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]


@pytest.mark.parametrize(
    ("manager", "command"),
    [
        ("apt-get", r"sudo apt-get install g\+\+ .*librocksdb-dev .*libutf8proc-dev"),
        ("dnf", r"sudo dnf install gcc-c\+\+ .*rocksdb-devel .*utf8proc-devel"),
        ("unknown", r"the development packages of .*rocksdb .*utf8proc"),
    ],
)
def test_one_command_installs_everything_that_is_missing(tmp_path, manager, command):
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin" / manager).touch(mode=0o755)
    bare_system = [
        f"-DCMAKE_FIND_ROOT_PATH={tmp_path}",
        "-DCMAKE_FIND_ROOT_PATH_MODE_INCLUDE=ONLY",
        "-DCMAKE_FIND_ROOT_PATH_MODE_PROGRAM=ONLY",
        "-DCMAKE_MAKE_PROGRAM=make",
        f"-DPython3_EXECUTABLE={sys.executable}",
    ]
    done = subprocess.run(
        ["cmake", "-S", ROOT, "-B", tmp_path / "build", "-DPABAL_TESTS=OFF", *bare_system],
        env={"PATH": os.environ["PATH"]},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 1
    assert re.search(command, done.stderr), done.stderr
    assert "gtest" not in done.stderr
