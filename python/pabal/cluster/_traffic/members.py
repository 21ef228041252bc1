"""Which member reads which partition, and to which group a fetch belongs.

A member reads a partition from the response that assigns it until the request that gives it up. If
it never does, it has read until it hung up, or else until its last request to the coordinator.

A fetch names no group. It belongs to the group in which a client with the same process and client
id holds the partition, and from then on its whole connection does.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping
from copy import copy
from dataclasses import dataclass, field

from pabal.cluster._traffic.figures import Place
from pabal.cluster._traffic.series import Series, Steps

__all__ = ["Connection", "Gaps", "Member", "Members", "Sender"]

type Connection = tuple[int, int, str]  # The broker, its process, and the client's address.
type Sender = tuple[Connection, int, str]  # With the client's process, or 0, and its client id.


@dataclass(eq=False)
class Member:
    """A member of a group, or a client that only commits for it."""

    group: str
    key: object
    client_id: str
    process: int = 0
    connection: Connection | None = None
    alive_until: float = 0.0
    has_hung_up: bool = False
    holds: set[Place] = field(default_factory=set)

    def may_be(self, sender: Sender) -> bool:
        """Return whether nothing that is known tells it apart from the sender of a request."""
        _, process, client_id = sender
        is_unknown = not (process and self.process)
        return client_id == self.client_id and (is_unknown or process == self.process)


@dataclass
class Gaps:
    """The stretches of time in which the partitions of a topic had no reader."""

    total: float = 0.0
    longest: float = 0.0
    begins: Series = field(default_factory=Series)
    ends: Series = field(default_factory=Series)

    def add(self, begin: float, end: float) -> None:
        """Add a stretch, unless it is empty."""
        if end > begin:
            self.total += end - begin
            self.longest = max(self.longest, end - begin)
            self.begins.add(begin, 1)
            self.ends.add(end, 1)

    def counts(self, steps: Steps) -> list[int]:
        """Return how many of them touch each step."""
        ended = [0, *self.ends.sums(steps)]
        return [int(begun - ended[at]) for at, begun in enumerate(self.begins.sums(steps))]


@dataclass
class _Seat:
    """A partition in a group."""

    first_taken: float
    reader: Member | None = None
    free_since: float | None = None
    fetcher: Connection | None = None  # The latest one since the partition was assigned.


class Members:
    """The members of all groups."""

    def __init__(self) -> None:
        self._members: dict[tuple[str, object], Member] = {}
        self._holders: dict[Place, set[Member]] = defaultdict(set)
        self._seats: dict[tuple[str, Place], _Seat] = {}
        self._gaps: dict[tuple[str, str], Gaps] = defaultdict(Gaps)  # By group and topic.
        self._groups: dict[Connection, str] = {}  # Of the open connections that fetch.

    def find(self, group: str, key: object, client_id: str) -> Member:
        """Return a member, which is new if it is unknown."""
        if (group, key) not in self._members:
            self._members[group, key] = Member(group, key, client_id)
        return self._members[group, key]

    def hear(self, time: float, sender: Sender, group: str, member_id: str) -> Member:
        """Note a request to a coordinator, and return its member."""
        connection, process, client_id = sender
        member = self.find(group, member_id or (process, client_id), client_id)
        member.connection, member.process = connection, process or member.process
        member.alive_until, member.has_hung_up = time, False
        return member

    def assign(self, time: float, member: Member, places: Iterable[Place]) -> None:
        """Make a member the reader of further partitions."""
        for place in places:
            self._hold(member, place)
            seat = self._seats.setdefault((member.group, place), _Seat(time))
            if (former := seat.reader) is member:
                continue
            if former is not None:
                seat.free_since = former.alive_until
                if former.has_hung_up:
                    self._drop(former, place)
            if seat.free_since is not None:
                self._gaps[member.group, place[0]].add(seat.free_since, time)
            seat.reader, seat.fetcher = member, None

    def keep_only(self, time: float, member: Member, places: Collection[Place]) -> None:
        """Note that a member has given up all other partitions."""
        for place in member.holds.difference(places):
            self._drop(member, place)
            if (seat := self._seats.get((member.group, place))) and seat.reader is member:
                seat.reader, seat.free_since = None, time
        self.assign(time, member, [one for one in places if not self._reader(member.group, one)])

    def note_commit(self, member: Member, place: Place) -> bool:
        """Let a client hold what it commits, if no assignment is known. Return if that is new."""
        is_new = place not in member.holds and (member.group, place) not in self._seats
        if is_new:
            self._hold(member, place)
        return is_new

    def remove(self, time: float, group: str, member_id: str) -> None:
        """Note that a member has left."""
        if member := self._members.pop((group, member_id), None):
            self.keep_only(time, member, ())

    def close(self, time: float, connection: Connection, *, by_client: bool) -> None:
        """Note the end of a connection."""
        self._groups.pop(connection, None)
        for member in [*self._members.values()] if by_client else ():
            if member.connection == connection:
                member.alive_until, member.has_hung_up = time, True
                self._forget_if_gone(member)

    def group_of(self, connection: Connection) -> str | None:
        """Return the group to which a connection belongs, if that is known."""
        return self._groups.get(connection)

    def candidates(self, sender: Sender, place: Place) -> set[str]:
        """Return the groups that a fetch may belong to. A single one gets its connection."""
        connection = sender[0]

        def has_other_fetcher(group: str) -> bool:
            other = seat.fetcher if (seat := self._seats.get((group, place))) else None
            return other in self._groups and other is not None and other[:2] == connection[:2]

        groups = {member.group for member in self._holders[place] if member.may_be(sender)}
        groups = {group for group in groups if not has_other_fetcher(group)}
        if len(groups) == 1:
            self._groups[connection] = min(groups)
        return groups

    def admit(self, sender: Sender, group: str, place: Place) -> bool:
        """Note a fetch, and return False if its client drops it, having given the partition up."""
        if not any(one.group == group and one.may_be(sender) for one in self._holders[place]):
            return False
        if seat := self._seats.get((group, place)):
            seat.fetcher = sender[0]
        return True

    def gaps(self, group: str, topic: str, born: Mapping[int, float], now: float) -> Gaps | None:
        """Return the gaps so far; None without any assignment. Partitions exist from ``born``."""
        seats = {index: self._seats.get((group, (topic, index))) for index in born}
        firsts = [seat.first_taken for seat in seats.values() if seat]
        if not firsts:
            return None
        past, began = self._gaps[group, topic], min(firsts)
        gaps = Gaps(past.total, past.longest, copy(past.begins), copy(past.ends))
        for index, seat in seats.items():
            gaps.add(max(began, born[index]), seat.first_taken if seat else now)
            if seat and seat.reader is None and seat.free_since is not None:
                gaps.add(seat.free_since, now)
            elif seat and seat.reader and seat.reader.has_hung_up:
                gaps.add(seat.reader.alive_until, now)
        return gaps

    def _reader(self, group: str, place: Place) -> Member | None:
        seat = self._seats.get((group, place))
        return seat.reader if seat else None

    def _hold(self, member: Member, place: Place) -> None:
        member.holds.add(place)
        self._holders[place].add(member)

    def _drop(self, member: Member, place: Place) -> None:
        member.holds.discard(place)
        self._holders[place].discard(member)
        self._forget_if_gone(member)

    def _forget_if_gone(self, member: Member) -> None:
        if member.has_hung_up and not member.holds:
            self._members.pop((member.group, member.key), None)
