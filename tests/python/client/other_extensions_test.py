"""pabal beside a C++ library whose symbols are visible to the whole process."""

import subprocess
import sys

import pytest

from support.built import needs_build

# Its promise instantiates the same templates as pabal's, for the system's C++ library.
LIBRARY = """
#include <future>
void keep(std::promise<void>& promise) { promise.set_value(); }
"""
SCRIPT = """
import ctypes, sys
ctypes.CDLL(sys.argv[1], ctypes.RTLD_GLOBAL)
import pabal
with pabal.Cluster() as cluster:
    print(cluster.create_topic("orders").name)
"""


@needs_build
@pytest.mark.slow
def test_its_templates_do_not_replace_those_of_pabal(tmp_path):
    library = tmp_path / "libother.so"
    compiler = ["c++", "-shared", "-fPIC", "-x", "c++", "-", "-o", library]
    subprocess.run(compiler, input=LIBRARY, text=True, check=True)
    assert subprocess.check_output([sys.executable, "-c", SCRIPT, library]) == b"orders\n"
