"""Ends the body of a test that waits in vain, wherever it waits."""

import math
import os
import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from types import FrameType

from pabal._base.real_time import attempts, is_true_by, monotonic
lazy from pabal.cluster._faults.background import Background

__all__ = ["interrupting"]

_SIGNAL = signal.SIGUSR2  # SIGALRM belongs to pytest-timeout.
_INTERVAL_SECONDS = 0.02
# The test may swallow the exception, or hang again while it closes its clients.
_AGAIN_SECONDS = 10.0


@contextmanager
def interrupting(check: Callable[[], None]) -> Iterator[None]:
    """Call ``check`` regularly in another thread, and raise its exception within the block."""
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    failures: list[BaseException] = []
    is_over = False

    def watch() -> None:
        for _ in attempts(math.inf, longest=_INTERVAL_SECONDS):
            if is_over:
                return
            try:
                check()
            except BaseException as failure:
                failures[:] = [failure]
                os.kill(os.getpid(), _SIGNAL)
                is_true_by(monotonic() + _AGAIN_SECONDS, lambda: is_over)

    def interrupt(number: int, frame: FrameType | None) -> None:
        __tracebackhide__ = True
        if failures and not is_over:
            raise failures.pop().with_traceback(None)
        if callable(outer):
            outer(number, frame)

    outer = signal.signal(_SIGNAL, interrupt)
    watcher = Background(watch)
    try:
        yield
    finally:
        is_over = True
        watcher.finish()
        signal.signal(_SIGNAL, outer)
