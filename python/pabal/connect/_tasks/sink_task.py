"""The task of a sink. It commits to the group ``connect-NAME`` after the sink has written."""

from __future__ import annotations

import contextlib
import re
import zlib
from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property

from pabal._base.plurals import counted
from pabal._base.real_time import monotonic
from pabal._client.consuming.consumer import Consumer, poller_of, watch_truncations
from pabal._client.dead_letters.topics import of_receipts
from pabal._protocol.records import TopicPartition
from pabal.connect._offsets import sink_group
from pabal.connect._tasks.backlog import Offsets
from pabal.connect._tasks.blocked_topics import Blocked, Blocks
from pabal.connect._tasks.calls import Caller
from pabal.connect._tasks.sink_writer import Writer
from pabal.connect._tasks.start_offsets import Starts
from pabal.connect._tasks.task import Task
from pabal.errors import OffsetOutOfRangeError, UnknownTopicOrPartitionError

_POLL_SECONDS = 0.05
# How often a task looks for new topics and partitions; sooner while it waits for a topic.
_DISCOVERY_SECONDS = 3.0
_WAITING_SECONDS = 0.25
_NAMED_TOPICS = 5


class _TopicReplaced(Exception):
    """A topic that the task reads has been deleted and created again, or was truncated."""


class SinkTask(Task):
    """Writes the partitions that fall to its number."""

    missing_topics: Sequence[str] = ()
    _lost_offsets = 0

    @cached_property
    def blocks(self) -> Blocks:
        """The partitions that the target does not take for now."""
        return Blocks()

    def attempt(self, call: Caller) -> None:
        while not self.stopping.is_set():
            with contextlib.suppress(_TopicReplaced), contextlib.ExitStack() as stack:
                clients = self.storage.clients
                consumer = stack.enter_context(clients.consumer(group_id=sink_group(self.name)))
                topic_ids: dict[str, str] = {}
                with self.waiting_for("a connection to the target"):
                    writer = Writer(self, call, consumer, stack, topic_ids)
                _Feeder(self, call, consumer, writer, topic_ids).run()

    def facts(self) -> dict[str, object]:
        facts = {
            "waiting_for_topics": self.missing_topics,
            "lost_offsets": self._lost_offsets,
            "problems": self.blocks.problems(),
            "waiting_for": self.blocks.waiting_for(),
        }
        return {name: value for name, value in facts.items() if value}

    def report_loss(self, at: TopicPartition, count: int, log_start: int) -> None:
        """Log that unread records were deleted, and keep that in the status."""
        self._lost_offsets += count
        self.warn(
            f"up to {counted(count, 'record')} of {at.topic}-{at.partition} before offset "
            f"{log_start} {'was' if count == 1 else 'were'} deleted before the sink read "
            f"{'it' if count == 1 else 'them'}; raise the topic's retention"
        )

    def find_partitions(self) -> tuple[list[TopicPartition], dict[str, str]]:
        """Return this task's share of the existing partitions, and the ids of all topics."""
        admin, options = self.storage.clients.admin, self.definition.options
        existing = set(admin.list_topics())
        self.missing_topics = sorted(set(options.topics) - existing)
        topics = existing.intersection(options.topics)
        if options.topics_pattern:
            letters = self.definition.dead_letter_topic or ""
            others = existing - {*self.storage.topics, letters, of_receipts(letters)}
            topics = {topic for topic in others if re.fullmatch(options.topics_pattern, topic)}
        described = [admin.describe_topic(topic) for topic in sorted(topics)]
        share = [
            TopicPartition(topic.name, number)
            for topic in described
            for number in range(len(topic.partitions))
            # No partition moves when others are added.
            if (zlib.crc32(topic.name.encode()) + number) % len(self.entry.tasks) == self.status.id
        ]
        return share, {topic.name: topic.id for topic in described}


