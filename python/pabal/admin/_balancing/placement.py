"""The replicas of all partitions while a plan is made, with the counts that its goals need."""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable
from functools import cached_property

from pabal._protocol.partitions import TopicPartition
from pabal.admin._balancing.state import ClusterState

__all__ = ["FULLEST", "Placement", "Tally"]

FULLEST = 0.85  # The share of a disk that moves may fill.


class Tally:
    """The partitions that each broker has in one role, such as replica or leader."""

    def __init__(self) -> None:
        self.totals: Counter[int] = Counter()
        # By broker and topic. The inner dicts are sets that keep their order.
        self.held: dict[int, dict[str, dict[TopicPartition, None]]] = defaultdict(dict)

    def count(self, broker: int, topic: str) -> int:
        """The number of a topic's partitions on a broker."""
        return len(self.held[broker].get(topic, ()))

    def add(self, broker: int, name: TopicPartition) -> None:
        """Count a partition."""
        self.held[broker].setdefault(name.topic, {})[name] = None
        self.totals[broker] += 1

    def remove(self, broker: int, name: TopicPartition) -> None:
        """Stop counting a partition."""
        topics = self.held[broker]
        del topics[name.topic][name]
        if not topics[name.topic]:
            del topics[name.topic]
        self.totals[broker] -= 1


class Placement:
    """Which brokers have each partition.

    Attributes
    ----------
    receivers : list of int
        The brokers that may get replicas: those that are up, stay, and are not cordoned.
    stuck : set of TopicPartition
        The partitions without a leader, from which nothing can be copied.
    left_out : set of str
        The topics that the user wants unchanged.
    fixed : set of TopicPartition
        The partitions of both, and those on a cordoned broker that stays, which Kafka refuses to
        reassign.
    down : set of int
        The brokers that are down, and stay. A move ends only when all its replicas are in sync, so
        none may keep one of these brokers.
    """

    def __init__(
        self, state: ClusterState, leaving: Collection[int], left_out: Collection[str]
    ) -> None:
        self.state = state
        self.left_out = set(left_out)
        self.receivers = [
            one.id
            for one in state.brokers.values()
            if one.is_up and not one.is_cordoned and one.id not in leaving
        ]
        self.stuck = {name for name, place in state.partitions.items() if place.leader < 0}
        self.down = {one.id for one in state.brokers.values() if not one.is_up} - {*leaving}
        cordoned = {one.id for one in state.brokers.values() if one.is_cordoned} - {*leaving}
        self.fixed = self.stuck | {
            name
            for name, place in state.partitions.items()
            if cordoned & {*place.replicas} or name.topic in self.left_out
        }
        # A broker without a rack is one of its own.
        self.racks = {one.id: one.rack or one.id for one in state.brokers.values()}
        self.replicas: dict[TopicPartition, list[int]] = {}
        self.tally = Tally()
        self.bytes: Counter[int] = Counter()
        for name, place in state.partitions.items():
            self.replicas[name] = []
            for broker in place.replicas:
                self.add(name, broker)
        self._other_bytes = {
            one.id: one.used_bytes - self.bytes[one.id] for one in state.brokers.values()
        }

    def size(self, name: TopicPartition) -> int:
        """The bytes of one replica."""
        return self.state.partitions[name].size_bytes

    def add(self, name: TopicPartition, broker: int, position: int | None = None) -> None:
        """Give a broker a replica, by default the last one."""
        replicas = self.replicas[name]
        replicas.insert(len(replicas) if position is None else position, broker)
        self.tally.add(broker, name)
        self.bytes[broker] += self.size(name)

    def remove(self, name: TopicPartition, broker: int) -> None:
        """Take a replica from a broker."""
        self.replicas[name].remove(broker)
        self.tally.remove(broker, name)
        self.bytes[broker] -= self.size(name)

    def move(self, name: TopicPartition, source: int, target: int) -> None:
        """Put a replica on another broker."""
        position = self.replicas[name].index(source)
        self.remove(name, source)
        self.add(name, target, position)

    def room(self, broker: int) -> float:
        """The bytes that a broker can still take; negative if it is too full."""
        disk_bytes = self.state.brokers[broker].disk_bytes
        if not disk_bytes:
            return float("inf")
        return disk_bytes * FULLEST - self._other_bytes[broker] - self.bytes[broker]

    def neighbours(self, name: TopicPartition, broker: int, without: int | None = None) -> int:
        """The number of a partition's other replicas in a broker's rack."""
        others = [self.racks[one] for one in self.replicas[name] if one not in (broker, without)]
        return others.count(self.racks[broker])

    def movable(self, topics: Iterable[str], source: int, target: int) -> list[str]:
        """Those of the topics whose spread over racks may allow a move. Ask after spreading."""
        if self.racks[source] == self.racks[target]:
            return list(topics)
        return list(filter(self._roaming.__contains__, topics))

    @cached_property
    def _roaming(self) -> set[str]:
        """The topics that can change racks, unlike those with one replica in each."""
        racks = set(self.racks.values())
        return {
            name.topic
            for name, replicas in self.replicas.items()
            if len(replicas) != len(racks) or {self.racks[one] for one in replicas} != racks
        }

    def is_movable(self, name: TopicPartition) -> bool:
        """Whether a partition's replicas may change only to be more even."""
        return name not in self.fixed and self.down.isdisjoint(self.replicas[name])

    def may_move(self, name: TopicPartition, source: int, target: int) -> bool:
        """Whether a move keeps the partition spread over racks, and the disk below its limit."""
        return (
            target not in self.replicas[name]
            and self.is_movable(name)
            and self.size(name) <= self.room(target)
            and (
                self.racks[source] == self.racks[target]
                or self.neighbours(name, target, source) <= self.neighbours(name, source)
            )
        )
