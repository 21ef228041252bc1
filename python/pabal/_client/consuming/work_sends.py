"""The records that the work on a consumer's records has sent. Automatic commits wait for them."""

import weakref
from contextvars import ContextVar

from pabal import _core

__all__ = ["Marks", "WorkSends"]

Marks = list[tuple[_core.Sends, int]]


class _Tracker:
    """The sends of a thread or task. All consumers that it polls share them."""

    def __init__(self) -> None:
        self.sends = _core.Sends()
        self.is_offer = False  # No consumer waits for these sends yet.
        self._error: Exception | None = None

    def last_error(self) -> Exception | None:
        self._error = self.sends.take_error() or self._error
        return self._error


# What this module has put into `_core.current_sends`. The tracker ends with its last consumer.
_installed: ContextVar[tuple[_core.Sends, weakref.ref[_Tracker]] | None] = ContextVar(
    "pabal_work_sends", default=None
)


def _tracker_here(otherwise: _Tracker, *, takes_offer: bool) -> _Tracker | None:
    """Return the tracker of this thread or task, which gets ``otherwise`` if it has none."""
    installed, current = _installed.get(), _core.current_sends.get(None)
    if current is not None and (installed is None or installed[0] is not current):
        return None  # The sends belong to a function of `run`, which waits for them itself.
    tracker = installed[1]() if installed and current is not None else None
    if tracker is not None and (takes_offer or not tracker.is_offer):
        return tracker
    _installed.set((otherwise.sends, weakref.ref(otherwise)))
    _core.current_sends.set(otherwise.sends)
    return otherwise


class WorkSends:
    """The sends of all threads and tasks that take records from one consumer."""

    def __init__(self) -> None:
        self._excused: dict[_Tracker, Exception | None] = {}  # The last error that was dealt with.
        self._offered: _Tracker | None = None
        # How many errors of flushes each thread or task had got when it last asked for records.
        self._survived: dict[_core.Sends, int] = {}

    def offer(self) -> None:
        """Collect this task's sends, in case it polls through a task that it starts.

        ``asyncio.gather(consumer.poll(), …)`` does that.
        """
        unused = _Tracker()
        unused.is_offer = True
        self._offered = _tracker_here(unused, takes_offer=True)

    def track(self, *, takes_offer: bool = True) -> None:
        """Include the later sends of this thread or task."""
        own = next(iter(self._excused), None) or _Tracker()
        tracker = _tracker_here(own, takes_offer=takes_offer)
        if tracker is not None and tracker not in self._excused:
            tracker.is_offer = False
            self._excused = self._excused | {tracker: tracker.last_error()}
        if tracker is not None:
            self._survived[tracker.sends] = tracker.sends.excuse_count

    def may_have_ended_the_work(self, *, is_caller_done: bool) -> bool:
        """Whether a flush has raised an error in a thread or task that has not gone on since."""
        done = _core.current_sends.get(None) if is_caller_done else None
        return any(
            sends.excuse_count != count and sends is not done
            for sends, count in tuple(self._survived.items())
        )

    def marks(self) -> Marks:
        """Return how far the sends have come."""
        return [(tracker.sends, len(tracker.sends)) for tracker in self._excused]

    @staticmethod
    def have_ended(marks: Marks) -> bool:
        """Whether all sends before the marks were acknowledged or have failed."""
        return all(sends.wait(0, mark) for sends, mark in marks)

    def error(self) -> Exception | None:
        """Return a failure since the last `excuse`, unless it has reached the program."""
        for tracker, excused in self._excused.items():
            if (error := tracker.last_error()) is not excused:
                return error
        return None

    def excuse(self) -> None:
        """Let commits pass the failures so far."""
        self._excused = {tracker: tracker.last_error() for tracker in self._excused}

    def close(self) -> None:
        """Stop tracking."""
        self._excused, self._survived, self._offered = {}, {}, None
        if installed := _installed.get():
            sends, tracker = installed
            if tracker() is None and _core.current_sends.get(None) is sends:
                _core.current_sends.set(None)