class _Feeder:
    """Decides which partitions a sink reads, and when it writes and commits."""

    def __init__(
        self,
        task: SinkTask,
        call: Caller,
        consumer: Consumer,
        writer: Writer,
        topic_ids: dict[str, str],
    ) -> None:
        self._task = task
        self._call = call
        self._consumer = consumer
        self._writer = writer
        self._sink = writer.sink
        self._ids = topic_ids  # An id never changes here; a new feeder takes over instead.
        self._starts = Starts(task, call, consumer, writer.sink, task.report_loss)
        self._admin = task.storage.clients.admin
        self._keeps_offsets = task.definition.defines("offsets")
        self._written: Offsets = {}  # The next offset of each partition that is being read.
        self._aside: Offsets = {}  # The same of the blocked partitions, as far as it is known.
        self._held: Offsets = {}  # The same of those that only wait for other partitions.
        self._ends: Offsets = {}  # Of all own partitions, as of the last discovery.
        self._request = task.status.caught_up
        self._goal: Offsets | None = None  # The ends at that request.
        self._next_discovery = 0.0
        self._renewals = poller_of(consumer).renewals
        watch_truncations(consumer, self._truncated)

    def run(self) -> None:
        while not self._task.stopping.is_set():
            try:
                self._step()
            except Blocked as blocked:
                self._put_aside(blocked)
        with contextlib.suppress(Blocked):
            self._flush()

    def _step(self) -> None:
        task, writer = self._task, self._writer
        if self._request < task.entry.catch_up:
            self._request, self._goal, self._next_discovery = task.entry.catch_up, {}, 0.0
            task.blocks.retry_now()
        if monotonic() >= self._next_discovery:
            self._discover()
            if self._goal == {}:
                self._goal = self._ends
        self._renewals.keep_up()  # A task that is paused or blocked does not poll.
        if not task.should_run:
            self._flush()
            task.rest(self._call, self._sink)
            return
        if self._written:
            writer.gather(_POLL_SECONDS if self._goal is None else _POLL_SECONDS / 10)
        elif self._goal is None or task.blocks.is_waiting():
            task.sleep(_POLL_SECONDS if self._aside else _WAITING_SECONDS)
        has_caught_up = self._has_reached_goal()
        if has_caught_up or writer.is_due():
            self._flush()
        has_caught_up = has_caught_up and not task.blocks.is_waiting()
        task.measure(self._call, self._sink, now=has_caught_up)
        if has_caught_up:
            self._goal = None
            task.mark_caught_up(self._request)

    def _has_reached_goal(self) -> bool:
        return self._goal is not None and all(
            self._consumer.position(partition) >= self._goal.get(partition, 0)
            for partition in self._written
        )

    def _put_aside(self, blocked: Blocked) -> None:
        """Drop the batch, of which a part may be written, and go on where the target stands."""
        for one in (blocked, *blocked.others):
            self._task.blocks.add(one)
        self._writer.drop(blocked.partitions)
        self._held = {}
        self._aside, self._written, self._next_discovery = self._aside | self._written, {}, 0.0

    def _discover(self) -> None:
        share, ids = self._task.find_partitions()
        self._check_ids(ids.items())
        self._ids |= ids
        self._task.blocks.keep_only(share)
        resting = self._task.blocks.resting()
        partitions = [at for at in share if at not in resting]
        if partitions != list(self._written):
            positions = self._positions()
            self._write(positions)
            self._written, positions = positions, self._held | positions
            self._held = {at: positions[at] for at in resting if at in positions}
            if added := [partition for partition in partitions if partition not in positions]:
                with self._task.waiting_for("the offsets in the target"):
                    positions |= self._starts.find(added)
                self._writer.count_dropped(positions)
            self._consumer.assign(partitions)
            self._written = {partition: positions[partition] for partition in partitions}
            for partition, offset in self._written.items():
                self._consumer.seek(partition, offset)
            self._starts.commit(self._written)
        self._aside = {at: self._aside.get(at, 0) for at in resting} | self._held
        self._renewals.unassigned = resting
        self._ends = self._starts.ends(share)
        self._check_not_ahead(self._ends)
        if self._task.should_run and self._starts.is_commit_due():
            self._starts.commit(self._written)
        self._update_lag()
        is_waiting = self._task.missing_topics or not share
        pause = _WAITING_SECONDS if is_waiting else _DISCOVERY_SECONDS
        self._next_discovery = min(monotonic() + pause, self._task.blocks.next_retry(resting))

    def _check_ids(self, ids: Iterable[tuple[str, str]]) -> None:
        for topic, topic_id in ids:
            if self._ids.get(topic, topic_id) != topic_id:
                self._task.log.warning("topic %s was created again while it was read", topic)
                raise _TopicReplaced

    def _truncated(self, message: str) -> None:
        self._task.warn(f"{message}; the target may keep records that the topic has lost")
        if self._keeps_offsets:
            raise _TopicReplaced

    def _positions(self) -> Offsets:
        return {partition: self._consumer.position(partition) for partition in self._written}

    def _flush(self) -> None:
        positions = self._positions()
        has_written = self._write(positions)
        before, self._written = self._written, positions
        if self._written != before:
            self._starts.commit(self._written)
        self._update_lag()
        if self._task.should_run and (has_written or self._aside or self._task.status.lag == 0):
            self._task.mark_progress()

    def _write(self, positions: Offsets) -> bool:
        """Write the batch that ends at these positions, and return whether it had records.

        The positions are set back where records have to wait.
        """
        moved = {at for at, old in self._written.items() if positions[at] != old}
        # The consumer follows a topic's name, and would go on at its old position in a new topic.
        counts = {}
        for topic in {at.topic for at in moved}:
            with contextlib.suppress(UnknownTopicOrPartitionError):
                described = self._admin.describe_topic(topic)
                self._check_ids([(topic, described.id)])
                counts[topic] = len(described.partitions)
        self._check_not_ahead(positions)
        losses = list(self._losses(positions))
        topics = ", ".join(sorted({at.topic for at in moved})[:_NAMED_TOPICS])
        with self._task.waiting_for(f"the target to take a batch with records of {topics}"):
            has_written = self._writer.write(counts)
        for loss in losses:  # After a failed write, the next attempt finds them.
            self._task.report_loss(*loss)
        positions |= (held := self._writer.held)
        moved = {at for at in moved if positions[at] != self._written[at]}
        done = {at for at, end in self._ends.items() if positions.get(at, -1) >= end}
        self._task.blocks.remove(moved | (done - held.keys()))
        for at, offset in held.items():
            self._consumer.seek(at, offset)
            reason = f"the older records of {at.topic} in other partitions"
            self._task.blocks.add(Blocked([at], reason, is_waiting=True))
            self._next_discovery = 0.0
        return has_written

    def _losses(self, positions: Offsets) -> Iterator[tuple[TopicPartition, int, int]]:
        """Yield partition, count and log start offset where the batch lacks deleted offsets.

        The consumer skips them as silently as the gaps of transactions and compaction.
        """
        moved = {at: old for at, old in self._written.items() if positions[at] > old}
        if sum(positions[at] - old for at, old in moved.items()) <= self._writer.record_count:
            return
        for at, start in self._starts.listed(list(moved), "earliest").items():
            deleted = min(start, positions[at]) - moved[at]
            if deleted > 0 and (lost := deleted - self._writer.count_before(at, start)) > 0:
                yield at, lost, start

    def _check_not_ahead(self, ends: Offsets) -> None:
        """End the attempt if a log has shrunk: the target would take new records for old ones."""
        for at, offset in self._written.items():
            if self._keeps_offsets and ends[at] < offset:
                raise OffsetOutOfRangeError(
                    f"{at.topic}-{at.partition} went back from offset {offset} to {ends[at]}"
                )

    def _update_lag(self) -> None:
        self._task.status.lag = sum(
            max(self._ends.get(partition, 0) - offset, self._consumer.lag(partition) or 0)
            for partition, offset in self._written.items()
        ) + sum(max(self._ends.get(at, 0) - offset, 0) for at, offset in self._aside.items())
