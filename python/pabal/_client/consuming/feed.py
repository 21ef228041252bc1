"""Feeds a consumer's records to `run`, which reports itself when each record is finished."""

from collections.abc import Callable, Collection
from functools import partial
from typing import NamedTuple
lazy import asyncio

from pabal import _core, errors
from pabal._base.arguments import LOG_END
from pabal._base.real_time import is_readable_by, monotonic
from pabal._client.consuming.finished_ahead import FinishedRanges
from pabal._client.consuming.holders import Holder, Worker
from pabal._client.consuming.offset_lookups import list_offsets
from pabal._client.consuming.poller import Partition, Poller, Taker
from pabal._client.consuming.read_ends import ReadEnds, read_ends
from pabal._client.consuming.read_positions import finished, handed_out, states
from pabal._client.steps import Steps, call_plain, run_steps
from pabal._core import Record
from pabal._host import ending, greenlets
lazy from pabal._client.loop_driver import call_listener

__all__ = ["Chunk", "Feed", "Taker"]


# How long a run that stops at the end waits before it checks that its topics exist, and again.
_TOPIC_CHECK_SECONDS = 3.0


class Chunk(NamedTuple):
    """Records of one partition, in order, and their average size."""

    partition: Partition
    topic_id: str
    records: list[Record]
    record_bytes: int
    listed_end: int = 0  # Below this offset, finished records may have been left out.


