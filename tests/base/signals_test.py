"""A process that a user's function starts during a run is ended by SIGTERM."""

import signal
import subprocess
import sys

import pytest

import pabal

PROGRAM = """
import itertools, os, signal, subprocess, sys, pabal

def fork(_):
    reader, writer = os.pipe()
    statuses = []
    for waits in (True, False):
        if not (child := os.fork()):
            os.write(writer, b".")
            sum(itertools.repeat(0, 10**9))  # No handler of Python runs during this.
            os._exit(0)
        if waits:
            os.read(reader, 1)
        os.kill(child, signal.SIGTERM)
        statuses.append(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
    with subprocess.Popen(["sleep", "5"]) as command:
        command.terminate()
    print(*statuses, command.returncode, *signal.pthread_sigmask(signal.SIG_BLOCK, []))

signal.pthread_sigmask(signal.SIG_SETMASK, [signal.SIGUSR1])
servers, folder = sys.argv[1:]
"""
RUNS = {
    "queue": """
with pabal.Queue(servers, "jobs", group="workers") as queue:
    queue.run(fork, until_empty=True)
""",
    "streams": """
signal.signal(signal.SIGTERM, signal.SIG_IGN)  # A run ends on SIGTERM even then.
app = pabal.Streams("forking")
app.stream("jobs", str).peek(fork)
app.run(servers, state_dir=folder, until="end")
""",
}


@pytest.mark.parametrize("run", RUNS)
def test_a_child_can_be_terminated(tmp_path, run):
    with pabal.Cluster(brokers=1) as cluster:
        cluster.create_topic("jobs")
        with cluster.producer() as producer:
            producer.send("jobs", b"tea")
        line = [sys.executable, "-c", PROGRAM + RUNS[run], cluster.bootstrap_servers, tmp_path]
        done = subprocess.run(line, capture_output=True, text=True, timeout=60, check=False)
    assert done.stdout == f"-15 -15 -15 {signal.SIGUSR1:d}\n", done.stderr
