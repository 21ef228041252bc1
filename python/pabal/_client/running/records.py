"""A consumer within a run: it takes records, says what is finished, and hands partitions over."""

import logging
import math
from collections.abc import Callable, Collection
from contextlib import ExitStack
from dataclasses import dataclass, field

from pabal import errors
from pabal._base.plurals import counted
from pabal._base.real_time import is_true_by, monotonic, time_until
from pabal._client.consuming.feed import Feed, Taker
from pabal._client.consuming.finished_ahead import POLL_RECORDS, FinishedRanges
from pabal._client.consuming.offset_lookups import Partition
from pabal._client.running.calls import Calls
from pabal._client.running.order import OrderedSchedule
from pabal._client.running.plan import Plan
from pabal._client.running.progress import Progress
from pabal._client.running.window import Window
from pabal._client.running.work import SLICE_SECONDS, Control
from pabal._host import ending

# How far a partition may run ahead of its first unfinished record, besides the running ones.
_WINDOW_RECORDS = 2_000
# Above the first size, only partitions with less than their share get records; then none does.
_SHARED_BYTES, _MOST_BYTES = 32 << 20, 128 << 20
# For how long an ending still begins overtaken records: briefly if its commit lists them anyway.
_BRIEF_GAP_SECONDS, _GAP_SECONDS = 2.0, 10.0
# Of the group's time limit: to hear of the rebalance, for the last sends, and for the commit.
_RESERVED_SECONDS = 15.0
_SENDS_SECONDS = 0.005  # Between two looks at unacknowledged sends.

_log = logging.getLogger("pabal")


@dataclass
class _Handover:
    """Partitions that the group takes away. The run goes on with the others meanwhile."""

    partitions: set[Partition] = field(default_factory=set)
    began_at: float = field(default_factory=monotonic)
    idle_since: float = math.inf  # When their last call ended.


