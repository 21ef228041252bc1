"""Tells whether an exception has ended a loop over records, even if the program catches it.

`_core.LoopEnd` sees the exception while Python drops the loop's iterator. That is enough unless the
loop is *hidden*: in a generator, Python shows `GeneratorExit` for any end of the outer loop, and a
comprehension's iterator lives as long as the traceback. An iterator that is dropped at the end of
an ``except`` block has failed too: the block has left the loop, or the traceback has kept it.
"""

from __future__ import annotations

import dis
import gc
import inspect
import sys
from collections.abc import AsyncIterator, Awaitable, Callable, Generator, Iterator
from itertools import chain
from types import CodeType, FrameType, TracebackType
from typing import NamedTuple, Protocol

from pabal._core import LoopEnd, Record

__all__ = ["AsyncLoop", "AsyncSteps", "Loop", "LoopWatch", "is_closed_by_error"]

OnEnd = Callable[[type[BaseException] | None], None]

_GENERATOR = inspect.CO_GENERATOR | inspect.CO_ASYNC_GENERATOR
# The operations that clear the variable of an ``except`` block, and that leave a loop.
_CLEAN_UP = ("LOAD_CONST", "LOAD_COMMON", "STORE", "DELETE", "POP_TOP", "POP_ITER", "SWAP", "ROT")


class Loop(chain[Record]):
    """An iterator that reports its end. The base class makes the steps without Python code."""

    _steps: Generator[Record]
    _on_end: OnEnd
    _end: LoopEnd

    @staticmethod
    def over(steps: Generator[Record], on_end: OnEnd) -> Loop:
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
    _first_step: tuple[CodeType, int] | None = None  # Its instruction, until the loop's end.
    _hidden: _Hidden | None = None
    _is_repeated = False  # Another loop has done the work of a hidden one, whose end is still due.

    @property
    def is_in_doubt(self) -> bool:
        """Whether the loop may have failed unseen, because other code keeps its iterator."""
        if self._first_step is None:
            return False
        code, at = self._first_step
        if code.co_flags & _GENERATOR and self._hidden is not None:
            return True
        *_, step = _instructions_to(code, at)
        return step.opname == "FOR_ITER" and not any(
            frame.f_code is code and at <= frame.f_lasti < step.argval for frame in _callers()
        )

    def note_first_step(self) -> None:
        """Look at the loop. Only the function that makes its step may call this."""
        if loop := sys._getframe(1).f_back:
            self._first_step = loop.f_code, loop.f_lasti
            if _is_hidden(loop) and (caller := _caller_of(loop)):
                self._hidden = _Hidden(loop.f_code, caller.f_code, caller.f_lasti)

    def note_end(self, error: type[BaseException] | None) -> None:
        """Note that Python has dropped the loop's iterator, with this exception or without one."""
        stack = _callers()
        if error not in (None, GeneratorExit):
            self.has_failed = True
        elif any(map(_ends_a_handler, stack)):
            self.has_failed, self._is_repeated = self.has_failed or not self._is_repeated, False
        elif self._hidden is not None:
            has_failed = _has_failed(self._hidden, stack, is_closed=error is not None)
            if has_failed is None:
                return
            self.has_failed |= has_failed
        self._first_step = self._hidden = None

    def note_last_step(self) -> None:
        """Note that a loop has got through a whole list. Only the function of its step may call.

        A ``for`` statement repeats the failed work. Other loops, such as ``sorted``, only look.
        """
        loop = sys._getframe(1).f_back
        if loop and not _is_hidden(loop) and _is_in_for_statement(loop):
            self.has_failed, self._is_repeated = False, self._hidden is not None
        self._first_step = self._hidden = None


def is_closed_by_error(closing: GeneratorExit) -> bool:
    """Whether an exception has ended the code that read from this generator."""
    if not isinstance(closing.__context__, GeneratorExit | None):
        return True
    caller = closing.__traceback__ and _caller_of(closing.__traceback__.tb_frame)
    return caller is not None and any(map(_is_error, gc.get_referrers(caller)))


def _has_failed(loop: _Hidden, stack: list[FrameType], *, is_closed: bool) -> bool | None:
    """Whether a hidden loop has ended by an exception; None if its caller is gone."""
    codes = [frame.f_code for frame in stack]
    if not is_closed and loop.code in codes:
        return False  # It has ended itself, as with ``break``.
    if loop.caller not in codes:
        return None
    *inner, caller = stack[: codes.index(loop.caller) + 1]
    readers = [one for one in inner if _is_generator(one) and one.f_code is not loop.code]
    is_same_call = caller.f_lasti == loop.instruction
    if is_same_call and _is_expression(loop.code) and not readers:
        return False  # As with ``next`` and ``any``, which are too frequent for the search.
    for one in gc.get_referrers(caller, *readers):  # This searches all objects.
        if _is_error(one) and (one.tb_frame is not caller or one.tb_lasti >= loop.instruction):
            return True
        if is_same_call and isinstance(one, FrameType) and one.f_code not in codes:
            return True  # A traceback keeps the frame of a function that ``map`` has called.
    return False


def _is_error(entry: object) -> bool:
    """Whether this is an entry of a traceback, other than that of a generator's ``close``."""
    if not isinstance(entry, TracebackType):
        return False
    return not _operation(entry.tb_frame, entry.tb_lasti).startswith(("YIELD", "RESUME"))


def _ends_a_handler(frame: FrameType) -> bool:
    """Whether the frame has left an ``except`` block, and has only cleaned up since."""
    at = frame.f_lasti
    while _operation(frame, at).startswith(_CLEAN_UP):
        at -= 2
    if _operation(frame, at) != "POP_EXCEPT":
        return False
    targets = dis.findlabels(frame.f_code.co_code)  # type: ignore[arg-type]  # It takes bytes.
    return not any(at < target <= frame.f_lasti for target in targets)


def _is_in_for_statement(frame: FrameType) -> bool:
    """Whether a ``for`` makes a step. A comprehension shares the frame."""
    *earlier, step = (one.opname for one in _instructions_to(frame.f_code, frame.f_lasti))
    return step == "FOR_ITER" and "SWAP" not in earlier[-2:]


def _instructions_to(code: CodeType, at: int) -> Iterator[dis.Instruction]:
    for one in dis.get_instructions(code):
        if one.opname != "EXTENDED_ARG":
            yield one
            if one.offset >= at:
                return


def _operation(frame: FrameType, at: int) -> str:
    return dis.opname[frame.f_code.co_code[at]] if at >= 0 else ""


def _is_generator(frame: FrameType) -> bool:
    return bool(frame.f_code.co_flags & _GENERATOR)


def _is_expression(code: CodeType) -> bool:
    return code.co_name.endswith(("<genexpr>", "comp>"))


def _is_hidden(frame: FrameType) -> bool:
    if _is_expression(frame.f_code):  # Otherwise it calls ``next`` on an iterator of other code.
        return _operation(frame, frame.f_lasti) == "FOR_ITER"
    return _is_generator(frame)


def _caller_of(loop: FrameType) -> FrameType | None:
    """Return the nearest frame that is neither a generator's nor a comprehension's."""
    plain = (one for one in _stack(loop) if not (_is_generator(one) or _is_expression(one.f_code)))
    return next(plain, None)


def _callers() -> list[FrameType]:
    """Return the frames above the caller's, whose own would form a cycle that keeps them alive."""
    return list(_stack(sys._getframe(1).f_back))


def _stack(frame: FrameType | None) -> Iterator[FrameType]:
    while frame is not None:
        yield frame
        frame = frame.f_back
