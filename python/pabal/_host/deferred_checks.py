"""Checks that run when a test ends. The plugin imports this, so it loads no native code."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager

__all__ = ["Check", "cancel", "defer", "recorded_checks"]

Check = Callable[[], object]

_recordings: list[dict[Check, None]] = []


def defer(check: Check) -> None:
    """Have the running test call this when it ends. Outside pytest, do nothing."""
    if _recordings:
        _recordings[-1][check] = None


def cancel(check: Check) -> None:
    """Undo `defer`."""
    if _recordings:
        _recordings[-1].pop(check, None)


@contextmanager
def recorded_checks() -> Iterator[dict[Check, None]]:
    """Collect the checks that are deferred in this block, in their order."""
    _recordings.append({})
    try:
        yield _recordings[-1]
    finally:
        _recordings.pop()
