"""The thread that runs the callbacks of a producer's deliveries."""

from __future__ import annotations

import os
import selectors
import threading
import weakref
from contextlib import ExitStack

from pabal import _core

__all__ = ["CallbackThread"]

# How long closing waits for running callbacks.
_LONGEST_CALLBACK = 5.0


class CallbackThread:
    """The thread that runs the callbacks of futures. It starts with the first callback."""

    def __init__(self, core: _core.Producer) -> None:
        self._core = weakref.ref(core)
        self._thread: threading.Thread | None = None

    def join(self) -> None:
        # The interpreter must not exit while a callback runs.
        if self._thread is not None and self._thread is not threading.current_thread():
            self._thread.join(_LONGEST_CALLBACK)

    def start(self) -> None:
        core = self._core()
        if core is None:
            return
        opened = ExitStack()
        try:
            # A duplicate, because the producer may close its descriptor at any time.
            descriptor = os.dup(core.descriptor)
            opened.callback(os.close, descriptor)
            selector = opened.enter_context(selectors.DefaultSelector())
            selector.register(descriptor, selectors.EVENT_READ)
            thread = threading.Thread(
                target=self._run, args=(selector, opened), name="pabal-callbacks", daemon=True
            )
            thread.start()
        except (OSError, RuntimeError):
            opened.close()
            core.set_hook(self.start)  # The next callback tries again.
            raise
        self._thread = thread

    def _run(self, selector: selectors.BaseSelector, opened: ExitStack) -> None:
        with opened:
            while True:
                selector.select()
                core = self._core()
                if core is None or core.stopped:
                    return
                core.drain()
                del core
