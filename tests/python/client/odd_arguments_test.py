"""Odd arguments raise errors, and never crash the process."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest

import pabal

SCRIPT = Path(__file__).with_name("odd_arguments.py")


@pytest.mark.parametrize("seed", [0, pytest.param(1, marks=pytest.mark.exhaustive)])
def test_odd_arguments_never_crash_the_process(seed: int, tmp_path: Path) -> None:
    with pabal.Cluster(config={"auto.create.topics.enable": False}) as cluster:
        cluster.create_topic("odd", partitions=2)
        done = subprocess.run(
            [sys.executable, str(SCRIPT), cluster.bootstrap_servers, str(seed)],
            cwd=tmp_path,  # Some calls write the file that an odd text names.
            # Otherwise, each client with TLS would parse all of the system's certificates.
            env=os.environ | {"SSL_CERT_FILE": os.devnull},
            capture_output=True,
            text=True,
            check=False,
            timeout=200,
        )
    assert done.returncode == 0, done.stdout[-2000:] + done.stderr[-5000:]
    assert "calls" in done.stdout
