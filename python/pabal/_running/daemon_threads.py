"""Threads for calls that may hang."""

from __future__ import annotations

import queue
import threading
from collections.abc import Callable
from concurrent.futures import Future
from typing import Any, TypeVar

T = TypeVar("T")


class DaemonThreads:
    """Begins each call at once, on an idle thread or a new one.

    Those of `concurrent.futures` would keep the program alive, and Python cannot end a thread.
    """

    def __init__(self) -> None:
        self._inbox: queue.SimpleQueue[tuple[Callable[[], Any], Future[Any]] | None] = (
            queue.SimpleQueue()
        )
        self._idle = threading.Semaphore(0)
        self._count = 0

    def submit(self, call: Callable[[], T]) -> Future[T]:
        """Return the future result of the call. Only one thread at a time may submit."""
        if not self._idle.acquire(blocking=False):
            threading.Thread(target=self._work, name="pabal-job", daemon=True).start()
            self._count += 1
        future: Future[T] = Future()
        future.set_running_or_notify_cancel()
        self._inbox.put((call, future))
        return future

    def close(self) -> None:
        """Let each thread end after its call."""
        for _ in range(self._count):
            self._inbox.put(None)

    def _work(self) -> None:
        for call, future in iter(self._inbox.get, None):
            try:
                future.set_result(call())
            except BaseException as error:
                future.set_exception(error)
            self._idle.release()
