"""The queue for asyncio, `pabal.aio.Queue`."""

import functools
import threading
from collections.abc import AsyncIterator, Awaitable, Callable
from types import TracebackType
from typing import Self, Unpack

from pabal._base.arguments import GroupName, TopicName, either
from pabal._base.duration import Duration, seconds
from pabal._base.local_clusters import Address
from pabal._client.async_client import AsyncClient
from pabal._client.loop_driver import in_thread
from pabal._client.running.work import check_run
from pabal._host import ending
from pabal._queues import client as queue_client
from pabal._queues import queue as blocking_queue
from pabal._queues.job import Job
from pabal._queues.work import Poll, check_awaited, run_in_tasks
lazy from pabal._client.settings import QueueArguments

# How long one poll of an iteration waits. It returns earlier when records arrive.
_POLL_SECONDS = 1.0


class Queue(AsyncClient[queue_client.QueueClient]):
    """`pabal.Queue` for asyncio. Its jobs are the same: their decisions never wait.

    Create it in a coroutine, as it belongs to the running event loop. It sets the group up at the
    start of ``async with``, or in the first call. Your own deserializers run in other threads.

    Examples
    --------
    >>> import asyncio
    >>> async def send(job):
    ...     await asyncio.sleep(0)
    ...     print(job.value)
    >>> async def main(servers):
    ...     async with Queue(servers, "mails", group="senders") as queue:
    ...         await queue.run(send, concurrency=100, until_empty=True)
    >>> _ = producer.send("mails", b"to ann").result()
    >>> asyncio.run(main(cluster.bootstrap_servers))
    b'to ann'
    """

    def __init__(
        self,
        bootstrap_servers: Address,
        *topics: TopicName,
        group: GroupName,
        **config: Unpack[QueueArguments],
    ) -> None:
        super().__init__(
            lambda: queue_client.QueueClient(bootstrap_servers, topics, group=group, **config)
        )

    async def __aiter__(self) -> AsyncIterator[Job]:
        await self._begin()
        while not self._blocking.is_stopped:
            for job in await self._polled(
                functools.partial(self._blocking.poll_one, _POLL_SECONDS)
            ):
                yield job
                self._blocking.jobs.take_back(job, blocking_queue.UNDECIDED)

    async def poll(
        self, timeout: Duration = _POLL_SECONDS, max_records: int = 10, *, limit: int | None = None
    ) -> list[Job]:
        """Return the next jobs, or an empty list if none arrive in time."""
        await self._begin()
        most = either(10, limit=limit, max_records=max_records)
        return await self._polled(functools.partial(self._blocking.poll, timeout, most))

    async def run(
        self,
        function: Callable[[Job], Awaitable[object]],
        *,
        concurrency: int = 1,
        until_empty: bool = False,
    ) -> None:
        """Await ``function(job)`` within ``with job:`` for each job. Jobs take turns in tasks.

        See `pabal.Queue.run`. A job that exceeds ``job_timeout`` is cancelled. Cancelling this call
        cancels and releases the running jobs, which costs each a try, while `stop` lets them
        finish. Signals are left to the program:
        ``loop.add_signal_handler(signal.SIGTERM, queue.stop)``.
        """
        check_run(function, concurrency, until_empty)
        check_awaited(function)
        await self._begin()
        await run_in_tasks(self._blocking, function, concurrency, until_empty)

    @property
    def is_stopped(self) -> bool:
        """Whether the queue was stopped or closed, after which `poll` returns nothing, at once."""
        return self._blocking.is_stopped

    def stop(self) -> None:
        """Stop taking jobs permanently, which ends loops and `run`."""
        self._blocking.is_stopped = True

    async def flush(self, timeout: Duration | None = None) -> bool:
        """Wait for the answers to all decisions, and return whether they all took effect."""
        await in_thread(functools.partial(self._blocking.await_answers, timeout))
        return self._blocking.were_all_confirmed()

    def metrics(self) -> dict[str, float]:
        """Return how this worker's tries have ended; see `pabal.Queue.metrics`."""
        return self._blocking.metrics()

    async def redrive(self, *, all_groups: bool = False) -> int:
        """Send the group's dead letters back to their topics, each once, and return how many."""
        await self._begin()
        return await in_thread(lambda: self._blocking.redrive(all_groups=all_groups))

    async def close(self, timeout: Duration = queue_client.LONGEST_END) -> None:
        """Send the remaining decisions, release undecided jobs, and leave the group."""
        close = functools.partial(self._blocking.close, limit := seconds(timeout, "timeout"))
        self.stop()  # Ends a poll of another task, which occupies the thread.
        if self._is_closed:
            return
        if not self._loop.is_closed():
            self._check_loop()
        await self._calls.close(close, "closing the queue", limit)
        self._is_closed = True

    async def __aenter__(self) -> Self:
        try:
            await self._begin()
        except BaseException:
            await self.close()
            raise
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        if kind is None:
            await self.close()
            return
        with ending.noted_in(error, "closing the queue"):
            await self.close(ending.limit_after(error))

    def __repr__(self) -> str:
        return self._blocking.describe(self._name())

    async def _begin(self) -> None:
        self._blocking.check_open()
        self._check_loop()
        if self._blocking.group_settings is None:
            await self._call(self._blocking.start)

    async def _polled(self, poll: Poll) -> list[Job]:
        is_over = threading.Event()
        call = functools.partial(poll, lambda: not is_over.is_set())
        try:
            return await self._calls.call(call, undo=self._blocking.hand_back)
        finally:
            is_over.set()
