"""Searches for faults under which a test fails, and makes their list as short as it can."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from itertools import chain, islice, zip_longest
from random import Random

from pabal.cluster._faults.scenarios import Mishap
from pabal.cluster._faults.steps import Step

__all__ = ["Finding", "default_rounds", "plans", "search"]


_MOST_REPEATS = 200  # Draws in a row without a new plan, after which there is none left.
_FEWEST_ROUNDS, _MOST_ROUNDS = 20, 60  # By default.


@dataclass(frozen=True)
class Finding[Failure]:
    """The shortest steps that are known to fail the test, and the round that led to them."""

    round_number: int
    steps: list[Step]
    failure: Failure


def default_rounds(mishaps: Sequence[Mishap]) -> int:
    """Enough rounds for each telling mishap and for the sweeps, if the test is short."""
    needed = sum(one.places if one.sweeps else one.rank != "other" for one in mishaps)
    return min(max(needed, _FEWEST_ROUNDS), _MOST_ROUNDS)


def plans(mishaps: Sequence[Mishap], seed: int | str) -> Iterator[list[Step]]:
    """The steps of each round: each mishap alone at each place, and then pairs. None repeats."""
    seen: set[tuple[Step, ...]] = set()
    repeats = 0
    for drawn in _draws(mishaps, Random(seed)):
        steps = tuple(dict.fromkeys(drawn))
        repeats = repeats + 1 if steps in seen else 0
        if repeats == _MOST_REPEATS:
            return
        if not repeats:
            seen.add(steps)
            yield list(steps)


def _draws(mishaps: Sequence[Mishap], chance: Random) -> Iterator[list[Step]]:
    aims = list(dict.fromkeys(one.aim for one in mishaps))
    chance.shuffle(aims)

    def in_turn(*ranks: str) -> list[Mishap]:
        """One mishap of each aim, before any aim has a second."""
        queues = ([one for one in mishaps if one.aim is aim and one.rank in ranks] for aim in aims)
        return [one for one in chain(*zip_longest(*queues)) if one]

    def once(mishap: Mishap) -> list[Step]:
        # The last place is avoided. A test stops reading once it has as many records as it expects,
        # so it would not notice a duplicate of the last one.
        early = chance.randrange(max(1, mishap.places - 1))
        return mishap.at(early if mishap.best_place is None else mishap.best_place)

    def everywhere(chosen: Sequence[Mishap]) -> Iterator[list[Step]]:
        for place in range(max((mishap.places for mishap in chosen), default=0)):
            yield from (mishap.at(place) for mishap in chosen if place < mishap.places)

    yield from map(once, (*in_turn("gentle"), *in_turn("telling", "slow")))
    yield from everywhere([mishap for mishap in in_turn("telling") if mishap.sweeps])
    yield from map(once, in_turn("other"))
    yield from everywhere([mishap for mishap in in_turn("telling") if not mishap.sweeps])
    yield from everywhere(in_turn("other"))
    yield from everywhere(in_turn("slow"))
    quick = in_turn("telling", "other")
    weights = [3 if one.rank == "telling" else 1 for one in quick]
    while quick:
        chosen = chance.choices(quick, weights, k=2)
        yield [step for one in chosen for step in one.at(chance.randrange(one.places))]


def search[Failure](
    plans: Iterator[list[Step]],
    rounds: int,
    run: Callable[[list[Step]], Failure | None],
    may_go_on: Callable[[], bool] = lambda: True,
) -> Finding[Failure] | None:
    """Run plans until one fails, and then shorten that one for as long as ``may_go_on``."""
    for number, plan in enumerate(islice(plans, rounds), 1):
        if (failure := run(plan)) is None:
            continue
        steps = plan
        passed: list[list[Step]] = [[]]
        while may_go_on() and (untried := [one for one in _shorter(steps) if one not in passed]):
            if (again := run(untried[0])) is None:
                passed.append(untried[0])
            else:
                steps, failure = untried[0], again
        return Finding(number, steps, failure)
    return None


def _shorter(steps: list[Step]) -> Iterator[list[Step]]:
    half = len(steps) // 2
    yield from (steps[:half], steps[half:]) if half else ()
    for at in range(len(steps)):
        yield steps[:at] + steps[at + 1 :]
    for at, step in enumerate(steps):
        for simpler in step.simpler():
            yield [*steps[:at], simpler, *steps[at + 1 :]]
