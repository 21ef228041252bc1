"""Functions in worker processes."""

from __future__ import annotations

import os
import subprocess
import sys
import textwrap
from pathlib import Path

import pytest

from pabal._base.real_time import is_true_by, monotonic
from pabal._host.watchdog import start_time
from python.streams.orders import Run, die_of_13, exit_once, orders, place
from python.streams.tables import doubled

SCRIPT = """
import os, signal, sys, threading
from pabal.streams import Streams

sys.modules["cloudpickle"] = None

def shout(line: str) -> str:
    if line == "hang":
        print(os.getpid(), flush=True)
        os.kill(os.getppid(), signal.SIGKILL)
        threading.Event().wait(120)
    if line == "stop":
        os.kill(os.getpid(), signal.SIGTERM)
    return line.upper()

shop = Streams("shop")
shop.stream("lines", str).map(shout, processes=1).to("loud")
"""


def run_script(tmp_path: Path, ending: str) -> subprocess.CompletedProcess[str]:
    (script := tmp_path / "shop.py").write_text(SCRIPT + textwrap.dedent(ending))
    command = [sys.executable, "-W", "error", str(script)]
    return subprocess.run(command, capture_output=True, text=True, check=False, timeout=100)


def test_a_batch_is_spread_over_workers_which_end_with_the_test() -> None:
    run = Run(lambda rows: rows.map(place, processes=2))
    results = [line.split() for line in run.results(*orders(1, 2, 0, 3))]
    assert [line[1:] for line in results] == [["0", "6"], ["1", "3"], ["3", "2"]]
    assert [(each.offset, each.exception) for each in run.failures] == [(2, "ZeroDivisionError")]
    workers = {int(line[0]) for line in results}
    assert len(workers - {os.getpid()}) == 2
    del run
    assert [start_time(pid) for pid in workers] == ["", ""]


def test_batches_go_to_workers_too() -> None:
    run = Run(lambda rows: rows.map_batches(doubled, processes=1))
    assert [row["amount"] for row in run.results(*orders(1, 2))] == [2, 4]


def test_a_worker_that_dies_is_replaced_and_gets_its_batch_again(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    run = Run(lambda rows: rows.map(exit_once, processes=1), str)
    assert (run.results(str(tmp_path / "mark")), run.failures) == (["survived"], [])
    assert "a worker of map(exit_once) exited with code 3; starting another one" in caplog.text


def test_a_row_that_kills_workers_fails() -> None:
    run = Run(lambda rows: rows.map(die_of_13, processes=1))
    assert run.results(*orders(1, 13)) == [1]
    (failure,) = run.failures
    assert failure.offset == 1
    assert failure.message.startswith("the worker process was killed by signal 9")


def test_a_local_function_needs_cloudpickle(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "cloudpickle", None)
    with pytest.raises(
        TypeError, match=r"cannot be sent to worker processes .* install cloudpickle"
    ):
        Run(lambda rows: rows.map(lambda order: 1, returns=int, processes=1))


def test_a_function_of_a_script_runs_in_a_worker_that_ends_with_its_parent(tmp_path: Path) -> None:
    ending = """
    if __name__ == "__main__":
        print(*shop.apply(lines=["tea"])["loud"], flush=True)
        shop.apply(lines=["hang"])
    """
    loud, worker = run_script(tmp_path, ending).stdout.split()
    assert loud == "TEA"
    assert is_true_by(monotonic() + 60, lambda: not start_time(int(worker)))


def test_a_worker_finishes_its_rows_when_a_service_manager_sends_sigterm(tmp_path: Path) -> None:
    ending = "if __name__ == '__main__': print(*shop.apply(lines=['stop'])['loud'])"
    done = run_script(tmp_path, ending)
    assert (done.stdout, done.stderr) == ("STOP\n", "")


def test_a_script_without_a_guard_is_told_so(tmp_path: Path) -> None:
    ending = "shop.apply(lines=['tea']) if __name__ == '__main__' else shop.start('127.0.0.1:1')"
    error = run_script(tmp_path, ending).stderr
    assert "a worker process of map(shout) cannot start" in error
    assert "start the application under 'if __name__ == \"__main__\":'" in error
