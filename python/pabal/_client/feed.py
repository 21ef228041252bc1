"""A consumer as the source of `run`, which says itself which records are finished."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from functools import partial
from typing import TYPE_CHECKING, TypeVar

from pabal import errors
from pabal._base.arguments import LOG_END
from pabal._base.real_time import monotonic
from pabal._client.holders import Holder, ThreadWorker
from pabal._client.offset_lookups import list_offsets
from pabal._client.poller import Partition, Poller
from pabal._client.steps import Steps, run_steps
from pabal._core import Record

if TYPE_CHECKING:
    import asyncio

__all__ = ["Feed"]

T = TypeVar("T")


class Feed:
    """Takes records for one thread. No commit passes them before `finish`.

    ``before_release`` gets ``"revoked"`` or ``"lost"`` and the partitions, before their last commit
    and the user's listener. With a ``loop``, the listeners run as they do in `pabal.aio`.
    """

    def __init__(
        self,
        poller: Poller,
        before_release: Callable[[str, list[Partition]], None],
        loop: asyncio.AbstractEventLoop | None = None,
    ) -> None:
        self._poller = poller
        self._core = poller.core
        self._loop = loop
        self._holder = Holder()
        self._is_woken = False
        self._had_partitions_at = monotonic()
        self.deserialized = self._core.deserialized
        self.hold = poller.hold
        self.report = self._core.outages.report
        poller.check_may_take("run")
        poller.end_read()
        poller.holders.ask_for_more(self._holder, ThreadWorker.current())
        poller.before_release = before_release

    @property
    def is_stopped(self) -> bool:
        """Whether the consumer was stopped or closed."""
        return self._poller.is_stopped

    def take(self, timeout: float, most: int) -> list[Record]:
        """Poll for records that are not deserialized. With ``most=0``, only stay in the group."""

        def is_over() -> bool:
            return self._is_woken or (most > 0 and self.is_stopped)

        take = partial(self._core.poll, most, self._holder.number, False)
        records = self._run(self._poller.await_records(take, timeout, is_over))
        self._is_woken = False
        return records

    def wake(self) -> None:
        """End the current or the next wait of `take`. Any thread may call this."""
        self._is_woken = True
        self._core.wake()

    def finish(self, unfinished: Mapping[Partition, int]) -> None:
        """Finish all records that were taken, except those from these offsets on."""
        self._core.finish(self._holder.number, dict(unfinished))

    def take_back(self, partitions: Collection[Partition] | None = None) -> None:
        """Go back to the unfinished records, in these partitions or in all."""
        if partitions is None:
            self._core.take_back(self._holder.number)
            return
        for topic, index, offset, _, _ in self._core.finished():
            if (topic, index) in partitions:
                self._core.rewind((topic, index), offset)

    def is_caught_up(self) -> bool:
        """Whether there are partitions, and those that the user has not paused are all taken."""
        lags, paused = self._poller.lags(), set(self._core.paused()) - self._poller.held
        if lags:
            self._had_partitions_at = monotonic()
        elif monotonic() > self._had_partitions_at + self._poller.call_seconds:
            self._had_partitions_at = monotonic()
            self.report(
                "run(until_empty=True) waits, because the consumer has no partitions: check its "
                "topics, and whether other members of its group have all their partitions"
            )
        has_partitions = bool(lags) and self._core.rebalance() is None
        read = list(lags.keys() - paused)
        if not has_partitions or any(lags[partition] != 0 for partition in read):
            return False
        try:  # A lag is only as recent as the last fetch.
            ends = self._run(list_offsets(self._core, read, LOG_END, self._poller.call_seconds))
        except (errors.RetriableError, errors.BrokerNotAvailableError):
            return False
        positions = {partition: state[0] for partition, state in self._core.states().items()}
        return all(positions.get(partition, -1) >= end for partition, end in ends.items())

    def commit_finished(self, limit: float) -> None:
        """Commit the finished records, and wait for the coordinator."""
        self._run(self._poller.commits.commit_finished(limit))

    def close(self) -> None:
        """Leave the unfinished records to the consumer's other calls."""
        self._poller.before_release = None
        self.take_back()
        if not self._poller.is_closed:
            self.hold(set())

    def _run(self, steps: Steps[T]) -> T:
        if self._loop is None:
            return run_steps(self._core, steps)
        return run_steps(self._core, steps, partial(_listen_in, self._loop))


def _listen_in(loop: asyncio.AbstractEventLoop, listener: Callable[[], object]) -> None:
    import asyncio

    from pabal._client.loop_driver import call_listener

    asyncio.run_coroutine_threadsafe(call_listener(listener), loop).result()