class Feed:
    """Takes records for one thread. Commits stay below each record until `finish` is called.

    ``caller`` is the thread or task that has called `run`, and so has finished its earlier records.
    With a ``loop``, the listeners run as they do in `pabal.aio`.
    """

    def __init__(
        self,
        poller: Poller,
        taker: Taker,
        loop: asyncio.AbstractEventLoop | None,
        *,
        caller: Worker,
        until_empty: bool,
    ) -> None:
        self.client = self._poller = poller
        self._core = poller.core
        self._ahead = poller.commits.ahead
        self._listen = call_plain if loop is None else partial(_listen_in, loop)
        self._wait = _wait_as_greenlet if greenlets.are_threads() else _core.Consumer.wait
        self._holder = Holder()
        self._is_woken = False
        self._first_ends: ReadEnds | None = None
        self._had_partitions_at = self._had_topics_at = self._topics_checked_at = monotonic()
        self.deserialized = self._core.deserialized
        self.report = self._core.outages.report
        poller.check_may_take("run")
        poller.end_read()
        poller.holders.ask_for_more(self._holder, caller)
        poller.taker, self._ahead.of_run = taker, taker.finished
        poller.start.is_bounded = until_empty

    def take(self, timeout: float, most: int) -> list[Chunk]:
        """Poll for records that are not deserialized. With ``most=0``, only stay in the group."""

        def is_over() -> bool:
            return self._is_woken or (most > 0 and self._poller.is_stopped)

        if self.must_release():  # A poll that gets records does not check for a rebalance.
            self._run(self._poller.rebalance())
        take = partial(self._core.take_chunks, most, self._holder.number)
        taken = self._run(self._poller.await_records(take, timeout, is_over))
        self._is_woken = False
        ahead = self._ahead
        return [
            Chunk(
                partition, topic_id, unfinished, size // len(records), ahead.listed_end(partition)
            )
            for partition, topic_id, records, size in taken
            if (unfinished := ahead.unfinished(partition, topic_id, records))
        ]

    def hold(self, partitions: set[Partition]) -> None:
        """Pause exactly these partitions, besides those that the user has paused."""
        if partitions != self._poller.held:
            new = partitions.difference(self._core.paused())
            self._core.pause(list(self._poller.held - partitions), False, skips_lost=True)
            self._core.pause(list(new), True, skips_lost=True)
            self._poller.held = (self._poller.held & partitions) | new

    def must_release(self) -> bool:
        """Whether the group is taking partitions away."""
        rebalance = self._core.rebalance()
        return rebalance is not None and rebalance[0] != "assigned"

    def wake(self) -> None:
        """End the current or the next wait of `take`. Any thread may call this."""
        self._is_woken = True
        self._core.wake()

    def finish(self, unfinished: dict[tuple[Partition, int], int]) -> None:
        """Mark all taken records as finished, up to the first unfinished one of each partition.

        ``unfinished`` maps a partition and the offset of that record to its leader epoch.
        """
        self._poller.commits.unfinished_epochs = unfinished
        self._core.finish(self._holder.number, dict(unfinished.keys()))

    def take_back(
        self, partitions: Collection[Partition]
    ) -> dict[Partition, FinishedRanges | None]:
        """Rewind the partitions to their first unfinished records.

        Returns the ranges after these records that are finished already, as a commit lists them in
        its metadata.
        """
        listed = {}
        for row in finished(self._core):
            partition, offset = row.partition, row.offset
            if partition in partitions:
                self._ahead.keep(partition)
                epoch = self._poller.commits.unfinished_epochs.get((partition, offset), -1)
                self._core.rewind(partition, offset, epoch)
                metadata = self._ahead.metadata(partition, offset)
                listed[partition] = FinishedRanges.parse(offset, metadata)
        return listed

    def at_end(self) -> set[Partition]:
        """Return the partitions that are paused, or have no more records as of their last fetch."""
        lags = self._lags()
        return {partition for partition in lags if lags[partition] == 0}.union(self._core.paused())

    def is_caught_up(self) -> bool:
        """Whether there are partitions, and those that the user has not paused are all taken."""
        if self._poller.start.unplaced or self._core.needs_poll(0):
            self._had_partitions_at = monotonic()
            return False
        lags, paused = self._lags(), set(self._core.paused()) - self._poller.held
        unfetched = {topic for topic, index in lags.keys() - paused if lags[topic, index] is None}
        if unfetched or not lags:
            self._check_topics(unfetched or self._poller.subscription.named_topics())
        else:
            self._had_topics_at = monotonic()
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
            ends = self._ends(read)
        except errors.RetriableError, errors.BrokerNotAvailableError:
            return False
        positions = {row.partition: row.offset for row in handed_out(self._core)}
        if any(positions.get(partition, -1) < end for partition, end in ends.items()):
            return False
        if self._first_ends:
            self._first_ends.check_complete({one: positions.get(one, -1) for one in read})
        if missing := self._run(self._poller.subscription.missing_topic()):
            self.report(f"run(until_empty=True) has left out a topic: {missing}")
        return True

    def _ends(self, partitions: list[Partition]) -> dict[Partition, int]:
        """Wait for markers only once, or a run would never end beside a busy transaction."""
        limit = self._poller.call_seconds
        if self._first_ends:
            return self._run(list_offsets(self._core, partitions, LOG_END, limit))
        self._first_ends = self._run(read_ends(self._poller, partitions, limit))
        return self._first_ends.offsets

    def _lags(self) -> dict[Partition, int | None]:
        committed = self._poller.reads_committed
        return {partition: state.lag(committed) for partition, state in states(self._core).items()}

    def _check_topics(self, awaited: set[str]) -> None:
        """Wait for missing topics only as long as any call would, since they may be misspelled."""
        if monotonic() < self._topics_checked_at + _TOPIC_CHECK_SECONDS:
            return
        absence = self._run(self._poller.subscription.absence(awaited))
        self._topics_checked_at, limit = monotonic(), self._poller.call_seconds
        if absence is None:
            self._had_topics_at = monotonic()
        elif monotonic() < self._had_topics_at + limit:
            self.report(f"run(until_empty=True) waits for up to {limit:g} s: {absence}")
        else:
            raise errors.UnknownTopicOrPartitionError(
                f"run(until_empty=True) has waited for {limit:g} s: {absence}"
            )

    def commit_finished(self, limit: float) -> None:
        """Commit the finished records, and wait for the coordinator."""
        self._run(self._poller.commits.commit_finished(limit))

    def close(self, *, has_failed: bool) -> None:
        """Leave the unfinished records to the consumer's other calls."""
        self._poller.taker = self._ahead.of_run = None
        self._poller.start.is_bounded = False
        self._poller.commits.reset_revisions()  # The run has changed the commits' metadata.
        self._poller.commits.unfinished_epochs = {}
        self._core.take_back(self._holder.number)
        if has_failed:
            self._leave_unless_used()
        if not self._poller.is_closed:
            self.hold(set())

    def _leave_unless_used(self) -> None:
        """Make the consumer leave its group, unless the program polls or seeks again soon.

        Other members can then take over the partitions after a failed run.
        """
        if self._poller.subscription.joins_group:
            self._poller.of_failed_run = set(self._core.assignment())
        self._core.expect_poll(ending.LONGEST)

    def _run[T](self, steps: Steps[T]) -> T:
        return run_steps(self._core, steps, self._listen, self._wait)


def _wait_as_greenlet(core: _core.Consumer, seen: int, seconds: float, /) -> None:
    descriptor = core.descriptor()
    core.set_alarm(seen)
    is_readable_by(monotonic() + seconds, descriptor)
    core.clear_descriptor()


def _listen_in(loop: asyncio.AbstractEventLoop, listener: Callable[[], object]) -> None:
    asyncio.run_coroutine_threadsafe(call_listener(listener), loop).result()
