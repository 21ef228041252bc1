"""What the search lets happen to an application: mishaps that a correct one survives."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import partial
from itertools import dropwhile
from random import Random
from typing import Literal, NamedTuple

from pabal.faults.requests import Request
from pabal.faults.roles import Roles
from pabal.faults.steps import Step, step

__all__ = ["Mishap", "has_given_up", "mishaps_of"]

_HEARTBEAT_SECONDS = 3.3  # A little more than the default interval of classic members.


class Mishap(NamedTuple):
    """Steps that can begin at one of several requests.

    Attributes
    ----------
    rank : str
        ``"telling"`` ones reveal most bugs and come first. So do ``"slow"`` ones, but only once.
    places : int
        The number of those requests.
    """

    rank: Literal["telling", "slow", "other"]
    places: int
    steps: list[Step]

    def draw(self, chance: Random) -> list[Step]:
        """The steps at a random place. The first and the last are special in most programs."""
        place = chance.randrange(self.places)
        # Fetches are no steps of the work, but tell the time.
        if self.steps[0].arguments[0] != "Fetch":
            place = chance.choice([0, self.places - 1, place, place])
        return [one.changed(skip=one.option("skip", 0) + place) for one in self.steps]


def mishaps_of(roles: Roles, *, can_move: bool, fatal: bool) -> list[Mishap]:
    """The mishaps of an application. With ``fatal``, also those after which it has to restart."""
    mishaps = [*_of_outputs(roles), *_of_commits(roles), *_of_inputs(roles), *_of_ends(roles)]
    if not can_move:
        mishaps = [one for one in mishaps if "move_coordinator" not in _actions(one.steps)]
    if not fatal:
        mishaps = [one for one in mishaps if not any(map(_is_fatal, one.steps))]
    # A transactional producer of librdkafka 2.16 that has lost all connections to brokers never
    # commits offsets again.
    if any(request == "TxnOffsetCommit" for request, _ in roles.commits):
        mishaps = [one for one in mishaps if not any(map(_closes_producer, one.steps))]
    return mishaps


def has_given_up(steps: Sequence[Step], requests: Sequence[Request]) -> bool:
    """Whether the application has committed nothing after a transaction timed out."""
    ends = [one for one in requests if one.name == "EndTxn"]
    since_failure = list(dropwhile(lambda one: one.error is None, ends))
    has_committed = any(one.error is None and not one.aborts for one in since_failure)
    return "time_out_transaction" in _actions(steps) and bool(since_failure) and not has_committed


def _actions(steps: Sequence[Step]) -> list[str]:
    return [action.method for one in steps if (action := one.option("do"))]


def _is_fatal(one: Step) -> bool:
    return one.option("error") == "TopicAuthorizationFailed" or _actions([one]) == ["fence"]


def _closes_producer(one: Step) -> bool:
    is_lost = one.method == "lose_response" and one.arguments[0] in ("Produce", "TxnOffsetCommit")
    return is_lost or _actions([one]) == ["disconnect"]


def _of_outputs(roles: Roles) -> Iterator[Mishap]:
    for topic, count in roles.outputs.items():
        fail = partial(step, "fail", "Produce", topic=topic)
        before = partial(step, "before", "Produce", topic=topic)
        yield Mishap("telling", count, [step("lose_response", "Produce", topic=topic)])
        yield Mishap("telling", count, [fail(error="NotEnoughReplicas", times=1)])
        yield Mishap("telling", count, [fail(error="TopicAuthorizationFailed", times=1)])
        yield Mishap("slow", count, [fail(error="NotLeaderOrFollower", times=4)])
        yield Mishap("slow", count, [step("delay_response", "Produce", 1.2, topic=topic, times=1)])
        yield Mishap("other", count, [fail(error="RequestTimedOut", times=1)])
        yield Mishap("other", count, [fail(error="KafkaStorage", times=2)])
        yield Mishap("other", count, [before(do=step("disconnect"))])
        for group in roles.groups:
            yield Mishap("telling", count, [before(do=step("expel", group))])
            yield Mishap("other", count, [before(do=step("rebalance", group))])


def _of_commits(roles: Roles) -> Iterator[Mishap]:
    for (request, group), (count, protocol) in roles.commits.items():
        before = partial(step, "before", request, group=group)
        fail = partial(step, "fail", request, group=group, times=1)
        lose, expel = step("lose_response", request, group=group), step("expel", group)
        if protocol:
            yield from [Mishap("telling", count, [before(do=expel)])] * 2
            yield Mishap("other", count, [before(do=step("rebalance", group))])
        if protocol and request == "TxnOffsetCommit":
            yield Mishap("telling", count, [fail(error="IllegalGeneration")])  # It has to abort.
        # A commit counts, but its response is lost and its retry fails.
        if protocol == "classic" and request == "OffsetCommit":
            yield Mishap("telling", count, [fail(error="RebalanceInProgress", carried_out=True)])
        # The last commit may be that of close(), where aiokafka hangs without its coordinator.
        if not (earlier := count - 1):
            continue
        yield Mishap("slow", earlier, [lose, before(skip=1, do=expel)] if protocol else [lose])
        yield Mishap("other", earlier, [fail(error="CoordinatorLoadInProgress")])
        yield Mishap("other", earlier, [step("delay_response", request, 0.3, group=group, times=1)])
        yield Mishap("other", earlier, [before(do=step("move_coordinator", group))])


def _of_inputs(roles: Roles) -> Iterator[Mishap]:
    for topic in roles.inputs:
        fail = step("fail", "Fetch", topic=topic, error="NotLeaderOrFollower", times=1)
        yield Mishap("slow", 1, [fail])
        yield Mishap("slow", 2, [step("lose_response", "Fetch", topic=topic)])
        yield Mishap("other", 2, [step("delay_response", "Fetch", 0.3, topic=topic, times=1)])
        for group in roles.groups:
            for action in ("expel", "rebalance", "expel"):
                held = step("before", "Fetch", topic=topic, do=step(action, group))
                yield Mishap("telling", max(roles.fetches, 1), [held])
            # Without commits as it goes, a member learns of a rebalance only by a heartbeat.
            if not any(
                commits.number > 1 for (_, name), commits in roles.commits.items() if name == group
            ):
                steps = [
                    step("shorten_fetches", 1, topic=topic, times=1),
                    step("before", "Fetch", topic=topic, skip=1, do=step("expel", group)),
                    step(
                        "delay_response", "Fetch", _HEARTBEAT_SECONDS, topic=topic, skip=1, times=1
                    ),
                ]
                yield Mishap("slow", 1, steps)


def _of_ends(roles: Roles) -> Iterator[Mishap]:
    for name, count in roles.transactions.items():
        before = partial(step, "before", "EndTxn", transactional_id=name)
        fail = partial(step, "fail", "EndTxn", transactional_id=name, times=2)
        yield Mishap("telling", count, [step("lose_response", "EndTxn", transactional_id=name)])
        yield Mishap("telling", count, [before(do=step("time_out_transaction", name))])
        yield Mishap("telling", count, [before(do=step("fence", name))])
        yield Mishap("other", count, [fail(error="CoordinatorLoadInProgress")])
        yield Mishap("other", count, [fail(error="ConcurrentTransactions")])
        yield Mishap("other", count, [before(do=step("move_coordinator", transactional_id=name))])
