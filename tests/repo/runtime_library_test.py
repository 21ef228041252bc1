"""The extension loads the C++ library of conda's Python only if that is the newer one."""

import subprocess
from pathlib import Path

from support.built import needs_build

MODULE = Path(__file__).parents[2] / "cmake" / "PabalRuntime.cmake"
PROJECT = f"""
cmake_minimum_required(VERSION 4.4)
project(extension LANGUAGES CXX)
include("{MODULE}")
foreach(python newer older without)
    add_library(${{python}} MODULE empty.cc)
    target_link_options(${{python}} PRIVATE LINKER:--enable-new-dtags,-rpath,lib)
    pabal_prefer_newer_libstdcxx(${{python}} ${{CMAKE_SOURCE_DIR}}/${{python}})
endforeach()
"""


@needs_build
def test_only_a_newer_library_is_searched_in_the_folders_of_python(tmp_path):
    def output(*command):
        return subprocess.check_output(command, cwd=tmp_path, text=True)

    for python, version in {"newer": "6.0.100", "older": "6.0.9"}.items():
        library = tmp_path / python / "lib" / f"libstdc++.so.{version}"
        library.parent.mkdir(parents=True)
        library.touch()
        library.with_name("libstdc++.so.6").symlink_to(library)
    (tmp_path / "empty.cc").touch()
    (tmp_path / "CMakeLists.txt").write_text(PROJECT)
    output("cmake", "-G", "Ninja", "-B", "build")
    output("cmake", "--build", "build")
    for python, tag in {"newer": "(RPATH)", "older": "(RUNPATH)", "without": "(RUNPATH)"}.items():
        assert tag in output("readelf", "--dynamic", f"build/lib{python}.so")
