"""The lag of groups: the one figure of `pabal.Group`, ``pabal group``, the checks and the console.

It is the number of records in a group's topics that lie after its committed offsets. In a partition
without a committed offset, that is all of them. Markers and aborted records are no lag.
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from pabal import errors
from pabal._base import real_time
from pabal._base.notices import warn
from pabal._base.plurals import counted
from pabal._client.requests import group_offsets, groups, offsets, shares, topics
from pabal._client.requests.client import Client
from pabal._client.requests.counting import Mark, Tally, count_thoroughly
from pabal._client.requests.group_offsets import GroupOffset, GroupOffsets
from pabal._client.requests.offsets import Span
from pabal._client.requests.results import REFUSALS
from pabal._protocol.descriptions import (
    GroupDescription,
    GroupMember,
    GroupPartition,
    SharePartition,
)
from pabal._protocol.partitions import TopicDescription, TopicPartition

__all__ = ["Lag", "Position", "Unread", "has_any_records", "of_group", "readers_of", "total_lag"]

_NO_OFFSET = GroupOffset(-1)
_BEYOND_THE_END = "the committed offset lies beyond the end of the log"


class Lag(NamedTuple):
    """The records that a group has not read yet.

    Attributes
    ----------
    records : int
        Never negative. Markers and aborted records are left out as far as they were counted.
    is_exact : bool
        Whether all were counted. Otherwise there are at most so many.
    seconds : float or None
        The age of the oldest one, by its timestamp; 0 without lag, None if it is unknown.
    is_age_exact : bool
        False if the oldest one may be older: not all partitions were looked at.
    is_complete : bool
        False if the lag of some partitions is unknown, and so is missing from these figures.
    has_uncommitted : bool
        Whether partitions with records are missing because a share group has not started there.

    Examples
    --------
    >>> print(Lag(12, True, 3.0), "/", Lag(50_000, False, 60.0))
    12 records / at most 50,000 records
    """

    records: int
    is_exact: bool = True
    seconds: float | None = 0.0
    is_age_exact: bool = True
    is_complete: bool = True
    has_uncommitted: bool = False

    def __str__(self) -> str:
        records = counted(self.records, "record", commas=True)
        where = "" if self.is_complete else " in the partitions that answer"
        if self.has_uncommitted:
            where = f"{where} and have" if where else " in the partitions with"
            where += " a committed offset"
        return f"{'' if self.is_exact else 'at most '}{records}{where}"


class Position(NamedTuple):
    """Where a group stands in one partition.

    Attributes
    ----------
    place : TopicPartition
        The partition.
    committed : int or None
        The committed offset, or a share group's start offset; None if there is none yet.
    span : Span or None
        The log's start and end, read after ``committed``; None if the leader did not answer.
    lag : Lag or None
        None without a span, and for a share group without a start offset.
    members : tuple of GroupMember
        Those that read the partition now.
    note : str
        Why a figure is missing or uncertain.
    queue : SharePartition or None
        For a share group, with the records in flight and their tries.
    deleted_jobs : int
        For a share group, the unfinished records that were deleted; at most so many.
    deleted_at : float or None
        When the last of them was, in seconds since 1970; None if that is unknown.
    """

    place: TopicPartition
    committed: int | None
    span: Span | None
    lag: Lag | None
    members: tuple[GroupMember, ...] = ()
    note: str = ""
    queue: SharePartition | None = None
    deleted_jobs: int = 0
    deleted_at: float | None = None

    @property
    def deleted(self) -> int:
        """The offsets that were deleted before the group had read them."""
        if self.committed is None or self.span is None:
            return 0
        return max(self.span.start - self.committed, 0)


def total_lag(positions: Sequence[Position]) -> Lag | None:
    """The sum over the partitions; None if the lag of none of them is known."""
    started = [one.lag for one in positions if one.lag or one.committed is not None]
    if not (lags := [lag for lag in started if lag]):
        return None
    ages = [lag.seconds for lag in lags if lag.records]
    known = [age for age in ages if age is not None]
    return Lag(
        sum(lag.records for lag in lags),
        all(lag.is_exact for lag in lags),
        max(known, default=None if ages else 0.0),
        len(known) == len(ages) and len(lags) == len(started),
        len(lags) == len(started),
        len(started) < len(positions)
        and any(
            not one.lag and one.committed is None and (not one.span or _has_records(one.span))
            for one in positions
        ),
    )


_NO_LAG = Lag(0)


def of_group(
    client: Client,
    group: GroupDescription,
    *,
    with_work: bool = True,
    leaderless: set[TopicPartition] | None = None,
    subscribed: Iterable[str] = (),
) -> tuple[GroupPartition, ...]:
    """Return a group's position in each partition of its topics that it reads or has to read.

    A partition without a leader is an error, or else is left out and added to ``leaderless``.
    The ``subscribed`` topics count even without an assignment or a commit.
    """
    client = client.within()
    is_queue = group.type == "share"
    read = group_offsets.starts_of_each if is_queue else group_offsets.committed_of_each
    stored = {TopicPartition(topic, 0): _NO_OFFSET for topic in subscribed}
    stored |= read(client, [group.id], {group.id: group.coordinator}).one()
    gone = errors.UnknownTopicOrPartitionError  # Offsets and assignments outlast a topic.
    described = topics.describe_each(client, _topics(group, stored)).all(gone)
    leaders = {
        TopicPartition(name, one.index): one.leader
        for name, topic in described.items()
        for one in topic.partitions
    }
    known = leaders if min(leaders.values(), default=0) >= 0 else None
    unread = Unread(client, [group], {group.id: stored}, described, known)
    if leaderless is None:
        unread.spans.all(gone)
    else:
        unled = errors.LeaderNotAvailableError
        unread.spans.all(gone, unled)
        leaderless |= {one for one, why in unread.spans.errors.items() if isinstance(why, unled)}
    now = real_time.since_1970()
    tallies = count_thoroughly(client, unread.spans.brokers, unread.ranges(), now)
    positions = unread.positions(group, tallies, now)
    if is_queue and with_work:
        positions = unread.with_work(client, group, positions)
    return tuple(one.queue or _partition(group, one, one.span) for one in positions if one.span)


def readers_of(client: Client, topic: str, *, with_hidden: bool = False) -> list[str]:
    """Return the groups that have an offset in a topic, or a member with one of its partitions.

    ``with_hidden`` adds the groups that the user may list, but not describe.
    """
    client = client.within()
    topics.describe(client, topic)  # A deleted topic is an error.
    types = {group.id: group.type or "classic" for group in groups.list_all(client)}
    queues = {name for name in types if types[name] == "share"}
    commits = group_offsets.committed_of_each(client, types.keys() - queues)
    starts = group_offsets.starts_of_each(client, queues)
    coordinators = commits.brokers | starts.brokers
    known = {name: types[name] for name in coordinators}
    described = groups.describe_each(client, known, coordinators)
    readers = {
        name
        for name, stored in (commits.all(*REFUSALS) | starts.all(*REFUSALS)).items()
        if any(partition.topic == topic and at.offset >= 0 for partition, at in stored.items())
    }
    for name, group in described.all(errors.GroupIdNotFoundError, *REFUSALS).items():
        if topic in _topics(group, {}):
            readers.add(name)
    # The right to describe the cluster lists all groups, also those that this user may not see.
    for name, error in (described.errors | commits.errors | starts.errors).items():
        if name not in readers and type(error) in REFUSALS:
            if with_hidden:
                readers.add(name)
            else:
                warn(f"cannot tell whether group {name} reads {topic}: {error}")
    return sorted(readers)


def has_any_records(client: Client) -> bool:
    """Whether a group whose topics are unknown could have a lag."""
    partitions = _partitions(one for one in topics.describe_all(client) if not one.internal)
    return any(map(_has_records, offsets.spans(client, partitions).all().values()))


class Unread:
    """What some groups have not read. It asks the leaders for the ends of the groups' topics.

    ``stored`` has the offsets of each group that are known. They were read first, so that the ends
    cannot be the older figures.
    """

    def __init__(
        self,
        client: Client,
        groups: Iterable[GroupDescription],
        stored: Mapping[str, GroupOffsets],
        described: Mapping[str, TopicDescription],
        leaders: Mapping[TopicPartition, int] | None = None,
    ) -> None:
        self._groups = list(groups)
        self._stored = stored
        self._described = described
        read = {one.id: _topics(one, stored.get(one.id, {})) for one in self._groups}
        names = {name for own in read.values() for name in own if name in described}
        of_topic = {name: _partitions([described[name]]) for name in sorted(names)}
        self._partitions = {
            group: [one for name in own for one in of_topic.get(name, ())]
            for group, own in read.items()
        }
        self.spans = offsets.spans(
            client, [one for own in of_topic.values() for one in own], leaders
        )

    def ranges(self) -> dict[Mark, int]:
        """The end of each unread range. Every group's longest comes first, then its second."""
        turns: dict[int, list[tuple[int, Mark]]] = defaultdict(list)
        for group in self._groups:
            ranges = [
                (span.end - first, self._mark(one, first))
                for one in self._partitions[group.id]
                if (span := self.spans.found.get(one))
                and (first := self._first_unread(group, one, span)) is not None
                and first < span.end
            ]
            for turn, entry in enumerate(sorted(ranges, reverse=True)):
                turns[turn].append(entry)
        return {mark: mark.offset + length for own in turns.values() for length, mark in own}

    def positions(
        self, group: GroupDescription, tallies: Mapping[Mark, Tally], now: float
    ) -> list[Position]:
        """The group's partitions that have an offset, a member or records."""
        stored, readers = self._stored.get(group.id, {}), _readers(group)
        positions = []
        for place in self._partitions[group.id]:
            span, members = self.spans.found.get(place), readers.get(place, ())
            if place not in stored and not members and not (span and _has_records(span)):
                continue
            at = stored.get(place, _NO_OFFSET)
            offset, unfinished = at.offset, at.unfinished
            if not span or (first := self._first_unread(group, place, span)) is None:
                lag, note = None, str(self.spans.errors.get(place, ""))
            elif first > span.end:
                lag, note = None, _BEYOND_THE_END
            elif first == span.end:
                lag, note = _NO_LAG, ""
            else:
                tally = tallies.get(self._mark(place, first)) or Tally(first, now)
                lag, note = _lag(tally, range(first, span.end), unfinished, now), tally.refusal
            committed = None if offset < 0 else offset
            position = Position(place, committed, span, lag, members, note)
            positions.append(_with_deletions(position, at) if group.type == "share" else position)
        return positions

    def with_work(
        self, client: Client, group: GroupDescription, positions: list[Position]
    ) -> list[Position]:
        """Add a share group's records in flight, if the client has time left."""
        stored = self._stored.get(group.id, {})
        busy = {one.place: stored[one.place] for one in positions if one.lag and one.lag.records}
        if client.left:
            work = shares.work(client, group.id, busy, self._described)
        else:
            reason = "there are too many busy queues to ask about all of them"
            work = dict.fromkeys(busy, shares.Work.unknown(reason))

        def completed(one: Position) -> Position:
            if one.lag is None or one.span is None:
                return one
            queue = _share_partition(one, one.span, work.get(one.place, shares.Work(0, 0, 0)))
            return one._replace(queue=queue, note=one.note or queue.note)

        return list(map(completed, positions))

    def _first_unread(
        self, group: GroupDescription, place: TopicPartition, span: Span
    ) -> int | None:
        if group.id not in self._stored:
            return None
        offset = self._stored[group.id].get(place, _NO_OFFSET).offset
        # A share group gets its start offset with its first fetch, before it holds any record.
        return None if offset < 0 and group.type == "share" else max(offset, span.start)

    def _mark(self, place: TopicPartition, offset: int) -> Mark:
        return Mark(*place, offset, self._described[place.topic].id)


