"""The inner part of a consumer: its polls, its rebalances and its end.

It keeps no records. The core knows what is fetched, what is handed out and what is finished.
"""

from __future__ import annotations

import logging
import math
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from functools import partial
from typing import Any, Protocol, TypeVar

from pabal import _core, errors
from pabal._base import ending
from pabal._base.arguments import LOG_END, TopicHandle, topic_partitions, whole
from pabal._base.blocking import WouldBlock, without_blocking
from pabal._base.duration import Duration, seconds
from pabal._base.positions import Bound
from pabal._base.real_time import monotonic, time_until
from pabal._client.finished_ahead import FinishedRanges
from pabal._client.following import ConsumerFollower
from pabal._client.holders import POLLS, Holder, Holders, Worker
from pabal._client.offset_commits import OffsetCommits, positions_of
from pabal._client.offset_lookups import Partition
from pabal._client.read_positions import PartitionState, ReadPosition, finished, handed_out
from pabal._client.renewals import Renewals
from pabal._client.start_offsets import StartOffsets
from pabal._client.steps import LONGEST_WAIT, Listen, Steps, Uninterrupted, answer, run_steps
from pabal._client.subscription import Subscription
from pabal._core import ArrowBatch, Record
from pabal.descriptions import OffsetAndMetadata, TopicPartition
from pabal.settings import RebalanceListener

__all__ = ["ARROW_RECORDS", "LONGEST_END", "Batch", "Partition", "Poller"]

# The default limit of an Arrow batch.
ARROW_RECORDS = 1_000_000
# How long it may take to commit and to leave the group.
LONGEST_END: float = ending.LONGEST
# Seconds for leaving the group, even if the commit has used up the time.
_SHORTEST_LEAVE = 0.5
# Seconds for closing the connections, which needs no broker.
_LONGEST_STOP = 0.05
# Seconds for which a loop takes records from the core alone. Then it commits if that is due, and
# lets other tasks run.
_QUICK_SECONDS = 0.01
# The errors of the core that a poll deals with itself.
_RECOVERABLE = errors.UnsupportedVersionError, errors.PositionOutOfRangeError

_log = logging.getLogger("pabal")
# Identifies the call of a listener, also in the tasks that it awaits.
_listener_call: ContextVar[object] = ContextVar("pabal_listener_call", default=None)

T = TypeVar("T")
Batch = TypeVar("Batch", list[Record], ArrowBatch)


def _listed(arguments: Sequence[Any]) -> list[Partition]:
    """Return the partitions that a call has named one by one, or as one list."""
    first, *others = arguments
    if others or isinstance(first, str | bytes | TopicHandle) or not isinstance(first, Iterable):
        return topic_partitions(arguments)
    entries = list(first)
    is_list = all(isinstance(entry, tuple | list) for entry in entries)
    return topic_partitions(entries if is_list else arguments)


class Taker(Protocol):
    """The run that takes a consumer's records through a feed."""

    def finished(self, partition: Partition) -> FinishedRanges | None:
        """Return the finished offsets after a partition's first unfinished record."""

    def may_release(self, kind: str, partitions: list[Partition]) -> bool:
        """Return whether the work on partitions that are "revoked" or "lost" has ended."""

    def release(self, partitions: list[Partition]) -> None:
        """Forget the partitions, before their last commit and the user's listener."""


