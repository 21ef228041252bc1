"""Warnings about bugs stop a developer's build, and builds reuse what another has compiled."""

import os
import re
import shutil
import subprocess
import sys

import pytest

from support.package import ROOT

COMPILER = shutil.which("clang++-22") or "c++"
DROPPED = "unused-value" if "clang" in COMPILER else "unused-result"
PROJECT = f"""
cmake_minimum_required(VERSION 4.4)
project(sample CXX)
set(CMAKE_CXX_STANDARD 23)
include([[{ROOT}/cmake/PabalTargets.cmake]])
foreach(name bugs untidy)
    add_library(${{name}} OBJECT ${{name}}.cc)
    target_include_directories(${{name}} PRIVATE . [[{ROOT}/cpp]])
    target_link_libraries(${{name}} PRIVATE pabal_flags)
endforeach()
"""
BUGS = """
#include "base/result.h"

pabal::Status flush();
void acknowledge() { flush(); }

enum class Role { leader, follower };
void act(Role role) {
    switch (role) {
        case Role::leader: break;
    }
}
"""
FILES = {
    "CMakeLists.txt": PROJECT,
    "bugs.cc": BUGS,
    "untidy.cc": "void untidy(int unused_parameter) { int unused_variable; }",
    "base/error_code.h": "enum class ErrorCode { unknown_server_error };",  # A build generates it.
}


def run(*command, **variables):
    environment = {"PATH": os.environ["PATH"], **variables}
    return subprocess.run(command, env=environment, capture_output=True, text=True, check=False)


def succeed(*command, **variables):
    done = run(*command, **variables)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.mark.slow
@pytest.mark.parametrize("warnings", ["ON", "OFF"])
def test_only_warnings_about_bugs_are_errors_and_never_for_a_user(tmp_path, warnings):
    (tmp_path / "base").mkdir()
    for name, text in FILES.items():
        (tmp_path / name).write_text(text)
    build = tmp_path / "build"
    succeed("cmake", "-S", tmp_path, "-B", build, f"-DPABAL_WARNINGS={warnings}", CXX=COMPILER)
    succeed("cmake", "--build", build, "--target", "untidy")

    done = run("cmake", "--build", build, "--target", "bugs")
    errors = re.findall(r"error: .*\[-Werror(?:,-W|=)(.*)\]", done.stderr)
    assert errors == ([DROPPED, "switch"] if warnings == "ON" else []), done.stderr
    assert bool(done.returncode) == bool(errors), done.stderr


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("ccache"), reason="needs ccache")
def test_another_clone_and_build_folder_reuse_a_build_without_help_from_make(tmp_path):
    cache = {"CCACHE_DIR": str(tmp_path / "cache")}
    for clone, folder in ((tmp_path / "first", "release"), (tmp_path / "second clone", "of-pip")):
        for name in ("benchmarks", "cmake", "cpp"):
            shutil.copytree(ROOT / name, clone / name)
        for name in ("CMakeLists.txt", "pyproject.toml"):
            shutil.copy(ROOT / name, clone)
        build = clone / "build" / folder
        options = ("-DPABAL_TESTS=OFF", f"-DPython3_EXECUTABLE={sys.executable}")
        succeed("cmake", "-S", clone, "-B", build, "-DPABAL_SIMULATOR=OFF", *options)
        succeed("cmake", "--build", build, "--target", "pabal_commit", **cache)

    counts = dict(map(str.split, succeed("ccache", "--print-stats", **cache).splitlines()))
    hits = int(counts["direct_cache_hit"]) + int(counts["preprocessed_cache_hit"])
    assert (hits, int(counts["cache_miss"])) == (1, 1)
