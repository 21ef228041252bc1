"""One start of an application: its process group, and what that owns in the cluster."""

import math
import os
import re
import signal
import subprocess
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

lazy import psutil

from pabal._base.real_time import monotonic
from pabal._client.waits.groups import is_behind
from pabal._host import watchdog
from pabal.cluster._faults.clients import Fact
from pabal.cluster._faults.release import release
from pabal.cluster._faults.target import FaultTarget

__all__ = ["Instance", "Program", "ending"]

# How Python, Java, Node and Go name an uncaught exception.
_EXCEPTION = re.compile(r"(?m)^(?:[\w.]*(?:Error|Exception)\b|panic: ).*")
_LONGEST_CAUSE = 200


@dataclass(frozen=True)
class Program:
    """How to start an application. ``name`` is for messages, and ``log`` takes its output."""

    name: str
    command: Sequence[str]
    environment: Mapping[str, str]
    directory: str | os.PathLike[str]
    log: Path


class Instance:
    """A child process with its own children. Creating it may raise `OSError`.

    Attributes
    ----------
    is_terminated, is_killed : bool
        Whether it was sent SIGTERM, and SIGKILL, while it ran.
    is_overdue : bool
        Whether it was killed because its grace was over.
    handles_sigterm : bool
        False once it was sent SIGTERM while none of its processes had a handler.
    """

    def __init__(self, target: FaultTarget, program: Program) -> None:
        self._target = target
        self._log = program.log
        target.fault_table.file.identify_processes()
        self._first_fact = target.fault_table.file.facts_end()
        with program.log.open("ab") as log:
            self._first_byte = log.tell()
            self._process = subprocess.Popen(
                program.command,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                env=program.environment,
                cwd=program.directory,
                start_new_session=True,
            )
        self.pid = self._process.pid
        watchdog.watch_process_group(self.pid)
        self.is_terminated = self.is_killed = self.is_overdue = False
        self.handles_sigterm = True
        self._deadline = math.inf
        self._status: int | None = None

    def status(self) -> int | None:
        """The exit status; None while it runs. It is killed here once its grace is over."""
        if self._status is None:
            # A shell ends at SIGTERM, while the program that it has started still shuts down.
            if self._process.poll() is not None and not (
                self.is_terminated and self._has_children()
            ):
                self._signal(signal.SIGKILL)  # For the children that it has left behind.
                self._status = self._process.returncode
            elif monotonic() >= self._deadline:
                self.is_overdue = True
                self.kill()
        return self._status

    @property
    def has_failed(self) -> bool:
        """Whether it has ended with an error, and not by the signal that it was sent."""
        # Shells and Java add 128 to the number of the signal.
        expected = (-signal.SIGTERM, 128 + signal.SIGTERM) if self.is_terminated else ()
        return self.status() not in (None, 0, *expected) and not self.is_killed

    @property
    def has_died_of_sigterm(self) -> bool:
        """Whether SIGTERM has ended it as SIGKILL would, without running any of its code."""
        # The status alone does not tell: uvicorn shuts down, and then raises the signal again.
        return not self.handles_sigterm and self.status() == -signal.SIGTERM

    def cause(self) -> str:
        """The exception with which it has failed, or else its status and last line."""
        output = self._log.read_bytes()[self._first_byte :].decode(errors="replace")
        last = ": ".join([f"status {self._status}", *output.strip().splitlines()[-1:]])
        return str([last, *_EXCEPTION.findall(output)][-1])[:_LONGEST_CAUSE]

    def terminate(self, grace: float) -> None:
        """Send SIGTERM, and SIGKILL so many seconds later."""
        if self.status() is None and not self.is_terminated:
            self.is_terminated = True
            processes = self._processes()
            self.handles_sigterm = not processes or any(map(_handles_sigterm, processes))
            self._signal(signal.SIGTERM)
        self._deadline = monotonic() + grace

    def kill(self) -> None:
        """Send SIGKILL, and wait for its end."""
        if self._status is None:
            self.is_killed = True
            self._signal(signal.SIGKILL)
            self._status = self._process.wait()

    def memberships(self) -> list[Fact]:
        """The members that it has, or has asked for."""
        return [fact for fact in self._owned() if fact.kind == "member"]

    def has_input_left(self) -> bool:
        """Whether one of its groups has not committed all its input."""
        admin = self._target.admin()
        names = {member.name for member in self.memberships()}
        return any(is_behind(admin, name) for name in names)

    def release(self) -> None:
        """Remove its members and abort its transactions, after its end."""
        # The connections of a program in a container belong to no process that the brokers see.
        owner = self.pid if self._owned() else 0
        release(self._target, lambda fact: self._is_of(owner, fact))

    def _is_of(self, process_group: int, fact: Fact) -> bool:
        return fact.process_group == process_group and fact.position >= self._first_fact

    def _owned(self) -> list[Fact]:
        return self._target.fault_table.clients.held(lambda fact: self._is_of(self.pid, fact))

    def _has_children(self) -> bool:
        try:
            os.killpg(self.pid, 0)
        except ProcessLookupError, PermissionError:
            return False
        return self._processes() != []

    def _processes(self) -> list[int]:
        """The living processes of its group."""
        living = []
        for pid in psutil.pids():
            with suppress(OSError):
                # In a container without an init process, the dead stay in the group as zombies.
                if os.getpgid(pid) == self.pid and watchdog.start_time(pid):
                    living.append(pid)
        return living

    def _signal(self, number: int) -> None:
        with suppress(ProcessLookupError, PermissionError):  # macOS gives the second for a zombie.
            os.killpg(self.pid, number)


def _handles_sigterm(pid: int) -> bool:
    """Whether a process catches, blocks or ignores the signal; True if that is unknown."""
    try:
        masks = re.findall(
            rb"Sig(?:Cgt|Blk|Ign):\s*(\w+)", Path(f"/proc/{pid}/status").read_bytes()
        )
    except OSError:
        return True
    return not masks or any(int(mask, 16) >> (signal.SIGTERM - 1) & 1 for mask in masks)


def ending(status: int) -> str:
    """An exit status in words."""
    return f"has ended with status {status}" if status >= 0 else f"was ended by signal {-status}"
