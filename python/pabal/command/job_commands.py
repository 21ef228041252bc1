"""Runs a shell's command for each job of ``pabal queue work``."""

from __future__ import annotations

import contextlib
import math
import os
import signal
import subprocess
import sys
import tempfile
import threading
from collections import deque
from collections.abc import Sequence
from typing import IO

from pabal.queues import Job

__all__ = ["JobCommands"]

_LONGEST_KEY = 65_536  # Bytes. Linux refuses variables of twice that.
_LONGEST_LINE = 1_000
_OUTPUT_SECONDS = 0.2  # For the rest of the output, which a process in the background keeps open.


class JobCommands:
    """Runs a command with a job's value as its input. The exit status decides on the job.

    Each command has a process group of its own, so that Ctrl-C lets it finish, and a time-out also
    ends what it has started.
    """

    def __init__(self, command: Sequence[str]) -> None:
        self.accepted_count = 0
        self.failed_count = 0
        self._command = command
        self._lock = threading.Lock()
        self._running: set[subprocess.Popen[bytes]] = set()

    def __call__(self, job: Job) -> None:
        """Run the command for one job, and decide on it."""
        status, last_error = self._run(job)
        with self._lock:
            self.accepted_count += status == 0
            self.failed_count += status != 0
        if status is None:
            job._holder.time_out(job)
        elif status != 0:
            end = f"exited with status {status}" if status > 0 else f"was ended by signal {-status}"
            reason = ": ".join(filter(None, (f"{self._command[0]} {end}", last_error)))
            if status == os.EX_DATAERR:
                job.reject(reason)
            else:
                job._holder.fail(job, reason)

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
                    env=os.environ | _variables(job),
                    start_new_session=True,
                )
                self._running.add(process)
        last: deque[bytes] = deque([b""], maxlen=1)
        copier = threading.Thread(target=_pass_on, args=(process.stderr, last), daemon=True)
        copier.start()
        try:
            left = job._time_left()
            status = process.wait(None if left == math.inf else left)
        except subprocess.TimeoutExpired:
            _kill(process)
            process.wait()
            status = None
        with self._lock:
            self._running.remove(process)
        copier.join(_OUTPUT_SECONDS)
        return status, last[0].decode(errors="replace")


def _variables(job: Job) -> dict[str, str]:
    key = job.key or b""
    fits = b"\0" not in key and len(key) <= _LONGEST_KEY
    return {
        "PABAL_JOB_TOPIC": job.topic,
        "PABAL_JOB_PARTITION": str(job.partition),
        "PABAL_JOB_OFFSET": str(job.offset),
        "PABAL_JOB_TRY": str(job.delivery_count),
        **({"PABAL_JOB_KEY": os.fsdecode(key)} if fits else {}),
    }


def _pass_on(errors: IO[bytes], last: deque[bytes]) -> None:
    with errors:
        while line := errors.readline(_LONGEST_LINE):
            with contextlib.suppress(OSError):  # The command must not block if the reader is gone.
                os.write(sys.stderr.fileno(), line)
            if line.strip():
                last.append(line.strip())


def _kill(process: subprocess.Popen[bytes]) -> None:
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)
