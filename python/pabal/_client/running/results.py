"""What a function has returned. Its call has succeeded only when that work is done too."""

import sys
from collections.abc import AsyncGenerator, Coroutine, Generator
from functools import lru_cache
from itertools import compress
from typing import Any

from pabal._client.running.work import NotRunError
from pabal._core import DeliveryFuture
lazy from pabal._client.loop_driver import in_thread

_LAZY = (Generator, AsyncGenerator, map, filter)


def wait_for_result(result: object) -> None:
    """Wait for the futures that a plain function has returned, and raise their errors."""
    for future in _futures(result):
        if hasattr(future, "get_loop") and not future.done():
            raise NotRunError("function returned a future of asyncio: await it in an async def")
        future.result()


async def await_result(result: object) -> None:
    """Do the same for a coroutine function."""
    for future in _futures(result):
        await (future if hasattr(future, "get_loop") else in_thread(future.result))


def _futures(result: object) -> list[Any]:
    """Return the futures in a result, or in a list of results. Refuse work that has not begun."""
    kind: type = type(result)
    if isinstance(result, (list, tuple, set)):
        undone: list[Any] = list(compress(result, map(_is_work, map(type, result))))
    elif _is_work(kind):
        undone = [result]
    else:
        return []
    if coroutines := [part for part in undone if isinstance(part, Coroutine)]:
        for coroutine in coroutines:
            coroutine.close()
        raise NotRunError(
            "function returned a coroutine, which did not run: await it in an async def"
        )
    if isinstance(result, _LAZY):
        name = kind.__name__ if isinstance(result, map | filter) else "generator"
        raise NotRunError(
            f"function returned a {name}, which did not run: iterate over it in the function"
        )
    return [part for part in undone if hasattr(part, "result")]


@lru_cache(maxsize=256)
def _is_work(kind: type) -> bool:
    sender = sys.modules.get("pabal._client.producing.loop_sender")
    if kind in (DeliveryFuture, getattr(sender, "AwaitedDelivery", None)):
        return False  # The run follows its sends without holding the key up.
    is_future = hasattr(kind, "add_done_callback") and hasattr(kind, "result")
    return is_future or issubclass(kind, (Coroutine, *_LAZY))
