"""Nothing outlives a program that ends without cleaning up: no process and no temporary file."""

from __future__ import annotations

import contextlib
import os
import signal
import subprocess
import sys
import textwrap
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psutil
import pytest

import pabal
from pabal._base.real_time import is_true_by, monotonic

PRELUDE = """
import os, sys, pabal

def wait_for_the_test(*_):
    print("ready", flush=True)
    sys.stdin.readline()
"""


def is_alive(process: psutil.Process) -> bool:
    try:
        return process.is_running() and process.status() != psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return False


class Program:
    """A script with a temporary directory of its own, which has called ``wait_for_the_test``."""

    def __init__(self, script: str, temporary: Path, stack: contextlib.ExitStack) -> None:
        self.temporary = temporary
        self.process = stack.enter_context(
            subprocess.Popen(
                [sys.executable, "-c", PRELUDE + textwrap.dedent(script)],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                env={**os.environ, "TMPDIR": str(temporary)},
                start_new_session=True,
            )
        )
        stack.callback(self.process.kill)
        assert self.process.stdout.readline() == b"ready\n"
        self.children = psutil.Process(self.process.pid).children(recursive=True)
        self._native = [child for child in self.children if child.name().startswith("pabal-")]
        stack.callback(self.kill_children)

    def kill_children(self) -> None:
        for child in self.children:
            with contextlib.suppress(psutil.NoSuchProcess):
                child.kill()

    def leftovers(self) -> list[object]:
        return [*filter(is_alive, self._native), *self.temporary.iterdir()]

    def assert_nothing_is_left(self) -> None:
        assert is_true_by(monotonic() + 30, lambda: not self.leftovers()), self.leftovers()


Start = Callable[[str], Program]


@pytest.fixture
def start(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Start]:
    with contextlib.ExitStack() as stack:
        yield lambda script: Program(script, tmp_path_factory.mktemp("temporary"), stack)


def test_running_and_paused_brokers_end(start: Start) -> None:
    program = start("""
        cluster = pabal.Cluster(3, isolation="process")
        cluster.broker(1).pause()
        wait_for_the_test()
    """)
    assert len(program.leftovers()) == 4
    program.process.kill()
    program.assert_nothing_is_left()


def test_a_broker_ends_that_is_still_starting(start: Start) -> None:
    program = start("""
        from pabal.cluster._process import ServerProcess
        ServerProcess.wait = wait_for_the_test
        pabal.Cluster(isolation="process")
    """)
    program.process.kill()
    program.assert_nothing_is_left()


def test_the_directory_is_removed_after_a_kill_of_the_whole_process_tree(start: Start) -> None:
    program = start("""
        cluster = pabal.Cluster()
        wait_for_the_test()
    """)
    assert len(program.leftovers()) == 1
    program.kill_children()
    os.killpg(program.process.pid, signal.SIGKILL)
    program.assert_nothing_is_left()


def test_a_forked_child_does_not_keep_brokers_alive(start: Start) -> None:
    program = start("""
        cluster = pabal.Cluster(isolation="process")
        if os.fork() == 0:
            wait_for_the_test()
        os.wait()
    """)
    program.process.kill()
    program.assert_nothing_is_left()
    assert any(map(is_alive, program.children))


def test_the_cluster_of_a_forked_child_ends_with_the_child(start: Start) -> None:
    program = start("""
        pabal.Cluster(isolation="process").close()
        if os.fork() == 0:
            cluster = pabal.Cluster(isolation="process")
            wait_for_the_test()
            os._exit(0)
        import signal
        signal.pause()
    """)
    assert len(program.leftovers()) == 2
    program.process.stdin.close()
    program.assert_nothing_is_left()


def test_brokers_end_when_their_program_is_replaced(start: Start) -> None:
    program = start("""
        cluster = pabal.Cluster(isolation="process")
        wait_for_the_test()
        os.execlp("sleep", "sleep", "600")
    """)
    program.process.stdin.close()
    program.assert_nothing_is_left()


def test_a_simulation_ends(start: Start) -> None:
    program = start("""
        scenario = {
            "description": "Its trace is longer than a pipe holds.",
            "safety_ms": 2000,
            "brokers": 3,
            "topic": [{"name": "orders", "partitions": 2, "replication_factor": 3}],
            "workload": [{"kind": "produce", "clients": 2, "pause_ms": [0, 50]}],
        }
        pabal.Simulation(seed=1, scenario=scenario).run(trace=wait_for_the_test)
    """)
    assert len(program.leftovers()) == 2
    program.children[0].suspend()  # Otherwise it would end at its next write to the pipe.
    program.process.kill()
    program.assert_nothing_is_left()


def test_a_data_dir_is_kept(start: Start, tmp_path: Path) -> None:
    program = start(f"""
        kept = pabal.Cluster(isolation="process", data_dir={str(tmp_path)!r})
        kept.create_topic("orders")
        temporary = pabal.Cluster()
        wait_for_the_test()
    """)
    program.process.kill()
    program.assert_nothing_is_left()
    assert (tmp_path / "broker-0" / "orders-0").is_dir()


def test_brokers_outlive_the_thread_that_started_them() -> None:
    with ThreadPoolExecutor() as pool:
        starting = pool.submit(pabal.Cluster, isolation="process")
    with starting.result() as cluster:
        assert cluster.create_topic("orders").name == "orders"
