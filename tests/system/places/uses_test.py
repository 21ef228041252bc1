"""The main uses of pabal work in the sandboxes and containers in which users run Python."""

import os
import sys
from pathlib import Path

import pytest

from system.places.sandboxes import gvisor, no_home, overlayfs, run

USES = Path(__file__).with_name("uses.py")


@pytest.mark.parametrize("place", [gvisor, overlayfs, no_home])
def test_the_uses_pass(place, tmp_path):
    suite = [sys.executable, "-m", "pytest", "-q", "-c", os.devnull, "--noconftest", USES]
    options = ["-p", "pabal.pytest_plugin", "-p", "no:cacheprovider", "--basetemp", "files"]
    done = run([*place(tmp_path), *suite, *options], tmp_path, PYTEST_DISABLE_PLUGIN_AUTOLOAD="1")
    assert done.returncode == 0, done.stdout
