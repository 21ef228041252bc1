"""Evens out what a `Tally` counts, within each topic and over all, with few moves."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial

from pabal._protocol.partitions import TopicPartition
from pabal.admin._balancing.placement import Tally

__all__ = ["Evening"]

_Hop = tuple[TopicPartition, int, int]  # A partition, its source and its target.


class Evening:
    """Moves partitions between brokers until their counts differ by at most one, if they can.

    ``move`` has to update the tally. ``movable`` picks, from the topics of a source, those in which
    a search for a move to a target is worth the time.
    """

    def __init__(
        self,
        tally: Tally,
        brokers: Sequence[int],
        may_move: Callable[[TopicPartition, int, int], bool],
        move: Callable[[TopicPartition, int, int], None],
        movable: Callable[[Iterable[str], int, int], list[str]] = lambda topics, *_: list(topics),
    ) -> None:
        self._tally = tally
        self._brokers = brokers
        self._may_move = may_move
        self._move = move
        self._movable = movable
        self._moves = 0
        # A search goes on where the last one ended, which keeps the planning linear.
        self._searches: dict[tuple[str | None, int, int], Iterator[TopicPartition]] = {}
        self._dead_ends: set[int] = set()  # From these, no chain of moves helps.

    def run(self, topics: Iterable[str]) -> bool:
        """Even out each topic, and then the totals. Returns whether anything has moved."""
        before = self._moves
        for topic in topics:
            self._even_out(topic, partial(self._tally.count, topic=topic))
        self._even_out(None, self._tally.totals.__getitem__)
        return self._moves > before

    def _even_out(self, topic: str | None, count: Callable[[int], int]) -> None:
        moves = None
        while moves != self._moves:  # A move may have made others possible.
            moves = self._moves
            self._searches.clear()
            self._dead_ends.clear()
            while path := self._next_path(topic, count):
                for name, source, target in path:
                    # An earlier hop may have moved another replica of the same partition.
                    if self._allows(topic, name, source, target):
                        self._move(name, source, target)
                        self._moves += 1

    def _next_path(self, topic: str | None, count: Callable[[int], int]) -> list[_Hop]:
        """The shortest chain of moves from a broker with many to one with at least two less."""
        totals = self._tally.totals
        alive = (one for one in self._brokers if one not in self._dead_ends)
        order = sorted(alive, key=lambda one: (count(one), totals[one]))
        for start in reversed(order):
            most = count(start) - 2
            if count(order[0]) > most:
                break
            if start in self._dead_ends:
                continue
            paths: dict[int, list[_Hop]] = {start: []}
            reached = [start]
            for source in reached:
                used = [hop[0] for hop in paths[source]]
                for target in order:
                    if target in paths or target in self._dead_ends:
                        continue
                    name = self._find(topic, source, target)
                    if name is None or name in used:
                        continue
                    paths[target] = [*paths[source], (name, source, target)]
                    if count(target) <= most:
                        return paths[target]
                    reached.append(target)
            self._dead_ends.update(reached)
        return []

    def _find(self, topic: str | None, source: int, target: int) -> TopicPartition | None:
        key = (topic, source, target)
        if key not in self._searches:
            self._searches[key] = self._candidates(topic, source, target)
        return next(self._searches[key], None)

    def _candidates(self, topic: str | None, source: int, target: int) -> Iterator[TopicPartition]:
        """Each partition that can move, for as long as it can."""
        held = self._tally.held[source]
        for each in self._movable(held if topic is None else [topic], source, target):
            for name in list(held.get(each, ())):
                if topic is None and not self._has_more(each, source, target):
                    break
                while self._allows(topic, name, source, target):
                    yield name

    def _has_more(self, topic: str, source: int, target: int) -> bool:
        return self._tally.count(source, topic) > self._tally.count(target, topic)

    def _allows(self, topic: str | None, name: TopicPartition, source: int, target: int) -> bool:
        return (
            name in self._tally.held[source].get(name.topic, ())
            # For the totals, no topic may become less even.
            and (topic is not None or self._has_more(name.topic, source, target))
            and self._may_move(name, source, target)
        )
