"""Where a sink starts to read a partition. An offset belongs to a topic's id, not to its name."""

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from typing import Any

from pabal._base.real_time import since_1970
from pabal._client.consuming.consumer import Consumer
from pabal._client.producing.producer import core_of
from pabal._client.requests import batches, epochs
from pabal._protocol.records import OffsetAndMetadata, TopicPartition
from pabal.admin._admin import client_of
from pabal.connect._api import Sink
from pabal.connect._offsets import OFFSET_OF_GROUP, OFFSET_OF_TARGET, OFFSET_SET
from pabal.connect._tasks.backlog import Offsets
from pabal.connect._tasks.blocked_topics import Blocked
from pabal.connect._tasks.calls import Caller
from pabal.connect._tasks.task import Task
from pabal.errors import TopicAuthorizationFailedError

_FETCH_BYTES = 4 << 20
_USUAL_TOMBSTONE_MS = 24 * 3_600_000  # Kafka's default for delete.retention.ms.
_COMMIT_SECONDS = 600  # How often a sink without new records commits that it is still caught up.


def _words(committed: OffsetAndMetadata | None) -> list[str]:
    """Return the owner, the topic's id, the leader epoch and the time that `Starts.commit` adds."""
    return [*(committed.metadata if committed else "").split(" "), "", "", ""][:4]


