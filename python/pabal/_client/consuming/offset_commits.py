"""The offsets that a consumer commits for its group, on request and automatically."""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from typing import Any, NamedTuple

from pabal import _core, errors
from pabal._base.arguments import INT32, mapping_of, offset, short_text, topic_partition, whole
from pabal._base.real_time import monotonic, time_until
from pabal._client.consuming.finished_ahead import PREFIX, FinishedAhead
from pabal._client.consuming.offset_lookups import Partition
from pabal._client.consuming.read_positions import (
    CommittedRevision,
    ReadPosition,
    finished,
    handed_out,
)
from pabal._client.consuming.work_sends import Marks, WorkSends
from pabal._client.renewals import Renewals
from pabal._client.steps import LONGEST_WAIT, Steps, answer
from pabal._protocol.partitions import OffsetAndMetadata

__all__ = ["OffsetCommits", "positions_of"]


# Seconds between two checks of the sends. Their producers do not wake the consumer.
_SENDS_PAUSE = 0.002


class _Running(NamedTuple):
    """A commit that no caller waits for."""

    call: _core.PendingCall[None]
    on_success: Callable[[], None] | None  # None for an automatic commit.

    @property
    def is_users(self) -> bool:
        return self.on_success is not None


class OffsetCommits:
    """Commits positions, and remembers them so that automatic commits send only new ones.

    An automatic commit covers the finished records, once the sends of their work are acknowledged.
    """

    def __init__(
        self, core: _core.Consumer, interval: float | None, timeout: float, renewals: Renewals
    ) -> None:
        self._core = core
        self._renewals = renewals
        self._interval = interval  # In seconds; None without automatic commits.
        self._timeout = timeout
        self._next = monotonic() + (interval or 0.0)
        self.ahead = FinishedAhead(core)
        # The leader epochs of a run's first unfinished records, by partition and offset.
        self.unfinished_epochs: dict[tuple[Partition, int], int] = {}
        self._users_revision = CommittedRevision(core)
        self._automatic_revision = CommittedRevision(core)
        self._committed: dict[Partition, tuple[int, str]] = {}  # With the metadata of a run.
        self._replacement_count = 0
        self.are_automatic = interval is not None
        self._running: deque[_Running] = deque()
        self._error: errors.KafkaError | None = None  # Of the user's commit without a wait.
        self._is_unanswered = False  # The core may still be sending a commit that was interrupted.
        self._sends = WorkSends()
        self._has_raised_send_error = False
        self._waiting: list[object] = []  # The user's commits that wait for sends, in their order.
        # The next automatic commit, and the sends that it waits for.
        self._prepared: dict[Partition, ReadPosition] = {}
        self._marks: Marks = []
        self._advance_revision = self._automatic_revision.propose()

    def changed_positions(self) -> tuple[list[ReadPosition], Callable[[], None]]:
        """Return what a member's ``commit()`` has to send, and what to call after its success.

        No other member can commit its partitions, so acknowledged positions are left out.
        """
        on_success = self._users_revision.propose()
        # The last change is repeated, so that even an idle member learns of a refusal.
        since = max(self._users_revision.value - 1, 0)
        return handed_out(self._core, since) or handed_out(self._core), on_success

    def reset_revisions(self) -> None:
        """Make the next commits look at all partitions, whose stored offsets may differ now."""
        self._users_revision.reset()
        self._automatic_revision.reset()

    def commit(
        self,
        positions: list[ReadPosition],
        limit: float,
        on_success: Callable[[], None],
        *,
        wait: bool,
    ) -> Steps[None]:
        """Commit for the user. Without waiting, an error is raised by the next `finish`."""
        yield from self.finish(None)
        self._prepared.clear()
        self._waiting.append(turn := object())
        try:
            limit = yield from self._await_sends(limit, lambda: self._waiting[0] is turn)
        finally:
            self._waiting.remove(turn)
        if (error := self._sends.error()) is not None:
            self._has_raised_send_error = True
            raise error
        if wait:
            yield from self._commit(positions, limit)
            on_success()
            yield from self.finish(None)  # The core ends commits in their order.
        else:
            self._begin(positions, limit, on_success)

    def finish(self, limit: float | None) -> Steps[None]:
        """Wait for the user's earlier commits, and raise their error; None does not wait."""
        deadline = monotonic() + (limit or 0.0)
        self._collect()
        while limit is not None and any(commit.is_users for commit in tuple(self._running)):
            if not (left := time_until(deadline)):
                late = "an earlier commit is still waiting for the group's coordinator"
                raise TimeoutError(self._core.outages.explain(late))
            yield min(left, LONGEST_WAIT)
            self._collect()
        if (error := self._error) is not None:
            self._error = None
            raise error

    def await_interrupted(self, limit: float) -> Steps[None]:
        """Wait for a commit that was interrupted, so that a look-up cannot overtake it."""
        if self._is_unanswered:
            with suppress(errors.UnknownMemberIdError):
                yield from answer(self._core.commit([], limit))  # It waits for the earlier ones.
            self._is_unanswered = False

    def offer_sends(self) -> None:
        """Count the caller's sends as work, if a task that it starts is going to poll."""
        if self.are_automatic:
            self._sends.offer()

    def track_sends(self) -> None:
        """Count the sends of a task that begins a loop as work."""
        if self.are_automatic:
            self._sends.track(takes_offer=False)

    def note_poll(self) -> None:
        """Count the caller's sends as work. A poll after a failed send accepts the loss."""
        self._sends.track()
        if self._has_raised_send_error:
            self._has_raised_send_error = False
            self._sends.excuse()

    def keep_up(self) -> float:
        """Take a step of the automatic commits without waiting, and return when the next is due."""
        if not self.are_automatic:
            return math.inf
        self._commit_if_due()
        return 0.0 if self._prepared or self._running else self._next

    def _commit_if_due(self) -> None:
        self._collect()
        was_prepared = bool(self._prepared)
        if not (was_prepared or self._running) and (now := monotonic()) >= self._next:
            self._next = now + (self._interval or 0.0)
            self._advance_revision = self._automatic_revision.propose()
            self._prepared = {position.partition: position for position in self._new()}
            self._marks = self._sends.marks()
            if not self._prepared:
                self._advance_revision()
                if self._sends.error() and self._is_idle():
                    self._sends.excuse()
        if not self._prepared or self._waiting or not self._sends.have_ended(self._marks):
            return
        if (error := self._sends.error()) is not None:
            self._has_raised_send_error = True
            raise type(error)(
                f"the consumer has not committed, because the work on its records has lost a send: "
                f"{error}. Restart it to repeat that work, or poll again to go on without"
            )
        prepared = self._prepared.copy()
        # The user may have sought back since an earlier call has prepared the commit.
        latest = self._new() if was_prepared else prepared.values()
        due = [min(new, prepared[new.partition]) for new in latest if new.partition in prepared]
        self._prepared.clear()
        if due:
            self._begin(due, self._timeout, None)
        self._advance_revision()  # A failure resets it.

    def commit_last(self, partitions: list[Partition], limit: float) -> Steps[None]:
        """Commit automatically before the partitions are given up. A failure is logged."""
        if self.are_automatic:
            try:
                yield from self.commit_finished(limit, set(partitions))
            except errors.KafkaError as error:
                self._report(error)

    def commit_at_end(
        self, partitions: list[Partition], limit: float, *, is_normal: bool
    ) -> Steps[None]:
        """Do the same when the consumer closes or unsubscribes."""
        if self._sends.may_have_ended_the_work(is_caller_done=is_normal):
            self._report("the work has ended with a send that has failed")
        else:
            yield from self.commit_last(partitions, limit)

    def withdraw_unfinished(self, limit: float) -> Steps[None]:
        """Move the group back where automatic commits have passed records that are unfinished."""
        if not (self.are_automatic and self._committed):
            return
        self._automatic_revision.reset()
        passed = {partition: at for partition, (at, _) in self._committed.copy().items()}
        back = [row for row in self._new() if row.offset < passed.get(row.partition, 0)]
        try:
            if back:
                yield from self._commit(back, limit)
        except errors.KafkaError as error:
            self._core.outages.report(f"the commits of a read() could not be withdrawn: {error}")

    def commit_finished(self, limit: float, only: set[Partition] | None = None) -> Steps[None]:
        """Wait for the sends of the work, and commit the finished records."""
        self._collect()
        if self._running:
            self._forget_committed()  # These commits may still fail.
        positions = [new for new in self._new() if only is None or new.partition in only]
        if not positions:
            return
        left = yield from self._await_sends(limit)
        if (error := self._sends.error()) is not None:
            raise error
        self._prepared.clear()
        yield from self._commit(positions, left)

    def _await_sends(
        self, limit: float, has_turn: Callable[[], bool] = lambda: True
    ) -> Steps[float]:
        """Wait until the sends of the work have ended, and return the time that is left."""
        deadline, marks = monotonic() + limit, self._sends.marks()
        while marks and not (self._sends.have_ended(marks) and has_turn()):
            if not time_until(deadline):
                late = f"the records that the work has sent took over {limit:.1f} s"
                raise errors.RequestTimedOutError(late)
            yield _SENDS_PAUSE
        return time_until(deadline)

    def described(self, positions: list[ReadPosition]) -> list[ReadPosition]:
        """Return the positions, with the records that a run has finished beyond them."""
        described = []
        for row in positions:
            metadata = self.ahead.metadata(row.partition, row.offset)
            # Without an epoch, the next reader could not notice that the log was truncated.
            epoch = self.unfinished_epochs.get((row.partition, row.offset), row.leader_epoch)
            if metadata == row.metadata and epoch == row.leader_epoch:
                described.append(row)
            else:
                described.append(row._replace(metadata=metadata, leader_epoch=epoch))
        return described

    def forget(self, partitions: Iterable[Partition]) -> None:
        """Note that other members may commit these partitions from now on."""
        self.reset_revisions()
        for partition in partitions:
            self._committed.pop(partition, None)
            self._prepared.pop(partition, None)

    def close(self) -> None:
        """Stop following the sends of the work."""
        self._sends.close()

    def _commit(self, positions: list[ReadPosition], limit: float) -> Steps[None]:
        try:
            self._is_unanswered = True
            self._remember(positions)
            yield from answer(self._core.commit(positions, limit))
            self._is_unanswered = False
        except BaseException as error:
            self._is_unanswered = not isinstance(error, errors.KafkaError)
            is_of_run = any(row.metadata.startswith(PREFIX) for row in positions)
            if not (self._note_failure(error) and is_of_run):
                raise
            yield from self._commit(self.described(positions), limit)

    def _note_failure(self, error: BaseException) -> bool:
        """Forget what was committed, and return whether the metadata of a run was the reason."""
        has_metadata = any(metadata for _, metadata in tuple(self._committed.values()))
        self._forget_committed()
        if not (has_metadata and isinstance(error, errors.OffsetMetadataTooLargeError)):
            return False
        self.ahead.is_refused = True
        self._core.outages.report(
            "run() cannot commit which later records are finished, so they may be handled again: "
            "set offset.metadata.max.bytes to 4096 or more on the brokers"
        )
        return True

    def _note_interruption(self) -> None:
        """Note that a signal handler has raised, so that the outcome of a commit may be lost."""
        self._is_unanswered = True
        self._forget_committed()

    def _forget_committed(self) -> None:
        self._committed.clear()
        self.reset_revisions()

    def _begin(
        self, positions: list[ReadPosition], limit: float, on_success: Callable[[], None] | None
    ) -> None:
        try:
            self._running.append(_Running(self._core.commit(positions, limit), on_success))
            self._remember(positions)
        except BaseException:
            self._note_interruption()
            raise
        if self.are_automatic:
            self._core.permit.expire()  # The next poll takes the outcome.

    def _remember(self, positions: list[ReadPosition]) -> None:
        self._renewals.note_commit(row.partition for row in positions)
        for topic, index, at, _, metadata in positions:
            self._committed[topic, index] = at, metadata if metadata.startswith(PREFIX) else ""

    def _collect(self) -> None:
        """Take the outcomes of the commits that no caller waits for."""
        try:
            while self._running and self._collect_oldest():
                pass
        except BaseException:
            self._note_interruption()
            raise

    def _collect_oldest(self) -> bool:
        try:
            call, on_success = oldest = self._running.popleft()
        except IndexError:
            return False  # Another thread has taken it.
        if not call.done():
            self._running.appendleft(oldest)
            return False
        try:
            call.result()
        except errors.KafkaError as error:
            if oldest.is_users:
                self._error = error
            self._note_failure(error)
            self._report(error)
        else:
            if on_success is not None:
                on_success()
        return True

    def _report(self, error: Exception | str) -> None:
        is_unanswered = isinstance(error, errors.RequestTimedOutError | errors.NetworkError)
        outcome = "may have failed" if is_unanswered else "has failed"
        self._core.outages.report(f"a commit {outcome}, so records may be read again: {error}")

    def _is_idle(self) -> bool:
        offsets = {row.partition: row.offset for row in finished(self._core)}
        return offsets == {row.partition: row.offset for row in handed_out(self._core)}

    def _new(self) -> list[ReadPosition]:
        if (count := self._core.replacement_count()) != self._replacement_count:
            self._replacement_count = count
            self._forget_committed()  # A recreated topic has no committed offsets.
            self._prepared.clear()
        new = [
            row
            for row in self.described(finished(self._core, self._automatic_revision.value))
            if self._committed.get(row.partition) != (row.offset, row.metadata)
        ]
        # Until an assignment is carried out, a listener may still choose where to begin.
        kind, partitions = self._core.rebalance() or ("", [])
        undecided = set(partitions if kind == "assigned" else [])
        if undecided:
            self._automatic_revision.reset()
        return [row for row in new if row.partition not in undecided]


def positions_of(offsets: Mapping[Any, int | OffsetAndMetadata]) -> list[ReadPosition]:
    """Return the positions that a caller gave by partition, checked.

    Examples
    --------
    >>> positions_of({("orders", 0): 5})
    [ReadPosition(topic='orders', partition_index=0, offset=5, leader_epoch=-1, metadata='')]
    """
    if not isinstance(offsets, Mapping) and hasattr(offsets, "offset"):
        raise TypeError(
            "expected offsets by partition, not a record. Pass the offset of the next record to "
            "read: {(record.topic, record.partition): record.offset + 1}"
        )
    positions = []
    for partition, value in mapping_of(offsets, "offsets by partition").items():
        given = value if isinstance(value, OffsetAndMetadata) else OffsetAndMetadata(value)
        positions.append(
            ReadPosition(
                *topic_partition(partition),
                offset(given.offset),
                whole(given.leader_epoch, "a leader epoch", -1, INT32),
                short_text(given.metadata, "the metadata of an offset"),
            )
        )
    return positions
