"""The data that a picture shows for one partition, which it draws as a lane."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from typing import Literal

__all__ = [
    "MOST_LANES",
    "NEWEST_OFFSETS",
    "Lane",
    "Mark",
    "Replica",
    "by_broker",
    "fullest",
    "is_crowded",
]

MOST_LANES = 24
NEWEST_OFFSETS = 16
_SHORT_LOG = 100  # Records.

Mark = Literal["uncommitted", "unconfirmed", "diverged", "open", "aborted", "marker", "tombstone"]


@dataclass(frozen=True)
class Replica:
    """One broker's copy of a partition in a `Picture`.

    Attributes
    ----------
    broker : int
        The broker's id.
    is_leader, is_in_sync : bool
        Whether the cluster's metadata lists it as the leader, and as an in-sync replica.
    start, end : int or None
        The log start offset and the log end offset of this copy; None if its broker is silent.
    high_watermark : int or None
        The offset after the committed records. Only the leader has it.
    keys : dict of int to str
        The key at each of the partition's last 16 offsets that this copy has, committed or not.
    marks : dict of int to str
        Those of these offsets that hold anything but a plain committed record: ``"uncommitted"``,
        ``"unconfirmed"`` if no leader answers, ``"diverged"`` if the leader lacks the record,
        ``"open"`` or ``"aborted"`` in a transaction, a transaction's ``"marker"``, ``"tombstone"``.
    timestamps : dict of int to int
        The timestamp of each record in ``keys``, in milliseconds since 1970.
    """

    broker: int
    is_leader: bool
    is_in_sync: bool
    start: int | None = None
    end: int | None = None
    high_watermark: int | None = None
    keys: dict[int, str] = field(default_factory=dict)
    marks: dict[int, Mark] = field(default_factory=dict)
    timestamps: dict[int, int] = field(default_factory=dict, compare=False, repr=False)

    @property
    def role(self) -> str:
        """Whether it leads, and whether it is in sync, in words."""
        if self.is_leader:
            return "leader"
        return "in-sync follower" if self.is_in_sync else "not in sync"


@dataclass(frozen=True)
class Lane:
    """A partition in a `Picture`.

    Attributes
    ----------
    partition : int
        Its number.
    start, end : int
        The log start offset and the log end offset.
    records : int
        The number of committed records.
    keys : dict of int to str
        The key at each of the last 16 offsets that has such a record. It is empty if the lane is
        not drawn.
    readers : tuple of str
        The members of the group that have the partition.
    position, lag : int or None
        The group's committed offset, and the number of records that it has yet to read.
    is_exact, is_lag_exact : bool
        False if ``records`` or ``lag`` is an upper bound, because offsets were counted.
    replicas : tuple of Replica
        The copies by their brokers' ids, if the lane is drawn with ``replicas=True``.
    marks : dict of int to str
        ``"tombstone"`` for each offset in ``keys`` whose record has no value.
    """

    partition: int
    start: int
    end: int
    records: int
    keys: dict[int, str]
    readers: tuple[str, ...] = ()
    position: int | None = None
    lag: int | None = None
    is_exact: bool = True
    is_lag_exact: bool = True
    replicas: tuple[Replica, ...] = ()
    marks: dict[int, Mark] = field(default_factory=dict, compare=False)

    @property
    def leader(self) -> Replica | None:
        """The one of `replicas` that leads."""
        return next((replica for replica in self.replicas if replica.is_leader), None)

    @property
    def high_watermark(self) -> int | None:
        """The offset after the committed records, if the `leader` has reported it."""
        return self.leader.high_watermark if self.leader else None

    @property
    def records_text(self) -> str:
        """The number of records, with a sign if it is an upper bound."""
        return f"{'' if self.is_exact else '≤'}{self.records:,}"

    @property
    def progress_text(self) -> str:
        """The group's position and lag."""
        position = "no commit" if self.position is None else f"at {self.position:,}"
        if self.lag is None:
            return position
        return f"{position}, lag {'' if self.is_lag_exact else '≤'}{self.lag:,}"

    def state_text(self, replica: Replica) -> str:
        """Return how a replica's log compares with the leader's, or with the high watermark."""
        if replica.end is None:
            return "no answer"
        text, leader = f"log end {replica.end:,}", self.leader
        if diverged := list(replica.marks.values()).count("diverged"):
            return f"{text}, {diverged:,} diverged"
        if leader and leader.end is not None and replica.end < leader.end:
            return f"{text}, {leader.end - replica.end:,} behind"
        if replica.high_watermark is not None and replica.end > replica.high_watermark:
            return f"{text}, {replica.end - replica.high_watermark:,} uncommitted"
        return text


def by_broker(lanes: Iterable[Lane]) -> dict[int, list[tuple[Lane, Replica]]]:
    """Return the replicas of each broker with their partitions, in the order of the brokers."""
    hosted: dict[int, list[tuple[Lane, Replica]]] = {}
    for lane in lanes:
        for replica in lane.replicas:
            hosted.setdefault(replica.broker, []).append((lane, replica))
    return dict(sorted(hosted.items()))


def is_crowded(counts: Sequence[int]) -> bool:
    """Return whether a partition is so long that its newest records say little about it."""
    return max(counts) > _SHORT_LOG


def fullest(counts: Sequence[int]) -> tuple[int, ...]:
    """Return the partitions that are drawn by default, in order."""
    return tuple(sorted(sorted(range(len(counts)), key=lambda index: -counts[index])[:MOST_LANES]))
