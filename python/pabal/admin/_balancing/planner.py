"""Decides where each replica should be. Pure: it takes a `ClusterState` and returns another.

The goals, of which each gives way to the earlier ones: the replication factors; no replica on a
broker that leaves; each partition spread over racks; no disk above `FULLEST`; even numbers of
replicas, in each topic and over all; even bytes; even numbers of leaders.
"""

from bisect import bisect_left
from collections.abc import Collection, Iterable, Mapping
from itertools import permutations
from typing import NamedTuple

from pabal._base.plurals import counted
from pabal._protocol.partitions import TopicPartition
from pabal.admin._balancing.equalizing import Evening
from pabal.admin._balancing.placement import Placement, Tally
from pabal.admin._balancing.shortfalls import notes_of, some, warnings_of
from pabal.admin._balancing.state import ClusterState

__all__ = ["Target", "plan_replicas"]

# Bytes are not moved for a difference below this share of the average, or this number.
_UNEVEN_SHARE = 0.1
_UNEVEN_BYTES = 1 << 20


class Target(NamedTuple):
    """The replicas of every partition, the preferred leader first, and what is left to wish for."""

    replicas: dict[TopicPartition, tuple[int, ...]]
    warnings: list[str]
    notes: list[str]


def plan_replicas(
    state: ClusterState,
    leaving: Collection[int] = (),
    factors: Mapping[str, int] | None = None,
    left_out: Collection[str] = (),
) -> Target:
    """Plan for a cluster without the ``leaving`` brokers, and with these replication factors.

    The topics that are ``left_out`` do not change, but count towards the load of their brokers.

    Raises
    ------
    ValueError
        If a broker or topic is unknown, or too few brokers are left for a topic.

    Examples
    --------
    >>> from pabal.admin._balancing.state import BrokerState, PartitionPlace
    >>> partitions = {TopicPartition("orders", one): PartitionPlace((0,), 0) for one in (0, 1)}
    >>> state = ClusterState({0: BrokerState(0), 1: BrokerState(1)}, partitions)
    >>> list(plan_replicas(state).replicas.values())
    [(1,), (0,)]
    """
    factors = factors or {}
    placement = Placement(state, leaving, left_out)
    _check(placement, leaving, factors)
    for name in placement.replicas:
        wanted = factors.get(name.topic, len(placement.replicas[name]))
        _resize(placement, name, wanted, leaving)
        _spread(placement, name)
    _relieve_disks(placement)
    topics = list(dict.fromkeys(name.topic for name in state.partitions))
    topics = [topic for topic in topics if topic not in placement.left_out]
    replicas = Evening(
        placement.tally, placement.receivers, placement.may_move, placement.move, placement.movable
    )
    while replicas.run(topics) | _even_out_bytes(placement):
        pass
    _even_out_leaders(placement, topics)
    planned = {name: tuple(brokers) for name, brokers in placement.replicas.items()}
    return Target(
        planned, list(warnings_of(placement, leaving)), list(notes_of(placement, leaving))
    )


def _check(placement: Placement, leaving: Collection[int], factors: Mapping[str, int]) -> None:
    brokers, partitions = placement.state
    if unknown := sorted(set(leaving) - brokers.keys()):
        raise ValueError(f"the cluster has no broker {unknown[0]}, only {some(brokers)}")
    if missing := sorted(factors.keys() - {name.topic for name in partitions}):
        raise ValueError(f"there is no topic {missing[0]}")
    if not placement.receivers and leaving:
        raise ValueError("no broker would be left that is up and not cordoned")
    short: dict[str, int] = {}
    for name, (replicas, _, _) in partitions.items():
        wanted = factors.get(name.topic, len(replicas))
        staying = {*replicas} - {*leaving}
        must_change = wanted != len(replicas) or len(staying) < wanted
        if name.topic in placement.left_out:
            if len(staying) < len(replicas):
                raise ValueError(
                    f"broker {min({*replicas} - staying)} cannot be emptied while topic "
                    f"{name.topic} is left out of the plan"
                )
        elif wanted > len(staying.union(placement.receivers)):
            short[name.topic] = wanted
        elif name in placement.stuck and must_change:
            raise ValueError(
                f"{name.topic}-{name.partition} has no leader to copy from: first start one of its "
                f"brokers, {some(replicas)}"
            )
        elif must_change and wanted > len(staying.union(placement.receivers) - placement.down):
            raise ValueError(
                f"{name.topic}-{name.partition} needs {wanted} brokers that are up for its move: "
                f"first start broker {min(staying & placement.down)}, or add a broker"
            )
    if short:
        needs = some([f"{topic} needs {count}" for topic, count in short.items()])
        raise ValueError(
            f"too few brokers: {counted(len(placement.receivers), 'broker')} can take replicas, "
            f"but {needs}; add a broker, or lower the replication factor"
        )


def _best_receiver(
    placement: Placement, name: TopicPartition, without: int | None = None
) -> int | None:
    tally, racks, replicas = placement.tally, placement.racks, placement.replicas[name]
    taken = [racks[one] for one in replicas if one != without]
    crowding = {one: taken.count(racks[one]) for one in placement.receivers if one not in replicas}
    least, size = min(crowding.values(), default=0), placement.size(name)
    return min(
        (one for one, neighbours in crowding.items() if neighbours == least),
        key=lambda one: (
            size > placement.room(one),
            tally.count(one, name.topic),
            tally.totals[one],
        ),
        default=None,
    )


