"""How far a group has got in a topic, by its fetches and by its commits."""

from collections.abc import Mapping
from copy import copy

from pabal.cluster._traffic.series import Delays, Series, Steps
from pabal.cluster._traffic.writes import Writes

__all__ = ["Progress", "Reading"]


class Progress:
    """An offset in each partition, and the delays of the records that the offsets have passed.

    Attributes
    ----------
    offsets : dict of int to int
        By partition.
    """

    def __init__(self) -> None:
        self.offsets: dict[int, int] = {}
        self._origins: dict[int, int] = {}  # The offsets at the beginning.
        self._highest: dict[int, int] = {}  # A record's delay ends when it is first passed.
        self._passed = Series()
        self._delays = Delays()

    def begin(self, partition: int, offset: int) -> None:
        """Set the first offset in a partition, unless it has one."""
        if partition not in self.offsets:
            self.offsets[partition] = self._origins[partition] = self._highest[partition] = offset

    def jump(self, partition: int, writes: Writes, offset: int, time: float) -> int:
        """Move in either direction without noting delays, and return the records passed."""
        before, self.offsets[partition] = self.offsets[partition], offset
        self._highest[partition] = offset
        passed = writes.count(before, offset) - writes.count(offset, before)
        self._passed.add(time, passed)
        return passed

    def move(self, partition: int, writes: Writes, offset: int, first: float, last: float) -> None:
        """Move to an offset, evenly between two times."""
        highest = self._highest[partition]
        pace = (last - first) / (offset - highest - 1 or 1)
        passed = writes.older(highest, offset)
        for run in writes.runs(highest, offset):
            passed += run.records
            done = first + pace * (run.begin - highest), first + pace * (run.end - 1 - highest)
            self._delays.add(run.records, (run.first, run.last), done)
        if self.offsets[partition] == highest <= offset:
            self.offsets[partition] = offset
            self._passed.add(last, passed)
        else:  # The group has gone back.
            self.jump(partition, writes, offset, last)
        self._highest[partition] = max(highest, offset)

    def behind(self, topic: Mapping[int, Writes], stored: list[float], steps: Steps) -> list[int]:
        """Return the records ahead of the offsets at each step. ``stored`` were added by then."""
        older = sum(topic[one].older(at, topic[one].start) for one, at in self._origins.items())
        pairs = zip(stored, self._passed.sums(steps), strict=True)
        return [max(int(older + added - passed), 0) for added, passed in pairs]

    def delays(self, topic: Mapping[int, Writes], now: float, least: Mapping[int, int]) -> Delays:
        """Return the delays, with those of the records from ``least`` on that still wait."""
        delays = copy(self._delays)
        for partition, writes in topic.items():
            offset = max(self._highest.get(partition, 0), least.get(partition, 0))
            for run in writes.runs(offset, writes.end):
                delays.add(run.records, (run.first, run.last), (now, now))
        return delays


class Reading:
    """What a group has done in a topic.

    Attributes
    ----------
    refetched : Series
        The records that it has fetched again.
    skipped : int
        The records that it has jumped over.
    """

    def __init__(self) -> None:
        self.fetches, self.commits = Progress(), Progress()
        self.refetched = Series()
        self.skipped = 0

    def note_fetch(
        self, partition: int, writes: Writes, begin: int, end: int, first: float, last: float
    ) -> None:
        """Note records that were sent to one of its members."""
        fetches = self.fetches
        if partition not in fetches.offsets:
            fetches.begin(partition, min(begin, writes.start))
        if partition not in self.commits.offsets:  # The group has chosen to start here.
            self.commits.begin(partition, min(begin, writes.start))
            self.commits.jump(partition, writes, begin, first)
        highest = fetches.offsets[partition]
        if begin > highest:
            self.skipped += fetches.jump(partition, writes, begin, first)
        elif begin < highest:
            self.refetched.add(first, writes.count(begin, min(end, highest)))
        if end > highest:
            fetches.move(partition, writes, end, first, last)

    def note_commit(self, partition: int, writes: Writes, offset: int, time: float) -> None:
        """Note a committed offset."""
        self.commits.begin(partition, min(offset, writes.start))
        self.commits.move(partition, writes, offset, time, time)

    def note_truncation(self, partition: int, writes: Writes, offset: int, time: float) -> None:
        """Move back to the end of a log that is about to be truncated."""
        for progress in (self.fetches, self.commits):
            if progress.offsets.get(partition, 0) > offset:
                progress.jump(partition, writes, offset, time)
