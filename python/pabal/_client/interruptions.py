"""Tells whether a signal has interrupted the main thread.

The core counts signals below Python, so the program's handlers stay as they are.
"""

import signal
import sys
import threading
import traceback
from collections.abc import Iterator
from contextlib import contextmanager
from functools import lru_cache
from types import FrameType
from typing import Any

from pabal import _core
from pabal._host import ending

__all__ = ["SignalMark", "is_from_handler", "is_in_handler", "keeping_ctrl_c"]


class SignalMark:
    """A moment, with the handlers that the program had then."""

    def __init__(self) -> None:
        self._generation, self._counts = _core.count_signals()
        self.handlers = _handlers_of(self._generation)

    def is_current(self) -> bool:
        """Whether no signal has arrived since, and no handler was set."""
        return _core.count_signals() == (self._generation, self._counts)

    def was_interrupted(self) -> bool:
        """Whether Python's own handler has raised `KeyboardInterrupt` in that thread since."""
        _, counts = _core.count_signals()
        arrived = (number for number, _ in counts.items() - self._counts.items())
        return _is_main_thread() and signal.default_int_handler in map(self.handlers.get, arrived)


def is_in_handler(earlier: SignalMark | None) -> bool:
    """Whether the caller runs within a signal's handler, and so in the middle of other code.

    The handlers of the ``earlier`` moment count too, because a handler may remove itself.
    """
    if not _is_main_thread():
        return False
    handlers = [*_handlers().values(), *(earlier.handlers.values() if earlier else ())]
    codes = set(map(_code_of, handlers))
    frame: FrameType | None = sys._getframe()
    while frame is not None and frame.f_code not in codes:
        frame = frame.f_back
    return frame is not None


@contextmanager
def keeping_ctrl_c() -> Iterator[None]:
    """While the caller handles Ctrl-C, make an error of this block an instance of that class too.

    An error in an ``except`` block replaces the exception that the block handles. This one reaches
    the handlers of both.
    """
    handled = sys.exc_info()[1]
    try:
        yield
    except Exception as error:
        if not ending.is_ctrl_c(handled):
            raise
        is_cancellation = not isinstance(handled, KeyboardInterrupt)
        ctrl_c = sys.modules["asyncio"].CancelledError if is_cancellation else KeyboardInterrupt
        plain = type(error)
        members = {"__module__": plain.__module__, "__reduce__": lambda both: (plain, both.args)}
        raise type(plain.__name__, (plain, ctrl_c), members)(*error.args) from handled


def _is_main_thread() -> bool:
    return threading.current_thread() is threading.main_thread()


def is_from_handler(error: BaseException) -> bool:
    """Whether a signal's handler has raised this error, as for the time limit of a task."""
    codes = set(map(_code_of, _handlers().values()))
    return any(frame.f_code in codes for frame, _ in traceback.walk_tb(error.__traceback__))


def _handlers() -> dict[int, object]:
    handlers = {int(number): signal.getsignal(number) for number in signal.Signals}
    return {number: handler for number, handler in handlers.items() if callable(handler)}


@lru_cache(maxsize=1)
def _handlers_of(_generation: int) -> dict[int, object]:
    """Looking the handlers up costs more than a poll, so it is done only after a change."""
    return _handlers()


def _code_of(handler: Any) -> object:
    function = getattr(handler, "func", handler)  # Of a partial.
    if not hasattr(function, "__code__"):
        function = type(function).__call__
    return getattr(function, "__code__", None)