def _lag(tally: Tally, unread: range, unfinished: int, now: float) -> Lag:
    records = tally.records + unread.stop - tally.until
    is_exact = tally.is_exact and tally.until == unread.stop
    if 0 <= unfinished < len(unread):
        # A queue has finished records after its start offset. Its own figure includes markers.
        is_exact = is_exact and records == len(unread)
        records = min(records, unfinished)
    if not records:
        return _NO_LAG
    time = tally.first_timestamp
    return Lag(records, is_exact, None if time is None else max(now - time / 1000, 0.0))


def _with_deletions(one: Position, at: GroupOffset) -> Position:
    unnoticed = at.deleted_before(one.span.start) if one.span else 0
    time = None if unnoticed or at.deleted_at < 0 else at.deleted_at / 1000
    return one._replace(deleted_jobs=at.deleted + unnoticed, deleted_at=time)


def _partition(group: GroupDescription, one: Position, span: Span) -> GroupPartition:
    if group.type == "share":
        return _share_partition(one, span, shares.Work())
    member = one.members[-1] if one.members else None
    unread, is_exact = one.lag[:2] if one.lag else (None, True)
    return GroupPartition(
        *one.place, one.committed, span.end, member, unread=unread, is_exact=is_exact
    )


def _share_partition(one: Position, span: Span, work: shares.Work) -> SharePartition:
    first = one.members[0] if one.members else None
    records, is_exact = one.lag[:2] if one.lag else (None, True)
    topic, index = one.place
    position = (topic, index, one.committed, span.end, first, one.members, records)
    return SharePartition(*position, **work._asdict(), is_exact=is_exact, deleted=one.deleted_jobs)


def _topics(group: GroupDescription, stored: GroupOffsets) -> list[str]:
    assigned = {topic for member in group.members for topic, _ in member.assignment}
    return sorted(assigned | {topic for topic, _ in stored})


def _partitions(described: Iterable[TopicDescription]) -> list[TopicPartition]:
    return [
        TopicPartition(topic.name, one.index) for topic in described for one in topic.partitions
    ]


def _readers(group: GroupDescription) -> dict[TopicPartition, tuple[GroupMember, ...]]:
    readers: dict[TopicPartition, tuple[GroupMember, ...]] = {}
    for member in sorted(group.members, key=lambda one: one.id):
        for place in map(TopicPartition._make, member.assignment):
            readers[place] = (*readers.get(place, ()), member)
    return readers


def _has_records(span: Span) -> bool:
    return span.start < span.end
