"""The worker for asyncio, which users import as `pabal.aio.Worker`."""

import asyncio
import functools
from collections.abc import Callable, Coroutine
from concurrent.futures import Future
from typing import Any, Concatenate, Self

from pabal._base.arguments import Connected
from pabal._base.display import without_examples
from pabal._base.local_clusters import Address
from pabal._client.loop_driver import in_thread
from pabal._host.daemon_threads import in_daemon_thread
from pabal.connect import _worker as blocking_worker

_CHECK_SECONDS = 0.05


def _in_thread[**P, T](
    method: Callable[Concatenate[Any, P], T],
) -> Callable[Concatenate[Any, P], Coroutine[Any, Any, T]]:
    """Return a method as a coroutine. Any thread will do: a worker serves several at a time."""

    @functools.wraps(method)
    async def call(self: Worker, /, *arguments: P.args, **options: P.kwargs) -> T:
        worker = await self._started()
        return await in_thread(functools.partial(method, worker, *arguments, **options))

    call.__doc__ = without_examples(method)
    return call


def _close_if_started(starting: Future[blocking_worker.Worker]) -> None:
    if starting.exception() is None:
        starting.result().close()


class Worker(Connected):
    """`pabal.connect.Worker` for asyncio: its methods are coroutines with the same arguments.

    Connectors still run in threads and event loops of their own, not in the program's loop.

    Examples
    --------
    >>> async def main(servers):
    ...     async with Worker(servers) as worker:
    ...         return await worker.statuses()
    >>> asyncio.run(main(cluster.bootstrap_servers))
    {}
    """

    def __init__(self, bootstrap_servers: Address = "localhost:9092", **options: Any) -> None:
        start = functools.partial(blocking_worker.Worker, bootstrap_servers, **options)
        self._starting = in_daemon_thread(start)

    async def _started(self) -> blocking_worker.Worker:
        return await asyncio.wrap_future(self._starting)

    async def run(self) -> None:
        """Wait until this is cancelled or the worker is closed. Signals are left to the program."""
        worker = await self._started()
        while worker._has_work():
            await asyncio.sleep(_CHECK_SECONDS)

    async def __aenter__(self) -> Self:
        try:
            await self._started()
        except asyncio.CancelledError:
            self._starting.add_done_callback(_close_if_started)
            raise
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    create = _in_thread(blocking_worker.Worker.create)
    check = _in_thread(blocking_worker.Worker.check)
    serve = _in_thread(blocking_worker.Worker.serve)
    serve_metrics = _in_thread(blocking_worker.Worker.serve_metrics)
    statuses = _in_thread(blocking_worker.Worker.statuses)
    status = _in_thread(blocking_worker.Worker.status)
    config = _in_thread(blocking_worker.Worker.config)
    metrics = _in_thread(blocking_worker.Worker.metrics)
    pause = _in_thread(blocking_worker.Worker.pause)
    stop = _in_thread(blocking_worker.Worker.stop)
    resume = _in_thread(blocking_worker.Worker.resume)
    restart = _in_thread(blocking_worker.Worker.restart)
    delete = _in_thread(blocking_worker.Worker.delete)
    reset_topics = _in_thread(blocking_worker.Worker.reset_topics)
    offsets = _in_thread(blocking_worker.Worker.offsets)
    set_offsets = _in_thread(blocking_worker.Worker.set_offsets)
    reset_offsets = _in_thread(blocking_worker.Worker.reset_offsets)
    wait_until_caught_up = _in_thread(blocking_worker.Worker.wait_until_caught_up)
    snapshot = _in_thread(blocking_worker.Worker.snapshot)
    verify = _in_thread(blocking_worker.Worker.verify)
    close = _in_thread(blocking_worker.Worker.close)
