"""A secured cluster starts on a machine that has little time for it."""

import signal
import subprocess
import sys
import time

import psutil
import pytest

SHARE = 0.1  # Of one core.
START = """
from pabal import Cluster, Security
print("imported", flush=True)
Cluster(3, security=Security(mutual_tls=True), timeout=90).close()
"""


def throttle(process):
    """Stops the process whenever it has used more than its share, until it ends."""
    observed = psutil.Process(process.pid)
    began, before = time.monotonic(), sum(observed.cpu_times()[:2])
    while process.poll() is None:
        earned_at = began + (sum(observed.cpu_times()[:2]) - before) / SHARE
        process.send_signal(signal.SIGSTOP)
        time.sleep(max(0, earned_at - time.monotonic()))
        process.send_signal(signal.SIGCONT)
        time.sleep(0.005)


@pytest.mark.slow
def test_handshakes_do_not_keep_each_other_from_finishing():
    with subprocess.Popen([sys.executable, "-c", START], stdout=subprocess.PIPE) as process:
        try:
            assert process.stdout.readline() == b"imported\n"
            throttle(process)
        finally:
            process.kill()
    assert process.returncode == 0
