"""Tells whether an exception has ended a loop over records, even if the program catches it.

`_core.LoopEnd` sees the exception while Python drops the loop's iterator. That is enough unless the
loop is *hidden*: in a generator, Python shows `GeneratorExit` for any end of the outer loop, and a
comprehension's iterator lives as long as the traceback.
"""

from __future__ import annotations

import dis
import gc
import inspect
import sys
import traceback
from collections.abc import AsyncIterator, Awaitable, Callable, Generator
from itertools import chain
from types import CodeType, FrameType, TracebackType
from typing import NamedTuple, Protocol

from pabal._core import LoopEnd, Record

__all__ = ["AsyncLoop", "AsyncSteps", "Loop", "LoopWatch", "is_closed_by_error"]

OnEnd = Callable[[type[BaseException] | None], None]

_GENERATOR = inspect.CO_GENERATOR | inspect.CO_ASYNC_GENERATOR


class Loop(chain[Record]):
    """An iterator that reports its end. The base class makes the steps without Python code."""

    _steps: Generator[Record, None, None]
    _on_end: OnEnd
    _end: LoopEnd

    @staticmethod
    def over(steps: Generator[Record, None, None], on_end: OnEnd) -> Loop:
        """Return a loop that makes these steps."""
        loop = Loop(steps)
        loop._steps, loop._on_end, loop._end = steps, on_end, LoopEnd(on_end)
        return loop

    def __iter__(self) -> Loop:
        # A variable may keep this object, so each ``for`` gets one that ends with it.
        return Loop.over(self._steps, self._on_end)

    def close(self) -> None:
        """End the steps."""
        self._steps.close()


class AsyncSteps(Protocol):
    """The steps of an ``async for``."""

    def __aiter__(self) -> AsyncIterator[Record]: ...

    def __anext__(self) -> Awaitable[Record]: ...

    def aclose(self) -> Awaitable[None]:
        """End the steps."""


class AsyncLoop:
    """Like `Loop`, for ``async for``. Its methods are those of the steps, which saves a call."""

    __slots__ = ("__anext__", "_end", "_on_end", "_steps", "aclose")

    def __init__(self, steps: AsyncSteps, on_end: OnEnd) -> None:
        self.__anext__: Callable[[], Awaitable[Record]] = steps.__anext__
        self.aclose = steps.aclose
        self._steps, self._on_end, self._end = steps, on_end, LoopEnd(on_end)

    def __aiter__(self) -> AsyncLoop:
        return AsyncLoop(self._steps, self._on_end)


class _Hidden(NamedTuple):
    """The code of a hidden loop, and the call that has made its first step."""

    code: CodeType
    caller: CodeType
    instruction: int


class LoopWatch:
    """What is known about the work on a loop's last record."""

    has_failed = False
    is_in_doubt = False  # The loop is in a generator, whose reader may have failed unseen.
    _hidden: _Hidden | None = None

    def note_first_step(self) -> None:
        """Look at the loop. Only the function that makes its step may call this."""
        loop = sys._getframe(1).f_back
        if loop and _is_hidden(loop) and (caller := _caller_of(loop)):
            self._hidden = _Hidden(loop.f_code, caller.f_code, caller.f_lasti)
            self.is_in_doubt = bool(loop.f_code.co_flags & _GENERATOR)

    def note_end(self, error: type[BaseException] | None) -> None:
        """Note that Python has dropped the loop's iterator, with this exception or without one."""
        if error not in (None, GeneratorExit):
            self.has_failed = True
        elif self._hidden is not None:
            if (has_failed := _has_failed(self._hidden, is_closed=error is not None)) is None:
                return
            self.has_failed |= has_failed
        self._hidden, self.is_in_doubt = None, False

    def note_last_step(self) -> None:
        """Note that a loop has got through a whole list. A plain one repeats the failed work."""
        self.has_failed &= self._hidden is not None
        self._hidden, self.is_in_doubt = None, False


def is_closed_by_error(closing: GeneratorExit) -> bool:
    """Whether an exception has ended the code that read from this generator."""
    if not isinstance(closing.__context__, GeneratorExit | None):
        return True
    caller = closing.__traceback__ and _caller_of(closing.__traceback__.tb_frame)
    return caller is not None and _has_raised(caller, after=-1)


def _has_failed(loop: _Hidden, *, is_closed: bool) -> bool | None:
    """Whether a hidden loop has ended by an exception; None if its caller is gone."""
    # Without this frame, which would form a cycle that keeps the program's variables alive.
    stack = [frame for frame, _ in traceback.walk_stack(sys._getframe(1))]
    if not is_closed and any(frame.f_code is loop.code for frame in stack):
        return False  # It has ended itself, as with ``break``.
    caller = next((frame for frame in stack if frame.f_code is loop.caller), None)
    if caller is not None and caller.f_lasti == loop.instruction:
        return False  # The call that began it needs no more, as with ``next`` and ``any``.
    if any(map(_ends_a_handler, stack)):
        return True  # The traceback has kept the iterator until now.
    return None if caller is None else _has_raised(caller, after=loop.instruction)


def _ends_a_handler(frame: FrameType) -> bool:
    """Whether the frame is leaving an ``except`` block, or clearing that block's variable."""
    last_three = frame.f_code.co_code[max(frame.f_lasti - 4, 0) : frame.f_lasti + 1 : 2]
    return dis.opmap["POP_EXCEPT"] in last_three


def _has_raised(frame: FrameType, *, after: int) -> bool:
    """Whether a live exception has passed a later instruction. This searches all objects."""
    entries = (one for one in gc.get_referrers(frame) if isinstance(one, TracebackType))
    return any(entry.tb_lasti > after for entry in entries)


def _is_expression(code: CodeType) -> bool:
    return code.co_name.endswith(("<genexpr>", "comp>"))


def _is_hidden(frame: FrameType) -> bool:
    if _is_expression(frame.f_code):  # Otherwise it calls ``next`` on an iterator of other code.
        return frame.f_code.co_code[frame.f_lasti] == dis.opmap["FOR_ITER"]
    return bool(frame.f_code.co_flags & _GENERATOR)


def _caller_of(loop: FrameType) -> FrameType | None:
    """Return the nearest frame that is neither a generator's nor a comprehension's."""
    for frame, _ in traceback.walk_stack(loop):
        if not (frame.f_code.co_flags & _GENERATOR or _is_expression(frame.f_code)):
            return frame
    return None
