"""Fails a program at its exit if the error of a send has never reached it.

An error reaches the program through the record's future, or through `flush` or `close`.
"""

import ctypes
import os
import sys
from collections import deque

from pabal import _core
from pabal._host import ending, exit_status

__all__ = ["note", "watch"]

# Of dropped producers that have had a failure. The program may still ask their futures.
_MOST_WATCHED = 1024


class _Unreported:
    """The first error of one process that could not be raised, and the sends that may add one."""

    def __init__(self) -> None:
        self.reason = ""
        self.watched: deque[_core.Sends] = deque()

    def judge_oldest(self) -> None:
        sends = self.watched.popleft()
        if error := sends.take_error():
            self.reason = self.reason or str(error)
        elif not sends.wait(0):
            self.reason = self.reason or "a record was not delivered, and its callback never ran"

    def set_status(self, uncaught: BaseException | None) -> None:
        while self.watched:
            self.judge_oldest()
        reason, self.reason = self.reason, ""  # A later exit handler may send more.
        if reason and uncaught is None:
            exit_status.fail()
            if exit_status.has_failed():
                _exit_with_1(reason)


_by_process: dict[int, _Unreported] = {}  # The child of a fork must leave its parent's alone.


def note(error: BaseException) -> None:
    """Note an error of sends that the program will not get."""
    own = _of_this_process()
    own.reason = own.reason or str(error)


def watch(sends: _core.Sends) -> None:
    """Keep the sends of a producer that the program has dropped, and of which some have failed."""
    if len(sends):
        own = _of_this_process()
        own.watched.append(sends)
        while len(own.watched) > _MOST_WATCHED and own.watched[0].wait(0):
            own.judge_oldest()


def _exit_with_1(reason: str) -> None:
    """Print the reason, and exit with 1 once Python has cleaned up."""
    # Python ignores what its own exit handlers raise, and os._exit would drop unwritten files. The
    # C library's handlers run after both.
    libc = ctypes.CDLL(None)
    libc["__cxa_atexit"](libc["_exit"], ctypes.c_void_p(1), None)
    print(f"pabal: exiting with status 1: {reason}", file=sys.stderr)


def _of_this_process() -> _Unreported:
    own = _by_process.setdefault(os.getpid(), _Unreported())
    ending.register(own, ending.Stage.STATUS, _Unreported.set_status)
    return own
