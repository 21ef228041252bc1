"""The search finds each bug in ``planted/`` and in the manual, and passes its correction.

``make check-faults`` tries all of them, which takes a while: the outages are real.
"""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

PLANTED = Path(__file__).with_name("planted")
EXAMPLES = Path(__file__).parents[4] / "docs" / "examples" / "bugs"
BUGS = re.findall(
    r"(?:confluent|kafka_python|aiokafka|services)\.(\w+)[,)]", (PLANTED / "pairs.py").read_text()
)
TRIES_ALL = bool(os.environ.get("PABAL_ALL_BUGS"))
QUICK = ["commit_before_delivery"]
UNCLEAR = "offsets_forgotten"  # The search finds it only if the marker names its group.

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]


def check_pair(folder, selection, quick_rounds):
    options = ["-k", selection, "-rfp", *([] if TRIES_ALL else [f"--pabal-rounds={quick_rounds}"])]
    command = [sys.executable, "-m", "pytest", "-p", "no:cacheprovider", *options]
    output = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False).stdout
    outcomes = re.findall(r"(?m)^(PASSED|FAILED) \S+\b(\w+)\]", output)
    if UNCLEAR in selection:
        assert outcomes == [("PASSED", "wrong"), ("PASSED", "corrected")], output
        assert "pass disturb=['app'])" in output, output
    else:
        assert outcomes == [("FAILED", "wrong"), ("PASSED", "corrected")], output
        assert "The test fails under" in output, output


@pytest.mark.parametrize("bug", BUGS if TRIES_ALL else QUICK)
def test_a_planted_bug_is_found_and_its_correction_passes(bug):
    check_pair(PLANTED, f"[{bug}-", quick_rounds=4)


@pytest.mark.parametrize("bug", ["payment", "order", "sale"] if TRIES_ALL else ["payment"])
def test_a_bug_of_the_manual_is_found_and_its_correction_passes(bug):
    check_pair(EXAMPLES, bug, quick_rounds=2)
