"""Reads partitions up to fixed offsets: for `Consumer.read`, searches and tables.

Positions tell when a partition is finished, not records: its last offsets may belong to markers, to
aborted records, or to records that compaction has removed.
"""

import logging
from collections.abc import Callable, Mapping
from typing import Any

from pabal import errors
from pabal._base.arguments import LOG_END, LOG_START, mapping_of, topic_partition, whole
from pabal._base.duration import Duration, seconds
from pabal._base.plurals import counted
from pabal._base.real_time import monotonic, time_until
from pabal._client.consuming.holders import POLLS, Holder, Worker
from pabal._client.consuming.offset_lookups import Partition, list_offsets
from pabal._client.consuming.poller import Poller
from pabal._client.consuming.read_positions import handed_out
from pabal._client.steps import LONGEST_WAIT, Steps, answer
from pabal._core import Record
from pabal._protocol.partitions import TopicPartition
lazy from pabal._client.consuming.read_ends import ReadEnds, read_ends

__all__ = ["RangeReader", "Ranges"]

Ranges = Mapping[Partition, range] | Mapping[TopicPartition, range]


# How long a read waits for new partitions, which the group may give to other members instead.
_ASSIGNMENT_SECONDS = 3.0


class RangeReader:
    """One read. It ends early when its consumer polls, is reassigned or begins another read."""

    def __init__(self, poller: Poller, timeout: Duration, limit: int | None = None) -> None:
        self.limit = None if limit is None else whole(limit, "limit")  # For `next_record`.
        self._count = 0
        self._poller = poller
        self._core = poller.core
        self._timeout = seconds(timeout, "timeout")
        self._request_seconds = min(self._timeout, poller.call_seconds)
        self._idle_seconds = 0.0  # Spent in `advance` since the last progress.
        self._stops: dict[Partition, int] = {}
        self._hidden: dict[Partition, range] = {}
        self.needs_all = True  # Whether records that an open transaction hides are an error.
        self._unstarted: set[Partition] = set()  # Not yet in `Poller.read_starts`.
        self._replacement_count = self._core.replacement_count()
        self._rebalance_count = -1  # At the last look for new partitions.
        self._unread: dict[Partition, int] = {}  # The positions at the last wait.
        self.identity = object()
        self.holder = Holder()  # For `next_record`.
        self.is_done = False
        if not self._timeout:
            raise ValueError("timeout must be more than 0")

    def begin(self, ranges: Ranges | None, caller: Worker) -> Steps[None]:
        """Wait for the partitions, and look up their ends."""
        poller = self._poller
        poller.check_may_take("read")
        poller.ask_for_more(POLLS, caller)
        poller.end_read()
        poller.follow()
        poller.read_starts = {}
        if ranges is not None:
            yield from self._assign(_checked(ranges))
        elif poller.subscription.joins_group or self._core.assignment():
            yield from self._refuse_deleted(poller.subscription.named_topics())
        else:
            raise ValueError("the consumer has no partitions: give it topics, or read() ranges")
        yield from poller.subscription.recount(self._request_seconds)
        yield from self._await_new_partitions()
        poller.read, poller.is_reading = self.identity, True
        while self._is_joining() and not self.is_done:
            yield from self.advance(lambda: poller.take_records(0))
        while self._rebalance_count != poller.rebalance_count:
            yield from self._adopt()

    def move_on(self, ranges: Mapping[Partition, range]) -> None:
        """Read these offsets, which the caller has looked up. It takes the place of `begin`.

        A partition that is being read keeps its position and its fetched records.
        """
        poller = self._poller
        poller.read, poller.is_reading, self.is_done = self.identity, True, False
        self._rebalance_count, self._idle_seconds = poller.rebalance_count, 0.0
        self._core.assign(list(ranges))
        for partition in ranges.keys() - self._stops.keys():
            poller.seek(partition, ranges[partition].start)
        self._stops = {partition: span.stop for partition, span in ranges.items()}
        self._core.set_stops(self._stops)

    def next_record(self, caller: Worker) -> Steps[Record | None]:
        """Make a full step of the loop. Returns None at the end."""
        self._check_current()
        self._poller.ask_for_more(self.holder, caller)
        has_all = self._count == self.limit
        if has_all:
            self.close()
        self._count += 1
        record = None
        while record is None and not self.is_done:
            record = yield from self.advance(lambda: self._poller.take_next(self.holder))
        if record is None:
            yield from self._end(caller, is_at_ends=not (has_all or self._poller.is_stopped))
            return None
        self._poller.holders.note(self.holder, caller)
        if self._unstarted:
            self._note_starts(record)
        return record

    def _note_starts(self, record: Record) -> None:
        """Note the positions, which become known one by one. Quick steps would pass some unseen."""
        starts = self._poller.read_starts
        starts.setdefault((record.topic, record.partition), record.offset)
        for row in handed_out(self._core):
            starts.setdefault(row.partition, row.offset)
        self._unstarted = self._unstarted.intersection(self._core.assignment()).difference(starts)
        if self._unstarted:
            self.holder.is_noted = False

    def _end(self, caller: Worker, *, is_at_ends: bool) -> Steps[None]:
        poller = self._poller
        if poller.is_closed:
            return
        if is_at_ends:
            self._check_complete()
        if poller.group is not None:
            poller.holders.note_ended_read(self.holder, caller, poller.read_starts)
            yield from poller.commits.withdraw_unfinished(self._request_seconds)

    def _check_complete(self) -> None:
        """Fail as a whole, because a caller that collects the records loses them with the error."""
        if not (self._hidden and self.needs_all):
            return
        paused = set(self._core.paused())
        positions = {one: at for one, (at, *_) in self._core.states().items() if one not in paused}
        try:
            ReadEnds(self._stops, self._hidden).check_complete(positions)
        except TimeoutError:
            self.close()
            for partition, start in self._poller.read_starts.items():
                self._core.rewind(partition, start)
            raise

    def next_batch(self, caller: Worker) -> Steps[list[Record]]:
        """Wait briefly for the next records."""
        poller = self._poller
        poller.ask_for_more(POLLS, caller)
        poller.holders.note(POLLS, caller)
        return (yield from self.advance(lambda: poller.take_records(poller.max_poll_records)))

    def close(self) -> None:
        """Let the consumer follow changes of its topics again, unless a later read has begun."""
        self.is_done = True
        if self._poller.read is self.identity:
            self._poller.is_reading = False

    def _is_joining(self) -> bool:
        return self._poller.subscription.joins_group and not self._core.assignment()

    def _check_current(self) -> None:
        if self._poller.read is not self.identity:
            raise RuntimeError(
                "read() cannot continue: the consumer has polled, was given other partitions, "
                "or has begun another read()"
            )
        if self._core.replacement_count() != self._replacement_count:
            topics = " or ".join(sorted({topic for topic, _ in self._stops}))
            raise errors.UnknownTopicIdError(
                f"{topics} was deleted and created again during read()"
            )

    def advance[T](self, take: Callable[[], T]) -> Steps[T]:
        """Return what is fetched. If that is nothing, wait once, or note the end."""
        poller = self._poller
        while self._rebalance_count != poller.rebalance_count:
            yield from self._adopt()
        self._check_current()
        if got := (yield from poller.attempt(take)):
            self._idle_seconds = 0.0
            return got
        if poller.is_stopped:
            self.close()
            return got
        unread = self._core.unread()
        if (yield from poller.rebalance()):
            return got
        if not (unread or self._is_joining() or self._core.rebalance()):
            self._check_current()
            self.close()
            if missing := (yield from poller.subscription.missing_topic()):
                logging.getLogger("pabal").warning("read() has left out a topic: %s", missing)
            return got
        if unread != self._unread:
            self._unread, self._idle_seconds = unread, 0.0
        if self._idle_seconds >= self._timeout:
            raise TimeoutError(self._core.outages.explain((yield from self._obstacle())))
        began = monotonic()
        yield min(self._timeout - self._idle_seconds, LONGEST_WAIT)
        self._idle_seconds += monotonic() - began
        return got

    def _await_new_partitions(self) -> Steps[None]:
        """Give the group a moment to assign the partitions that were just added."""
        poller, deadline = self._poller, monotonic() + _ASSIGNMENT_SECONDS
        while poller.subscription.joins_group and poller.follower.awaited and time_until(deadline):
            if not (yield from poller.rebalance()):
                yield LONGEST_WAIT
        poller.follower.awaited.clear()

    def _refuse_deleted(self, topics: set[str]) -> Steps[None]:
        """Asking for the partitions of a deleted topic would create it again, without records."""
        deleted = self._poller.follower.deleted
        if topics & deleted:
            deleted.difference_update((yield from answer(self._core.topics())))
        if gone := topics & deleted:
            raise errors.UnknownTopicOrPartitionError(
                f"cannot read {min(gone)}: the topic was deleted"
            )

    def _assign(self, ranges: dict[Partition, range]) -> Steps[None]:
        if self._poller.subscription.joins_group:
            raise ValueError(
                f"group {self._poller.group} chooses the partitions of this consumer: "
                "read ranges with a consumer that has not subscribed in a group"
            )
        yield from self._refuse_deleted({topic for topic, _ in ranges})
        yield from self._refuse_unknown(list(ranges))
        starts = yield from list_offsets(self._core, list(ranges), LOG_START, self._request_seconds)
        ends = yield from list_offsets(self._core, list(ranges), LOG_END, self._request_seconds)
        beyond = [one for one in ranges if ranges[one].stop > ends[one]]
        if beyond and self._poller.reads_committed:
            # Stopping at an open transaction would leave out offsets that the caller has named.
            ends |= yield from list_offsets(
                self._core, beyond, LOG_END, self._request_seconds, includes_open=True
            )
        with self._poller.reassigning():
            self._core.assign(list(ranges))
            self._poller.subscription.give_way()
        self._core.pause(list(ranges), False)
        for one, wanted in ranges.items():
            self._stops[one] = min(wanted.stop, ends[one])
            self._poller.seek(one, max(starts[one], min(wanted.start, ends[one])))

    def _adopt(self) -> Steps[None]:
        """Find out where to begin and to stop in the partitions that are new to this read."""
        poller = self._poller
        rebalance_count = poller.rebalance_count
        new = list(set(self._core.assignment()).difference(self._stops))
        yield from self._refuse_unknown(new)
        ends, hidden = yield from read_ends(poller, new, self._request_seconds)
        self._stops = ends | self._stops
        self._hidden |= hidden
        self._unstarted.update(new)
        written = {topic for (topic, _), stop in self._stops.items() if stop > 0}
        yield from poller.subscription.warn_of_misspellings({topic for topic, _ in ends} - written)
        self._check_current()
        self._core.set_stops(self._stops)
        yield from poller.start.place_at_beginning(self._request_seconds)
        self._rebalance_count = rebalance_count
        for one, (position, *_) in self._core.states().items():
            if position > 0 and ends.get(one) == 0:
                logging.getLogger("pabal").warning(
                    "%s-%d has nothing to read, although the consumer is at offset %d: another "
                    "client may have deleted the topic, which was then created again",
                    *(*one, position),
                )
        if self.limit is None:  # Otherwise the limit may come before the transaction.
            self._check_complete()

    def _refuse_unknown(self, partitions: list[Partition]) -> Steps[None]:
        for topic, highest in dict(sorted(partitions)).items():
            count = yield from answer(self._core.partitions(topic, self._request_seconds))
            if highest >= count:
                raise errors.UnknownTopicOrPartitionError(
                    f"cannot read {topic}-{highest}: the topic has {counted(count, 'partition')}"
                )

    def _obstacle(self) -> Steps[str]:
        states = self._core.states()
        unread = self._unread.keys() & self._stops.keys() & states.keys()
        late = f"read() made no progress for {self._timeout:g} s"
        if not unread:
            late += f": group {self._poller.group} has assigned no partition to this consumer"
            missing = yield from self._poller.subscription.missing_topic()
            return late if missing is None else f"{late}, and {missing}"
        topic, index = first = min(unread)
        position, high_watermark, stable, _ = states[first]
        at = max(position, 0)
        late += f": {topic}-{index} is at offset {at} of {self._stops[first]}"
        if self._poller.reads_committed and 0 <= stable <= at < high_watermark:
            late += f", and a transaction is open at offset {stable}"
        if len(unread) > 1:
            late += f" ({len(unread)} partitions are unfinished)"
        return late


def _checked(ranges: Mapping[Any, range] | int) -> dict[Partition, range]:
    if isinstance(ranges, int):
        raise TypeError(
            "expected a mapping of ranges by partition, not int; for a number of records, "
            f"write consumer.read(limit={ranges})"
        )
    for wanted in mapping_of(ranges, "ranges by partition").values():
        if not isinstance(wanted, range):
            raise TypeError(f"offsets must be a range, such as range(5, 10), not {wanted!r}")
        if wanted.step != 1 or min(wanted.start, wanted.stop) < 0:
            raise ValueError(f"offsets must be 0 or more and have the step 1, not {wanted!r}")
    return {topic_partition(one): wanted for one, wanted in ranges.items()}
