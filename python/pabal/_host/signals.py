"""Handlers of signals that hold for one block, and not in the child of a fork.

A child has no run that a handler could end. And Python may never call the handler in a child
that another thread than the main one has forked, so that SIGTERM would not end it.
"""

import os
import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager
from types import FrameType
from typing import Any

__all__ = ["handled_by", "interrupted_by"]

Handler = Callable[[int, FrameType | None], object]

_replaced: list[tuple[int, Handler, Any]] = []  # A signal, its handler and the previous one.
_forking = threading.local()


@contextmanager
def handled_by(handler: Handler, *numbers: signal.Signals) -> Iterator[None]:
    """Within the block, these signals call the handler, if this is the main thread.

    Examples
    --------
    >>> with handled_by(lambda number, _: print(number), signal.SIGTERM):
    ...     signal.raise_signal(signal.SIGTERM)
    15
    """
    with ExitStack() as undo:
        for number in numbers if threading.current_thread() is threading.main_thread() else ():
            if (previous := signal.getsignal(number)) is None:
                continue  # A program that embeds Python handles it, and that could not be restored.
            _replaced.append((number, handler, previous))
            undo.callback(_replaced.remove, (number, handler, previous))
            undo.callback(signal.signal, number, previous)
            signal.signal(number, handler)
        yield


def interrupted_by(*numbers: signal.Signals) -> AbstractContextManager[None]:
    """Within the block, these signals raise `KeyboardInterrupt`, unless they are ignored.

    Examples
    --------
    >>> with interrupted_by(signal.SIGTERM, signal.SIGHUP):  # nohup ignores the second one.
    ...     pass
    """
    heeded = [number for number in numbers if signal.getsignal(number) != signal.SIG_IGN]
    return handled_by(signal.default_int_handler, *heeded)


def _block() -> None:
    # Python would forget a signal that reaches the child before `_restore` has run.
    _forking.mask = signal.pthread_sigmask(signal.SIG_BLOCK, [])  # The next call may raise.
    signal.pthread_sigmask(signal.SIG_BLOCK, [number for number, _, _ in _replaced])


def _unblock() -> None:
    signal.pthread_sigmask(signal.SIG_SETMASK, _forking.mask)


def _restore() -> None:
    """Give the child the previous handlers, or the default for a signal that was ignored."""
    for number, handler, previous in reversed(_replaced):
        if signal.getsignal(number) == handler:
            signal.signal(number, signal.SIG_DFL if previous == signal.SIG_IGN else previous)
    _unblock()


os.register_at_fork(before=_block, after_in_parent=_unblock, after_in_child=_restore)
