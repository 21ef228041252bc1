"""The finished records beyond a commit's offset, which ``run`` keeps in the commit's metadata.

This is a stored format; ``docs/decisions/0061-a-run-commits-one-offset.md`` describes it.
"""

import math
import re
import string
from bisect import bisect_right
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import accumulate
from operator import attrgetter
from typing import NamedTuple

from pabal import _core, errors
from pabal._client.consuming.offset_lookups import Partition
from pabal._client.steps import Steps, answer

__all__ = ["POLL_RECORDS", "PREFIX", "FinishedAhead", "FinishedRanges", "Stamp", "has_room"]

PREFIX = "pabal.run/1 "
#: So many records may still be added while `has_room` is true.
POLL_RECORDS = 500

_MOST_CHARACTERS = 4096  # The default of offset.metadata.max.bytes.
_RESERVE = 1590  # Characters for the header, and for the records of one more poll.
_BASE = 32
# A number is written from its lowest digit on. All but its last digit come from the second half.
_DIGITS = string.ascii_uppercase + string.ascii_lowercase + string.digits + "-_"
_FORMAT = re.compile(
    re.escape(PREFIX) + r"(\d{1,19}) (\S+) (-?\d{1,10}) (-?\d{1,19}) ([\w-]+)", re.ASCII
)
_START, _TIMESTAMP = attrgetter("start"), attrgetter("timestamp")


class Stamp(NamedTuple):
    """The topic of some records, and their highest leader epoch and timestamp.

    It tells them from newer records that have got their offsets, after a log has lost its end.
    """

    topic_id: str
    leader_epoch: int
    timestamp: int

    @classmethod
    def of(cls, topic_id: str, records: Sequence[_core.Record]) -> Stamp:
        """Return the stamp of records that are in order."""
        return cls(topic_id, records[-1].leader_epoch, max(map(_TIMESTAMP, records)))

    def joined(self, other: Stamp) -> Stamp:
        """Return the stamp of both sets of records, in the topic of the other."""
        epoch = max(self.leader_epoch, other.leader_epoch)
        return Stamp(other.topic_id, epoch, max(self.timestamp, other.timestamp))


class FinishedRanges:
    """Offsets of one partition at which no record is unfinished. There is at least one."""

    def __init__(self, stamp: Stamp, ranges: Iterable[range]) -> None:
        self.stamp = stamp
        self.ranges: list[range] = []
        for new in sorted(ranges, key=_START):
            if self.ranges and new.start <= (last := self.ranges[-1]).stop:
                self.ranges[-1] = range(last.start, max(last.stop, new.stop))
            else:
                self.ranges.append(new)

    @classmethod
    def parse(cls, offset: int, metadata: str) -> FinishedRanges | None:
        """Read a commit. Returns None unless a run has written the metadata for this offset."""
        found = _FORMAT.fullmatch(metadata)
        if found is None or int(found[1]) != offset:
            return None
        bounds = list(accumulate(_numbers(found[5]), initial=offset))
        ranges = list(map(range, bounds[1::2], bounds[2::2], strict=False))
        return cls(Stamp(found[2], int(found[3]), int(found[4])), ranges) if ranges else None

    def metadata(self, offset: int) -> str:
        """Return the metadata for a commit of this offset, with as many ranges as fit."""
        text = header = PREFIX + "{} {} {} {} ".format(offset, *self.stamp)
        for finished in self.ranges:
            if finished.stop > offset:
                start = max(finished.start, offset)
                lengths = _digits(start - offset) + _digits(finished.stop - start)
                if len(text) + len(lengths) > _MOST_CHARACTERS:
                    break
                text, offset = text + lengths, finished.stop
        return "" if text == header else text

    def __contains__(self, offset: int) -> bool:
        return offset in self.ranges[bisect_right(self.ranges, offset, key=_START) - 1]


class FinishedAhead:
    """What the runs of a consumer, and those of earlier members, have finished out of order."""

    def __init__(self, core: _core.Consumer) -> None:
        self.of_run: Callable[[Partition], FinishedRanges | None] | None = None
        self.has_new_partitions = False
        self.is_refused = False  # The brokers take less metadata than they do by default.
        self._core = core
        self._earlier: dict[Partition, FinishedRanges | None] = {}

    def load(self, limit: float) -> Steps[None]:
        """Read the commits of new partitions for a run, before a commit replaces them."""
        if not self.has_new_partitions:
            return
        self.has_new_partitions = False
        new = [partition for partition in self._core.assignment() if partition not in self._earlier]
        try:
            commits = (yield from answer(self._core.committed(new, limit))) if new else []
        except errors.KafkaError as error:
            self._core.outages.report(f"run() may repeat finished records: {error}")
            return
        for commit in commits:
            finished = FinishedRanges.parse(commit.offset, commit.metadata)
            self._earlier.setdefault(commit.partition, finished)  # A seek may have cleared it.

    def unfinished(
        self, partition: Partition, topic_id: str, records: list[_core.Record]
    ) -> list[_core.Record]:
        """Return the records that no earlier run has finished."""
        if (earlier := self._earlier.get(partition)) is None:
            return records
        count = bisect_right(records, earlier.ranges[-1].stop - 1, key=attrgetter("offset"))
        stamp = Stamp.of(topic_id, records[:count]) if count else Stamp(topic_id, -1, -1)
        if earlier.stamp.joined(stamp) != earlier.stamp:
            self.clear(partition)
            return records
        left = [record for record in records[:count] if record.offset not in earlier]
        return left + records[count:]

    def listed_end(self, partition: Partition) -> int:
        """Return the offset after the last record that an earlier run has finished, or 0."""
        earlier = self._earlier.get(partition)
        return 0 if earlier is None else earlier.ranges[-1].stop

    def metadata(self, partition: Partition, offset: int) -> str:
        """Return the metadata for a commit."""
        finished = None if self.is_refused else self._all(partition)
        return "" if finished is None else finished.metadata(offset)

    def keep(self, partition: Partition) -> None:
        """Remember what the run has finished in a partition that it is about to forget."""
        self._earlier[partition] = self._all(partition)

    def clear(self, partition: Partition) -> None:
        """Have all records from the partition's position on handled."""
        self._earlier[partition] = None

    def forget(self, partitions: Iterable[Partition]) -> None:
        """Note that the consumer has given these partitions up."""
        for partition in partitions:
            self._earlier.pop(partition, None)

    def _all(self, partition: Partition) -> FinishedRanges | None:
        earlier, of_run = self._earlier.get(partition), self.of_run
        if of_run is None or (own := of_run(partition)) is None:
            return earlier
        try:
            if self._core.state(partition)[0] < own.ranges[-1].stop:
                return earlier  # The user has sought back.
        except ValueError:  # The group has removed the member.
            return None
        if earlier is None:
            return own
        return FinishedRanges(earlier.stamp.joined(own.stamp), earlier.ranges + own.ranges)


def has_room(count: int, span: int) -> bool:
    """Return whether the metadata can hold so many ranges within ``span``, and a poll more."""
    longest = count * (1 + math.log(max(span / count, 1), _BASE))
    return longest < _MOST_CHARACTERS - _RESERVE


def _digits(number: int) -> str:
    rest, digit = divmod(number, _BASE)
    return _DIGITS[_BASE + digit] + _digits(rest) if rest else _DIGITS[digit]


def _numbers(digits: str) -> Iterator[int]:
    number, weight = 0, 1
    for character in digits:
        goes_on, digit = divmod(_DIGITS.index(character), _BASE)
        number, weight = number + digit * weight, weight * _BASE
        if not goes_on:
            yield number
            number, weight = 0, 1
