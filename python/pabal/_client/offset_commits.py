"""The offsets that a consumer commits for its group, on request and automatically."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from pabal import _core, errors
from pabal._base.arguments import INT32, mapping_of, offset, short_text, topic_partition, whole
from pabal._base.real_time import attempts, monotonic, time_until
from pabal.descriptions import OffsetAndMetadata

__all__ = ["OffsetCommits", "Position", "positions_of"]

# Topic, partition, offset of the next record, leader epoch of the last one, metadata.
Position = tuple[str, int, int, int, str]


class OffsetCommits:
    """Commits positions, and remembers them so that automatic commits send only new ones."""

    def __init__(self, core: _core.Consumer, interval: float | None, timeout: float) -> None:
        self._core = core
        self._interval = interval  # In seconds; None without automatic commits.
        self._timeout = timeout
        self._next = monotonic() + (interval or 0.0)
        self._committed: dict[tuple[str, int], int] = {}
        self._replacement_count = 0

    @property
    def are_automatic(self) -> bool:
        """Whether the consumer commits by itself."""
        return self._interval is not None

    def commit(self, positions: list[Position], limit: float, *, wait: bool) -> None:
        """Commit positions. Without waiting, an error is raised by the next `finish`."""
        if wait:
            self._core.commit(positions, limit)
        else:
            self._core.begin_commit(positions, limit)
        self.remember(positions)

    def finish(self, limit: float | None) -> None:
        """Wait until the last commit has ended, and raise its error; None does not wait."""
        for _ in attempts(monotonic() + (limit or 0.0), longest=0.001):
            if (ended := self._ended()) is not None:
                break
        else:
            if limit is None:
                return
            late = "an earlier commit is still waiting for the group's coordinator"
            raise TimeoutError(self._core.outages.explain(late))
        code, message = ended
        if code != 0:
            raise errors.error_class(code)(message)

    def is_due(self) -> bool:
        """Whether it is time for an automatic commit; at most once per interval."""
        now = monotonic()
        if self._interval is None or now < self._next:
            return False
        self._next = now + self._interval
        return True

    def commit_new(self, positions: list[Position]) -> None:
        """Start an automatic commit, unless the last one is still under way."""
        if self._ended() is not None and (new := self._new(positions)):
            self.commit(new, self._timeout, wait=False)

    def commit_last(self, positions: list[Position], limit: float) -> None:
        """Commit automatically before the partitions are given up. Errors are ignored."""
        deadline = monotonic() + limit
        try:
            self.finish(limit)
        except (errors.KafkaError, TimeoutError):
            pass  # The positions committed below are newer.
        try:
            if new := self._new(positions):
                self._core.commit(new, time_until(deadline))
        except errors.KafkaError:
            pass  # The records are read again: automatic commits promise at least once.

    def remember(self, positions: list[Position]) -> None:
        """Note that the group has these positions."""
        self._committed.update({(topic, partition): at for topic, partition, at, _, _ in positions})

    def forget(self, partitions: Iterable[tuple[str, int]]) -> None:
        """Note that other members may commit these partitions from now on."""
        for partition in partitions:
            self._committed.pop(partition, None)

    def _ended(self) -> tuple[int, str] | None:
        """Error code and message of the last commit; None while it is under way."""
        ended = self._core.commit_ended()
        if ended is not None and ended[0] != 0:
            self._committed.clear()
        return ended

    def _new(self, positions: list[Position]) -> list[Position]:
        if (count := self._core.replacement_count()) != self._replacement_count:
            self._replacement_count = count
            self._committed.clear()  # A recreated topic has no committed offsets.
        return [one for one in positions if self._committed.get((one[0], one[1])) != one[2]]


def positions_of(offsets: Mapping[tuple[str, int], int | OffsetAndMetadata]) -> list[Position]:
    """Return the positions that a caller gave by partition, checked.

    Examples
    --------
    >>> positions_of({("orders", 0): 5})
    [('orders', 0, 5, -1, '')]
    """
    positions = []
    for partition, value in mapping_of(offsets, "offsets by partition").items():
        given = value if isinstance(value, OffsetAndMetadata) else OffsetAndMetadata(value)
        positions.append(
            (
                *topic_partition(partition),
                offset(given.offset),
                whole(given.leader_epoch, "a leader epoch", -1, INT32),
                short_text(given.metadata, "the metadata of an offset"),
            )
        )
    return positions
