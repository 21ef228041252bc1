"""The steps by which all that lies on top of the logs takes part in a switch."""

from collections.abc import Callable, Iterable

from pabal.admin._links.programs import check_programs, move_programs
from pabal.admin._links.queues import check_queues
from pabal.admin._links.services import check_services, name_sources
from pabal.admin._links.switch import Problem, Remark, Switch
from pabal.errors import PabalError

__all__ = ["AFTER_RELEASE", "CHECKS", "attempt"]

Step = Callable[[Switch], Iterable[Remark]]

# These change nothing. They run in a dry run, and right before the copies accept writes.
CHECKS: tuple[Step, ...] = (check_queues, check_programs, check_services)

# The topics accept writes.
AFTER_RELEASE: tuple[Step, ...] = (move_programs, name_sources)


def attempt(steps: Iterable[Step], switch: Switch) -> list[Remark]:
    """Run steps. Their errors become problems, because nothing may stop a fail-over."""
    remarks: list[Remark] = []
    for step in steps:
        try:
            remarks.extend(step(switch))  # Keeps what the step has yielded before an error.
        except (PabalError, TimeoutError) as error:
            name = step.__name__.strip("_").replace("_", " ")
            remarks.append(Problem(f"the step '{name}' failed: {error}"))
    return remarks
