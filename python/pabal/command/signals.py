"""Lets a command clean up after a signal as it does after Ctrl-C."""

from __future__ import annotations

import signal
import threading
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager

__all__ = ["interrupted_by"]


@contextmanager
def interrupted_by(*numbers: signal.Signals) -> Iterator[None]:
    """Within the block, these signals raise `KeyboardInterrupt`, unless they are ignored.

    Examples
    --------
    >>> with interrupted_by(signal.SIGTERM):
    ...     pass
    """
    with ExitStack() as undo:
        for number in numbers if threading.current_thread() is threading.main_thread() else ():
            if signal.getsignal(number) != signal.SIG_IGN:  # As under nohup.
                previous = signal.signal(number, signal.default_int_handler)
                undo.callback(signal.signal, number, previous)
        yield
