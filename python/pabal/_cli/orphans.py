"""Finds the processes that a program leaves behind, also those that have left its process group."""

import ctypes
import os
import sys

lazy import psutil

__all__ = ["Orphans"]

_PR_SET_CHILD_SUBREAPER = 36


class Orphans:
    """Until it is closed, descendants whose parent ends become children of this process.

    Only Linux can do that. Elsewhere, it finds none.
    """

    def __init__(self) -> None:
        self._earlier = _children()
        _set_adopting(True)

    def running(self) -> set[int]:
        """Return the ids of those that are running, and reap the others."""
        while True:
            found = _children() - self._earlier
            ended = [pid for pid in found if os.waitpid(pid, os.WNOHANG)[0]]
            if not ended:  # Each that ends may leave orphans of its own.
                return found

    def close(self) -> None:
        """Adopt no more."""
        _set_adopting(False)


def _set_adopting(wanted: bool) -> None:
    if sys.platform == "linux":
        ctypes.CDLL(None).prctl(_PR_SET_CHILD_SUBREAPER, ctypes.c_ulong(wanted), 0, 0, 0)


def _children() -> set[int]:
    return {child.pid for child in psutil.Process().children()}
