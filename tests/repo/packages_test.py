"""A build gets the packages that it lacks, or stops at once and names all of them."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]


def failed_configuration(folder, *options, **environment):
    done = subprocess.run(
        ["cmake", "-S", ROOT, "-B", folder / "build", "-DPABAL_TESTS=OFF", *options],
        env={"PATH": os.environ["PATH"], **environment},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 1
    return " ".join(done.stderr.split())


def bare_system(folder):
    return [
        f"-DCMAKE_FIND_ROOT_PATH={folder}",
        "-DCMAKE_FIND_ROOT_PATH_MODE_INCLUDE=ONLY",
        "-DCMAKE_FIND_ROOT_PATH_MODE_PROGRAM=ONLY",
        "-DCMAKE_MAKE_PROGRAM=make",
        f"-DPython3_EXECUTABLE={sys.executable}",
    ]


def write(path, text=""):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    path.chmod(0o755)


@pytest.mark.parametrize(
    ("manager", "command"),
    [
        ("apt-get", r"sudo apt-get install g\+\+ .*librocksdb-dev .*libutf8proc-dev"),
        ("dnf", r"sudo dnf install gcc-c\+\+ .*rocksdb-devel .*utf8proc-devel"),
        ("unknown", r"the development packages of gcc .*openssl re2 rocksdb .*utf8proc"),
    ],
)
def test_one_command_installs_everything_that_is_missing(tmp_path, manager, command):
    write(tmp_path / "bin" / manager)
    error = failed_configuration(tmp_path, *bare_system(tmp_path))
    assert re.search(command, error), error
    assert "gtest" not in error


def test_a_user_without_root_is_told_how_to_install_with_pip(tmp_path):
    error = failed_configuration(tmp_path, *bare_system(tmp_path), "-DSKBUILD=2")
    assert re.search("without root.* micromamba run --name pabal pip install", error), error


@pytest.mark.parametrize("hint", ["CMAKE_PREFIX_PATH", "OPENSSL_ROOT_DIR", "OpenSSL_ROOT"])
@pytest.mark.parametrize("in_environment", [False, True])
def test_a_library_under_a_prefix_is_not_called_missing(tmp_path, hint, in_environment):
    write(tmp_path / "elsewhere/include/openssl/ssl.h")
    if in_environment:
        error = failed_configuration(tmp_path, *bare_system(tmp_path), **{hint: "/elsewhere"})
    else:
        error = failed_configuration(tmp_path, *bare_system(tmp_path), f"-D{hint}=/elsewhere")
    assert "rocksdb/db.h" in error
    assert "openssl" not in error


@pytest.mark.skipif(not shutil.which("g++"), reason="needs g++")
def test_an_old_compiler_is_refused_before_compiling(tmp_path):
    error = failed_configuration(tmp_path, CXX="g++", CXXFLAGS="-U__GNUC__ -D__GNUC__=15")
    assert "pabal needs GCC 16 or newer, but this system has 15" in error


def old_rocksdb(folder, major):
    """The error for an old version tells which of several copies the build has taken."""
    prefix = folder / f"rocksdb-{major}"
    write(prefix / "include/rocksdb/db.h")
    write(prefix / "include/rocksdb/version.h", f"#define ROCKSDB_MAJOR {major}\n")
    return prefix


def test_an_old_library_is_refused_and_the_next_build_searches_again(tmp_path):
    error = failed_configuration(tmp_path, f"-DRocksDB_ROOT={old_rocksdb(tmp_path, 5)}")
    assert "pabal needs RocksDB 7 or newer, but this system has 5" in error
    assert "micromamba create --file environment.yml" in error
    error = failed_configuration(tmp_path, f"-DRocksDB_ROOT={old_rocksdb(tmp_path, 6)}")
    assert "this system has 6" in error


@pytest.mark.parametrize(
    ("option", "variable", "taken"),
    [
        ("CMAKE_PREFIX_PATH", "ZLIB_ROOT", 5),
        ("CMAKE_PREFIX_PATH", "ROCKSDB_ROOT", 6),
        ("RocksDB_ROOT_DIR", "ROCKSDB_ROOT", 5),
    ],
)
def test_a_hint_holds_for_its_library_and_an_option_comes_first(tmp_path, option, variable, taken):
    given = f"-D{option}={old_rocksdb(tmp_path, 5)}"
    hint = {variable: f"{tmp_path / 'empty'}:{old_rocksdb(tmp_path, 6)}"}
    assert f"this system has {taken}" in failed_configuration(tmp_path, given, **hint)


def install_core_packages(folder, *, user, lacks, **programs):
    """Runs the script on a Debian that has micromamba, and whose apt and sudo fail."""
    shutil.copytree(ROOT / "cmake", folder / "cmake")
    for name, script in {
        "id": f"echo {user}",
        "sudo": "exit 1",
        "apt-get": "exit 100",
        "dpkg-query": f'[ "$3" = {lacks} ] || printf installed',
        "micromamba": 'mkdir -p "$5"',
        "python3": "echo Python 3.15.0",
        "c++": "echo 16",
        "cmake": "echo cmake version 4.10.1",
        **programs,
    }.items():
        write(folder / "bin" / name, f"#!/bin/sh\n{script}\n")
    return subprocess.run(
        ["sh", folder / "cmake/system_packages.sh", "core", "python"],
        env={"PATH": f"{folder / 'bin'}:{os.environ['PATH']}"},
        capture_output=True,
        text=True,
        check=False,
    )


@pytest.mark.parametrize(
    ("user", "lacks", "takes_conda"),
    [
        pytest.param(1000, "nothing", False, id="nothing is missing"),
        pytest.param(1000, "librocksdb-dev", True, id="no root"),
        pytest.param(1000, "libgtest-dev", True, id="no root for a later part"),
        pytest.param(0, "libgtest-dev", False, id="root for a later part"),
        pytest.param(0, "librocksdb-dev", True, id="apt fails"),
    ],
)
def test_conda_is_taken_where_apt_cannot_be_used(tmp_path, user, lacks, takes_conda):
    done = install_core_packages(tmp_path, user=user, lacks=lacks)
    assert done.returncode == 0, done.stderr
    assert (tmp_path / "build/conda").exists() == takes_conda


@pytest.mark.parametrize(
    "program",
    [{"python3": "echo Python 3.9.2"}, {"c++": "exit 127"}, {"cmake": "echo cmake version 3.25.1"}],
    ids=str,
)
def test_conda_is_taken_where_a_tool_is_too_old(tmp_path, program):
    done = install_core_packages(tmp_path, user=0, lacks="nothing", **program)
    assert done.returncode == 0, done.stderr
    assert (tmp_path / "build/conda").exists()


def test_an_old_tool_is_named_where_conda_cannot_be_used(tmp_path):
    (tmp_path / ".venv").mkdir()
    done = install_core_packages(tmp_path, user=0, lacks="nothing", python3="echo Python 3.11.2")
    assert done.returncode == 1
    assert re.search("Python 3.15, GCC 16.*micromamba.*make clean", done.stderr, re.DOTALL)


def test_conda_does_not_join_a_build_with_the_systems_python(tmp_path):
    (tmp_path / ".venv").mkdir()
    done = install_core_packages(tmp_path, user=1000, lacks="librocksdb-dev")
    assert done.returncode == 1
    assert "sudo apt-get install librocksdb-dev" in done.stderr
    assert "make clean build" in done.stderr
    assert not (tmp_path / "build/conda").exists()


@pytest.mark.parametrize("missing", [[], ["ninja"], ["cmake", "ninja"]], ids=str)
def test_cmake_and_ninja_come_from_pypi_only_if_the_system_lacks_them(tmp_path, missing):
    for name in ("Makefile", ".ci/checks.mk", "cmake/system_packages.sh", "cmake/packages.txt"):
        write(tmp_path / name, (ROOT / name).read_text())
    for name in {"cmake", "ninja", "python3"} - set(missing):
        write(tmp_path / "bin" / name, "#!/bin/sh\n")
    for name in ("awk", "dirname", "make", "mkdir", "sh", "touch"):
        (tmp_path / "bin" / name).symlink_to(shutil.which(name))
    write(tmp_path / "venv/bin/pip", '#!/bin/sh\necho "$@" > asked\n')
    make = ["make", "VENV=venv", "venv/.created"]
    subprocess.run(make, cwd=tmp_path, env={"PATH": str(tmp_path / "bin")}, check=True)
    asked = (tmp_path / "asked").read_text().split()
    assert [tool for tool in ("cmake", "ninja") if tool in asked] == missing
