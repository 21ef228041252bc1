"""A script starts, stops and crashes copies of its application."""

import subprocess
import sys

import pytest

import pabal
from pabal.cluster import ApplicationError

SCRIPT = """
import os, pabal

def service(greeting):
    print(greeting, os.environ["KAFKA_BOOTSTRAP_SERVERS"] is not None)

if {guard}:
    with pabal.Cluster() as cluster:
        copy = cluster.application(service, "hello")
        copy.wait()
        print(copy.output)
"""


def test_copies_restart_and_end_with_their_cluster():
    with pabal.Cluster() as cluster:
        copies = cluster.application("sleep 3600"), cluster.application("sleep", 3600)
        copies[0].restart()
        copies[1].crash()
        assert [(copy.starts, copy.is_running) for copy in copies] == [(2, True)] * 2
    assert not any(copy.is_running for copy in copies)


def test_a_failure_ends_the_clusters_waits_after_the_restarts():
    with pabal.Cluster() as cluster:
        copy = cluster.application(["sh", "-c", "echo no database; exit 3"], restarts=1)
        with pytest.raises(ApplicationError, match="no database"):
            cluster.wait_until(lambda: False, timeout=3600)
        assert copy.starts == 2


def test_another_clusters_variables_are_left_out(monkeypatch):
    monkeypatch.setenv("KAFKA_BROKERS", "127.0.0.1:1")
    with pabal.Cluster() as cluster:
        copy = cluster.application("printenv")
        copy.wait()
        assert "KAFKA_BROKERS" not in copy.output


@pytest.mark.parametrize(
    ("guard", "expected"), [('__name__ == "__main__"', "hello True"), (True, "under if __name__")]
)
def test_a_function_of_the_script_can_be_the_application(tmp_path, guard, expected):
    (script := tmp_path / "experiment.py").write_text(SCRIPT.format(guard=guard))
    done = subprocess.run([sys.executable, script], capture_output=True, text=True, check=False)
    assert expected in done.stdout + done.stderr
