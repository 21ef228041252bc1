"""Lets code that an event loop has called move its rare blocking call to a thread.

A thread for each record would cost many times what deserializing it does. So the deserializer runs
in the loop, raises `WouldBlock` if it lacks a schema, and is called again after the look-up.
"""

from collections.abc import Callable
from contextvars import ContextVar

__all__ = ["WouldBlock", "may_block", "without_blocking"]


may_block = ContextVar("pabal_may_block", default=True)


class WouldBlock(BaseException):
    """Asks for ``call`` to run in a thread. The user's ``except Exception`` lets it pass."""

    def __init__(self, call: Callable[[], object]) -> None:
        self.call = call


def without_blocking[T](function: Callable[[], T]) -> T:
    """Call a function, which may raise `WouldBlock`."""
    token = may_block.set(False)
    try:
        return function()
    finally:
        may_block.reset(token)
