"""pabal in a sub-interpreter, where mod_wsgi runs applications by default."""

from __future__ import annotations

import subprocess
import sys

import pytest

SCRIPT = """
import _testcapi
_testcapi.run_in_subinterp("from pabal import Producer")
from pabal import Producer
"""


@pytest.mark.parametrize("before", ["", "from pabal import Producer"])
def test_the_import_fails_and_the_main_interpreter_is_unharmed(before: str) -> None:
    pytest.importorskip("_testcapi")
    command = [sys.executable, "-c", before + SCRIPT]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=True)
    assert "ImportError: pabal cannot be used in a sub-interpreter" in done.stderr
