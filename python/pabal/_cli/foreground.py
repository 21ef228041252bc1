"""Runs a program in the place of this process: with its signals, its terminal and its status.

The program leads a process group, so that whatever it starts can be ended with it. It gets the
terminal only when it asks for it, as a debugger does. Until then, Ctrl-C also reaches the script
that started this process, and a pager in the same pipeline can read the keyboard.
"""

import os
import signal
from collections.abc import Mapping, Sequence
from contextlib import ExitStack, closing, suppress

from pabal._base.real_time import attempts, monotonic
from pabal._cli.orphans import Orphans
from pabal._host import watchdog

__all__ = ["NotStarted", "run_in_foreground"]

# A terminal sends these to a whole group. The others are for one process.
_FOR_THE_GROUP = (signal.SIGINT, signal.SIGQUIT, signal.SIGTSTP, signal.SIGWINCH)
_FOR_THE_PROGRAM = (signal.SIGTERM, signal.SIGHUP, signal.SIGUSR1, signal.SIGUSR2)
_IGNORED_BY_PYTHON = (signal.SIGPIPE, signal.SIGXFSZ)
_GRACE_SECONDS = 2.0  # Between SIGTERM and SIGKILL, for the processes that the program leaves.


class NotStarted(Exception):
    """The program could not be started. ``status`` is what a shell would return."""

    def __init__(self, program: str, error: OSError) -> None:
        hint = "; for a line of the shell, use sh -c" if " " in program else ""
        super().__init__(f"cannot start {program}: {error.strerror}{hint}")
        self.status = 127 if isinstance(error, FileNotFoundError) else 126


def run_in_foreground(command: Sequence[str], environment: Mapping[str, str]) -> int:
    """Return the program's exit status, or 128 plus the number of the signal that ended it."""
    pid = 0
    early: list[int] = []  # The signals that arrive while the program starts.

    def forward(number: int, _frame: object = None) -> None:
        if pid:
            _send(-pid if number in _FOR_THE_GROUP else pid, number)
        else:
            early.append(number)

    with ExitStack() as stack:
        for forwarded in (*_FOR_THE_GROUP, *_FOR_THE_PROGRAM):
            if signal.getsignal(forwarded) != signal.SIG_IGN:  # The program inherits nohup.
                stack.callback(signal.signal, forwarded, signal.signal(forwarded, forward))
        orphans = stack.enter_context(closing(Orphans()))
        try:
            child = os.posix_spawnp(
                command[0], list(command), environment, setpgroup=0, setsigdef=_IGNORED_BY_PYTHON
            )
        except OSError as error:
            raise NotStarted(command[0], error) from error
        stack.callback(_end_leftovers, child, orphans)
        watchdog.watch_process_group(child)
        pid = child
        for number in early:
            forward(number)
        while os.WIFSTOPPED(status := _next_status(pid)):
            _follow_stop(pid, os.WSTOPSIG(status))
    return 128 + os.WTERMSIG(status) if os.WIFSIGNALED(status) else os.WEXITSTATUS(status)


def _next_status(program: int) -> int:
    """Wait until the program stops or ends, and reap the orphans that end before."""
    while True:
        pid, status = os.waitpid(-1, os.WUNTRACED)
        if pid == program:
            return status


def _follow_stop(group: int, number: int) -> None:
    """Give a stopped program the terminal that it asks for, or stop with it until ``fg``."""
    if number == signal.SIGSTOP:
        return  # The sender continues it.
    if number == signal.SIGTSTP or not _pass_terminal(os.getpgrp(), group):
        had_terminal = _pass_terminal(group, os.getpgrp())
        handler = signal.signal(number, signal.SIG_DFL)
        os.kill(0 if had_terminal else os.getpid(), number)  # Ctrl-Z is meant for the whole job.
        signal.signal(number, handler)
    _send(-group, signal.SIGCONT)


def _pass_terminal(holder: int, receiver: int) -> bool:
    """Move the terminal from one process group to another; return whether the first had it."""
    with suppress(OSError), open("/dev/tty", "rb", buffering=0) as terminal:
        if os.tcgetpgrp(terminal.fileno()) == holder:
            mask = signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTTOU])
            try:
                os.tcsetpgrp(terminal.fileno(), receiver)
            finally:
                signal.pthread_sigmask(signal.SIG_SETMASK, mask)
            return True
    return False


def _end_leftovers(group: int, orphans: Orphans) -> None:
    _pass_terminal(group, os.getpgrp())
    for number in (signal.SIGTERM, signal.SIGKILL):
        _send(-group, number)
        signaled: set[int] = set()
        for _ in attempts(monotonic() + _GRACE_SECONDS, longest=0.05):
            daemons = {pid for pid in orphans.running() if os.getpgid(pid) != group}
            if not daemons and not _send(-group, 0):
                return
            for pid in daemons - signaled:
                _send(pid, number)
            signaled |= daemons


def _send(target: int, number: int) -> bool:
    """Send a signal, and return whether any process received it."""
    try:
        os.kill(target, number)
    except ProcessLookupError, PermissionError:
        return False
    return True
