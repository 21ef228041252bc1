"""Tells whether the work on a loop's record has failed, even if the program catches the exception.

The work has failed if an exception has reached the function that loops, and the loop has not gone
on. A generator that passes the records on counts as part of its caller's loop. `sys.monitoring`
reports the exceptions of just these functions to `_core.LoopWatch`, which applies the rule.
"""

import sys
import threading
import traceback
from functools import Placeholder, partial
from itertools import islice
from sys import monitoring
from types import CodeType
from typing import Any

from pabal import _core

__all__ = ["excuse_running_loops", "start_monitoring"]

_TOOL_NAME = "pabal"
_TOOL_IDS = 4, 3  # Python reserves the others for debuggers, coverage, profilers and optimizers.
_CALLBACKS = {
    monitoring.events.RAISE: _core.monitor_raise,
    monitoring.events.RERAISE: _core.monitor_raise,
    monitoring.events.PY_THROW: _core.monitor_throw,
}
_starting = threading.Lock()


def start_monitoring() -> None:
    """Become a tool of `sys.monitoring`, for the rest of the process."""
    if _TOOL_NAME in map(monitoring.get_tool, _TOOL_IDS):
        return
    with _starting:
        users = {tool: monitoring.get_tool(tool) for tool in _TOOL_IDS}
        tool = next((tool for tool, user in users.items() if user in {None, _TOOL_NAME}), None)
        if tool is None:
            raise RuntimeError(
                "automatic commits need the tool id 3 or 4 of sys.monitoring, to notice exceptions "
                f"in loops, but {users[3]} and {users[4]} have them: turn one of these off, or "
                "pass enable_auto_commit=False"
            )
        for event, callback in _CALLBACKS.items():
            monitoring.register_callback(tool, event, callback)
        arguments: tuple[Any, ...] = tool, Placeholder, sum(_CALLBACKS)
        _core.monitor_loops_with(partial(monitoring.set_local_events, *arguments))
        if users[tool] is None:
            monitoring.use_tool_id(tool, _TOOL_NAME)


def excuse_running_loops(watch: _core.LoopWatch) -> None:
    """Clear the failures of the loops that the caller is within, since these have gone on.

    A variable may keep an iterator after its loop, so it is not enough that the iterator exists.
    """
    if not watch.has_failed:
        return
    stack = traceback.walk_stack(sys._getframe(1))
    running = {(id(frame), frame.f_code): frame.f_lasti for frame, _ in stack}
    for frame, code, step, origin in watch.failed_steps():
        if (now := running.get((frame, code))) is None:
            continue
        # An iterator that the ``for`` statement has made itself ends with that statement.
        ends_with_loop = origin >= 0 and _is_on_lines_of(code, step, origin)
        if ends_with_loop or _is_in_body(code, step, now):
            watch.excuse(frame, step)


def _is_in_body(code: CodeType, step: int, instruction: int) -> bool:
    """Whether an instruction is known to be in the body of the loop that makes this step.

    Python moves ``except`` blocks behind the end of a ``for``, so these are not known to be.
    """
    if instruction <= step:
        return False
    ends = (end for branch, _, end in code.co_branches() if branch == step)
    # The step of an ``async for`` has the lines of the whole statement.
    return instruction < next(ends, 0) or _is_on_lines_of(code, step, instruction)


def _is_on_lines_of(code: CodeType, step: int, instruction: int) -> bool:
    first, last, *_ = next(islice(code.co_positions(), step // 2, None))
    line, *_ = next(islice(code.co_positions(), instruction // 2, None))
    return first is not None and last is not None and line in range(first, last + 1)
