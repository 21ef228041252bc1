"""The inner part of a consumer: its polls, its rebalances, and which records count as read."""

from __future__ import annotations

import logging
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any, TypeVar

from pabal import _core, errors
from pabal._base.arguments import LOG_END, whole
from pabal._base.duration import Duration, seconds
from pabal._base.real_time import attempts, monotonic, time_until
from pabal._client.following import ConsumerFollower
from pabal._client.offset_commits import OffsetCommits, Position, positions_of
from pabal._client.subscription import Subscription
from pabal._core import ArrowBatch, Record
from pabal.descriptions import OffsetAndMetadata, TopicPartition
from pabal.settings import RebalanceListener

# How long it may take to commit and to leave the group.
LONGEST_END = 5.0
# How often a waiting poll looks for the changes of topics that other threads have made.
_FOLLOW_SECONDS = 0.1
# How long a read waits for new partitions, which the group may give to other members instead.
_ASSIGNMENT_SECONDS = 3.0

_log = logging.getLogger("pabal")

Partition = tuple[str, int]
Batch = TypeVar("Batch", list[Record], ArrowBatch)


class Poller:
    """The state that the blocking consumer, the one for asyncio and a `RangeReader` share."""

    def __init__(
        self,
        core: _core.Consumer,
        bootstrap: str,
        options: dict[str, Any],
        listeners: Mapping[str, RebalanceListener | None],
        is_reset_given: bool,
    ) -> None:
        self.core = core
        self.group: str | None = options["group_id"]
        self.max_poll_records: int = options["max_poll_records"]
        self.call_seconds: float = options["default_api_timeout_ms"] / 1000
        self.reads_committed: bool = options["isolation_level"] == "read_committed"
        self.subscription = Subscription(core, options)
        commits_itself = options["enable_auto_commit"] and self.group is not None
        interval = options["auto_commit_interval_ms"] / 1000 if commits_itself else None
        self.commits = OffsetCommits(core, interval, self.call_seconds)
        may_reset = options["auto_offset_reset"] != "none"
        self.follower = ConsumerFollower(core, self.subscription, self.commits, may_reset=may_reset)
        self.is_reading = False  # A read keeps the partitions and ends that it began with.
        self.is_closed = False
        self.in_listener = False
        # Records that an iteration polled but has not yielded. They count as unread.
        self.ahead: deque[Record] = deque()
        # The record or batch that the user got last. It is finished when they ask for more.
        self.in_hand: Sequence[Record] | ArrowBatch = ()
        # The offsets that the user has committed or sought since the last poll.
        self._chosen: dict[Partition, int] = {}
        self._has_failed = False
        # Partitions whose position the user has not chosen by a setting, a seek or a poll.
        self.unplaced: set[Partition] = set()
        # The positions of the current read, and the finished partitions that it keeps paused.
        self.reached: dict[Partition, int] = {}
        self.held: set[Partition] = set()
        self.on_truncation: Callable[[str], None] = lambda _: None
        self._bootstrap = bootstrap
        self._options = options
        self._listeners = listeners
        self._is_reset_given = is_reset_given

    def poll(
        self, poll: Callable[[float, int], Batch], timeout: Duration, max_records: int | None
    ) -> Batch:
        """Carry out `Consumer.poll` with one of the core's ways to poll."""
        self.check_not_in_listener("poll")
        limit = seconds(timeout, "timeout")
        most = self.max_poll_records
        if max_records is not None:
            most = whole(max_records, "max_records", 1)
        self.end_iteration()
        self.keep_up()
        deadline = monotonic() + limit
        while True:
            self.unplaced.clear()
            got = self.fetch(poll, min(time_until(deadline), _FOLLOW_SECONDS), most)
            if len(got) > 0:
                if self.group is not None:  # A copy, because the user may change the list.
                    self.in_hand = tuple(got) if isinstance(got, list) else got
                return got
            self.follow()
            if not self.rebalance() and (self.is_closed or monotonic() >= deadline):
                self.subscription.check_reached()
                return got

    def fetch(self, poll: Callable[[float, int], Batch], limit: float, most: int) -> Batch:
        """Wait for records. A rebalance ends the wait, because its listeners run in this thread."""
        deadline = monotonic() + limit
        while True:
            try:
                return poll(limit, most)
            except errors.UnsupportedVersionError:
                if not self.subscription.fall_back():
                    raise
            except errors.PositionOutOfRangeError as notice:  # See cpp/client/log_truncation.h.
                _log.warning("%s; it goes on with the records that the log has now", notice)
                self.on_truncation(str(notice))
            limit = time_until(deadline)

    def keep_up(self) -> None:
        """Commit automatically and follow new topics, when it is time to."""
        if self.commits.is_due():
            self.commits.commit_new(self.positions())
        self.subscription.match_again()

    def follow(self) -> None:
        """Apply what this process has done to the consumer's topics."""
        if self.follower.pending and not self.is_reading:
            self.hand_back()
            self.follower.apply()

    def fetched(self) -> Iterator[Record]:
        """Yield the records that an iteration has polled, unless their topics change meanwhile."""
        while self.ahead:
            self.in_hand = (record := self.ahead.popleft(),)
            yield record
            if self.follower.pending and not self.is_closed:
                self.follow()
        self.in_hand = ()

    def await_new_partitions(self) -> None:
        """Give the group a moment to assign the partitions that were just added."""
        if self.subscription.joins_group:
            for _ in attempts(monotonic() + _ASSIGNMENT_SECONDS, longest=0.01):
                if not self.follower.awaited:
                    break
                self.rebalance()
        self.follower.awaited.clear()

    def check_not_in_listener(self, method: str) -> None:
        """Refuse a call that would wait for the rebalance that it is a part of."""
        if self.in_listener:
            raise RuntimeError(f"{method}() cannot be called in a rebalance listener")

    @contextmanager
    def reassigning(self) -> Iterator[None]:
        """Surround a change of the assignment or the subscription."""
        self.end_iteration()
        before = self.core.assignment()
        yield
        self._note_new(set(self.core.assignment()).difference(before))

    def _note_new(self, partitions: Iterable[Partition]) -> None:
        if not self._is_reset_given:
            self.unplaced.update(partitions)

    def end_iteration(self) -> None:
        """Undo what a loop over records has left behind, as a ``break`` does not tell it to."""
        if self.ahead:
            self.hand_back()
        if self.held:
            self.hold(set())
        self.in_hand, self._chosen, self.reached = (), {}, {}
        self.is_reading = False
        self.follow()

    def hand_back(self) -> None:
        """Seek back to the records that an iteration has not yielded."""
        self.rewind(first_offsets(self.ahead))
        self.ahead.clear()

    def rewind(self, offsets: Mapping[Partition, int]) -> None:
        """Go back to polled records, unless their partitions were revoked or reset since."""
        for partition, at in offsets.items():
            self.core.rewind(partition, at)
            if partition in self.reached:
                self.reached[partition] = at

    def seek(self, partition: Partition, at: int, reset_to: int = LOG_END) -> None:
        """Continue at an offset."""
        self.follow()
        if self.ahead:
            self.ahead = deque(
                one for one in tuple(self.ahead) if (one.topic, one.partition) != partition
            )
        self.core.seek(partition, at, reset_to)
        self.unplaced.discard(partition)
        self._chosen[partition] = at
        if partition in self.reached:
            self.reached[partition] = at

    def commit(self, positions: list[Position], limit: float, *, wait: bool) -> None:
        """Commit positions for the user."""
        self.commits.commit(positions, limit, wait=wait)
        self._choose(positions)

    def _choose(self, positions: list[Position]) -> None:
        self._chosen.update({(topic, index): at for topic, index, at, _, _ in positions})

    def pause(self, partitions: list[Partition], is_paused: bool) -> None:
        """Pause or resume partitions for the user."""
        self.core.pause(partitions, is_paused)
        self.held.difference_update(partitions)

    def hold(self, partitions: set[Partition]) -> None:
        """Pause exactly these partitions for a read, besides those that the user has paused."""
        if partitions != self.held:
            assigned = set(self.core.assignment())  # The group may have removed the consumer.
            self.pause(list(assigned & (self.held - partitions)), False)
            new = (assigned & partitions).difference(self.core.paused())
            self.held = (self.held & assigned) | new
            self.core.pause(list(new), True)

    def high_watermarks(self, partitions: list[Partition], limit: float) -> dict[Partition, int]:
        """Return the ends after open transactions, which this consumer's core may not be told."""
        options = self._options | {"isolation_level": "read_uncommitted"}
        core = _core.Consumer(self._bootstrap, options, None, None)
        try:
            for topic in {topic for topic, _ in partitions}:
                core.partitions(topic, limit)
            return list_offsets(core, partitions, LOG_END, limit)
        finally:
            core.stop(0)

    def positions(self) -> list[Position]:
        """The positions of all assigned partitions, before records that were not yielded."""
        first = first_offsets(self.ahead)
        return [
            (topic, partition, first[topic, partition], -1, "")
            if (topic, partition) in first
            else (topic, partition, offset, epoch, "")
            for topic, partition, offset, epoch in self.core.positions()
        ]

    def has_lost_partitions(self) -> bool:
        """Whether the group has removed the consumer since the last poll."""
        rebalance = self.core.rebalance()
        return rebalance is not None and rebalance[0] == "lost"

    def of_transaction(
        self, offsets: Mapping[Partition, int | OffsetAndMetadata] | None
    ) -> tuple[str, str, int, list[Position]]:
        """Group, member, generation and offsets, for a transaction that commits them."""
        if self.group is None:
            raise ValueError("a transaction can only commit offsets of a consumer with a group_id")
        if self.commits.are_automatic:
            raise ValueError(
                "the consumer commits its offsets itself: create it with enable_auto_commit=False "
                "to commit them with transactions"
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
        self._choose(positions)
        return self.group, member, generation, positions

    def rebalance(self) -> bool:
        """Carry out a rebalance, if there is one; False if not."""
        rebalance = self.core.rebalance(begin=True)
        if rebalance is None:
            return False
        kind, given = rebalance
        self.held.difference_update(given)
        for partition in given:
            self.reached.pop(partition, None)
        if kind == "assigned":
            self._note_new(given)
        try:
            if kind == "revoked":
                self._commit_last(given, LONGEST_END)
            elif kind == "assigned":
                self.follower.start_new(given, self.call_seconds)
            self._notify(kind, given)
        finally:
            self.commits.forget(given)
            self.core.rebalance_done()
        return True

    def _notify(self, kind: str, partitions: list[Partition]) -> None:
        listener = self._listeners[kind]
        if listener is None:
            return
        self.in_listener = True
        try:
            listener([TopicPartition(*one) for one in partitions])
        finally:
            self.in_listener = False

    def _commit_last(self, partitions: list[Partition], limit: float) -> None:
        if self.commits.are_automatic:
            given = set(partitions)
            positions = [one for one in self.positions() if (one[0], one[1]) in given]
            self.commits.commit_last(positions, limit)

    def note_exit(self, error: BaseException | None) -> None:
        """Note how a ``with`` block has ended. After a failure, `release` leaves out `in_hand`."""
        is_success = isinstance(error, SystemExit) and not error.code
        self._has_failed = not (error is None or is_success or isinstance(error, GeneratorExit))

    def _take_back(self) -> None:
        """Go back to the records in hand, but not behind a commit or a seek of the user."""
        self.hand_back()
        positions = {(topic, index): at for topic, index, at, _ in self.core.positions()}
        self.rewind(
            {
                one: min(positions[one], max(first, self._chosen.get(one, 0)))
                for one, first in first_offsets(self.in_hand).items()
                if one in positions
            }
        )

    def release(self, limit: float) -> None:
        """Commit the positions, and report the partitions as revoked."""
        if self._has_failed and self.group is not None:
            self._take_back()
        given = self.core.assignment()
        self._commit_last(given, limit)
        if self.subscription.joins_group and given:
            self._notify("revoked", given)


def first_offsets(records: Iterable[Record] | ArrowBatch) -> dict[Partition, int]:
    """Return the offset of the first of these records in each partition."""
    if isinstance(records, ArrowBatch):
        return {(row[0], row[1]): row[2] for row in reversed(records.head(len(records)))}
    # A copy, because another asyncio task may iterate.
    return {(one.topic, one.partition): one.offset for one in reversed(tuple(records))}


def list_offsets(
    core: _core.Consumer, partitions: Sequence[Partition], what: int, limit: float
) -> dict[Partition, int]:
    """Return ``LOG_START`` or ``LOG_END`` of partitions."""
    offsets = core.list_offsets([(*one, what) for one in partitions], limit)
    return dict(zip(partitions, offsets, strict=True))
