"""Which member of a group reads which partition, by the assignors of the client and the broker."""

from collections.abc import Iterable, Mapping, Sequence
from functools import lru_cache
from typing import Literal, NamedTuple, get_args

from pabal import _core
from pabal._base.arguments import whole
from pabal._partitioning.pace import Pace

__all__ = [
    "WITHOUT_HISTORY",
    "AssignorName",
    "GroupPlan",
    "MemberLoad",
    "Rebalance",
    "assigned",
    "group_of",
    "member_name",
    "readers",
    "rebalanced",
]

# The broker runs "uniform". Its "range" gives the same partitions as that of a client.
AssignorName = Literal["range", "roundrobin", "sticky", "cooperative-sticky", "uniform"]
Assignment = dict[str, list[tuple[str, int]]]  # By member id, in whose order assignors work.

_MOST_MEMBERS = 100_000
_ONE_BY_ONE = 32  # So many members join one after another. Any others start together.
_MOST_CHANGES = 32  # That are tried to find the fewest and the most moves.
WITHOUT_HISTORY = ("range", "roundrobin")


class MemberLoad(NamedTuple):
    """A member with its partitions, their records or weight, and that as a share of all."""

    name: str
    partitions: tuple[int, ...]
    load: float
    share: float


class Rebalance(NamedTuple):
    """What happens when one member joins or leaves.

    Attributes
    ----------
    member : str
        The one that joins last, or the busiest, which leaves.
    moved : dict of int to (str, str)
        The partitions that move, each with its old and its new member.
    members : tuple of MemberLoad
        The members afterwards.
    fewest, most : int
        The partitions that move if the new member gets another id, or if another member leaves.
    """

    member: str
    moved: dict[int, tuple[str, str]]
    members: tuple[MemberLoad, ...]
    fewest: int
    most: int


class GroupPlan(NamedTuple):
    """A group that reads one topic."""

    assignor: str
    members: tuple[MemberLoad, ...]
    joining: Rebalance
    leaving: Rebalance | None  # None if there is only one member.
    busiest_shares: tuple[float, float]  # The bounds for any order in which the members join.
    pace: Pace | None = None
    record_shares: Sequence[float] = ()  # Of each partition, if there is a pace.

    @property
    def highest_rate(self) -> float | None:
        """The most records per second with which every member keeps up."""
        return self.pace.highest_rate(max(one.share for one in self.members)) if self.pace else None

    @property
    def lag_growth(self) -> dict[str, float]:
        """The members that fall behind, each with its records per second, the fastest first."""
        if (pace := self.pace) is None:
            return {}
        growths = (
            (one.name, pace.lag_growth(one.share, self.record_share(one))) for one in self.members
        )
        return {name: growth for name, growth in sorted(growths, key=lambda at: -at[1]) if growth}

    def record_share(self, member: MemberLoad) -> float:
        """Return the share of all records that a member gets."""
        return sum(self.record_shares[index] for index in member.partitions)

    def at_pace(self, pace: Pace, records: Sequence[float]) -> GroupPlan:
        """Return the same group at work, for partitions with so many records."""
        total = sum(records) or 1
        return self._replace(pace=pace, record_shares=[count / total for count in records])


def rebalanced(assignor: str, topics: Mapping[str, int], before: Assignment) -> Assignment:
    """Return the assignment once a group of these members is stable again.

    Examples
    --------
    >>> rebalanced("cooperative-sticky", {"t": 2}, {"ann": [("t", 0), ("t", 1)], "bob": []})
    {'ann': [('t', 1)], 'bob': [('t', 0)]}
    """
    if assignor == "uniform":
        return _core.assign_by_broker(assignor, dict(topics), before)
    after = _core.assign_by_client(assignor, dict(topics), before)
    if assignor == "cooperative-sticky":  # A second rebalance hands out what was given up.
        return _core.assign_by_client(assignor, dict(topics), after)
    return after


