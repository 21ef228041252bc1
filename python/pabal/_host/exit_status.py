"""Whether a program that has ended normally exits with 1. The pytest plugin imports this early."""

import threading

__all__ = ["fail", "has_failed", "keep"]

_kept, _failed = threading.Event(), threading.Event()


def keep() -> None:
    """Leave the status to the program, which is a test runner."""
    _kept.set()


def fail() -> None:
    """Note that the status must be 1, unless it is left to the program."""
    if not _kept.is_set():
        _failed.set()


def has_failed() -> bool:
    """Return whether `fail` has taken effect."""
    return _failed.is_set()
