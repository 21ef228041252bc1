"""The records that the work on a consumer's records has sent. Automatic commits wait for them."""

from __future__ import annotations

import weakref
from contextvars import ContextVar

from pabal import _core

__all__ = ["Marks", "WorkSends"]

Marks = list[tuple[_core.Sends, int]]


class _Tracker:
    """The sends of a thread or task. All consumers that it polls share them."""

    def __init__(self) -> None:
        self.sends = _core.Sends()
        self._error: Exception | None = None

    def last_error(self) -> Exception | None:
        self._error = self.sends.take_error() or self._error
        return self._error


# What this module has put into `_core.current_sends`. The tracker ends with its last consumer.
_installed: ContextVar[tuple[_core.Sends, weakref.ref[_Tracker]] | None] = ContextVar(
    "pabal_work_sends", default=None
)


class WorkSends:
    """The sends of all threads and tasks that take records from one consumer."""

    def __init__(self) -> None:
        self._excused: dict[_Tracker, Exception | None] = {}  # The last error that was dealt with.

    def track(self) -> None:
        """Include the later sends of this thread or task."""
        installed, current = _installed.get(), _core.current_sends.get(None)
        if current is not None and (installed is None or installed[0] is not current):
            return  # They belong to a function of `run`, which waits for them itself.
        tracker = installed[1]() if installed and current is not None else None
        if tracker is None:
            tracker = next(iter(self._excused), None) or _Tracker()
            _installed.set((tracker.sends, weakref.ref(tracker)))
            _core.current_sends.set(tracker.sends)
        if tracker not in self._excused:
            self._excused = self._excused | {tracker: tracker.last_error()}

    def marks(self) -> Marks:
        """Return how far the sends have come."""
        return [(tracker.sends, len(tracker.sends)) for tracker in self._excused]

    @staticmethod
    def have_ended(marks: Marks) -> bool:
        """Whether all sends before the marks were acknowledged or have failed."""
        return all(sends.wait(0, mark) for sends, mark in marks)

    def error(self) -> Exception | None:
        """Return a failure since the last `excuse`, unless its future has raised it."""
        for tracker, excused in self._excused.items():
            if (error := tracker.last_error()) is not excused:
                return error
        return None

    def excuse(self) -> None:
        """Let commits pass the failures so far."""
        self._excused = {tracker: tracker.last_error() for tracker in self._excused}

    def close(self) -> None:
        """Stop tracking."""
        self._excused = {}
        if installed := _installed.get():
            sends, tracker = installed
            if tracker() is None and _core.current_sends.get(None) is sends:
                _core.current_sends.set(None)
