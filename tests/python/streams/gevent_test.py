"""Under gevent, a stream program lets other greenlets run, or says that it cannot work."""

import subprocess
import sys
from pathlib import Path


def test_a_program_runs_beside_greenlets():
    command = [sys.executable, Path(__file__).with_name("gevent_program.py")]
    done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=120)
    assert done.returncode == 0, done.stderr
    query, results, awaited, applied, forking = done.stdout.splitlines()
    assert (query, results) == ("200 {'cups': 2}", "['MATE', 'TEA', 'TEA']")
    assert awaited == "[('chai', 1000), ('mate', 1), ('tea', 2)]"
    assert applied == "{'quiet': ['tea']}"
    assert "processes= does not work under gevent" in forking
