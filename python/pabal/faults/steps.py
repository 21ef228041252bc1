"""The faults that the search tries, as calls that it can make and print."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from functools import partial
from random import Random

from pabal.faults.fault import call_text
from pabal.faults.roles import Roles

__all__ = ["Step", "Trial", "trials_for"]


@dataclass(frozen=True)
class Step:
    """A call of a method of `pabal.Cluster`. An option that is a step is passed as a function."""

    method: str
    arguments: tuple[object, ...]
    options: tuple[tuple[str, object], ...]

    def apply(self, cluster: object) -> object:
        """Make the call."""
        options = {
            name: partial(value.apply, cluster) if isinstance(value, Step) else value
            for name, value in self.options
        }
        return getattr(cluster, self.method)(*self.arguments, **options)

    def text(self, cluster: str) -> str:
        """The call as Python, on the cluster with this name.

        Examples
        --------
        >>> _step("before", "Produce", skip=2, do=_step("expel", "billing")).text("cluster")
        "cluster.before('Produce', skip=2, do=lambda: cluster.expel('billing'))"
        """
        options = {
            name: _Code(f"lambda: {value.text(cluster)}") if isinstance(value, Step) else value
            for name, value in self.options
        }
        return f"{cluster}.{call_text(self.method, *self.arguments, **options)}"

    def simpler(self) -> Iterator[Step]:
        """The same step, earlier or less often."""
        options = dict(self.options)
        for name, least in (("times", 1), ("skip", 0)):
            if options.get(name, least) != least:
                changed = {**options, name: least or None}
                yield replace(self, options=_given(changed))


class _Code(str):
    __repr__ = str.__str__


def _given(options: dict[str, object]) -> tuple[tuple[str, object], ...]:
    return tuple((name, value) for name, value in options.items() if value is not None)


def _step(method: str, *arguments: object, **options: object) -> Step:
    return Step(method, arguments, _given({**options, "skip": options.get("skip") or None}))


#: Draws the steps of one mishap, at a random place in the application's work.
Trial = Callable[[Random], list[Step]]


def trials_for(roles: Roles, *, brokers: int, fatal: bool) -> tuple[list[Trial], list[Trial]]:
    """The mishaps that an application can meet: those that reveal most bugs, and the others."""
    first: list[Trial] = []
    others: list[Trial] = []

    def add(trials: list[Trial], count: int, *steps: Step) -> None:
        """Add steps that begin at one of ``count`` requests."""

        def draw(chance: Random) -> list[Step]:
            # The start and the end of the work are special in most programs.
            place = chance.choice([0, count - 1, chance.randrange(count), chance.randrange(count)])
            return [_moved(step, place) for step in steps]

        trials.append(draw)

    for topic, count in roles.outputs.items():
        fail = partial(_step, "fail", "Produce", topic=topic)
        before = partial(_step, "before", "Produce", topic=topic)
        add(first, count, _step("lose_response", "Produce", topic=topic))
        add(first, count, fail(error="NotEnoughReplicas", times=1))
        add(first, 1, fail(error="NotLeaderOrFollower", times=5))
        add(first, count, _step("delay_response", "Produce", 1.2, topic=topic, times=1))
        add(others, count, fail(error="RequestTimedOut", times=2))
        add(others, count, fail(error="KafkaStorage", times=3))
        add(others, count, before(do=_step("disconnect")))
        for group in roles.groups:
            add(first, count, before(do=_step("expel", group)))
            add(others, count, before(do=_step("rebalance", group)))
        if fatal:
            add(first, count, fail(error="TopicAuthorizationFailed", times=1))

    for (request, group), count in roles.commits.items():
        before = partial(_step, "before", request, group=group)
        lose = _step("lose_response", request, group=group)
        add(first, count, before(do=_step("expel", group)))
        add(first, count, before(do=_step("expel", group)))
        # The commit counts, but its retry fails.
        add(first, count, lose, before(skip=1, do=_step("expel", group)))
        add(others, count, before(do=_step("rebalance", group)))
        add(others, count, lose)
        add(others, count, _step("fail", request, group=group, error="NotCoordinator", times=1))
        add(others, count, _step("delay_response", request, 0.3, group=group, times=1))
        if brokers > 1:
            add(others, count, before(do=_step("move_coordinator", group)))

    for topic in roles.inputs:
        before = partial(_step, "before", "Fetch", topic=topic)
        add(first, 1, _step("fail", "Fetch", topic=topic, error="NotLeaderOrFollower", times=1))
        add(others, 2, _step("lose_response", "Fetch", topic=topic))
        add(others, 2, _step("delay_response", "Fetch", 0.3, topic=topic, times=1))
        for group in roles.groups:
            add(first, 2, before(do=_step("expel", group)))
            add(others, 2, before(do=_step("rebalance", group)))

    for name, count in roles.transactions.items():
        before = partial(_step, "before", "EndTxn", transactional_id=name)
        fail = partial(_step, "fail", "EndTxn", transactional_id=name)
        add(first, count, _step("lose_response", "EndTxn", transactional_id=name))
        add(others, count, fail(error="CoordinatorLoadInProgress", times=2))
        add(others, count, fail(error="ConcurrentTransactions", times=2))
        if brokers > 1:
            add(others, count, before(do=_step("move_coordinator", transactional_id=name)))
        if fatal:
            add(first, count, before(do=_step("time_out_transaction", name)))
            add(others, count, before(do=_step("fence", name)))
    return first, others


def _moved(step: Step, place: int) -> Step:
    """A step that lets ``place`` more requests pass."""
    options = dict(step.options)
    skip, action = options.pop("skip", 0), options.pop("do", None)
    assert isinstance(skip, int)
    return _step(step.method, *step.arguments, **options, skip=skip + place, do=action)
