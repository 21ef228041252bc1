"""Logs where a function is when it has run for long on one batch."""

from __future__ import annotations

import logging
import os
import sys
import threading
import time
from collections.abc import Callable
from types import FrameType

from pabal._base.real_time import monotonic
from pabal.streams._functions.calls import is_own_code

__all__ = ["Watch"]

_log = logging.getLogger("pabal.streams")

# In seconds. Each report comes after twice the time of the previous one, up to the longest pause.
_FIRST_REPORT = 10.0
_LONGEST_PAUSE = 600.0
_CHECK_INTERVAL = 1.0


class Watch:
    """A context manager around the work on one batch.

    ``locate`` returns the frame of the user's function if that does not run on this thread.
    """

    def __init__(self, label: str, locate: Callable[[], FrameType | None] | None = None) -> None:
        self._label = label
        self._locate = locate
        self._thread = threading.get_ident()
        self._start = monotonic()
        self._next_report = _FIRST_REPORT

    def __enter__(self) -> None:
        _watcher.add(self)

    def __exit__(self, *_: object) -> None:
        _watcher.watches.discard(self)

    def check(self) -> None:
        """Log a warning if one is due."""
        elapsed = monotonic() - self._start
        if elapsed < self._next_report:
            return
        self._next_report = elapsed + min(elapsed, _LONGEST_PAUSE)
        frame = self._locate() if self._locate else self._function_frame()
        place = ""
        if frame is not None:
            code = frame.f_code
            place = f"; it is in {code.co_name}, at line {frame.f_lineno} of {code.co_filename}"
        _log.warning("%s has been running for %.0f s on one batch%s", self._label, elapsed, place)

    def _function_frame(self) -> FrameType | None:
        """The innermost frame that this package has called."""
        frame, called = sys._current_frames().get(self._thread), None
        while frame is not None and not is_own_code(frame.f_code.co_filename):
            frame, called = frame.f_back, frame
        return called


class _Watcher:
    """Checks the watches on a thread, which ends when it finds none."""

    def __init__(self) -> None:
        self._reset()
        os.register_at_fork(after_in_child=self._reset)

    def _reset(self) -> None:
        self.watches: set[Watch] = set()
        self._lock = threading.Lock()
        self._is_running = False

    def add(self, watch: Watch) -> None:
        with self._lock:
            self.watches.add(watch)
            if not self._is_running:
                threading.Thread(target=self._run, name="pabal-slow-functions", daemon=True).start()
                self._is_running = True

    def _run(self) -> None:
        while True:
            time.sleep(_CHECK_INTERVAL)
            with self._lock:
                watches = self.watches.copy()
                self._is_running = bool(watches)
            if not watches:
                return
            for watch in watches:
                watch.check()


_watcher = _Watcher()