class Starts:
    """Finds the offsets at which a task goes on, and commits those that it reaches."""

    def __init__(
        self,
        task: Task,
        call: Caller,
        consumer: Consumer,
        sink: Sink,
        report_loss: Callable[[TopicPartition, int, int], None],
    ) -> None:
        self._task = task
        self._call = call
        self._consumer = consumer
        self._sink = sink
        self._report_loss = report_loss
        self._started: set[TopicPartition] = set()  # Their warnings need not be repeated.
        self._ids = sink.context.topic_ids
        self._admin = task.storage.clients.admin
        self._keeps_offsets = task.definition.defines("offsets")
        # The partitions that start at an offset of the group, which the target does not know.
        self._adopted: set[TopicPartition] = set()
        self._epochs: dict[TopicPartition, int] = {}  # Of the leaders, when the reading began.
        # In seconds since 1970. All records that the sink has yet to write came after that time.
        self._caught_up_at: dict[TopicPartition, int] = {}
        self._ends: Offsets = {}
        self._listed_at = self._committed_at = int(since_1970())

    def listed(self, partitions: Sequence[TopicPartition], at: Any) -> Offsets:
        """Return the starts or the ends of partitions."""
        offsets = self._admin.list_offsets(partitions, at)
        return {partition: offset or 0 for partition, offset in offsets.items()}

    def ends(self, partitions: Sequence[TopicPartition]) -> Offsets:
        """Return the ends of partitions. An offset that reaches one was caught up at this time."""
        now = int(since_1970())
        self._ends, self._listed_at = self.listed(partitions, "latest"), now
        return self._ends

    def is_commit_due(self) -> bool:
        """Return whether the committed times are old."""
        return self._listed_at >= self._committed_at + _COMMIT_SECONDS

    def commit(self, offsets: Offsets) -> None:
        """Commit offsets to the group, each with the `_words`."""
        commits: dict[tuple[str, int], OffsetAndMetadata] = {}
        for at, offset in offsets.items():
            is_copy = self._keeps_offsets and at not in self._adopted
            owner = OFFSET_OF_TARGET if is_copy else OFFSET_OF_GROUP
            if at in self._ends and offset >= self._ends[at]:
                self._caught_up_at[at] = self._listed_at
            words = owner, self._ids[at.topic], self._epochs.get(at) or 0, self._caught_up_at[at]
            commits[at] = OffsetAndMetadata(offset, " ".join(map(str, words)))
        self._consumer.commit(commits)
        self._committed_at = self._listed_at

    def find(self, partitions: Sequence[TopicPartition]) -> Offsets:
        """Return where to start: as a person has set it, else as the target or the group says."""
        committed = {at: found for at in partitions if (found := self._committed(at))}
        chosen = {at: one.offset for at, one in committed.items() if one.metadata == OFFSET_SET}
        if chosen and self._keeps_offsets:
            self._call(self._sink.set_offsets(chosen))
        # If the target lacks an offset that it once had, it is a new target and needs everything.
        known = {
            at: one.offset
            for at, one in committed.items()
            if not (self._keeps_offsets and one.metadata.startswith(OFFSET_OF_TARGET))
        }
        stored = dict(self._call(self._sink.offsets(partitions)))
        starts, ends = self.listed(partitions, "earliest"), self.listed(partitions, "latest")
        remembered = self._remembered_ids()
        if self._keeps_offsets:
            self._epochs |= epochs.current(client_of(self._admin), partitions)
        for at in stored.keys() & set(partitions) - chosen.keys():
            is_read = at in committed or None  # The commits of a topic are deleted with it.
            is_same = remembered[at] == self._ids[at.topic] if at in remembered else is_read
            if self._is_of_older_topic(at, stored[at], ends[at], is_same, partitions):
                del stored[at]
            else:
                stored[at] = self._after_fail_overs(at, stored[at], starts[at], committed.get(at))
        known = {**known, **stored, **chosen}
        self._adopted = self._adopted - set(partitions) | known.keys() - stored.keys()
        for at in partitions:
            if known.get(at, 0) > ends[at]:
                raise Blocked(
                    [at],
                    f"the sink stands at offset {known[at]} of {at.topic}-{at.partition}, which "
                    f"ends at {ends[at]}; reset the offsets or use a new target",
                )
        self._remember_ids(partitions, remembered)
        for at in partitions:
            offset, name = known.get(at, starts[at]), f"{at.topic}-{at.partition}"
            # The group is ahead of the target after transaction markers and dropped records.
            read = max(known.get(at, 0), committed[at].offset) if at in committed else offset
            is_new = at not in self._started
            owner, _, _, time = _words(committed.get(at))
            is_own = owner in (OFFSET_OF_TARGET, OFFSET_OF_GROUP)
            if at in chosen or offset <= starts[at]:
                self._caught_up_at[at] = int(since_1970())
            else:
                self._caught_up_at[at] = int(time) if is_own and time else 0
            if read < starts[at]:
                self._report_loss(at, starts[at] - read, starts[at])
            elif offset < starts[at] and is_new:
                message = "the target stands at offset %d of %s, which now starts at %d"
                self._task.log.warning(message, offset, name, starts[at])
            elif starts[at] < offset and read < ends[at] and is_new and at not in chosen:
                self._check_tombstones(at, read)
            starts[at] = max(offset, starts[at])
        self._started.update(partitions)
        return starts

    def _committed(self, at: TopicPartition) -> OffsetAndMetadata | None:
        """Return the group's offset, unless a late commit has stored it for an older topic."""
        if found := self._consumer.committed(at):
            owner, topic_id, *_ = _words(found)
            is_ours = owner in (OFFSET_OF_TARGET, OFFSET_OF_GROUP)
            if is_ours and topic_id not in ("", self._ids[at.topic]):
                return None
        return found

    def _is_of_older_topic(
        self,
        at: TopicPartition,
        offset: int,
        end: int,
        is_same: bool | None,
        partitions: Sequence[TopicPartition],
    ) -> bool:
        """Return whether the target's offset is void. ``is_same`` is what the cluster knows."""
        name = f"{at.topic}-{at.partition}"
        if (in_target := self._sink.knows_topic(at)) is not None:
            is_same = in_target
        elif is_same is None and 0 < offset <= end:
            raise Blocked(
                [at],
                f"the target stands at offset {offset} of {name}, but neither it nor the cluster "
                "knows whether that was this topic or an older one of its name; set the sink's "
                "offsets, or use a new target",
            )
        if is_same or (is_same is None and offset <= end):
            return False
        if offset and self._sink._has_rows_to_delete(at.topic):
            raise Blocked(
                [one for one in partitions if one.topic == at.topic],  # They go on together.
                f"{at.topic} is not the topic that the target was copied from, but a new one of "
                "its name, so the target would keep the rows that this one lacks; drop the "
                "target's table, or reset the sink's offsets to go on with its rows",
            )
        # A copy by key forgets the offset now, or the first new rows would block it at a restart.
        if in_target is None or (offset and self._sink._deletes_rows()):
            if not self._task.definition.defines("set_offsets"):
                raise Blocked(
                    [at],
                    f"topic {at.topic} was created again, but the target stands at offset {offset} "
                    "of the old one and cannot change that; use a new target",
                )
            self._call(self._sink.set_offsets({at: 0}))
            self._call(self._sink.offsets([at]))  # The sink compares with what it has read last.
        message = "topic %s was created again: %s is read from its start, not from offset %d"
        self._task.log.warning(message, at.topic, name, offset)
        return True

    def _after_fail_overs(
        self, at: TopicPartition, offset: int, start: int, committed: OffsetAndMetadata | None
    ) -> int:
        """Return the target's offset, or the earlier one from which the log has other records.

        The group's offset is safe, because a link never leaves it beyond the place of a cut.
        """
        owner, _, word, _ = _words(committed)
        known, name = committed.offset if committed else 0, f"{at.topic}-{at.partition}"
        if offset <= known or self._epochs[at] < epochs.LEAP:
            return offset
        is_own = owner in (OFFSET_OF_TARGET, OFFSET_OF_GROUP)
        seen = int(word) if is_own and word else 0
        found = epochs.fail_overs(client_of(self._admin), {at: known})[at]
        cuts = [one.offset for one in found if one.epoch >= seen + epochs.LEAP]
        standing = f"the target stands at offset {offset} of {name}"
        way_out = "set the sink's offsets, or use a new target"
        # Any move before the log start offset, and any high leader epoch, looks like a cut there.
        if committed is None and cuts and cuts[0] <= start:
            del cuts[0]
            if start < offset <= min(cuts, default=offset):
                reason = "without its group, it is unknown whether the topic has failed over since"
                raise Blocked([at], f"{standing}; {reason}, at offset {start} or before: {way_out}")
        cut = min(cuts, default=None)
        if cut is None and committed and not is_own:
            reason = f"{standing}, but its group was set back to {known}, as when a log is cut"
            raise Blocked([at], f"{reason}; {way_out}")
        if cut is None or offset <= cut:
            return offset
        standing += f", which has failed over at offset {cut}"
        if committed is None:
            reason = "without the sink's group, it is unknown whose records the target has since"
            raise Blocked([at], f"{standing}; {reason}: {way_out}")
        if not self._task.definition.defines("set_offsets"):
            raise Blocked([at], f"{standing}, and cannot go back there; use a new target")
        self._call(self._sink.set_offsets({at: cut}))
        self._call(self._sink.offsets([at]))  # The sink compares with what it has read last.
        warning = f"{standing}; the sink goes on from there, and the target keeps the lost records"
        if len(cuts) > 1:  # The commits of a run between two moves may not have been copied.
            warning += f"; if the sink ran before the next move, at {cuts[1]}, it repeats records"
        self._task.warn(warning)
        return cut

    def _remembered_ids(self) -> Mapping[TopicPartition, str]:
        """Return the ids that the cluster keeps for a target that has offsets but no ids."""
        if not self._needs_memory():
            return {}
        stored = self._task.storage.offsets(self._memory())
        return {TopicPartition(**part): offset["id"] for _, part, offset in stored}

    def _remember_ids(
        self, partitions: Sequence[TopicPartition], remembered: Mapping[TopicPartition, str]
    ) -> None:
        for at in partitions if self._needs_memory() else ():
            if remembered.get(at) != self._ids[at.topic]:
                with self._task.storage.own(self._memory(), at._asdict()) as owned:
                    owned.commit({"id": self._ids[at.topic]})

    def _needs_memory(self) -> bool:
        return self._keeps_offsets and not self._task.definition.defines("knows_topic")

    def _memory(self) -> str:
        return f"{self._task.name}/topic_ids"

    def _check_tombstones(self, at: TopicPartition, offset: int) -> None:
        """Stop a copy by key if compaction may have removed tombstones that it has not read."""
        if not self._sink._deletes_rows():
            return
        kept_ms = _USUAL_TOMBSTONE_MS
        with suppress(TopicAuthorizationFailedError):  # Only compaction leaves gaps.
            config = self._admin.describe_configs("topic", at.topic)
            if "compact" not in str(config["cleanup.policy"].value):
                return
            names = ("min.compaction.lag.ms", "delete.retention.ms")
            kept_ms = sum(int(config[name].value or 0) for name in names)
        with self._task.storage.clients.producer() as producer:
            safe_since = core_of(producer).now() - kept_ms
        # The records' own timestamps may be those of old events.
        is_recent = self._caught_up_at[at] * 1000 >= safe_since
        if not is_recent and self._has_gap_before(at, offset, safe_since):
            raise Blocked(
                [at],
                f"the sink is further behind in {at.topic} than the topic keeps tombstones "
                "(delete.retention.ms), so the target may keep rows that were deleted; empty it "
                "and reset the sink's offsets, or set them to go on as it is",
            )

    def _has_gap_before(self, at: TopicPartition, offset: int, timestamp: int) -> bool:
        while found := batches.fetch(client_of(self._admin), at, offset, _FETCH_BYTES):
            for batch in found:
                if batch.max_timestamp >= timestamp:
                    return False
                if batch.last_offset + 1 - offset > batch.count:
                    return True
                offset = batch.last_offset + 1
        return False
