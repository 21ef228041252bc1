"""Ends child processes and removes temporary directories once this process is gone.

This process lists both in a ledger, an unnamed file on which it holds a POSIX record lock. A
detached process, the watchdog, waits for that lock and then cleans up. The kernel releases the lock
however its holder ends. Unlike a pipe, the lock is not inherited by forked children, and unlike
PR_SET_PDEATHSIG it is not tied to a thread.

The watchdog runs this file as a script, so it imports nothing of pabal.
"""

from __future__ import annotations

import contextlib
import fcntl
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
import warnings
from pathlib import Path

__all__ = [
    "make_directory",
    "remove_directory",
    "start_time",
    "temporary_root",
    "watch_process",
    "watch_process_group",
]

# The shell exits at once, so the watchdog is no descendant: it survives a kill of the process tree,
# and os.wait() does not wait for it. Supervisors send SIGTERM to all processes of a job.
_DETACHED = ("/bin/sh", "-c", 'trap "" HUP INT TERM; "$@" &', "sh")
_REMOVAL_ATTEMPTS = 50
_REMOVAL_PAUSE = 0.1  # Seconds.


def watch_process(pid: int) -> None:
    """Have a child process killed if it outlives this process."""
    _ledger.add("started", pid, start_time(pid))


def watch_process_group(pid: int) -> None:
    """Have a child and the process group that it leads killed if it outlives this process."""
    _ledger.add("started group", pid, start_time(pid))


def temporary_root() -> Path:
    """The folder for temporary files: ``$TMPDIR``, or the first usual one that is writable."""
    try:
        return Path(tempfile.gettempdir()).absolute()
    except FileNotFoundError as error:
        message = f"{error.strerror}: set TMPDIR to a folder that this user can write to"
        raise FileNotFoundError(error.errno, message) from None


def make_directory() -> Path:
    """Create a temporary directory that does not outlive this process.

    Examples
    --------
    >>> directory = make_directory()
    >>> remove_directory(directory)
    >>> directory.exists()
    False
    """
    path = temporary_root() / f"pabal-{os.urandom(8).hex()}"
    _ledger.add("created", str(path))  # First, so that the directory is never unlisted.
    path.mkdir(mode=0o700)
    return path


def remove_directory(path: Path) -> None:
    """Remove a directory that `make_directory` created."""
    shutil.rmtree(path, ignore_errors=True)
    _ledger.add("removed", str(path))


def start_time(pid: int) -> str:
    """When a process started, which tells it from others with its id; empty if it is not alive.

    Background clusters store this text. psutil's start time would change when the clock is set.
    """
    try:
        stat = Path(f"/proc/{pid}/stat").read_text(encoding="utf-8", errors="replace")
    except FileNotFoundError:
        return "" if Path("/proc/self/stat").exists() else _start_time_by_ps(pid)
    except ProcessLookupError:
        return ""
    state, *rest = stat.rpartition(")")[2].split()  # The name before it may contain spaces.
    return "" if state in "ZX" else rest[18]


def _start_time_by_ps(pid: int) -> str:
    shown = subprocess.run(
        ["ps", "-o", "stat=,lstart=", "-p", str(pid)],
        env={**os.environ, "LC_ALL": "C", "TZ": "UTC"},  # Other shells compare the text.
        capture_output=True,
        text=True,
        check=False,
    )
    state, _, started = shown.stdout.strip().partition(" ")
    return "" if state.startswith("Z") else started.strip()


class _Ledger:
    """The ledger of this process: a line of JSON per entry. The first entry starts the watchdog."""

    def __init__(self) -> None:
        self._reset()
        os.register_at_fork(after_in_child=self._reset)

    def _reset(self) -> None:
        self._lock = threading.Lock()
        self._descriptor: int | None = None  # Never closed: that would release the record lock.

    def add(self, *entry: str | int) -> None:
        try:
            with self._lock:
                if self._descriptor is None:
                    self._descriptor = _start_watchdog()
                os.write(self._descriptor, f"\n{json.dumps(entry)}".encode())
        except (OSError, subprocess.CalledProcessError) as error:
            message = f"brokers and temporary files will remain if this process is killed: {error}"
            warnings.warn(message, ResourceWarning, stacklevel=2)


def _start_watchdog() -> int:
    """Start a watchdog, and return the descriptor of its ledger."""
    if getattr(sys, "frozen", False) or not sys.executable:
        raise FileNotFoundError("there is no Python interpreter to run the watchdog")
    with tempfile.TemporaryFile() as file:
        ledger = fcntl.fcntl(file, fcntl.F_DUPFD_CLOEXEC, 3)  # Above the standard streams.
    try:
        fcntl.lockf(ledger, fcntl.LOCK_EX)
        subprocess.run(
            [*_DETACHED, sys.executable, "-I", "-S", __file__, str(ledger)],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            pass_fds=(ledger,),
            cwd="/",
            start_new_session=True,
            check=True,
        )
    except BaseException:
        os.close(ledger)
        raise
    return ledger


def _run_watchdog(ledger: int) -> None:
    fcntl.lockf(ledger, fcntl.LOCK_EX)
    directories: set[str] = set()
    for line in os.pread(ledger, os.fstat(ledger).st_size, 0).splitlines():
        # A full disk may have cut a line short, and a process may end by itself at any time.
        with contextlib.suppress(ValueError, OSError):
            match json.loads(line):
                case ["started", pid, started] if started and start_time(pid) == started:
                    os.kill(pid, signal.SIGKILL)
                case ["started group", pid, started] if started and start_time(pid) == started:
                    os.killpg(pid, signal.SIGKILL)
                case ["created", path]:
                    directories.add(path)
                case ["removed", path]:
                    directories.discard(path)
    # A killed broker finishes its current system calls, which may create files.
    for _ in range(_REMOVAL_ATTEMPTS):
        if not any(map(os.path.exists, directories)):
            break
        for directory in directories:
            shutil.rmtree(directory, ignore_errors=True)
        time.sleep(_REMOVAL_PAUSE)


_ledger = _Ledger()

if __name__ == "__main__":
    _run_watchdog(int(sys.argv[1]))
