"""A crash leaves evidence, and leaves the program's own signal handlers in force."""

import os
import signal
import subprocess
import sys

import pytest

import pabal
from pabal.errors import PabalError

PRELUDE = """
import ctypes, faulthandler, os, pathlib, resource, signal, threading
import pabal

resource.setrlimit(resource.RLIMIT_CORE, (0, 0))

def crash(cluster):
    cluster.admin(client_id="culprit").list_groups()
    tasks = pathlib.Path("/proc/self/task").iterdir()
    shards = [int(task.name) for task in tasks if "pabal-0" in (task / "comm").read_text()]
    ctypes.CDLL(None).tgkill(os.getpid(), min(shards), signal.SIGSEGV)
    threading.Event().wait()
"""
on_linux = pytest.mark.skipif(sys.platform != "linux", reason="finds a thread in /proc")


def run(folder, script, *launcher):
    (folder / "test_it.py").write_text(PRELUDE + script)
    return subprocess.run(
        [sys.executable, *launcher, "test_it.py"],
        cwd=folder,
        env={**os.environ, "TMPDIR": str(folder)},
        capture_output=True,
        text=True,
        timeout=120,
        check=False,
    )


def assert_is_report(text, signal_name):
    assert f"pabal {pabal.__version__}: process " in text
    assert f"received {signal_name}" in text
    assert "ListGroups version 5, client id 'culprit'" in text
    assert text.partition("stack:")[2].count("0x") > 3


@on_linux
def test_the_report_of_an_embedded_broker_passes_the_capture_of_pytest(tmp_path):
    done = run(tmp_path, "def test_it():\n    crash(pabal.Cluster())", "-m", "pytest")
    assert done.returncode == -signal.SIGSEGV
    (file,) = tmp_path.glob("pabal-crash-*.txt")
    for report in done.stderr, file.read_text():
        assert_is_report(report, "SIGSEGV")
        assert "last requests on this thread" in report
        assert 'isolation="process"' in report
    assert str(file) in done.stderr
    assert "Fatal Python error: Segmentation fault" in done.stderr


@on_linux
def test_a_handler_that_is_installed_between_two_clusters_runs_once(tmp_path):
    done = run(tmp_path, "pabal.Cluster().close()\nfaulthandler.enable()\ncrash(pabal.Cluster())")
    assert done.returncode == -signal.SIGSEGV
    assert done.stderr.count("Fatal Python error") == done.stderr.count("received SIGSEGV") == 1


def test_a_program_survives_a_signal_that_it_handles(tmp_path):
    script = """
signal.signal(signal.SIGABRT, lambda *_: print("handled"))
with pabal.Cluster() as cluster:
    signal.raise_signal(signal.SIGABRT)
    signal.raise_signal(signal.SIGABRT)
    cluster.create_topic("orders")
"""
    done = run(tmp_path, script)
    assert (done.returncode, done.stdout) == (0, "handled\nhandled\n")


def test_a_fault_of_the_program_goes_only_to_its_own_handler(tmp_path):
    done = run(tmp_path, "faulthandler.enable()\ncluster = pabal.Cluster()\nctypes.string_at(0)")
    assert done.returncode == -signal.SIGSEGV
    assert done.stderr.startswith("Fatal Python error")


def end_unasked(cluster, sent):
    broker = cluster.broker(0)
    with cluster.admin(client_id="culprit") as admin:
        admin.list_groups()
    os.kill(broker.pid, sent)
    cluster.wait_until(lambda: not broker.is_running)
    return broker


@pytest.mark.parametrize("afterwards", ["log_tail", "start", "restart", "kill"])
def test_a_cluster_reports_the_crash_of_a_process(afterwards, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)  # For a core file.
    cluster = pabal.Cluster(isolation="process")
    broker = end_unasked(cluster, signal.SIGABRT)
    assert repr(broker).endswith("not running: ended by SIGABRT>")
    assert "serving" in "".join(broker.log_tail(100))
    getattr(broker, afterwards)()
    with pytest.raises(PabalError, match="broker 0 ended by SIGABRT") as raised:
        cluster.close()
    assert_is_report(str(raised.value), "SIGABRT")
    assert not cluster.data_dir.exists()


def test_a_kill_from_outside_is_logged_once_and_keeps_the_last_lines(caplog):
    with pabal.Cluster(isolation="process") as cluster:
        broker = end_unasked(cluster, signal.SIGKILL)
    assert caplog.text.count("broker 0 ended by SIGKILL") == 1
    assert "serving" in "".join(broker.log_tail())
