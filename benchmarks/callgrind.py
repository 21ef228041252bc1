"""Counts the instructions that a running process needs for a step, however busy the machine is.

Each step begins when the process has gone to sleep after the one before, so that it always takes
the same path. Timers add a little to some rounds of steps, so the lowest count is reported.
"""

import re
import shutil
import subprocess
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack, suppress
from pathlib import Path

from benchmarks.options import Options

Step = Callable[[], object]

STEPS = 200  # Of one round. Short rounds can fall between two timers.
ROUNDS_PER_RUN = 3


def _is_asleep(pid: int) -> bool:
    with suppress(FileNotFoundError, ProcessLookupError):  # A thread has ended.
        return all(") S " in stat.read_text() for stat in Path(f"/proc/{pid}/task").glob("*/stat"))
    return False


def await_sleep(pid: int) -> None:
    """Waits until no thread of a process runs."""
    deadline = time.monotonic() + 120
    while not _is_asleep(pid):
        assert time.monotonic() < deadline, f"process {pid} is still busy, or has ended"
        time.sleep(0.0001)


class Callgrind:
    """Counts the instructions of the process whose command begins with `launcher`."""

    def __init__(self, stack: ExitStack, options: Options, profile: Path) -> None:
        self._folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="pabal-")))
        self._options, self._profile = options, profile
        self._pipes = f"--vgdb-prefix={self._folder}/pipe"
        self.launcher = ["valgrind", "--quiet", "--tool=callgrind", "--instr-atstart=no"]
        self.launcher += [self._pipes, f"--callgrind-out-file={self._folder}/counts"]
        self.launcher += ["--trace-children=yes"]  # Follows the exec of a further launcher.

    def per_step(self, pid: int, step: Step) -> float:
        """Returns the instructions of one step, and saves the profile of the last round."""
        self._command(pid, "instrumentation", "on")
        return min(self._round(pid, step) for _ in range(ROUNDS_PER_RUN * self._options.runs))

    def _round(self, pid: int, step: Step) -> float:
        count = self._options.records or STEPS
        self._command(pid, "zero")
        for _ in range(count):
            step()
            await_sleep(pid)
        self._command(pid, "dump")
        (dump,) = self._folder.glob("counts.*")
        shutil.move(dump, self._profile)
        (total,) = re.findall(r"\ntotals: (\d+)", self._profile.read_text())
        return int(total) / count

    def _command(self, pid: int, *words: str) -> None:
        command = ["vgdb", self._pipes, f"--pid={pid}", *words]
        subprocess.run(command, check=True, capture_output=True, timeout=120)
