"""Calls of a connector's methods, which may be coroutines or not."""

from __future__ import annotations

import contextlib
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Generator, Iterable
from typing import Self, TypeVar
lazy import asyncio

T = TypeVar("T")

_SLICE_SECONDS = 0.1


class Caller:
    """Completes calls in one event loop, which is made when the first coroutine needs it.

    Examples
    --------
    >>> async def answer():
    ...     return 42
    >>> with Caller() as call:
    ...     call(answer()), call(42)
    (42, 42)
    """

    def __init__(self) -> None:
        self._loop: asyncio.AbstractEventLoop | None = None

    def __call__(self, result: Awaitable[T] | T) -> T:
        if isinstance(result, Awaitable):
            return self._event_loop().run_until_complete(result)
        return result

    def iterate(
        self, items: Iterable[T] | AsyncIterator[T], should_run: Callable[[], bool]
    ) -> Generator[T, None, None]:
        """Yield the items of a generator. An asynchronous one is cancelled unless it should run."""
        if not isinstance(items, AsyncIterator):
            yield from items
            return
        loop = self._event_loop()
        try:
            while True:
                step = asyncio.ensure_future(anext(items), loop=loop)
                while not step.done():
                    loop.run_until_complete(asyncio.wait([step], timeout=_SLICE_SECONDS))
                    if not should_run() and step.cancel():
                        with contextlib.suppress(asyncio.CancelledError):
                            loop.run_until_complete(step)
                        return
                yield step.result()
        except StopAsyncIteration:
            return
        finally:
            if isinstance(items, AsyncGenerator):
                loop.run_until_complete(items.aclose())

    def _event_loop(self) -> asyncio.AbstractEventLoop:
        if self._loop is None:
            self._loop = asyncio.new_event_loop()
        return self._loop

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        if self._loop is None:
            return
        with contextlib.closing(self._loop):
            if left := [task for task in asyncio.all_tasks(self._loop) if task.cancel()]:
                self._loop.run_until_complete(asyncio.wait(left))
            self._loop.run_until_complete(self._loop.shutdown_asyncgens())
