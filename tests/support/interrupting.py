"""Raises an exception at a chosen line of pabal, as the handler of a signal may."""

import linecache
import random
import sys
import traceback
from contextlib import contextmanager
from itertools import count

from support.seed import SEED


class TimeLimitError(TimeoutError):
    """What the handler of a task's alarm raises."""


class Interruption:
    """Raises ``kind`` before the line with this number, counting the lines that pabal executes."""

    def __init__(self, step, kind=KeyboardInterrupt):
        self.step = step
        self.kind = kind
        self.place = None  # The file and line, once it has struck.
        self._steps = count()

    def __repr__(self):
        return f"{self.kind.__name__} at step {self.step}, {self.place}"

    @contextmanager
    def armed(self):
        """Count the lines of this block, in this thread."""
        previous = sys.gettrace()
        sys.settrace(self._enter)
        try:
            yield
        finally:
            sys.settrace(previous)

    def _enter(self, frame, _event, _argument):
        is_own = frame.f_globals.get("__name__", "").startswith("pabal.")
        return self._trace if is_own and not _is_in_finalizer(frame) else None

    def _trace(self, frame, event, _argument):
        path, number = frame.f_code.co_filename, frame.f_lineno
        # Python runs no handler at these lines, where an exception would skip a block's exit.
        is_possible = event == "line" and not _starts_block(path, number)
        if is_possible and self.place is None and next(self._steps) == self.step:
            self.place = f"{path}:{number}"
            raise self.kind
        return self._trace


def _is_in_finalizer(frame):
    """Python ignores an exception there, and the collector runs one at any time."""
    callers = traceback.walk_stack(frame)
    return any(one.f_code.co_name == "__del__" for one, _ in callers)


def _starts_block(path, number):
    return linecache.getline(path, number).lstrip().startswith(("with ", "try:"))


def at_every_step(kinds=(KeyboardInterrupt,), *, share=1):
    """Yield an interruption for each step and kind, until the code ends before one strikes.

    A ``share`` below 1 leaves the other steps to other seeds.
    """
    choices = random.Random(SEED)
    for step in (step for step in count() if choices.random() < share):
        for kind in kinds:
            yield (interruption := Interruption(step, kind))
            if interruption.place is None:
                assert step > 5, "the code has not run"
                return
