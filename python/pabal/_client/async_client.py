"""What the clients for asyncio have in common. Each stands beside its blocking form."""

from __future__ import annotations

import asyncio
import functools
import math
from abc import abstractmethod
from collections.abc import Callable
from types import TracebackType
from typing import Any, Concatenate, Generic, ParamSpec, Self, TypeVar

from pabal._base.arguments import Connected
from pabal._base.display import without_examples
from pabal._base.guesses import guiding
from pabal._client.running.loop_calls import LoopCalls

P = ParamSpec("P")
T = TypeVar("T")
Blocking = TypeVar("Blocking")


@guiding()
class AsyncClient(Connected, Generic[Blocking]):
    """A client for asyncio: it wraps a blocking client, and belongs to one event loop."""

    def __init__(self, connect: Callable[[], Blocking]) -> None:
        try:
            self._loop = asyncio.get_running_loop()
        except RuntimeError:
            raise RuntimeError(
                f"no event loop is running: create a {self._name()} inside a coroutine"
            ) from None
        self._calls = LoopCalls()  # For blocking calls that have to keep their order.
        self._blocking = connect()
        self._is_closed = False

    @classmethod
    def _name(cls) -> str:
        return f"pabal.aio.{cls.__name__}"

    def _check_loop(self) -> None:
        if asyncio.get_running_loop() is self._loop:
            return
        state = "is closed" if self._loop.is_closed() else "is not the running one"
        raise RuntimeError(
            f"a {self._name()} belongs to the event loop that it was created in, which {state}: "
            "create one in each loop, such as in each asyncio.run()"
        )

    async def _call(self, function: Callable[..., T], *arguments: Any, **options: Any) -> T:
        call = functools.partial(function, *arguments, **options)
        if self._is_closed:
            return call()
        self._check_loop()
        return await self._calls.call(call)

    async def _finish(self, action: str, call: Callable[[], T], patience: float = math.inf) -> T:
        """Like `_call`, but a cancellation waits for the call. It also works in a later loop."""
        if self._is_closed:
            return call()
        if not self._loop.is_closed():
            self._check_loop()
        return await self._calls.finish(call, action, patience)

    @abstractmethod
    async def close(self) -> None:
        """Close the client. Closing it again has no effect."""

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        await self.close()


def direct(method: Callable[Concatenate[Any, P], T]) -> Callable[Concatenate[Any, P], T]:
    """A method of a blocking client that never waits, as it is."""

    @functools.wraps(method)
    def call(self: AsyncClient[Any], /, *arguments: P.args, **options: P.kwargs) -> T:
        return method(self._blocking, *arguments, **options)

    call.__doc__ = without_examples(method)
    return call
