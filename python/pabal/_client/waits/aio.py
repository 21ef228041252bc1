"""Turns a blocking wait into a coroutine. The plugin imports this, so it loads no native code."""

import inspect
import threading
from collections.abc import Callable, Coroutine, Iterator
from contextlib import contextmanager
from functools import partial, wraps
from types import CoroutineType
from typing import Any
lazy import asyncio

lazy from pabal._client.waits.loop import cancellation
lazy from pabal._host.daemon_threads import in_daemon_thread

__all__ = ["awaited", "recorded_coroutines"]


_recordings: list[list[CoroutineType[Any, Any, object]]] = []


def awaited[**P, T](wait: Callable[P, T]) -> Callable[P, Coroutine[Any, Any, T]]:
    """Return a function with the same arguments, whose coroutine waits in another thread."""

    @wraps(wait)
    def begin(*arguments: P.args, **options: P.kwargs) -> Coroutine[Any, Any, T]:
        coroutine = _in_thread(partial(wait, *arguments, **options))
        assert inspect.iscoroutine(coroutine)
        coroutine.__qualname__ = wait.__qualname__.lower().replace(".", ".aio.")
        if _recordings:
            _recordings[-1].append(coroutine)
        return coroutine

    return begin


@contextmanager
def recorded_coroutines() -> Iterator[list[CoroutineType[Any, Any, object]]]:
    """Collect the coroutines of the waits in this block, to find those without an ``await``."""
    _recordings.append([])
    try:
        yield _recordings[-1]
    finally:
        _recordings.pop()


async def _in_thread[T](wait: Callable[[], T]) -> T:
    __tracebackhide__ = True
    cancelled = threading.Event()

    def run() -> T:
        __tracebackhide__ = True
        cancellation.set(cancelled)
        return wait()

    # Not the loop's own pool: a few waits would fill it, and the application needs it too.
    try:
        return await asyncio.wrap_future(in_daemon_thread(run))
    finally:
        cancelled.set()
