"""Searches for faults under which a test fails, and makes their list as short as it can."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from itertools import chain, count, islice
from random import Random
from typing import Generic, TypeVar

from pabal.faults.scenarios import Mishap
from pabal.faults.steps import Step

__all__ = ["Finding", "plans", "search"]

Failure = TypeVar("Failure")

_MOST_REPEATS = 200  # Draws in a row without a new plan, after which there is none left.


class Finding(Generic[Failure]):
    """The shortest steps that are known to fail the test, and the round that led to them."""

    def __init__(self, round_number: int, steps: list[Step], failure: Failure) -> None:
        self.round_number = round_number
        self.steps = steps
        self.failure = failure


def plans(mishaps: Sequence[Mishap], seed: int | str) -> Iterator[list[Step]]:
    """The steps of each round: each mishap alone, and then one or two at a time. None repeats."""
    chance = Random(seed)
    alone = sorted(chance.sample(mishaps, len(mishaps)), key=lambda one: one.rank == "other")
    quick = [one for one in mishaps if one.rank != "slow"]
    weights = [3 if one.rank == "telling" else 1 for one in quick]
    later = (chance.choices(quick, weights, k=chance.randint(1, 2)) for _ in count())
    seen: set[tuple[Step, ...]] = set()
    repeats = 0
    for chosen in chain(([one] for one in alone), later):
        steps = tuple(dict.fromkeys(step for one in chosen for step in one.draw(chance)))
        repeats = repeats + 1 if steps in seen else 0
        if repeats == _MOST_REPEATS:
            return
        if not repeats:
            seen.add(steps)
            yield list(steps)


def search(
    plans: Iterator[list[Step]],
    rounds: int,
    run: Callable[[list[Step]], Failure | None],
    may_go_on: Callable[[], bool] = lambda: True,
) -> Finding[Failure] | None:
    """Run plans until one fails, and then shorten that one for as long as ``may_go_on``."""
    for number, steps in enumerate(islice(plans, rounds), 1):
        if (failure := run(steps)) is not None:
            finding = Finding(number, steps, failure)
            _shorten(finding, run, may_go_on)
            return finding
    return None


def _shorten(
    finding: Finding[Failure],
    run: Callable[[list[Step]], Failure | None],
    may_go_on: Callable[[], bool],
) -> None:
    passed: list[list[Step]] = [[]]
    while may_go_on():
        steps = next((one for one in _shorter(finding.steps) if one not in passed), None)
        if steps is None:
            return
        if (failure := run(steps)) is None:
            passed.append(steps)
        else:
            finding.steps, finding.failure = steps, failure


def _shorter(steps: list[Step]) -> Iterator[list[Step]]:
    for at in range(len(steps)):
        yield steps[:at] + steps[at + 1 :]
    for at, step in enumerate(steps):
        for simpler in step.simpler():
            yield [*steps[:at], simpler, *steps[at + 1 :]]
