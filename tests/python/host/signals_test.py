"""Signals reach the program during a run, and the processes that its functions start."""

import signal
import subprocess
import sys
import threading
from pathlib import Path

import pytest

import pabal
from pabal._host.signals import handled_by, interrupted_by
from support.proc import HAS_FULL_PROC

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
    "worker": """
import dataclasses, pabal.connect

@dataclasses.dataclass
class Forking(pabal.connect.Source):
    def read(self, offset):
        if jobs and callable(signal.getsignal(signal.SIGTERM)):  # The run has begun.
            fork(jobs.pop())
            os.kill(os.getpid(), signal.SIGTERM)
        yield from ()

jobs = ["tea"]
with pabal.connect.Worker(servers) as worker:
    worker.create("forking", Forking())
    worker.run()
""",
}


@pytest.fixture
def servers():
    with pabal.Cluster(brokers=1) as cluster:
        cluster.create_topic("jobs")
        with cluster.producer() as producer:
            producer.send("jobs", b"tea")
        yield cluster.bootstrap_servers


def blocked_in(thread):
    status = Path(f"/proc/self/task/{thread}/status").read_text(encoding="utf-8")
    return int(status.split("SigBlk:")[1].split()[0], 16)


@pytest.mark.parametrize("run", RUNS)
def test_a_child_can_be_terminated(servers, tmp_path, run):
    line = [sys.executable, "-c", PROGRAM + RUNS[run], servers, tmp_path]
    done = subprocess.run(line, capture_output=True, text=True, timeout=60, check=False)
    assert done.stdout == f"-15 -15 -15 {signal.SIGUSR1:d}\n", done.stderr


@pytest.mark.skipif(not HAS_FULL_PROC, reason="it reads the masks from /proc")
@pytest.mark.parametrize("ignores_sigpipe", [True, False])
def test_a_thread_of_streams_keeps_its_mask_between_calls(servers, tmp_path, ignores_sigpipe):
    # Each time that it unblocked a signal, it could take it from the main thread, which slept on.
    threads = []
    app = pabal.Streams("masks")
    app.stream("jobs", str).peek(lambda _: threads.append(threading.get_native_id()))
    on_sigpipe = signal.SIG_IGN if ignores_sigpipe else print
    with handled_by(on_sigpipe, signal.SIGPIPE), app.start(servers, state_dir=tmp_path) as running:
        running.wait_until_caught_up()
        mask = blocked_in(threads[-1])
    sigpipe = 0 if ignores_sigpipe else 1 << signal.SIGPIPE - 1
    assert mask == blocked_in(threading.get_native_id()) | sigpipe


def test_the_handler_of_a_program_that_embeds_python_stays(monkeypatch):
    before = signal.getsignal(signal.SIGTERM)
    monkeypatch.setattr(signal, "getsignal", lambda _: None)  # It was not set from Python.
    with interrupted_by(signal.SIGTERM):
        monkeypatch.undo()
        assert signal.getsignal(signal.SIGTERM) == before
