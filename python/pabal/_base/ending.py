"""Closing clients and clusters: after an error, on SIGTERM, and when the interpreter exits."""

from __future__ import annotations

import signal
import sys
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager

from pabal import _core
from pabal._base.signals import handled_by

__all__ = ["begin", "interrupted_by_sigterm", "noted_in", "was_interrupted"]


@contextmanager
def noted_in(error: BaseException | None, action: str) -> Iterator[None]:
    """Add an error of this block as a note to an earlier one, which is the one to raise.

    Examples
    --------
    >>> earlier = ValueError("out of beans")
    >>> with noted_in(earlier, "closing the kitchen"):
    ...     raise OSError("no key")
    """
    try:
        yield
    except Exception as second:  # noqa: BLE001 - the caller raises the earlier error
        if error is not None and hasattr(error, "add_note") and str(second) != str(error):
            error.add_note(f"{action}: {second}")


def begin() -> None:
    """Note that the interpreter is exiting. Call this before closing anything.

    Daemon threads may still be using the clients. From now on these calls raise `SystemExit`, which
    prints no traceback.
    """
    _core.begin_interpreter_end()


def was_interrupted() -> bool:
    """Whether Ctrl-C ended the program, so that its user should not have to wait.

    Examples
    --------
    >>> was_interrupted()
    False
    """
    if hasattr(sys, "ps1"):
        return False  # At a prompt, Ctrl-C only ended an earlier statement.
    last = getattr(sys, "last_exc", None) or getattr(sys, "last_value", None)
    return isinstance(last, KeyboardInterrupt)


def interrupted_by_sigterm() -> AbstractContextManager[None]:
    """Within this, SIGTERM raises `KeyboardInterrupt`, if this is the main thread."""
    return handled_by(signal.default_int_handler, signal.SIGTERM)
