"""How far groups are behind, as values that say what they know and what they do not."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import cached_property
from itertools import groupby
from typing import NamedTuple

from pabal._client.requests.counting import Mark, Tally
from pabal._client.requests.lag import Lag, Position, total_lag
from pabal._health.history import LagHistory, LagPoint
from pabal._protocol.descriptions import GroupDescription
from pabal._protocol.partitions import TopicPartition

__all__ = ["GroupState", "Groups", "Lag", "Position", "Rest", "total_lag"]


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
        """Of all partitions; None if it is unknown."""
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
    waits: Mapping[TopicPartition, float]  # Since when each has had lag at the same offset.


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