def _most_dispensable(placement: Placement, name: TopicPartition, brokers: list[int]) -> int:
    tally = placement.tally
    return max(
        brokers,
        key=lambda one: (
            placement.neighbours(name, one),
            one not in placement.receivers,
            tally.count(one, name.topic),
            tally.totals[one],
        ),
    )


def _resize(
    placement: Placement, name: TopicPartition, wanted: int, leaving: Collection[int]
) -> None:
    """Give a partition this many replicas, on brokers that stay."""
    replicas = placement.replicas[name]
    if len(replicas) == wanted and not any(one in leaving for one in replicas):
        return
    for broker in [one for one in replicas if one in leaving or one in placement.down]:
        placement.remove(name, broker)
    while len(replicas) > wanted:
        placement.remove(name, _most_dispensable(placement, name, replicas))
    while len(replicas) < wanted:
        receiver = _best_receiver(placement, name)
        assert receiver is not None
        placement.add(name, receiver)


def _spread(placement: Placement, name: TopicPartition) -> None:
    """Move replicas out of racks that have more of the partition than they need to."""
    replicas = placement.replicas[name]
    if not placement.is_movable(name):
        return
    while len({placement.racks[one] for one in replicas}) < len(replicas):
        source = _most_dispensable(placement, name, replicas)
        target = _best_receiver(placement, name, source)
        if target is None or placement.neighbours(name, target, source) >= placement.neighbours(
            name, source
        ):
            return
        placement.move(name, source, target)


def _largest_first(
    placement: Placement, broker: int, topics: Iterable[str]
) -> list[TopicPartition]:
    """A broker's partitions of these topics."""
    names = (name for topic in topics for name in placement.tally.held[broker][topic])
    return sorted(names, key=placement.size, reverse=True)


def _relieve_disks(placement: Placement) -> None:
    for source in [one for one in placement.state.brokers if placement.room(one) < 0]:
        for name in _largest_first(placement, source, placement.tally.held[source]):
            if placement.room(source) >= 0 or not placement.size(name):
                break
            targets = [one for one in placement.receivers if placement.may_move(name, source, one)]
            if targets:
                placement.move(name, source, max(targets, key=placement.room))


def _even_out_bytes(placement: Placement) -> bool:
    """Swap large replicas for small ones. Returns whether there was a swap."""
    held = placement.bytes
    average = sum(held[one] for one in placement.receivers) / max(len(placement.receivers), 1)
    tolerated = max(average * _UNEVEN_SHARE, _UNEVEN_BYTES)
    pairs = sorted(
        permutations(placement.receivers, 2), key=lambda two: held[two[1]] - held[two[0]]
    )
    swaps = [
        _swap(placement, heavy, light, tolerated)
        for heavy, light in pairs
        if held[heavy] - held[light] > tolerated
    ]
    return any(swaps)


def _swap(placement: Placement, heavy: int, light: int, tolerated: float) -> bool:
    tally = placement.tally

    def kinds(name: TopicPartition, source: int, target: int) -> list[str | None]:
        """With what a replica can be swapped: its own topic, or any of which there is one more."""
        has_more = tally.count(source, name.topic) > tally.count(target, name.topic)
        return [name.topic, None] if has_more else [name.topic]

    def movable(source: int, target: int) -> list[TopicPartition]:
        return _largest_first(
            placement, source, placement.movable(tally.held[source], source, target)
        )

    small: dict[str | None, list[TopicPartition]] = {}
    for name in reversed(movable(light, heavy)):
        if heavy not in placement.replicas[name]:
            for kind in kinds(name, light, heavy):
                small.setdefault(kind, []).append(name)
    has_swapped = False
    for large in movable(heavy, light):
        gap = placement.bytes[heavy] - placement.bytes[light]
        if gap <= tolerated:
            break
        for kind in kinds(large, heavy, light) if placement.may_move(large, heavy, light) else ():
            # The smallest that does not turn the gap round by more than half.
            others = small.get(kind, [])
            at = bisect_left(others, placement.size(large) - gap * 0.75, key=placement.size)
            # A swap has to gain a good part of what it copies.
            if at == len(others) or placement.size(others[at]) >= placement.size(large) * 0.8:
                continue
            other = others.pop(at)
            is_there = light in placement.replicas[other] and kind in kinds(other, light, heavy)
            if is_there and placement.may_move(other, light, heavy):
                placement.move(large, heavy, light)
                placement.move(other, light, heavy)
                has_swapped = True
                break
    return has_swapped


def _even_out_leaders(placement: Placement, topics: list[str]) -> None:
    """Choose the preferred leaders by reordering replicas, which copies nothing."""
    brokers = placement.state.brokers
    leaders = Tally()
    for name, replicas in placement.replicas.items():
        leaders.add(replicas[0], name)

    def may_lead(name: TopicPartition, _source: int, target: int) -> bool:
        return target in placement.replicas[name] and name not in placement.fixed

    def lead(name: TopicPartition, source: int, target: int) -> None:
        placement.replicas[name].sort(key=lambda one: one != target)
        leaders.remove(source, name)
        leaders.add(target, name)

    able = [one for one in brokers if brokers[one].is_up and placement.tally.totals[one]]
    evening = Evening(leaders, able, may_lead, lead)
    while evening.run(topics):
        pass
