"""Hands out a consumer's records, and does the work that is due in between, such as rebalances.

The poller keeps no records: the core tracks which are fetched, handed out and finished. A poll that
goes through this module is a *full step*. While no work is due, the poller gives the core a
*permit*, with which `_core.Reader` serves the same reader again without calling Python.
"""

import logging
import math
import threading
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from functools import partial
from typing import Any, Protocol

from pabal import _core, errors
from pabal._base.arguments import LOG_END, whole
from pabal._base.duration import Duration, seconds
from pabal._base.real_time import monotonic, time_until
from pabal._client.consuming.finished_ahead import FinishedRanges
from pabal._client.consuming.holders import POLLS, Holder, Holders, Worker
from pabal._client.consuming.offset_commits import OffsetCommits
from pabal._client.consuming.offset_lookups import Partition
from pabal._client.consuming.start_offsets import StartOffsets
from pabal._client.consuming.subscription import Subscription
from pabal._client.following import ConsumerFollower
from pabal._client.renewals import Renewals
from pabal._client.requests import Client
from pabal._client.settings import RebalanceListener
from pabal._client.steps import LONGEST_WAIT, Listen, Steps, Uninterrupted
from pabal._core import ArrowBatch, Record, RecordList, RecordSieve
from pabal._host import ending
from pabal._host.blocking import WouldBlock, without_blocking
from pabal._protocol.partitions import TopicPartition
lazy from pabal._protocol.positions import Bound

__all__ = ["ARROW_RECORDS", "LONGEST_END", "Partition", "Poller"]

# The default limit of an Arrow batch.
ARROW_RECORDS = 1_000_000
# How long it may take to commit and to leave the group.
LONGEST_END: float = ending.LONGEST
# Seconds after which a reader makes a full step, even if nothing is due.
_LONGEST_PERMIT = 1.0

_log = logging.getLogger("pabal")
# Identifies the call of a listener, also in the tasks that it awaits.
_listener_call: ContextVar[object] = ContextVar("pabal_listener_call", default=None)


class Taker(Protocol):
    """The run that takes a consumer's records through a feed."""

    def finished(self, partition: Partition) -> FinishedRanges | None:
        """Return the finished offsets after a partition's first unfinished record."""

    def may_release(self, kind: str, partitions: list[Partition]) -> bool:
        """Return whether the work on partitions that are "revoked" or "lost" has ended."""

    def release(self, partitions: list[Partition]) -> None:
        """Forget the partitions, before their last commit and the user's listener."""


