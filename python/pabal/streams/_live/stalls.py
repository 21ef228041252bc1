"""Finds out where a thread of an instance is held up."""

from __future__ import annotations

import sys
import threading
import traceback
from pathlib import Path

from pabal.streams._reports import Report

_PACKAGE = str(Path(__file__).parents[2])


def stall_of(report: Report, longest_seconds: float) -> str | None:
    """Return a sentence if a thread has not finished its batch for so long, or cannot commit."""
    for thread in report["threads"]:
        if (count := thread["failed_commits"]) > 1:
            return f"its last {count} commits have failed: {thread['last_abort']}"
    busy = max((thread["busy_seconds"] for thread in report["threads"]), default=0.0)
    if busy < longest_seconds:
        return None
    places = "; ".join(_calls_of_native_threads())
    cause = f"in {places}" if places else "for the brokers or the disk"
    return f"a thread has been waiting for {busy:.0f} s, {cause}"


def _calls_of_native_threads() -> list[str]:
    """The line of the outermost function of the user on each thread that Python did not start."""
    places = []
    for thread, frame in sys._current_frames().items():
        stack = traceback.extract_stack(frame)
        if thread == threading.main_thread().ident or stack[0].filename == threading.__file__:
            continue
        calls = [call for call in stack if not call.filename.startswith(_PACKAGE)]
        if len(calls) == len(stack):
            continue  # Native threads enter through pabal; a library started this one with _thread.
        places += [f"{call.name} at {call.filename}:{call.lineno}" for call in calls[:1]]
    return places
