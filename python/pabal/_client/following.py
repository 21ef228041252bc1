"""What a producer and a consumer do about the changes of `pabal._client.topic_changes`."""

from contextlib import suppress

from pabal import _core
from pabal._base.arguments import LOG_START
from pabal._client.topic_changes import Deleted, Grown, TopicChange, Truncated
lazy from pabal._client.consuming.offset_commits import OffsetCommits
lazy from pabal._client.consuming.read_positions import handed_out
lazy from pabal._client.consuming.subscription import Subscription
lazy from pabal._client.steps import Steps, answer

__all__ = ["ConsumerFollower", "ProducerFollower"]


class ProducerFollower:
    """Makes a producer look up the partitions of a changed topic before it chooses one again."""

    def __init__(self, core: _core.Producer) -> None:
        self._core = core

    def uses(self, topic: str) -> bool:
        """Whether the producer has sent to the topic."""
        return not self._core.stopped and topic in self._core.topics

    def note(self, change: TopicChange) -> None:
        """Apply a change."""
        if not isinstance(change, Truncated):
            self._core.forget_partitions(change.topic)


class ConsumerFollower:
    """Collects changes, which the consumer applies in its own thread.

    Attributes
    ----------
    pending : list
        The changes that are not applied yet.
    awaited : set of (str, int)
        New partitions that the group may be about to assign to this member.
    deleted : set of str
        The topics that were deleted, and are not known to exist again.
    """

    def __init__(
        self,
        core: _core.Consumer,
        subscription: Subscription,
        commits: OffsetCommits,
        *,
        may_reset: bool,
    ) -> None:
        self.pending: list[TopicChange] = []  # Each step tests it, and a deque is slower.
        self.awaited: set[tuple[str, int]] = set()
        self.deleted: set[str] = set()
        self._core = core
        self._subscription = subscription
        self._commits = commits
        self._may_reset = may_reset
        self._unread: set[tuple[str, int]] = set()  # New in a group, and never assigned here.

    def uses(self, topic: str) -> bool:
        """Whether the consumer subscribes to the topic, or has partitions of it."""
        with suppress(RuntimeError):  # Another thread has just closed it.
            return self._subscription.includes(topic) or bool(self._partitions_of(topic))
        return False

    def note(self, change: TopicChange) -> None:
        """Keep a change for `apply`."""
        self.pending.append(change)
        self._core.permit.expire()

    def apply(self) -> None:
        """Apply the pending changes. This sends no request."""
        while self.pending:
            change = self.pending.pop(0)
            if isinstance(change, Deleted):
                self.deleted.add(change.topic)
            if isinstance(change, Grown):
                self.deleted.discard(change.topic)
                self._grow(change)
            elif not self._may_reset:
                continue  # The core reports the lost position.
            elif isinstance(change, Deleted):
                self._forget(change)
            else:
                self._skip_deleted(change)

    def start_new(self, assigned: list[tuple[str, int]], limit: float) -> Steps[None]:
        """Read newly created partitions from the start, unless the group has committed them.

        ``auto_offset_reset="latest"`` would skip the records that arrived during the rebalance.
        """
        self.awaited.difference_update(assigned)
        if self._may_reset and (new := self._unread.intersection(assigned)):
            self._unread -= new
            for committed in (yield from answer(self._core.committed(list(new), limit))):
                if committed.offset < 0:
                    with suppress(ValueError):  # The group has removed the member meanwhile.
                        self._core.seek(committed.partition, -1, LOG_START)

    def _grow(self, change: Grown) -> None:
        if not self._subscription.includes(change.topic):
            return
        self._subscription.resize(change.topic, change.partitions.stop)
        if self._subscription.joins_group:
            new = {(change.topic, index) for index in change.partitions}
            self._unread |= new
            self.awaited |= new

    def _forget(self, change: Deleted) -> None:
        partitions = self._partitions_of(change.topic)
        self._core.forget_topic(change.topic, change.topic_id)
        self._commits.forget(partitions)
        self._subscription.drop(change.topic)
        self._unread.update(partitions)  # A producer may create the topic again, unannounced.
        self.awaited = {one for one in self.awaited if one[0] != change.topic}

    def _skip_deleted(self, change: Truncated) -> None:
        for row in handed_out(self._core):
            start = change.starts.get(row.partition_index, 0)
            if row.topic == change.topic and row.offset < start:
                self._core.seek(row.partition, start, LOG_START)

    def _partitions_of(self, topic: str) -> list[tuple[str, int]]:
        return [one for one in self._core.assignment() if one[0] == topic]