class Poller:
    """The polls of one consumer, which threads, event loops, reads and feeds share."""

    def __init__(
        self,
        core: _core.Consumer,
        servers: str,
        options: dict[str, Any],
        listeners: Mapping[str, RebalanceListener | None],
        since: Bound | None,
        is_start_given: bool,
    ) -> None:
        self.core = core
        self.permit = core.permit
        # Opens connections for the requests that the core does not make.
        self.new_client = partial(
            Client, servers, options["client_id"], credentials=options["credentials"]
        )
        self.group: str | None = options["group_id"]
        self.max_poll_records: int = options["max_poll_records"]
        self.call_seconds: float = options["default_api_timeout_ms"] / 1000
        self.reads_committed: bool = options["isolation_level"] == "read_committed"
        self.subscription = Subscription(core, options, since, starts_at_end=not is_start_given)
        commits_itself = options["enable_auto_commit"] and self.group is not None
        interval = options["auto_commit_interval_ms"] / 1000 if commits_itself else None
        self.start = StartOffsets(core, is_given=is_start_given)
        self.renewals = Renewals(core, self.call_seconds, has_group=self.group is not None)
        self.commits = OffsetCommits(core, interval, self.call_seconds, self.renewals)
        self.holders = Holders(
            core, has_group=self.group is not None, repeats_failed_work=commits_itself
        )
        self.reader = core.reader(POLLS.number, self.holders)
        self.lock = threading.RLock()  # Held by the thread that takes records.
        may_reset = options["auto_offset_reset"] != "none"
        self.follower = ConsumerFollower(core, self.subscription, self.commits, may_reset=may_reset)
        self.defers_lookups = False  # Its deserializers may ask a registry from an event loop.
        self.is_stopped = False
        self.is_closed = False  # Closing has begun.
        self.read: object = None  # Identifies the read whose end offsets are set in the core.
        self.is_reading = False  # A read keeps the partitions and ends that it began with.
        self.read_starts: dict[Partition, int] = {}  # Where its uncommitted records begin.
        self.held: set[Partition] = set()  # Paused for a feed, not by the user.
        self.rebalance_count = 0
        self.on_truncation: Callable[[str], None] = lambda _: None
        self.taker: Taker | None = None
        self.of_failed_run: set[Partition] = set()  # The partitions at the end of a failed run.
        self._listeners = listeners
        self._listener_call: object = None
        self.is_rebalancing = False
        self._rebalance_error: Exception | None = None
        self.has_ended = False

    def take_records(self, most: int, holder: Holder = POLLS) -> list[Record]:
        """Return the fetched records for a poll."""
        return self.holders.watched(self.core.poll(most, holder.number, True), holder)

    def take_arrow(self, most: int, holder: Holder) -> ArrowBatch:
        """Return them as an Arrow batch."""
        return self.core.poll_arrow(most, holder.number)

    def take_list(self, most: int, _holder: Holder) -> RecordList:
        """Return them without a Python object for each. The consumer has no group."""
        records = RecordList()
        for *_, run in self.core.sift(0, most, RecordSieve()):
            records.extend(run)
        return records

    def take_next(self, holder: Holder) -> Record | None:
        """Return the next record of a loop, which may go on with the core's quick steps."""
        return self.core.step(holder.number)

    def poll[Batch: (list[Record], ArrowBatch, RecordList)](
        self,
        take: Callable[[int, Holder], Batch],
        timeout: Duration,
        most: int | None,
        caller: Worker,
        holder: Holder = POLLS,
    ) -> Steps[Batch]:
        """Carry out `Consumer.poll`, with `take_records`, `take_arrow` or `take_list`."""
        limit = seconds(timeout, "timeout")
        most = self.max_poll_records if most is None else whole(most, "limit or max_records", 1)
        self.ask_for_more(holder, caller)
        self.end_read()
        if got := (yield from self.await_records(partial(take, most, holder), limit)):
            self._note(holder, caller)
        elif holder is POLLS and self.read is None and self.taker is None:
            self.holders.expect_poll(caller)
        return got

    def next_record(
        self, holder: Holder, caller: Worker, *, has_asked: bool = False
    ) -> Steps[Record | None]:
        """Make a full step of a loop. Returns None when the loop has to end."""
        if not has_asked:
            self.ask_for_more(holder, caller)
            self.end_read()
        record = None
        with self.unless_closed():
            while record is None and not self.is_stopped:
                record = yield from self.await_records(partial(self.take_next, holder), 1.0)
        self._note(holder, caller)
        return record

    def _note(self, holder: Holder, caller: Worker) -> None:
        self.holders.note(holder, caller)
        if self.read is None and self.taker is None:
            self.holders.permit_steps(holder, caller)

    def ask_for_more(self, holder: Holder, caller: Worker) -> None:
        """Note that the caller has finished its records."""
        self.check_may_take("poll")
        self.holders.ask_for_more(holder, caller)
        if self.commits.are_automatic and not self.is_closed:
            self.commits.note_poll()
            self.permit.note_sends()

    def await_records[T](
        self, take: Callable[[], T], limit: float, is_over: Callable[[], bool] = bool
    ) -> Steps[T]:
        """Repeat ``take`` until it returns records, and do all that is due meanwhile."""
        deadline = monotonic() + limit
        if self.start.unplaced:
            yield from self._place()
        got = yield from self.attempt(take)
        if got:
            return got
        with self.unless_closed():
            while not (got or (self.is_stopped and self.taker is None)):
                if (yield from self.rebalance()):
                    yield from self._place()
                elif is_over() or not (left := time_until(deadline)):
                    yield from self.subscription.check_reached()
                    break
                else:
                    yield min(left, LONGEST_WAIT)
                got = yield from self.attempt(take)
        return got

    def _place(self) -> Steps[None]:
        """Choose the start offsets of new partitions. Like a fetch, this retries during outages."""
        while self.start.unplaced:
            try:
                yield from self.start.place(LONGEST_END)
            except errors.RetriableError, errors.BrokerNotAvailableError:
                if self.is_stopped:
                    return
                yield LONGEST_WAIT

    def attempt[T](self, take: Callable[[], T]) -> Steps[T]:
        """Do the work that is due, and then take what is fetched."""
        ticket = self.permit.expire()
        self.follow()
        due_at = 0.0 if self.start.unplaced else math.inf
        if self.taker is not None and self.group is not None:
            yield from self.commits.ahead.load(LONGEST_END)
        if not self.is_closed:
            due_at = min(due_at, self.commits.keep_up(), self.renewals.keep_up())
        due_at = min(due_at, (yield from self.subscription.keep_up()))
        self.raise_rebalance_error()
        self.permit.extend(ticket, min(due_at - monotonic(), _LONGEST_PERMIT))
        while True:
            try:
                return without_blocking(take) if self.defers_lookups else take()
            except WouldBlock as blocked:
                yield Listen(blocked.call)
            except errors.PositionOutOfRangeError as error:  # See cpp/client/log_truncation.h.
                _log.warning("%s; it goes on with the records that the log has now", error)
                self.on_truncation(str(error))
            except errors.UnsupportedVersionError:
                if not self.subscription.fall_back():
                    raise

    @contextmanager
    def unless_closed(self) -> Iterator[None]:
        """End a wait quietly if another thread or task has closed the consumer during it."""
        try:
            yield
        except RuntimeError:
            if not self.is_closed:
                raise

    def follow(self) -> None:
        """Catch up with the partitions and topics that this process has added or deleted."""
        if self.follower.pending and not self.is_reading:
            self.follower.apply()

    @property
    def in_listener(self) -> bool:
        """Whether the caller is a rebalance listener of this consumer."""
        return self._listener_call is not None and self._listener_call is _listener_call.get()

    def check_may_take(self, method: str) -> None:
        """Refuse a call that would wait for its own rebalance, or take records from a feed."""
        if self.in_listener:
            raise RuntimeError(f"{method}() cannot be called in a rebalance listener")
        if self.taker is not None:
            raise RuntimeError(f"{method}() cannot be called while run() takes the records")

    @contextmanager
    def reassigning(self) -> Iterator[None]:
        """Update the commits and start offsets after the block has changed the assignment."""
        self.end_read()
        self.follow()
        before = set(self.core.assignment())
        yield
        after = set(self.core.assignment())
        self.commits.forget(before - after)
        self.commits.ahead.forget(before - after)
        self._note_new(after - before)

    def _note_new(self, partitions: Iterable[Partition]) -> None:
        self.commits.ahead.has_new_partitions = True
        self.start.add(partitions)
        self.permit.expire()

    def end_read(self) -> None:
        """Remove the end offsets of the last read, which remain if a ``break`` has ended it."""
        if self.read is not None:
            self.read, self.is_reading = None, False
            self.core.set_stops({})

    def seek(self, partition: Partition, at: int, reset_to: int = LOG_END) -> None:
        """Continue at an offset. The records before it count as finished."""
        self.follow()
        self.core.seek(partition, at, reset_to)
        self.finish_before(partition, at)
        self.start.unplaced.discard(partition)
        self.commits.ahead.clear(partition)

    def finish_before(self, partition: Partition, at: int) -> None:
        """Note that the user has declared the records before an offset finished."""
        self.core.finish_before(partition, at)
        self.read_starts[partition] = at

    def rebalance(self) -> Steps[bool]:
        """Carry out a rebalance; False if there is none, or another task is doing that."""
        if self.is_rebalancing or self.is_closed or (due := self.core.rebalance()) is None:
            return False
        if self.taker is not None and due[0] != "assigned" and not self.taker.may_release(*due):
            return False
        yield Uninterrupted(self._rebalance())
        self.raise_rebalance_error()
        return True

    def _rebalance(self) -> Steps[None]:
        if not self.is_closed:  # An event loop runs this later, in a task of its own.
            yield from self.carry_out_rebalance()

    def carry_out_rebalance(self) -> Steps[None]:
        """Commit, call the listener and tell the core. `raise_rebalance_error` raises errors."""
        if self.is_rebalancing or (rebalance := self.core.rebalance(begin=True)) is None:
            return
        kind, partitions = rebalance
        try:
            self.is_rebalancing = True
            names = ", ".join(f"{topic}-{index}" for topic, index in partitions)
            _log.getChild("client").info("group %s: %s %s", self.group, kind, names)
            if kind == "assigned":
                self._note_new(partitions)
                self.renewals.note_assignment()
                yield from self.follower.start_new(partitions, self.call_seconds)
            elif self.taker is not None:
                self.taker.release(partitions)
            if kind == "revoked":
                yield from self.commits.commit_last(partitions, LONGEST_END)
            yield from self.notify(kind, partitions)
            if kind == "revoked" and not self.is_closed:
                yield from self.renewals.renew_last(partitions, LONGEST_END)
        except Exception as error:
            self._rebalance_error = error
        finally:
            self.is_rebalancing = False
            self.rebalance_count += 1
            self.held.difference_update(partitions)
            self.commits.forget(partitions)
            if kind != "lost":
                self.of_failed_run = set()
            if kind != "assigned":
                self.commits.ahead.forget(partitions)
            self.permit.expire()
            self.core.rebalance_done()

    def raise_rebalance_error(self) -> None:
        if (error := self._rebalance_error) is not None:
            self._rebalance_error = None
            raise error

    def notify(self, kind: str, partitions: list[Partition]) -> Steps[None]:
        if (listener := self._listeners[kind]) is None:
            return
        # A poll within the listener has to be refused, and only a full step checks for that.
        self.permit.expire()
        self._listener_call = object()
        _listener_call.set(self._listener_call)
        try:
            yield Listen(partial(listener, list(map(TopicPartition._make, partitions))))
        finally:
            self._listener_call = None

    def stop(self) -> None:
        """Hand out no more records."""
        self.is_stopped = True
        self.core.stop_taking()
