"""A process that runs cells of Python, and that can be killed at any moment."""

import json
import select
import subprocess
import sys
from pathlib import Path

from pabal._host import watchdog
from python.connect.seeded.script import Fault

_KERNEL = Path(__file__).with_name("kernel.py")


class Notebook:
    """Its process starts with the first cell, and again with the first one after `kill`."""

    def __init__(self, log: Path, timeout: float) -> None:
        self._log, self._timeout = log, timeout
        self._process: subprocess.Popen[bytes] | None = None
        self._is_busy = False
        self._error: str | None = None

    def begin(self, cell: str) -> None:
        """Starts a cell when the one before it has ended."""
        self.finish()
        if self._process is None:
            with self._log.open("ab") as log:
                self._process = subprocess.Popen(
                    [sys.executable, _KERNEL],
                    bufsize=0,
                    stdin=subprocess.PIPE,
                    stdout=subprocess.PIPE,
                    stderr=log,
                )
            watchdog.watch_process(self._process.pid)
        assert self._process.stdin
        self._process.stdin.write(f"{json.dumps(cell)}\n".encode())
        self._is_busy = True

    def finish(self) -> str | None:
        """Waits for the last cell, and returns its error."""
        if self._is_busy:
            assert self._process and self._process.stdout
            if not select.select([self._process.stdout], [], [], self._timeout)[0]:
                raise Fault("the program is stuck", "its cell does not end")
            if not (line := self._process.stdout.readline()):
                raise Fault("the program has crashed", f"status {self._process.wait()}")
            self._error, self._is_busy = json.loads(line), False
        return self._error

    def run(self, cell: str) -> str | None:
        """Runs a cell, and returns its error."""
        self.begin(cell)
        return self.finish()

    def kill(self) -> None:
        if self._process:
            with self._process:
                self._process.kill()
        self._process, self._is_busy, self._error = None, False, None