class Poller:
    """The state that the blocking consumer, the one for asyncio, reads and feeds share."""

    def __init__(
        self,
        core: _core.Consumer,
        options: dict[str, Any],
        listeners: Mapping[str, RebalanceListener | None],
        since: Bound | None,
        is_reset_given: bool,
    ) -> None:
        self.core = core
        self.group: str | None = options["group_id"]
        self.max_poll_records: int = options["max_poll_records"]
        self.call_seconds: float = options["default_api_timeout_ms"] / 1000
        self.reads_committed: bool = options["isolation_level"] == "read_committed"
        self.subscription = Subscription(core, options, since)
        commits_itself = options["enable_auto_commit"] and self.group is not None
        interval = options["auto_commit_interval_ms"] / 1000 if commits_itself else None
        self.start = StartOffsets(core, self.group, is_given=is_reset_given)
        self.renewals = Renewals(core, self.call_seconds, has_group=self.group is not None)
        self.commits = OffsetCommits(core, interval, self.call_seconds, self.start, self.renewals)
        self.holders = Holders(
            core, has_group=self.group is not None, repeats_failed_work=commits_itself
        )
        may_reset = options["auto_offset_reset"] != "none"
        self.follower = ConsumerFollower(core, self.subscription, self.commits, may_reset=may_reset)
        self.defers_lookups = False  # Its deserializers may ask a registry from an event loop.
        self.is_stopped = False
        self.is_closed = False  # Closing has begun.
        self.read: object = None  # Identifies the read whose stops the core has.
        self.is_reading = False  # A read keeps the partitions and ends that it began with.
        self.held: set[Partition] = set()  # Paused for a feed, not by the user.
        self.rebalance_count = 0
        self.on_truncation: Callable[[str], None] = lambda _: None
        self.taker: Taker | None = None
        self._failed_at: dict[Partition, int] = {}  # The positions at the end of a failed run.
        self._listeners = listeners
        self._listener_call: object = None
        self._is_rebalancing = False
        self._rebalance_error: Exception | None = None
        self._has_ended = False
        self._warned_methods: set[str] = set()

    def take_records(self, most: int) -> list[Record]:
        """Return the fetched records for a poll."""
        return self.holders.watched(self.core.poll(most, POLLS.number, True))

    def take_arrow(self, most: int) -> ArrowBatch:
        """Return them as an Arrow batch."""
        return self.core.poll_arrow(most, POLLS.number)

    def take_next(self, holder: Holder) -> Record | None:
        """Return the next record of a loop, which may go on with the core's quick steps."""
        return self.core.step(holder.number, _QUICK_SECONDS)

    def poll(
        self, take: Callable[[int], Batch], timeout: Duration, most: int | None, caller: Worker
    ) -> Steps[Batch]:
        """Carry out `Consumer.poll`, with `take_records` or `take_arrow`."""
        limit, most = self._begin_poll(timeout, most, caller)
        if got := (yield from self.await_records(partial(take, most), limit)):
            self.holders.note(POLLS, caller, is_batch=True)
        return got

    def poll_blocking(self, timeout: Duration, most: int | None, caller: Worker) -> list[Record]:
        """Do the same in this thread, without steps if nothing else is due."""
        limit, most = self._begin_poll(timeout, most, caller)
        take, deadline = partial(self.take_records, most), monotonic() + limit
        was_open = not self.is_closed
        records = self._take_directly(take, limit)
        if not records:
            try:
                records = run_steps(self.core, self.await_records(take, time_until(deadline)))
            except RuntimeError:
                if was_open and self.is_closed:  # By another thread, during the wait.
                    return []
                raise
        if records:
            self.holders.note(POLLS, caller, is_batch=True)
        return records

    def _begin_poll(self, timeout: Duration, most: int | None, caller: Worker) -> tuple[float, int]:
        limit = seconds(timeout, "timeout")
        most = self.max_poll_records if most is None else whole(most, "limit or max_records", 1)
        self.ask_for_more(POLLS, caller)
        self.end_read()
        return limit, most

    def next_record(self, holder: Holder, caller: Worker) -> Steps[Record | None]:
        """Make a full step of a loop. Returns None when the loop has to end."""
        self.ask_for_more(holder, caller)
        self.end_read()
        take = partial(self.take_next, holder)
        if (free := self._seconds_until_due()) > 0 and not self.core.needs_poll(0):
            yield min(free, LONGEST_WAIT)
        record = self._take_directly(take, 0) or (yield from self._await_record(take))
        self.holders.note(holder, caller)
        return record

    def next_record_blocking(self, holder: Holder, caller: Worker) -> Record | None:
        """Do the same in this thread, without steps if nothing else is due."""
        self.ask_for_more(holder, caller)
        self.end_read()
        take = partial(self.take_next, holder)
        record = self._take_directly(take, LONGEST_WAIT)
        record = record or run_steps(self.core, self._await_record(take))
        self.holders.note(holder, caller)
        return record

    def _await_record(self, take: Callable[[], Record | None]) -> Steps[Record | None]:
        record = None
        with self._unless_closed():
            while record is None and not self.is_stopped:
                record = yield from self.await_records(take, 1.0)
        return record

    def _take_directly(self, take: Callable[[], T], limit: float) -> T | None:
        """Block until records arrive or other work is due, and return the records, if any."""
        free = self._seconds_until_due()
        if free <= 0 or not self.core.needs_poll(min(free, limit, LONGEST_WAIT)):
            return None
        if self.is_stopped or self.follower.pending or self.defers_lookups:
            return None
        try:
            return take()
        except _RECOVERABLE as error:
            self._recover(error)
        except RuntimeError:
            if not self.is_closed:  # By another thread, just now.
                raise
        return None

    def _seconds_until_due(self) -> float:
        """Return for how long a poll has nothing to do but to take records."""
        start = self.start
        if self.follower.pending or start.unplaced or start.checks or self._rebalance_error:
            return 0.0
        commit_at = min(self.commits.due_at(), self.renewals.due_at())
        return min(commit_at, self.subscription.match_due_at()) - monotonic()

    def ask_for_more(self, holder: Holder, caller: Worker) -> None:
        """Note that the caller has finished its records."""
        self.check_may_take("poll")
        self.holders.ask_for_more(holder, caller)
        if self.commits.are_automatic and not self.is_closed:
            self.commits.note_poll()

    def await_records(
        self, take: Callable[[], T], limit: float, is_over: Callable[[], bool] = bool
    ) -> Steps[T]:
        """Repeat ``take`` until it returns records, and do all that is due meanwhile."""
        deadline = monotonic() + limit
        if self.start.unplaced:
            yield from self._place()
        got = yield from self.attempt(take)
        if got:
            return got
        with self._unless_closed():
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
        """Give new partitions their start. Like a fetch, this waits an outage out."""
        while self.start.unplaced:
            try:
                yield from self.start.place(LONGEST_END)
            except (errors.RetriableError, errors.BrokerNotAvailableError):
                if self.is_stopped:
                    return
                yield LONGEST_WAIT

    def attempt(self, take: Callable[[], T]) -> Steps[T]:
        """Commit and follow topics if it is time to, and then take what is fetched.

        `_seconds_until_due` has to know of all such work.
        """
        self.follow()
        self.start.keep_up()
        if self.taker is not None and self.group is not None:
            yield from self.commits.ahead.load(LONGEST_END)
        if self.commits.are_automatic and not self.is_closed:
            self.commits.keep_up()
        if not self.is_closed:
            self.renewals.keep_up()
        if monotonic() >= self.subscription.match_due_at():
            yield from self.subscription.match_again()
        self._raise_rebalance_error()
        while True:
            try:
                return without_blocking(take) if self.defers_lookups else take()
            except WouldBlock as blocked:
                yield Listen(blocked.call)
            except _RECOVERABLE as error:
                self._recover(error)

    def _recover(self, error: errors.KafkaError) -> None:
        if isinstance(error, errors.PositionOutOfRangeError):  # See cpp/client/log_truncation.h.
            _log.warning("%s; it goes on with the records that the log has now", error)
            self.on_truncation(str(error))
        elif not self.subscription.fall_back():
            raise error

    @contextmanager
    def _unless_closed(self) -> Iterator[None]:
        """End a wait quietly if another thread or task has closed the consumer during it."""
        try:
            yield
        except RuntimeError:
            if not self.is_closed:
                raise

    def follow(self) -> None:
        """Apply what this process has done to the consumer's topics."""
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
        """Surround a change of the assignment or the subscription."""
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

    def end_read(self) -> None:
        """Remove the stops of the last read, which stay if a ``break`` has ended it."""
        if self.read is not None:
            self.read, self.is_reading = None, False
            self.core.set_stops({})

    def these_or_all(self, partitions: Sequence[Partition]) -> list[Partition]:
        """Return the partitions that the user has named, or else all that are assigned."""
        self.follow()
        return topic_partitions(partitions) or self.core.assignment()

    def seek_targets(self, partitions: Sequence[Partition]) -> list[Partition]:
        """Do the same, but refuse a seek that comes too early to have any effect."""
        if wanted := self.these_or_all(partitions):
            return wanted
        if not self.subscription.joins_group:
            raise RuntimeError(
                "cannot seek: the consumer has no partitions; subscribe() or assign() first"
            )
        raise RuntimeError(
            f"cannot seek: group {self.group} has assigned no partitions to this consumer "
            "yet; seek in an on_assigned listener"
        )

    def seek(self, partition: Partition, at: int, reset_to: int = LOG_END) -> None:
        """Continue at an offset. The records before it count as finished."""
        self.follow()
        self.core.seek(partition, at, reset_to)
        self.core.finish_before(partition, at)
        self.start.discard([partition])
        self.commits.ahead.clear(partition)

    def leave_unless_used(self) -> None:
        """Leave the group until the next poll or seek, unless that comes soon."""
        if self.subscription.joins_group:
            self._failed_at = {
                partition: PartitionState(*state).position
                for partition, state in self.core.states().items()
            }
        self.core.expect_poll(ending.LONGEST)

    def rejoin(self, partitions: Sequence[Partition]) -> Steps[None]:
        """Get back these partitions, or any, if the consumer has left after a failed run."""
        failed_at, deadline = self._failed_at, monotonic() + self.call_seconds
        if not failed_at or self.in_listener or self.taker is not None:
            return
        self.core.expect_poll(math.inf)
        if self.core.assignment():
            return
        wanted = failed_at.keys() & topic_partitions(partitions)
        while not (assigned := self.core.assignment()) or not wanted.issubset(assigned):
            if not (left := time_until(deadline)):
                topic, index = min(wanted.difference(assigned) or failed_at)
                missing = (
                    f"{topic}-{index} is not assigned to this consumer, which left group "
                    f"{self.group} after its failed run; if another member has it, stop that one"
                )
                raise ValueError(self.core.outages.explain(missing))
            self.core.expect_poll(math.inf)
            if not (yield from self.rebalance()):
                yield min(left, LONGEST_WAIT)
        # Without a commit, these would start at their ends.
        unplaced = sorted(self.start.unplaced.intersection(assigned))
        for stored in (yield from answer(self.core.committed(unplaced, self.call_seconds))):
            if stored.offset < 0 <= failed_at.get(stored.partition, -1):
                self.seek(stored.partition, failed_at[stored.partition])

    def finish_before(self, positions: list[ReadPosition]) -> None:
        """Note that the user has declared the records before these positions finished."""
        for position in positions:
            self.core.finish_before(position.partition, position.offset)

    def pause(self, arguments: Sequence[Any], is_paused: bool) -> None:
        """Pause or resume partitions for the user."""
        self.follow()
        partitions = _listed(arguments) if arguments else self.core.assignment()
        if not arguments:
            self._warn_of_no_arguments(is_paused)
        self.core.pause(partitions, is_paused)
        self.held.difference_update(partitions)

    def _warn_of_no_arguments(self, is_paused: bool) -> None:
        """Warn that the call affects all partitions, although ``pause(*[])`` may mean none."""
        method = "pause" if is_paused else "resume"
        if method in self._warned_methods or not (is_paused or self.core.paused()):
            return
        self._warned_methods.add(method)
        _log.warning(
            "%(method)s() without arguments applies to all partitions that are assigned now "
            "(%(count)d): write %(method)s(consumer.assignment()) for all, or "
            "%(method)s(partitions), without a star, for a list that may be empty",
            {"method": method, "count": len(self.core.assignment())},
        )

    def hold(self, partitions: set[Partition]) -> None:
        """Pause exactly these partitions, besides those that the user has paused."""
        if partitions != self.held:
            new = partitions.difference(self.core.paused())
            self.core.pause(list(self.held - partitions), False, skips_lost=True)
            self.core.pause(list(new), True, skips_lost=True)
            self.held = (self.held & partitions) | new

    def lag(self, partition: Partition) -> int | None:
        """Return how many offsets are not handed out; None before the first fetch."""
        return self._lag_of(PartitionState(*self.core.state(partition)))

    def lags(self) -> dict[Partition, int | None]:
        """Return the same for all partitions."""
        return {
            partition: self._lag_of(PartitionState(*state))
            for partition, state in self.core.states().items()
        }

    def lags_of_finished(self, ends: Mapping[Partition, int]) -> dict[Partition, int | None]:
        """Return the lags of the first unfinished records. ``ends`` may be newer than a fetch."""
        states = self.core.states()
        lags: dict[Partition, int | None] = dict.fromkeys(states)
        with self._unless_closed():
            for row in finished(self.core):
                if (state := states.get(partition := row.partition)) is not None:
                    fetched = self._lag_of(PartitionState(*state)._replace(position=row.offset))
                    lags[partition] = max(fetched or 0, ends.get(partition, 0) - row.offset)
        return lags

    def _lag_of(self, state: PartitionState) -> int | None:
        position, end, stable = state.position, state.high_watermark, state.last_stable_offset
        if position < 0 or end < 0:
            return None
        return max(0, (stable if self.reads_committed and 0 <= stable < end else end) - position)

    def positions(self) -> list[ReadPosition]:
        """Return what a commit of the user covers by default: all that was handed out to them."""
        return handed_out(self.core) if self.taker is None else finished(self.core)

    def has_lost_partitions(self) -> bool:
        """Whether the group has removed the consumer since the last poll."""
        rebalance = self.core.rebalance()
        return rebalance is not None and rebalance[0] == "lost"

    def of_transaction(
        self, offsets: Mapping[Any, int | OffsetAndMetadata] | None
    ) -> tuple[str, str, int, list[ReadPosition]]:
        """Group, member, generation and offsets, for a transaction that commits them."""
        if self.group is None:
            raise ValueError("a transaction can only commit offsets of a consumer with a group_id")
        if self.commits.are_automatic:
            raise ValueError(
                "the consumer commits its offsets itself: create it with enable_auto_commit=False "
                "to commit them with transactions"
            )
        if offsets is None and self.taker is not None and not self.in_listener:
            raise ValueError(
                "send_offsets() needs offsets during run(), whose current record is unfinished: "
                'use order="partition", and pass '
                "{(record.topic, record.partition): record.offset + 1}"
            )
        # Read before the check below: the coordinator refuses a generation that ends after this.
        member, generation = self.core.member()
        positions = self.positions() if offsets is None else positions_of(offsets)
        if self.has_lost_partitions() or (
            self.subscription.joins_group and generation <= 0 and positions
        ):
            raise errors.UnknownMemberIdError(
                f"the consumer was removed from group {self.group}, and its partitions belong to "
                "other members: abort the transaction and poll again"
            )
        if generation <= 0:
            member, generation = "", -1  # Partitions were assigned by hand, without membership.
        self.finish_before(positions)
        self.commits.reset_revisions()
        return self.group, member, generation, positions

    def rebalance(self) -> Steps[bool]:
        """Carry out a rebalance; False if there is none, or another task is doing that."""
        if self._is_rebalancing or self.is_closed or (due := self.core.rebalance()) is None:
            return False
        if self.taker is not None and due[0] != "assigned" and not self.taker.may_release(*due):
            return False
        yield Uninterrupted(self._rebalance())
        self._raise_rebalance_error()
        return True

    def _rebalance(self) -> Steps[None]:
        if self._is_rebalancing or self.is_closed:
            return
        if (rebalance := self.core.rebalance(begin=True)) is None:
            return
        kind, partitions = rebalance
        try:
            self._is_rebalancing = True
            names = ", ".join(f"{topic}-{index}" for topic, index in partitions)
            _log.getChild("client").info("group %s: %s %s", self.group, kind, names)
            if kind == "assigned":
                self._note_new(partitions)
                self.renewals.note_assignment()
                new = yield from self.follower.start_new(partitions, self.call_seconds)
                self.start.discard(new)
            elif self.taker is not None:
                self.taker.release(partitions)
            if kind == "revoked":
                yield from self.commits.commit_last(partitions, LONGEST_END)
            yield from self._notify(kind, partitions)
            if kind == "revoked" and not self.is_closed:
                yield from self.renewals.renew_last(partitions, LONGEST_END)
        except Exception as error:
            self._rebalance_error = error
        finally:
            self._is_rebalancing = False
            self.rebalance_count += 1
            self.held.difference_update(partitions)
            self.commits.forget(partitions)
            if kind != "lost":
                self._failed_at = {}
            if kind != "assigned":
                self.commits.ahead.forget(partitions)
            self.core.rebalance_done()

    def _raise_rebalance_error(self) -> None:
        if (error := self._rebalance_error) is not None:
            self._rebalance_error = None
            raise error

    def _notify(self, kind: str, partitions: list[Partition]) -> Steps[None]:
        if (listener := self._listeners[kind]) is None:
            return
        self._listener_call = object()
        _listener_call.set(self._listener_call)
        try:
            yield Listen(partial(listener, [TopicPartition(*one) for one in partitions]))
        finally:
            self._listener_call = None

    def stop(self) -> None:
        """Hand out no more records."""
        self.is_stopped = True
        self.core.stop_taking()

    def unsubscribe(self, caller: Worker) -> Steps[None]:
        """Give up all partitions."""
        yield from self._release(LONGEST_END, caller)
        with self.reassigning():
            yield from self.subscription.end(math.inf)

    def close(self, limit: float, caller: Worker | None, *, is_nested: bool) -> Steps[None]:
        """Stop, commit what is finished, and leave the group.

        ``caller`` has finished its records, unless it is None. A nested call has interrupted
        another call of this consumer, and cannot wait for it.
        """
        deadline = monotonic() + limit
        if self.is_closed:  # The process must not exit before another thread's commit.
            while not (self._has_ended or is_nested) and (left := time_until(deadline)):
                yield min(left, LONGEST_WAIT)
            return
        self.is_closed = True
        try:
            self.stop()
            while self._is_rebalancing and not is_nested and time_until(deadline) > limit / 2:
                yield LONGEST_WAIT
            try:
                yield from self._release(time_until(deadline), caller)
                yield from self.commits.finish(time_until(deadline))
                self._raise_rebalance_error()
            except Exception:
                yield from self._leave(deadline)
                raise
            yield from self._leave(deadline)
        finally:
            self._has_ended = True
            self.commits.close()
            # After Ctrl-C during these steps, the core still has to leave.
            self.core.stop(_SHORTEST_LEAVE if self.subscription.joins_group else _LONGEST_STOP)
            self.core.outages.warn()

    def _leave(self, deadline: float) -> Steps[None]:
        yield from self.subscription.end(max(_SHORTEST_LEAVE, time_until(deadline)))

    def _release(self, limit: float, caller: Worker | None) -> Steps[None]:
        """Commit the finished records, and report the partitions as revoked."""
        if self.group is None:
            return
        deadline, self._failed_at = monotonic() + limit, {}
        self.holders.end(caller)
        self.core.take_back(None)  # The listener may commit the positions.
        partitions = self.core.assignment()
        is_normal = caller is not None and not self.holders.has_exception
        yield from self.commits.commit_at_end(partitions, limit, is_normal=is_normal)
        if self.subscription.joins_group and partitions:
            yield from self._notify("revoked", partitions)
        if not self._has_ended:  # The listener may have closed the consumer.
            yield from self.renewals.renew_last(partitions, time_until(deadline))
