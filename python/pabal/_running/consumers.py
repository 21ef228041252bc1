"""``run`` of the blocking consumer and of the one for asyncio."""

from __future__ import annotations

import signal
from collections.abc import Callable, Mapping
from functools import partial
from typing import TYPE_CHECKING, Any

from pabal._base.duration import Duration
from pabal._client.feed import Feed
from pabal._client.poller import Poller
from pabal._client.steps import Steps
from pabal._running.failures import LetterWriter, Retries
from pabal._running.order import Order
from pabal._running.records import Plan, RecordWork
from pabal._running.runs import NewWork, Runs
from pabal._running.work import Function, check_run

if TYPE_CHECKING:
    import asyncio


class ConsumerRuns:
    """The runs of one consumer. ``wrap`` is applied to each function."""

    def __init__(
        self,
        poller: Poller,
        servers: str,
        options: Mapping[str, Any],
        wrap: Callable[[Function], Function] | None,
    ) -> None:
        self._poller = poller
        self._servers = servers
        self._options = options
        self._wrap = wrap
        self._runs = Runs(on_sigterm=poller.stop)

    def plan(
        self,
        function: Function,
        *,
        concurrency: int,
        order: Order,
        tries: int,
        retry_delay: Duration | None,
        max_retry_delay: Duration | None,
        dead_letters: bool | str,
        until_empty: bool,
    ) -> Plan:
        """Check the arguments of `pabal.Consumer.run`."""
        check_run(function, concurrency, until_empty)
        if order not in ("key", "partition", None):
            raise ValueError(f'order must be "key", "partition" or None, not {order!r}')
        retries = Retries.of(tries, retry_delay, max_retry_delay)
        letters = None
        if dead_letters is not False:
            letters = LetterWriter(self._servers, self._options, dead_letters)
        if self._poller.is_closed:
            raise RuntimeError("the consumer is closed")
        call = function if self._wrap is None else self._wrap(function)
        return Plan(call, concurrency, order, until_empty, retries, letters, self._options)

    def run(self, plan: Plan) -> None:
        """Carry a run out."""
        self._runs.run(self._work(plan, None), plan.function, plan.concurrency)

    async def run_in(self, loop: asyncio.AbstractEventLoop, plan: Plan) -> None:
        """Do the same in the running event loop, which handles Ctrl-C itself."""
        work = self._work(plan, loop)
        await self._runs.run_in_loop(work, plan.function, plan.concurrency, signal.SIGTERM)

    def end(self, limit: float) -> Steps[None]:
        """End a run before the consumer closes. Its functions get ``limit`` seconds."""
        if self._runs.is_caller_within:
            raise RuntimeError("close() would wait for the run that calls it: call stop() instead")
        if self._runs.are_active:
            self._poller.stop()
            yield from self._runs.ending(limit)

    def _work(self, plan: Plan, loop: asyncio.AbstractEventLoop | None) -> NewWork:
        return partial(RecordWork, partial(Feed, self._poller, loop=loop), plan)
