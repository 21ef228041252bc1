"""``run`` of the blocking consumer and of the one for asyncio.

Each consumer has a `ConsumerRuns`, so what only a run needs is imported when one begins.
"""

import signal
from collections.abc import Mapping
from functools import partial
from typing import Any
lazy import asyncio

from pabal._base.arguments import INT32, text, topic_name, whole
from pabal._base.duration import Duration, seconds
from pabal._client.consuming.holders import ThreadWorker, Worker
from pabal._client.consuming.poller import Poller
from pabal._client.running.progress import Progress
from pabal._client.running.runs import NewWork, Runs
from pabal._client.running.work import Function, check_run, time_limit
from pabal._client.steps import Steps
lazy from pabal._client.consuming.feed import Feed
lazy from pabal._client.dead_letters import topics
lazy from pabal._client.dead_letters.writer import LetterWriter
lazy from pabal._client.running.failures import Retries
lazy from pabal._client.running.order import Order
lazy from pabal._client.running.plan import Plan, Spans
lazy from pabal._client.running.records import RecordWork


class ConsumerRuns:
    """The runs of one consumer."""

    def __init__(
        self,
        poller: Poller,
        servers: str,
        options: Mapping[str, Any],
        spans: Spans | None,
    ) -> None:
        self.progress = Progress(poller)
        self._poller = poller
        self._servers = servers
        self._options = options
        self._spans = spans
        self._runs = Runs(on_sigterm=poller.stop)

    def plan(
        self,
        function: Function,
        *,
        concurrency: int,
        order: Order,
        batch_size: int | None,
        batch_wait: Duration,
        job_timeout: Duration | None,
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
        wait = seconds(batch_wait, "batch_wait")
        if batch_size is not None:
            batch_size = whole(batch_size, "batch_size", 1, INT32)
        elif wait:
            raise ValueError("batch_wait has no effect without batches: pass batch_size too")
        retries = Retries.of(tries, retry_delay, max_retry_delay)
        letters = None
        if dead_letters is not False:
            letters = LetterWriter(self._servers, self._options, self._letter_topic(dead_letters))
        if self._poller.is_closed:
            raise RuntimeError("the consumer is closed")
        return Plan(
            function=function if self._spans is None else self._spans.traced(function),
            concurrency=concurrency,
            order=order,
            batch_size=batch_size,
            batch_wait=wait,
            job_timeout=time_limit(job_timeout),
            until_empty=until_empty,
            retries=retries,
            letters=letters,
            spans=self._spans,
            options=self._options,
        )

    def run(self, plan: Plan) -> None:
        """Carry a run out."""
        work = self._work(plan, None, ThreadWorker.current())
        self._runs.run(work, plan.function, plan.concurrency)

    async def run_in(self, loop: asyncio.AbstractEventLoop, plan: Plan, caller: Worker) -> None:
        """Carry a run out in the running event loop, which handles Ctrl-C itself."""
        work = self._work(plan, loop, caller)
        await self._runs.run_in_loop(work, plan.function, plan.concurrency, signal.SIGTERM)

    def end(self, limit: float) -> Steps[None]:
        """End a run before the consumer closes. Its functions get ``limit`` seconds."""
        if self._runs.is_caller_within:
            raise RuntimeError("close() would wait for the run that calls it: call stop() instead")
        if self._runs.are_active:
            self._poller.stop()
            yield from self._runs.ending(limit)

    def _letter_topic(self, dead_letters: bool | str) -> str:
        if dead_letters is not True:
            return topic_name(text(dead_letters, "dead_letters"))
        if not self._options["group_id"]:
            raise ValueError('a consumer without a group needs a topic: dead_letters="dlq.orders"')
        return topics.of_group(self._options["group_id"])

    def _work(self, plan: Plan, loop: asyncio.AbstractEventLoop | None, caller: Worker) -> NewWork:
        feed = partial(Feed, self._poller, loop=loop, caller=caller, until_empty=plan.until_empty)
        return partial(RecordWork, feed, plan, self.progress)
