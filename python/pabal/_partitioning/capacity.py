"""The traffic and the disk of each broker, by the controller's placement of replicas."""

import math
from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from itertools import batched
from numbers import Real
from typing import NamedTuple

from pabal import _core
from pabal._base.arguments import whole

__all__ = ["RECORD_OVERHEAD", "BrokerLoad", "Layout", "planned_layout", "positive"]

RECORD_OVERHEAD = 10  # The bytes of a record in a full batch, beside its key and its value.
_TRIED_STARTS = 32


class BrokerLoad(NamedTuple):
    """A broker with its part of a topic.

    Attributes
    ----------
    broker, rack : int, str or None
        Its id, and its rack.
    leads, follows : tuple of int
        The partitions of which it is the leader, and those of which it is a follower.
    share : float
        The share of the topic's traffic that it leads.
    incoming, outgoing : float or None
        Bytes per second: from producers and leaders, and to followers and one consumer group.
    disk : float or None
        The bytes that it keeps for the retention.
    """

    broker: int
    rack: str | None
    leads: tuple[int, ...]
    follows: tuple[int, ...]
    share: float
    incoming: float | None
    outgoing: float | None
    disk: float | None


class Layout(NamedTuple):
    """The replicas of a topic in a cluster, and the traffic of its partitions."""

    racks: Mapping[int, str | None]  # Of each broker.
    replicas: tuple[tuple[int, ...], ...]  # Of each partition; the first that is not lost leads.
    shares: Sequence[float]  # Of the traffic, for each partition.
    bytes_per_second: float | None = None
    retention: float | None = None  # In seconds.
    lost: frozenset[int] = frozenset()
    is_planned: bool = False  # Otherwise a topic has these replicas.

    @property
    def surviving(self) -> tuple[tuple[int, ...], ...]:
        """The replicas of each partition that are not lost."""
        return tuple(tuple(one for one in own if one not in self.lost) for own in self.replicas)

    @property
    def brokers(self) -> tuple[BrokerLoad, ...]:
        """The brokers that are not lost."""
        replicas, rate = self.surviving, self.bytes_per_second
        roles = {one: (list[int](), list[int]()) for one in self.racks if one not in self.lost}
        for index, own in enumerate(replicas):
            for broker in own:
                roles[broker][broker != own[0]].append(index)
        found = []
        for broker, (leads, follows) in roles.items():
            led, held = self.share_of(leads), self.share_of([*leads, *follows])
            # A leader sends each record to its followers, and to the group.
            sent = sum(self.shares[index] * len(replicas[index]) for index in leads)
            incoming, outgoing = (None, None) if rate is None else (rate * held, rate * sent)
            disk = None if rate is None or self.retention is None else rate * held * self.retention
            place = broker, self.racks[broker], tuple(leads), tuple(follows)
            found.append(BrokerLoad(*place, led, incoming, outgoing, disk))
        return tuple(found)

    @property
    def between_racks(self) -> float:
        """What leaders send to followers in other racks, as a multiple of the topic's traffic."""
        return sum(
            share * sum(self.racks[one] != self.racks[own[0]] for one in own)
            for share, own in zip(self.shares, self.surviving, strict=True)
        )

    @property
    def busiest_shares_on_kafka(self) -> tuple[float, float] | None:
        """Bounds on the busiest leader's share, if Kafka's placement has simple ones.

        Unless there are several racks with several brokers, each broker leads one partition of each
        round, and a round has as many partitions as there are brokers.
        """
        count = len(self.racks)
        if len(set(self.racks.values())) not in (1, count):
            return None
        rounds = list(batched(self.shares, count, strict=False))
        lowest = [min(shares) if len(shares) == count else 0 for shares in rounds]
        gain = max(max(shares) - least for shares, least in zip(rounds, lowest, strict=True))
        return max(sum(self.shares) / count, sum(lowest) + gain), sum(map(max, rounds))

    def share_of(self, partitions: Iterable[int]) -> float:
        """Return the share of the traffic that these partitions have."""
        return sum(self.shares[index] for index in partitions)

    def in_rack(self, rack: str) -> list[int]:
        """Return the brokers of a rack."""
        return [broker for broker, own in self.racks.items() if own == rack]

    def without(self, brokers: Collection[int]) -> Layout:
        """Return the layout after the controller has elected other leaders for these brokers."""
        return self._replace(lost=self.lost | frozenset(brokers))


def planned_layout(shares: Sequence[float], racks: Sequence[str], replicas: int | None) -> Layout:
    """Return the layout of a new topic. ``racks`` has the rack of each broker, which may be empty.

    The controller starts at a random rack. That matters only if the racks differ in size, and the
    result is then the one with the busiest leader.
    """
    count = len(racks)
    factor = min(count, 3) if replicas is None else whole(replicas, "replicas", 1)
    if factor > count:
        raise ValueError(f"{factor} replicas need as many brokers, not {count}")
    starts = range(_TRIED_STARTS if len(set(Counter(racks).values())) > 1 else 1)
    tried = (_core.plan_replicas(list(racks), len(shares), factor, seed) for seed in starts)
    named = {broker: rack or None for broker, rack in enumerate(racks)}
    layouts = (
        Layout(named, tuple(map(tuple, placed)), shares, is_planned=True) for placed in tried
    )
    return max(layouts, key=lambda layout: max(one.share for one in layout.brokers))


def positive(number: object, name: str) -> float:
    """Return a finite number above 0."""
    if not isinstance(number, Real) or isinstance(number, bool):
        raise TypeError(f"{name} must be a number, not {number!r}")
    if not 0 < float(number) < math.inf:
        raise ValueError(f"{name} must be above 0, not {number}")
    return float(number)
