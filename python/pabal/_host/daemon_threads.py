"""Threads for calls that may hang."""

import math
import queue
import threading
from collections.abc import Callable
from concurrent.futures import Future
from contextlib import closing
from typing import Any

from pabal._host import greenlets


class DaemonThreads:
    """Begins each call on an idle thread or a new one. If ``most`` are busy, calls wait in order.

    Those of `concurrent.futures` would keep the program alive, and Python cannot end a thread.
    """

    def __init__(self, name: str = "pabal-job", most: float = math.inf) -> None:
        self._name = name
        self._most = most
        self._lock = threading.RLock()  # A signal handler may close it.
        self._reset()

    def __del__(self) -> None:
        self._inbox.put(None)

    def submit[T](self, call: Callable[[], T], *, is_cancellable: bool = False) -> Future[T]:
        """Return the future result of the call."""
        future: Future[T] = Future()
        if not is_cancellable:
            future.set_running_or_notify_cancel()
        with self._lock:
            if not self._idle.acquire(blocking=False) and self._count < self._most:
                shared = self._inbox, self._idle
                threading.Thread(target=_work, args=shared, name=self._name, daemon=True).start()
                self._count += 1
            self._inbox.put((call, future))
        return future

    def close(self) -> None:
        """Let the threads end after the calls so far. A later call starts a new thread."""
        with self._lock:
            self._inbox.put(None)
            self._reset()

    def _reset(self) -> None:
        self._inbox: queue.SimpleQueue[tuple[Callable[[], Any], Future[Any]] | None] = (
            queue.SimpleQueue()
        )
        self._idle = threading.Semaphore(0)
        self._count = 0


def in_daemon_thread[T](call: Callable[[], T]) -> Future[T]:
    """Start a call in a thread of its own, and return its future, which cannot be cancelled."""
    with closing(DaemonThreads("pabal-aio")) as threads:
        return threads.submit(call)


def _work(
    inbox: queue.SimpleQueue[tuple[Callable[[], Any], Future[Any]] | None],
    idle: threading.Semaphore,
) -> None:
    for call, future in iter(inbox.get, None):
        if future.running() or future.set_running_or_notify_cancel():
            try:
                future.set_result(call())
            except BaseException as error:
                future.set_exception(error)
            greenlets.wake_event_loop()
        del call, future  # An idle thread must not keep a dropped client alive.
        idle.release()
    inbox.put(None)
