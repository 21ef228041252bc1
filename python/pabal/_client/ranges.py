"""Reads partitions up to fixed offsets: the logic of `Consumer.read`.

Positions tell when a partition is finished, not records: its last offsets may belong to markers, to
aborted records, or to records that compaction has removed.
"""

from __future__ import annotations

import logging
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterator, Mapping
from operator import attrgetter
from typing import Any

from pabal import errors
from pabal._base.arguments import INT64, LOG_END, LOG_START, mapping_of, topic_partition
from pabal._base.duration import Duration, seconds
from pabal._base.plurals import counted
from pabal._base.real_time import monotonic
from pabal._client.poller import Partition, Poller, list_offsets
from pabal._core import Record
from pabal.descriptions import TopicPartition
from pabal.serializers import SerializationError

__all__ = ["RangeReader", "Ranges"]

Ranges = Mapping[Partition, range] | Mapping[TopicPartition, range]

# Polls are short, because a marker advances the position without ending the poll.
_SHORTEST_POLL = 0.002
_LONGEST_POLL = 0.05


class RangeReader:
    """One read. It ends early when its consumer polls, is reassigned or begins another read."""

    def __init__(self, poller: Poller, ranges: Ranges | None, timeout: Duration) -> None:
        self._poller = poller
        self._core = poller.core
        self._timeout = seconds(timeout, "timeout")
        self._request_seconds = min(self._timeout, poller.call_seconds)
        self._idle_seconds = 0.0  # Spent in `advance` since the last progress.
        self._stops: dict[Partition, int] = {}
        self._replacement_count = self._core.replacement_count()
        if not self._timeout:
            raise ValueError("timeout must be more than 0")
        poller.check_not_in_listener("read")
        poller.end_iteration()
        if ranges is not None:
            self._assign(_checked(ranges))
        elif poller.subscription.joins_group or self._core.assignment():
            self._refuse_deleted(poller.subscription.named_topics())
        else:
            raise ValueError("the consumer has no partitions: give it topics, or read() ranges")
        poller.subscription.recount(self._request_seconds)
        poller.await_new_partitions()
        poller.is_reading = True
        self._reached = poller.reached
        self._adopt()

    @property
    def is_joining(self) -> bool:
        """Whether the consumer waits for partitions from its group."""
        return self._poller.subscription.joins_group and not self._reached

    def fetched(self) -> Iterator[Record]:
        """Yield the records of the last `advance`."""
        poller = self._poller
        while poller.ahead and poller.reached is self._reached:
            poller.in_hand = (record := poller.ahead.popleft(),)
            yield record
        if poller.reached is self._reached:
            poller.in_hand = ()

    def all_fetched(self) -> list[Record]:
        """Return the same records at once."""
        records = list(self._poller.ahead)
        self._poller.ahead.clear()
        return records

    def advance(self) -> bool:
        """Wait briefly for the next batch; False if everything has been read."""
        if self._poller.reached is not self._reached:
            raise RuntimeError(
                "read() cannot continue: the consumer has polled, was given other partitions, "
                "or has begun another read()"
            )
        self._poller.hold({one for one, at in self._reached.items() if at >= self._stops[one]})
        unread = self._reached.keys() - self._core.paused()
        if not (unread or self.is_joining):
            self.close()
            if missing := self._poller.subscription.missing_topic():
                logging.getLogger("pabal").warning("read() has left out a topic: %s", missing)
            return False
        if self._idle_seconds >= self._timeout:
            raise TimeoutError(self._core.outages.explain(self._obstacle(unread)))
        began = monotonic()
        records = self._poll()
        try:
            has_moved = self._trim(records, unread)
        finally:  # Also after Ctrl-C: otherwise the records would count as read.
            self._poller.ahead.extend(records)
        self._idle_seconds = 0.0 if has_moved else self._idle_seconds + monotonic() - began
        if not records and self._poller.rebalance():
            self._adopt()
        self._poller.keep_up()
        return True

    def close(self) -> None:
        """Let the consumer follow changes of its topics again, unless a later read has begun."""
        if self._poller.reached is self._reached:
            self._poller.is_reading = False

    def _refuse_deleted(self, topics: set[str]) -> None:
        """Asking for the partitions of a deleted topic would create it again, without records."""
        deleted = self._poller.follower.deleted
        if topics & deleted:
            deleted.difference_update(self._core.topics())
        if gone := topics & deleted:
            raise errors.UnknownTopicOrPartitionError(
                f"cannot read {min(gone)}: the topic was deleted"
            )

    def _assign(self, ranges: dict[Partition, range]) -> None:
        if self._poller.subscription.joins_group:
            raise ValueError(
                f"group {self._poller.group} chooses the partitions of this consumer: "
                "read ranges with a consumer that has not subscribed in a group"
            )
        self._refuse_deleted({topic for topic, _ in ranges})
        starts, ends = self._extents(list(ranges))
        beyond = [one for one in ranges if ranges[one].stop > ends[one]]
        if beyond and self._poller.reads_committed:
            # Stopping at an open transaction would leave out offsets that the caller has named.
            ends |= self._poller.high_watermarks(beyond, self._request_seconds)
        with self._poller.reassigning():
            self._core.assign(list(ranges))
            self._poller.subscription.give_way()
        self._core.pause(list(ranges), False)
        for one, wanted in ranges.items():
            self._stops[one] = min(wanted.stop, ends[one])
            self._poller.seek(one, max(starts[one], min(wanted.start, ends[one])))

    def _adopt(self) -> None:
        """Find out where to begin and to stop in the partitions that are new to this read."""
        poller = self._poller
        new = [one for one in self._core.assignment() if one not in self._reached]
        unplaced = [one for one in new if one in poller.unplaced]
        starts, ends = self._extents(list({*new}.difference(self._stops).union(unplaced)))
        self._stops = ends | self._stops
        written = {topic for (topic, _), stop in self._stops.items() if stop > 0}
        poller.subscription.warn_of_misspellings({topic for topic, _ in ends} - written)
        if unplaced and poller.group is not None:
            committed = self._core.committed(unplaced, self._request_seconds)
            unplaced = [row[:2] for row in committed if row[2] < starts[row[:2]]]
        for one in unplaced:
            poller.seek(one, starts[one])
        poller.unplaced.clear()
        for one in new:
            position = self._core.state(one)[0]
            self._reached[one] = position if position >= 0 else starts.get(one, 0)
            if position > 0 and ends.get(one) == 0:
                logging.getLogger("pabal").warning(
                    "%s-%d has nothing to read, although the consumer is at offset %d: another "
                    "client may have deleted the topic, which was then created again",
                    *(*one, position),
                )

    def _extents(
        self, partitions: list[Partition]
    ) -> tuple[dict[Partition, int], dict[Partition, int]]:
        """Return the log start offsets, and the ends of the readable records."""
        for topic, highest in dict(sorted(partitions)).items():
            if highest >= (count := self._core.partitions(topic, self._request_seconds)):
                raise errors.UnknownTopicOrPartitionError(
                    f"cannot read {topic}-{highest}: the topic has {counted(count, 'partition')}"
                )
        return self._listed(partitions, LOG_START), self._listed(partitions, LOG_END)

    def _listed(self, partitions: list[Partition], what: int) -> dict[Partition, int]:
        return list_offsets(self._core, partitions, what, self._request_seconds)

    def _poll(self) -> list[Record]:
        wait = min(max(self._idle_seconds, _SHORTEST_POLL), _LONGEST_POLL)
        try:
            return self._poller.fetch(self._core.poll, wait, self._poller.max_poll_records)
        except SerializationError as error:
            if error.partition is None or error.offset is None:
                raise
            if error.offset < self._stops[error.topic, error.partition]:
                raise
            return []

    def _trim(self, records: list[Record], unread: set[Partition]) -> bool:
        """Give back the records beyond the stops, and return whether any position has moved."""
        if self._core.replacement_count() != self._replacement_count:
            topics = " or ".join(sorted({topic for topic, _ in self._reached}))
            raise errors.UnknownTopicIdError(
                f"{topics} was deleted and created again during read()"
            )
        moved = {
            one: at
            for topic, index, at, _ in self._core.positions()
            if (one := (topic, index)) in unread and at != self._reached[one]
        }
        # Usually each offset has a record, and nothing has to be looked up.
        has_gaps = sum(at - self._reached[one] for one, at in moved.items()) != len(records)
        cuts = self._overtaken(records, moved) if has_gaps else {}
        cuts = {one: self._stops[one] for one, at in moved.items() if at > self._stops[one]} | cuts
        self._reached |= moved
        if cuts:
            self._poller.rewind(cuts)
            records[:] = [r for r in records if r.offset < cuts.get((r.topic, r.partition), INT64)]
        return bool(moved or records)

    def _overtaken(
        self, records: list[Record], moved: dict[Partition, int]
    ) -> dict[Partition, int]:
        """Return where to continue in the partitions whose next records were deleted.

        The core has applied ``auto_offset_reset`` there, which may skip the remaining records too.
        """
        polled: dict[Partition, list[Record]] = defaultdict(list)
        if len(moved) == 1:
            polled[min(moved)] = records
        else:
            for record in records:
                polled[record.topic, record.partition].append(record)
        # The log start that came with the records is too old if the core has jumped after them,
        # by more than one marker.
        jumped = [
            one for one, at in moved.items() if not polled[one] or at > polled[one][-1].offset + 2
        ]
        starts = {one: self._core.state(one)[3] for one in moved} | self._listed(jumped, LOG_START)
        cuts = {}
        for one, start in starts.items():
            count = bisect_left(polled[one], start, key=attrgetter("offset"))
            unread = polled[one][count - 1].offset + 1 if count else self._reached[one]
            if unread < start <= moved[one] and unread < self._stops[one]:
                cuts[one] = start
                logging.getLogger("pabal").warning(
                    "offsets %d to %d of %s-%d were deleted before they were read",
                    *(unread, start - 1, *one),
                )
        return cuts

    def _obstacle(self, unread: set[Partition]) -> str:
        late = f"read() made no progress for {self._timeout:g} s"
        if not unread:
            late += f": group {self._poller.group} has assigned no partition to this consumer"
            missing = self._poller.subscription.missing_topic()
            return late if missing is None else f"{late}, and {missing}"
        topic, index = first = min(unread)
        at = self._reached[first]
        late += f": {topic}-{index} is at offset {at} of {self._stops[first]}"
        _, high_watermark, stable, _ = self._core.state(first)
        if self._poller.reads_committed and 0 <= stable <= at < high_watermark:
            late += f", and a transaction is open at offset {stable}"
        if len(unread) > 1:
            late += f" ({len(unread)} partitions are unfinished)"
        return late


def _checked(ranges: Mapping[Any, range] | int) -> dict[Partition, range]:
    if isinstance(ranges, int):
        raise TypeError(
            "expected a mapping of ranges by partition, not int; for a number of records, "
            f"write list(itertools.islice(consumer.read(), {ranges}))"
        )
    for wanted in mapping_of(ranges, "ranges by partition").values():
        if not isinstance(wanted, range):
            raise TypeError(f"offsets must be a range, such as range(5, 10), not {wanted!r}")
        if wanted.step != 1 or min(wanted.start, wanted.stop) < 0:
            raise ValueError(f"offsets must be 0 or more and have the step 1, not {wanted!r}")
    return {topic_partition(one): wanted for one, wanted in ranges.items()}
