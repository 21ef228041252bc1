"""The search finds each bug in ``planted/``, and passes its correction.

``make check-faults`` tries all of them, which takes a while: the outages are real.
"""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

PLANTED = Path(__file__).with_name("planted")
BUGS = re.findall(r"(?:confluent|kafka_python|aiokafka)\.(\w+)", (PLANTED / "pairs.py").read_text())
TRIES_ALL = bool(os.environ.get("PABAL_ALL_BUGS"))
QUICK = ["no_acknowledgement", "commit_before_delivery"]


@pytest.mark.slow
@pytest.mark.timeout(900)
@pytest.mark.parametrize("bug", BUGS if TRIES_ALL else QUICK)
def test_a_planted_bug_is_found_and_its_correction_passes(bug):
    options = ["-k", f"[{bug}-", "-rfp", *([] if TRIES_ALL else ["--pabal-rounds=4"])]
    command = [sys.executable, "-m", "pytest", "-p", "no:cacheprovider", *options]
    output = subprocess.run(
        command, cwd=PLANTED, capture_output=True, text=True, check=False
    ).stdout
    outcomes = re.findall(rf"(?m)^(PASSED|FAILED) \S+{bug}-(\w+)", output)
    assert outcomes == [("FAILED", "wrong"), ("PASSED", "corrected")], output
    assert "The test fails under" in output, output
