"""The thread that runs the callbacks of a producer's deliveries."""

from __future__ import annotations

import os
import threading
import weakref
from collections import deque
from contextlib import ExitStack
lazy import selectors
lazy import socket

from pabal import _core
from pabal._base.real_time import time_until
from pabal._host import ending

__all__ = ["CallbackThread"]

# How long flushing and closing wait for callbacks, which may need a lock that their caller holds.
_LONGEST_CALLBACK = 5.0


class CallbackThread:
    """The thread that runs the callbacks of futures. It starts with the first callback."""

    def __init__(self, core: _core.Producer) -> None:
        self._core = weakref.ref(core)
        self._thread: threading.Thread | None = None
        self._bell: socket.socket | None = None  # Wakes the thread.
        self._waiting: deque[threading.Event] = deque()

    @property
    def has_started(self) -> bool:
        """Whether any future has got a callback."""
        return self._thread is not None

    def catch_up(self, deadline: float | None) -> None:
        """Like `wait`, for a caller that may hold a lock which the callbacks need."""
        limit = _LONGEST_CALLBACK
        if deadline is not None:
            limit = min(limit, time_until(deadline))
        if limit > 0 and not self.wait(limit) and (core := self._core()) is not None:
            # The core keeps a log handler that flushes from causing this warning again and again.
            core.outages.report(
                "flush() stopped waiting for the callbacks of delivered records "
                f"after {limit:.3g} s"
            )

    def wait(self, limit: float | None = None) -> bool:
        """Wait for the callbacks of all deliveries that have ended; False if the time is up."""
        if self._bell is None or self._thread is threading.current_thread():
            return True
        has_run = threading.Event()
        self._waiting.append(has_run)
        try:
            self._bell.send(b"\0")
        except BlockingIOError:
            pass  # The thread has not read the earlier bytes yet, so it will wake.
        except OSError:
            return True  # The producer was closed, which has run the callbacks.
        return has_run.wait(limit)

    def join(self, limit: float = _LONGEST_CALLBACK) -> None:
        ending.unregister(self)
        # The interpreter must not exit while a callback runs.
        if self._thread is not None and self._thread is not threading.current_thread():
            self._thread.join(limit)

    def start(self) -> None:
        core = self._core()
        if core is None:
            return
        opened = ExitStack()
        try:
            opened.callback(self._release_all)
            bell, rung = (opened.enter_context(one) for one in socket.socketpair())
            bell.setblocking(False)
            # A duplicate, because the producer may close its descriptor at any time.
            descriptor = os.dup(core.descriptor)
            opened.callback(os.close, descriptor)
            # The producer may have closed the descriptor before the dup, and another file may then
            # have got its number.
            if core.stopped:
                opened.close()
                return
            selector = opened.enter_context(selectors.DefaultSelector())
            selector.register(descriptor, selectors.EVENT_READ)
            selector.register(rung, selectors.EVENT_READ, rung)
            thread = threading.Thread(
                target=self._run, args=(selector, opened), name="pabal-callbacks", daemon=True
            )
            thread.start()
        except (OSError, RuntimeError):
            opened.close()
            core.set_hook(self.start)  # The next callback tries again.
            raise
        self._thread, self._bell = thread, bell
        ending.register(self, ending.Stage.THREADS, lambda one, _: one.join(ending.time_left()))

    def _run(self, selector: selectors.BaseSelector, opened: ExitStack) -> None:
        with opened:
            while True:
                for key, _ in selector.select():
                    if key.data is not None:
                        key.data.recv(4096)
                # Callers that arrive after this point have to wait for the next drain.
                waiting = len(self._waiting)
                core = self._core()
                if core is None or core.stopped:
                    return
                core.drain()
                del core
                for _ in range(waiting):
                    self._waiting.popleft().set()

    def _release_all(self) -> None:
        while self._waiting:
            self._waiting.popleft().set()
