"""Runs a shell's command for each job of ``pabal queue work``."""

import contextlib
import math
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
from collections import deque
from collections.abc import Callable, Sequence
from typing import IO

from pabal._queues import Job
from pabal.errors import PabalError

__all__ = ["JobCommands", "check_program"]

_KEY = "PABAL_JOB_KEY"
_LONGEST_KEY = 65_536  # Bytes. Linux refuses variables of twice that.
_LONGEST_LINE = 1_000
_OUTPUT_SECONDS = 0.2  # For the rest of the output, which a process in the background keeps open.


def check_program(name: str) -> None:
    """Raise the usual reasons why a program cannot start, before that costs a job a try."""
    if (path := shutil.which(name)) is None:
        raise PabalError(f"cannot run {name}: it is not found, or not executable")
    try:
        with open(path, "rb") as program:
            head = program.read(_LONGEST_LINE)
    except OSError:  # A program need not be readable.
        return
    if named := re.match(rb"#![ \t]*([^ \t\n\0]+)", head):
        if not os.path.exists(interpreter := os.fsdecode(named[1])):
            raise PabalError(f"cannot run {name}: its interpreter {interpreter!r} is not found")
    elif b"\0" not in head:
        raise PabalError(f"cannot run {name}: the script lacks a first line such as #!/bin/sh")


class JobCommands:
    """Runs a command with a job's value as its input. The exit status decides on the job.

    Each command has a process group of its own, so that Ctrl-C lets it finish, and a time-out also
    ends what it has started. If one cannot start, ``stop`` is called and ``error`` says why.
    """

    def __init__(self, command: Sequence[str], stop: Callable[[], None]) -> None:
        self.error: str | None = None
        self.accepted_count = 0
        self.failed_count = 0
        self._command = command
        self._stop = stop
        self._lock = threading.Lock()
        self._running: set[subprocess.Popen[bytes]] = set()

    def __call__(self, job: Job) -> None:
        """Run the command for one job, and decide on it."""
        try:
            status, last_error = self._run(job)
        except OSError as error:  # No fault of the job, so the others would fail as well.
            self.error = f"cannot run {self._command[0]}: {error.strerror or error}"
            self._stop()
            job.fail(self.error)
            return
        with self._lock:
            self.accepted_count += status == 0
            self.failed_count += status != 0
        if status is None:
            job.fail(f"{self._command[0]} was killed at the end of its time")
        elif status != 0:
            end = f"exited with status {status}" if status > 0 else f"was ended by signal {-status}"
            reason = ": ".join(filter(None, (f"{self._command[0]} {end}", last_error)))
            if status == os.EX_DATAERR:
                job.reject(reason)
            else:
                job.fail(reason)

    def close(self) -> None:
        """Kill the commands that still run."""
        with self._lock:
            for process in self._running:
                _kill(process)

    def _run(self, job: Job) -> tuple[int | None, str]:
        """Returns the status, or None after a time-out, and the last line of standard error."""
        with tempfile.TemporaryFile() as value:
            value.write(job.value or b"")
            value.seek(0)
            with self._lock:
                process = subprocess.Popen(
                    self._command,
                    stdin=value,
                    stderr=subprocess.PIPE,
                    env=_environment(job),
                    start_new_session=True,
                )
                self._running.add(process)
        last: deque[bytes] = deque([b""], maxlen=1)
        copier = threading.Thread(target=_pass_on, args=(process.stderr, last), daemon=True)
        copier.start()
        try:
            left = job.time_left()
            status = process.wait(None if left == math.inf else left)
        except subprocess.TimeoutExpired:
            _kill(process)
            process.wait()
            status = None
        with self._lock:
            self._running.remove(process)
        copier.join(_OUTPUT_SECONDS)
        return status, last[0].decode(errors="replace")


def _environment(job: Job) -> dict[str, str]:
    key = job.key or b""
    fits = b"\0" not in key and len(key) <= _LONGEST_KEY
    return {
        **{name: value for name, value in os.environ.items() if name != _KEY},
        "PABAL_JOB_TOPIC": job.topic,
        "PABAL_JOB_PARTITION": str(job.partition),
        "PABAL_JOB_OFFSET": str(job.offset),
        "PABAL_JOB_TRY": str(job.delivery_count),
        **({_KEY: os.fsdecode(key)} if fits else {}),
    }


def _pass_on(errors: IO[bytes], last: deque[bytes]) -> None:
    with errors:
        while line := errors.readline(_LONGEST_LINE):
            with contextlib.suppress(OSError):  # The command must not block if the reader is gone.
                os.write(sys.stderr.fileno(), line)
            if line.strip():
                last.append(line.strip())


def _kill(process: subprocess.Popen[bytes]) -> None:
    with contextlib.suppress(ProcessLookupError, PermissionError):  # A zombie, on macOS.
        os.killpg(process.pid, signal.SIGKILL)