class RecordWork:
    """The `Work` of a consumer, and the `Taker` of its records."""

    def __init__(
        self, feed: Callable[[Taker], Feed], plan: Plan, progress: Progress, run: Control
    ) -> None:
        self.schedule = OrderedSchedule(plan.order, plan.concurrency, plan.batch_size or 1)
        self._plan = plan
        self._progress = progress
        self._run = run
        self._feed = feed(self)
        self.client = self._feed.client
        self.calls = Calls(plan, self._feed, self.schedule, progress, run)
        self._handover: _Handover | None = None
        self._stopped_at = math.inf
        size, interval = plan.batch_size or 1, plan.poll_interval
        call_count = plan.concurrency if size == 1 or plan.order is None else 2
        self._window_records = _WINDOW_RECORDS + call_count * size
        self._poll_records = max(size, min(plan.options["max_poll_records"], POLL_RECORDS))
        self._gap_seconds = min(_BRIEF_GAP_SECONDS if plan.commits else _GAP_SECONDS, interval / 2)
        self._patience = max(interval - _RESERVED_SECONDS, interval * 0.75)

    def step(self) -> bool:
        """Take records if there is room, and return False if all are finished."""
        schedule, run = self.schedule, self._run
        if self._handover is not None and not self._feed.must_release():
            self.release([])  # The user has unsubscribed.
        if not run.goes_on():
            self._wind_down()
        is_idle = not self._settle()
        if self._plan.until_empty and is_idle and self._feed.is_caught_up():
            return False
        with run.lock:
            full = {
                window.partition
                for window in schedule.open_windows.values()
                if self._is_full(window)
            }
        next_batch_at = self._offer_batches(full)
        run.start_worker()
        self._feed.hold(full)
        with run.lock:
            wants_more = schedule.is_hungry() and self._progress.size_bytes < _MOST_BYTES
        pause = _SENDS_SECONDS if self.calls.sending else SLICE_SECONDS
        chunks = self._feed.take(
            min(pause, time_until(next_batch_at)),
            self._poll_records if wants_more and run.goes_on() else 0,
        )
        with run.lock:
            for chunk in chunks:
                schedule.add(chunk, monotonic())
        return True

    def wake(self) -> None:
        """End the wait for records."""
        self._feed.wake()

    def close(self) -> None:
        """Commit what is finished, and go back to the rest."""
        with ExitStack() as closing:
            closing.callback(lambda: self._feed.close(has_failed=bool(self._run.errors)))
            closing.callback(self._progress.note, math.inf, 0)
            if self._plan.letters is not None:
                closing.callback(self._plan.letters.close)
            partitions = set(self.schedule.windows)
            is_true_by(monotonic() + ending.LONGEST, lambda: self.calls.are_delivered(partitions))
            self._let_go(partitions)
            self._commit()

    def finished(self, partition: Partition) -> FinishedRanges | None:
        """Return the finished offsets after a partition's first unfinished record."""
        with self._run.lock:
            window = self.schedule.windows.get(partition)
            return None if window is None else window.finished()

    def may_release(self, kind: str, partitions: list[Partition]) -> bool:
        """Take the next step of a handover, and return whether the partitions' work has ended."""
        handover = self._handover = self._handover or _Handover()
        leaving, now = handover.partitions, monotonic()
        self._limit_calls(leaving, handover.began_at, "the group takes its partition away")
        with self._run.lock:
            if not leaving.issuperset(partitions):
                leaving.update(partitions)
                self.schedule.close_gaps(partitions)
            if kind == "lost" or now > handover.began_at + self._gap_seconds:
                self.schedule.halt(leaving)
            if self.schedule.is_busy_with(leaving):
                return False
        handover.idle_since = min(handover.idle_since, now)
        is_late = kind == "lost" or now > handover.idle_since + ending.LONGEST
        return is_late or self.calls.are_delivered(leaving)

    def release(self, partitions: list[Partition]) -> None:
        """End a handover."""
        handover, self._handover = self._handover or _Handover(), None
        self._let_go(handover.partitions.union(partitions))

    def _wind_down(self) -> None:
        self._stopped_at = min(self._stopped_at, monotonic())
        if monotonic() > self._stopped_at + self._gap_seconds:
            with self._run.lock:
                self.schedule.halt(self.schedule.windows)
        if self._run.errors:
            self._limit_calls(self.schedule.windows, self._stopped_at, "the run has failed")

    def _limit_calls(self, partitions: Collection[Partition], since: float, reason: str) -> None:
        """Give up the calls that the group cannot wait for, and those that have hung for long."""
        is_late = monotonic() > since + self._patience
        for call in self.calls.longer_than(0 if is_late else self._plan.poll_interval):
            if call.item.window.partition in partitions:
                self.calls.give_up(call, reason)

    def _settle(self) -> bool:
        """Tell the consumer what is finished, and return whether anything is not."""
        with self._run.lock:
            self.schedule.end_walk()
        self.calls.watch()
        with self._run.lock:
            self.schedule.retry(monotonic())
            firsts = self.schedule.advance()
            lowest = [item.window.lowest_unfinished() for item in firsts]
        self._feed.finish(
            {(item.window.partition, item.offset): item.leader_epoch for item in lowest}
        )
        self._progress.note(
            min((item.taken_at for item in firsts), default=math.inf),
            sum(item.window.size_bytes for item in firsts),
        )
        return bool(firsts)

    def _is_full(self, window: Window) -> bool:
        if window.record_count >= self._window_records or window.limit != math.inf:
            return True
        if self._plan.commits and not window.may_run_ahead():
            return True
        share = _SHARED_BYTES / len(self.schedule.windows)
        return self._progress.size_bytes >= _SHARED_BYTES and window.size_bytes >= share

    def _offer_batches(self, full: set[Partition]) -> float:
        """Line up the batches that are due, and return when the next one is."""
        if self._plan.batch_size is None:
            return math.inf
        now, wait = monotonic(), self._plan.batch_wait
        cannot_grow = full | self._feed.at_end() if wait and self._plan.until_empty else full
        with self._run.lock:
            windows = [window for window in self.schedule.open_windows.values() if window.batches]
            for window in windows:
                taken_by = now if window.partition in cannot_grow else now - wait
                self.schedule.offer_batches(window, taken_by)
            times = [window.batches[0].taken_at + wait for window in windows if window.batches]
        return min((time for time in times if time > now), default=math.inf)

    def _let_go(self, partitions: set[Partition]) -> None:
        self._settle()
        kept = self._feed.take_back(partitions)
        with self._run.lock:
            repeated_count = sum(
                item.count
                for window in self.schedule.drop(partitions)
                for item in window.items
                if item.is_handled and item.offset not in (kept.get(window.partition) or ())
            )
        if repeated_count:
            _log.warning(
                "%s will be handled again, because an earlier one is unfinished or a send is not "
                "acknowledged",
                counted(repeated_count, "record"),
            )

    def _commit(self) -> None:
        if self._plan.commits:
            try:
                self._feed.commit_finished(ending.LONGEST)
            except (errors.KafkaError, TimeoutError) as error:
                self._feed.report(f"run() cannot commit, so records may be handled again: {error}")
