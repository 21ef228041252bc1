"""The thread that runs the callbacks of a producer's deliveries."""

from __future__ import annotations

import os
import selectors
import threading
import weakref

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
        # A duplicate, because the producer may close its descriptor at any time.
        descriptor = os.dup(core.descriptor)
        self._thread = threading.Thread(
            target=CallbackThread._run,
            args=(self._core, descriptor),
            name="pabal-callbacks",
            daemon=True,
        )
        self._thread.start()

    @staticmethod
    def _run(watched: weakref.ref[_core.Producer], descriptor: int) -> None:
        try:
            with selectors.DefaultSelector() as selector:
                selector.register(descriptor, selectors.EVENT_READ)
                while True:
                    selector.select()
                    core = watched()
                    if core is None or core.stopped:
                        return
                    core.drain()
                    del core
        finally:
            os.close(descriptor)