def assigned(assignor: str, topics: Mapping[str, int], consumers: int) -> Assignment:
    """Return the partitions of members that join in the order of their ids."""
    if assignor not in (names := get_args(AssignorName)):
        raise ValueError(f"assignor must be one of {', '.join(names)}; not {assignor!r}")
    count = whole(consumers, "consumers", 0, _MOST_MEMBERS)
    first = count if assignor in WITHOUT_HISTORY else count - _ONE_BY_ONE
    group: Assignment = {_id(index): [] for index in range(first - 1)}
    for index in range(len(group), count):
        group = rebalanced(assignor, topics, group | {_id(index): []})
    return group


@lru_cache(maxsize=256)
def readers(assignor: str, partitions: int, consumers: int) -> tuple[int, ...]:
    """Return for each partition of one topic the index of its member.

    Examples
    --------
    >>> readers("range", 5, 2)
    (0, 0, 0, 1, 1)
    """
    group = assigned(assignor, {"": partitions}, consumers)
    found = {index: int(member) for member, own in group.items() for _, index in own}
    return tuple(found[index] for index in range(partitions))


def member_name(member_id: str) -> str:
    """Return the name of a member of `assigned`."""
    return f"consumer {int(member_id) + 1}"


def group_of(loads: Sequence[float], consumers: int, assignor: str) -> GroupPlan:
    """Return a group of one or more members, for partitions with these loads."""
    topics = {"": len(loads)}
    group = assigned(assignor, topics, consumers)
    members, ids = _members(group, loads), list(group)

    def change(member: str, before: Assignment, others: Iterable[Assignment]) -> Rebalance:
        after = rebalanced(assignor, topics, before)
        moved = _moved(group, after)
        counts = [len(_moved(group, rebalanced(assignor, topics, one))) for one in others]
        named = {at: (member_name(old), member_name(new)) for at, (old, new) in moved.items()}
        fewest, most = min(len(moved), *counts), max(len(moved), *counts)
        return Rebalance(member_name(member), named, _members(after, loads), fewest, most)

    def without(member: str) -> Assignment:
        return {other: own for other, own in group.items() if other != member}

    tried, new = [*ids[:: -(-len(ids) // _MOST_CHANGES)], ids[-1]], _id(len(ids))
    joining = change(
        new, group | {new: []}, (group | {one: []} for one in ["", *map(_next, tried)])
    )
    busiest = ids[max(range(len(ids)), key=lambda index: members[index].load)]
    leaving = change(busiest, without(busiest), map(without, tried)) if ids[1:] else None
    return GroupPlan(assignor, members, joining, leaving, _busiest(loads, members, assignor))


def _id(index: int) -> str:
    return f"{index:06}"


def _next(member_id: str) -> str:
    """Returns an id that sorts right after this one."""
    return f"{member_id}+"


def _members(group: Assignment, loads: Sequence[float]) -> tuple[MemberLoad, ...]:
    total, members = sum(loads) or 1, []
    for member, own in group.items():
        partitions = tuple(sorted(index for _, index in own))
        load = sum(loads[index] for index in partitions)
        members.append(MemberLoad(member_name(member), partitions, load, load / total))
    return tuple(members)


def _moved(before: Assignment, after: Assignment) -> dict[int, tuple[str, str]]:
    old, new = (
        {index: member for member, own in group.items() for _, index in own}
        for group in (before, after)
    )
    return {index: (old[index], new[index]) for index in sorted(old) if old[index] != new[index]}


def _busiest(
    loads: Sequence[float], members: Sequence[MemberLoad], assignor: str
) -> tuple[float, float]:
    """A sticky assignor gives all members equally many partitions, but any of them."""
    if assignor in WITHOUT_HISTORY or not sum(loads):
        return (share := max(member.share for member in members)), share
    rising, total = sorted(loads), sum(loads)
    sizes = [len(member.partitions) for member in members]
    least = max(total / len(members), rising[-1] + sum(rising[: max(min(sizes) - 1, 0)]))
    return least / total, sum(rising[-max(sizes) :]) / total
