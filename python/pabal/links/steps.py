"""The steps by which all that lies on top of the logs takes part in a switch."""

from __future__ import annotations

from collections.abc import Callable, Iterable

from pabal.errors import PabalError
from pabal.links.programs import check_programs, move_programs
from pabal.links.queues import check_queues
from pabal.links.services import check_services, name_sources
from pabal.links.switch import Problem, Remark, Rollback, Switch

__all__ = ["AFTER_CUT", "AFTER_RELEASE", "BEFORE_RELEASE", "CHECKS", "after_cut", "attempt", "run"]

Step = Callable[[Switch], Iterable[Remark]]

# These change nothing. They run in a dry run, and right before the copies accept writes.
CHECKS: tuple[Step, ...] = (check_queues, check_programs, check_services)

# The copies have their final records, and still refuse writes.
BEFORE_RELEASE: tuple[Step, ...] = ()

# The topics accept writes.
AFTER_RELEASE: tuple[Step, ...] = (move_programs, name_sources)

# The topics are copies again. Each step yields notes.
AFTER_CUT: tuple[Callable[[Rollback], Iterable[str]], ...] = ()


def run(steps: Iterable[Step], switch: Switch) -> list[Remark]:
    """Run steps of a switch that can still be called off. The first error ends it."""
    return [remark for step in steps for remark in step(switch)]


def attempt(steps: Iterable[Step], switch: Switch) -> list[Remark]:
    """Run steps of a switch that must go on. Their errors become problems."""
    remarks: list[Remark] = []
    for step in steps:
        try:
            remarks.extend(step(switch))  # Keeps what the step has yielded before an error.
        except (PabalError, TimeoutError) as error:
            name = step.__name__.strip("_").replace("_", " ")
            remarks.append(Problem(f"the step '{name}' failed: {error}"))
    return remarks


def after_cut(rollback: Rollback) -> tuple[str, ...]:
    """Run the steps that follow a rollback, and return their notes."""
    return tuple(note for step in AFTER_CUT for note in step(rollback))
