"""The open transactions, and the partitions in which they hold back readers."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import NamedTuple

from pabal._base import real_time
from pabal._base.arguments import LOG_END
from pabal._client.requests import offsets
from pabal._client.requests.transactions import (
    OPEN_STATES,
    STATE_TOPIC,
    describe_each,
    list_by_broker,
    producers,
)
from pabal._health.layout import Layout, monitor
from pabal._protocol.descriptions import TransactionDescription
from pabal._protocol.partitions import TopicPartition
lazy from pabal.admin._admin import Admin

__all__ = ["Hold", "OpenTransaction", "Transactions", "read_transactions"]


class Hold(NamedTuple):
    """Readers of committed records stop at ``first_offset``, although the log ends at ``end``."""

    place: TopicPartition
    first_offset: int
    end: int


@dataclass(frozen=True)
class OpenTransaction:
    """A transaction that is neither committed nor aborted yet.

    Attributes
    ----------
    producer_id : int
        The id of its producer.
    description : TransactionDescription or None
        None if only partitions know the transaction: it hangs (KIP-664), or this user may not
        describe its id.
    seconds : float or None
        Its age; without a description, that of its newest record.
    holds : tuple of Hold
        The partitions in which it has records.
    """

    producer_id: int
    description: TransactionDescription | None
    seconds: float | None
    holds: tuple[Hold, ...]

    @property
    def name(self) -> str:
        """The transactional id, or else the producer's id."""
        return self.description.id if self.description else f"producer {self.producer_id}"


@dataclass(frozen=True)
class Transactions:
    """The open transactions, the oldest first, and the reasons why some may be missing."""

    open: tuple[OpenTransaction, ...]
    unknown: tuple[str, ...]


def read_transactions(
    admin: Admin,
    layout: Layout,
    timeout: float,
    *,
    clock: Callable[[], float] = real_time.since_1970,
) -> Transactions:
    """Ask the coordinators and the leaders, and wait ``timeout`` seconds for one that is silent.

    Ages are by ``clock``, which returns the cluster's seconds since 1970.

    Examples
    --------
    >>> from pabal._health.layout import read_layout
    >>> admin.create_topic("orders")
    >>> read_transactions(admin, read_layout(admin, 5), 5)
    Transactions(open=(), unknown=())
    """
    client, leaders = monitor(admin, timeout), layout.leaders
    # The stable offset is read last: if it is below the end, a transaction is really open.
    ends = offsets.at(client, leaders, LOG_END, leaders=leaders)
    filled = [place for place, end in ends.found.items() if end > 0]
    stable = offsets.at(client, filled, LOG_END, committed=True, leaders=leaders)
    held = [place for place, offset in stable.found.items() if offset < ends.found[place]]
    states = producers(client, held, leaders)
    holds: dict[int, list[Hold]] = {}
    written: dict[tuple[TopicPartition, int], int] = {}
    for place, known in sorted(states.found.items()):
        for one in known:
            if (first := one.transaction_start) is not None:
                hold = Hold(place, first, max(ends.found[place], first + 1))
                holds.setdefault(one.producer_id, []).append(hold)
                written[place, one.producer_id] = one.last_timestamp

    # All states are listed, so that a transaction that has just ended is not taken for hanging.
    lists = list_by_broker(client, layout.running, () if holds else OPEN_STATES)
    listed = [one for own in lists.found.values() for one in own]
    wanted = [one for one in listed if one.state in OPEN_STATES or one.producer_id in holds]
    described = describe_each(client, wanted)
    now = clock()
    found = []
    for own in described.found.values():
        if own.state in OPEN_STATES:
            # A producer goes on with new transactions while an old one hangs in a partition.
            places, mine = set(own.partitions), holds.pop(own.producer_id, [])
            if own.state == "Ongoing":
                holds[own.producer_id] = [hold for hold in mine if hold.place not in places]
                mine = [hold for hold in mine if hold.place in places]
            age = max(now - own.started.timestamp(), 0.0) if own.started else None
            found.append(OpenTransaction(own.producer_id, own, age, tuple(mine)))
    # What is left has ended meanwhile, or it hangs. Only the partitions can tell, by asking again.
    again = producers(client, [h.place for left in holds.values() for h in left], leaders).found
    lasting = {(at, p.producer_id, p.transaction_start) for at in again for p in again[at]}
    for producer, left in holds.items():
        if kept := tuple(h for h in left if (h.place, producer, h.first_offset) in lasting):
            newest = max(written[hold.place, producer] for hold in kept)
            age = None if newest < 0 else max(now - newest / 1000, 0.0)
            found.append(OpenTransaction(producer, None, age, kept))

    failures = (lists.errors, described.errors, ends.errors, stable.errors, states.errors)
    reasons = [str(error) for own in failures for error in own.values()]
    if any(layout.leaders[place] < 0 for place in layout.places.get(STATE_TOPIC, ())):
        reasons.insert(0, f"a partition of {STATE_TOPIC} has no leader")
    found.sort(key=lambda one: (-(one.seconds or 0), one.name))
    return Transactions(tuple(found), tuple(dict.fromkeys(reasons)))
