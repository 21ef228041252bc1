"""How far groups are behind, as values that say what they know and what they do not."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from itertools import groupby
from typing import NamedTuple

from pabal.descriptions import GroupDescription, GroupMember, SharePartition, TopicPartition
from pabal.health.counting import Mark, Tally
from pabal.health.history import LagHistory, LagPoint
from pabal.health.offsets import Span
from pabal.plurals import counted

__all__ = ["GroupState", "Groups", "Lag", "Position", "Rest"]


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
        Whether partitions with records are missing because the group has no offset in them.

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
        None if one of the two is None.
    members : tuple of GroupMember
        Those that read the partition now.
    note : str
        Why a figure is missing or uncertain.
    queue : SharePartition or None
        For a share group, with the records in flight and their tries.
    """

    place: TopicPartition
    committed: int | None
    span: Span | None
    lag: Lag | None
    members: tuple[GroupMember, ...] = ()
    note: str = ""
    queue: SharePartition | None = None

    @property
    def deleted(self) -> int:
        """The offsets that were deleted before the group had read them."""
        if self.committed is None or self.span is None:
            return 0
        return max(self.span.start - self.committed, 0)


def total_lag(positions: Sequence[Position]) -> Lag | None:
    """The sum over the partitions with a committed offset; None if none of them is known."""
    started = [one.lag for one in positions if one.committed is not None]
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
            one.committed is None and (one.span is None or one.span.start < one.span.end)
            for one in positions
        ),
    )


@dataclass(frozen=True)
class GroupState:
    """A group, its members and its lag.

    Attributes
    ----------
    description : GroupDescription
        Type, state, coordinator and members.
    protocol_type : str
        ``"consumer"``, ``"connect"``...; empty for a group that has only committed offsets.
    positions : tuple of Position
        In the order of topics and partitions.
    problem : str
        Why the members or the offsets are unknown.
    """

    description: GroupDescription
    protocol_type: str
    positions: tuple[Position, ...]
    problem: str = ""

    @property
    def id(self) -> str:
        """The ``group.id``."""
        return self.description.id

    @cached_property
    def lag(self) -> Lag | None:
        """Of all partitions; None without a committed offset, or if it is unknown."""
        return total_lag(self.positions)

    @cached_property
    def outside(self) -> list[Position]:
        """The positions whose committed offset lies outside the log."""
        return [
            one
            for one in self.positions
            if one.span
            and one.committed is not None
            and not one.span.start <= one.committed <= one.span.end
        ]

    @cached_property
    def topics(self) -> dict[str, Lag | None]:
        """The lag in each topic that the group reads."""
        if self.positions and self.positions[0].place.topic == self.positions[-1].place.topic:
            return {self.positions[0].place.topic: self.lag}
        by_topic = groupby(self.positions, lambda one: one.place.topic)
        return {topic: total_lag(list(own)) for topic, own in by_topic}


class Rest(NamedTuple):
    """Since when readings have found the same offsets of a group, in seconds since 1970."""

    since: float
    has_moved: bool  # Whether a reading found other offsets before that.
    records: int | None  # The lag at that time.
    offsets: Mapping[TopicPartition, int]


@dataclass(frozen=True)
class Groups:
    """The groups that this user may describe.

    Attributes
    ----------
    groups : dict of str to GroupState
        By id, in alphabetical order.
    unknown : tuple of str
        The reasons why some groups may be missing.
    time : float
        Seconds since 1970.
    silent : dict of int to str
        The brokers that were asked and did not answer, with the reasons.
    ageless : int
        The partitions whose oldest unread record is left to later readings.
    rests : dict of str to Rest
        For each group whose offsets were read, since when it has not committed.
    history : LagHistory
        The lags of this reading and the earlier ones.
    """

    groups: dict[str, GroupState]
    unknown: tuple[str, ...]
    time: float
    silent: dict[int, str] = field(default_factory=dict)
    ageless: int = 0
    rests: dict[str, Rest] = field(default_factory=dict, repr=False)
    history: LagHistory = field(default=LagHistory(), repr=False, compare=False)
    tallies: dict[Mark, Tally] = field(default_factory=dict, repr=False, compare=False)

    def points(self, group: str, topic: str | None = None, since: float = 0.0) -> list[LagPoint]:
        """The history of a group's lag, or of that in one topic unless the group has very many."""
        is_whole = topic is None or list(self.groups[group].topics) == [topic]
        return self.history.of(group if is_whole else (group, topic), since)

    @cached_property
    def by_topic(self) -> dict[str, list[GroupState]]:
        """The groups that read each topic."""
        readers: dict[str, list[GroupState]] = {}
        for group in self.groups.values():
            for topic in group.topics:
                readers.setdefault(topic, []).append(group)
        return readers
