"""An application in a child process, which a test or the search can kill and start again."""

from __future__ import annotations

import os
import signal
import subprocess
import threading
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from pabal._base import watchdog
from pabal._base.arguments import Connected, items
from pabal._base.duration import Duration, seconds
from pabal._base.real_time import is_true_by, monotonic
from pabal.faults import on_coordinators
from pabal.faults.fault import call_text
from pabal.faults.requests import read_requests
from pabal.faults.roles import Flow
from pabal.faults.target import FaultTarget

__all__ = ["Application", "ApplicationError", "Program"]

_LINES_SHOWN = 30
_EXPELLING_SECONDS = 30.0


class ApplicationError(RuntimeError):
    """An application has not started, or has ended when it should not. Shows its last output."""


@dataclass(frozen=True)
class Program:
    """How to start an application. ``name`` is for messages, and ``log`` takes its output."""

    name: str
    command: Sequence[str]
    environment: Mapping[str, str]
    directory: str | os.PathLike[str]
    log: Path


class Application(Connected):
    """A child process that the fixture ``pabal_application`` has started.

    Attributes
    ----------
    starts : int
        How often it was started, including the first time.

    Examples
    --------
    >>> def test_it_gets_the_address(pabal_cluster, pabal_application):
    ...     application = pabal_application("printenv KAFKA_BOOTSTRAP_SERVERS")
    ...     application.wait()
    ...     assert application.output.strip() == pabal_cluster.bootstrap_servers
    """

    def __init__(self, target: FaultTarget, program: Program, restarts: int = 0) -> None:
        self._target = target
        self._program = program
        self._restarts = restarts  # Those that are left.
        self._first_request = target.fault_table.file.log_end()
        self._lock = threading.RLock()
        self._is_stopped = False
        self._is_end_known = False  # To the test.
        self._ended = 0.0  # When a process last ended by itself.
        self.starts = 0
        self._process = self._start()

    @property
    def pid(self) -> int:
        """The id of its latest process."""
        return self._process.pid

    @property
    def is_running(self) -> bool:
        """Whether it has not ended for good."""
        return self._status() is None

    @property
    def output(self) -> str:
        """What all its processes have written to standard output and standard error."""
        return self._program.log.read_text(encoding="utf-8", errors="replace")

    def wait(self, timeout: Duration = 60.0) -> None:
        """Return when the application has ended with status 0. A `crash` is not its end.

        Raises
        ------
        ApplicationError
            If it ends with another status.
        TimeoutError
            If it still runs after ``timeout``.
        """
        __tracebackhide__ = True
        limit = seconds(timeout, "timeout")
        if not is_true_by(monotonic() + limit, lambda: not self.is_running):
            raise TimeoutError(self._report(f"still runs after {limit:g} s"))
        self._is_end_known = True
        if status := self._status():
            raise ApplicationError(self._report(_ending(status)))

    def stop(self, timeout: Duration = 30.0) -> None:
        """Send SIGTERM, and wait until the application has ended.

        Raises
        ------
        ApplicationError
            If it has failed before, or fails while it stops.
        TimeoutError
            If it still runs after ``timeout``. It is killed then.
        """
        __tracebackhide__ = True
        limit = seconds(timeout, "timeout")
        with self._lock:
            if not self.is_running:
                self.check()
                self._is_end_known = True
                return
            self._is_stopped = self._is_end_known = True
            self._signal(signal.SIGTERM)
        if not is_true_by(monotonic() + limit, lambda: not self.is_running):
            self.kill()
            raise TimeoutError(self._report(f"has not ended within {limit:g} s of SIGTERM"))
        # Shells and Java add 128 to the number of the signal.
        if (status := self._status()) and status not in (-signal.SIGTERM, 128 + signal.SIGTERM):
            raise ApplicationError(self._report(f"{_ending(status)} after SIGTERM"))

    def kill(self) -> None:
        """End the application and its own children with SIGKILL, and do not start it again."""
        with self._lock:
            self._is_stopped = True
            if self.is_running:
                self._is_end_known = True
                self._signal(signal.SIGKILL)
                self._process.wait()

    def crash(self, groups: Iterable[str] | None = None) -> bool:
        """Kill the application with SIGKILL and start it again; return False if it had ended.

        Parameters
        ----------
        groups : list of str, optional
            Its groups. Their members are expelled, so that the new process need not wait for a
            session time-out. By default these are all groups that were used since its start,
            except those that read only what was written in response to another topic.
        """
        names = None if groups is None else list(items(groups, "groups"))
        with self._lock:
            if self._is_stopped or not self.is_running:
                return False
            self._signal(signal.SIGKILL)
            self._process.wait()
            self._target.fault_table.note(call_text("crash", self._program.name))
            self._start_again("was crashed", names)
            return True

    def check(self, *, is_needed: bool = False, grace: Duration = 0.0) -> None:
        """Raise `ApplicationError` once, if the application failed ``grace`` seconds ago or more.

        With ``is_needed``, an end with status 0 that the test has not waited for is a failure, too.
        """
        __tracebackhide__ = True
        status = self._status()
        delay = seconds(grace, "grace")
        if status is None or self._is_end_known or monotonic() < self._ended + delay:
            return
        if status or is_needed:
            self._is_end_known = True
            raise ApplicationError(self._report(_ending(status)))

    def _status(self) -> int | None:
        """The exit status. A process that has failed is replaced here, while restarts are left."""
        with self._lock:
            if self._process.returncode is None and (status := self._process.poll()) is not None:
                self._signal(signal.SIGKILL)  # For the children that it has left behind.
                self._ended = monotonic()
                if status and self._restarts and not self._is_stopped:
                    self._restarts -= 1
                    self._start_again(_ending(status), None)
            return self._process.returncode

    def _signal(self, number: int) -> None:
        with suppress(ProcessLookupError, PermissionError):  # macOS gives the second for a zombie.
            os.killpg(self._process.pid, number)

    def _start(self) -> subprocess.Popen[bytes]:
        program = self._program
        try:
            with program.log.open("ab") as log:
                process = subprocess.Popen(
                    program.command,
                    stdin=subprocess.DEVNULL,
                    stdout=log,
                    stderr=log,
                    env=program.environment,
                    cwd=program.directory,
                    start_new_session=True,
                )
        except OSError as error:
            raise ApplicationError(
                f"cannot start the application {program.name}: {error}"
            ) from None
        watchdog.watch_process_group(process.pid)
        self.starts += 1
        return process

    def _start_again(self, reason: str, groups: Sequence[str] | None) -> None:
        with self._program.log.open("a", encoding="utf-8") as log:
            print(f"[pabal: the application {reason}, and starts again]", file=log)
        if groups is None:
            flow = Flow(read_requests(self._target.fault_table.file, self._first_request)[0])
            outputs = {
                one for one in flow.written if flow.is_derived(one) and not flow.is_processed(one)
            }
            groups = [name for name, read in flow.groups.items() if not read or read - outputs]
        try:
            for group in groups:
                with suppress(ValueError):  # It has no members.
                    on_coordinators.expel(self._target, group, timeout=_EXPELLING_SECONDS)
        finally:
            self._process = self._start()

    def _report(self, event: str) -> str:
        lines = self.output.splitlines()[-_LINES_SHOWN:]
        output = "\n  ".join(["its last output:", *lines]) if lines else "it has no output"
        return f"the application {self._program.name} {event}; {output}"

    def __str__(self) -> str:
        status = self._status()
        return self._report("is running" if status is None else _ending(status))

    def __repr__(self) -> str:
        return f"<pabal.faults.Application {self._program.name}>"


def _ending(status: int) -> str:
    return f"has ended with status {status}" if status >= 0 else f"was ended by signal {-status}"
