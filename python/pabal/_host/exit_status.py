"""Lets a program that has ended normally exit with 1. The pytest plugin imports this early."""

import sys
import threading

__all__ = ["fail", "has_failed", "keep"]

_kept, _failed = threading.Event(), threading.Event()


def keep() -> None:
    """Leave the status to the program, which is a test runner."""
    _kept.set()


def fail(reason: str) -> None:
    """Print the reason, and exit with 1 once Python has cleaned up."""
    import ctypes

    if _kept.is_set():
        return
    _failed.set()
    # Python ignores what its own exit handlers raise, and os._exit would drop unwritten files. The
    # C library's handlers run after both.
    libc = ctypes.CDLL(None)
    libc["__cxa_atexit"](libc["_exit"], ctypes.c_void_p(1), None)
    print(f"pabal: exiting with status 1: {reason}", file=sys.stderr)


def has_failed() -> bool:
    """Return whether `fail` has taken effect."""
    return _failed.is_set()
