"""Lets a program whose first start had an earlier format go on with the steps that it had then."""

from __future__ import annotations

from dataclasses import replace

from pabal.streams._building.steps import Ordered, Step, Steps, rebuilt
from pabal.streams._building.window_zones import sinks_in_utc
from pabal.streams._live.clients import Clients
from pabal.streams._live.program_topic import FORMAT

__all__ = ["in_format"]


def in_format(steps: Steps, number: int, clients: Clients) -> Ordered:
    """Return the steps. Before format 9, results have `Node.copies`, and some joins no checks."""
    if number >= FORMAT:
        return steps.ordered()

    def lenient(step: Step, inputs: tuple[Step, ...]) -> Step:
        options = {name: value for name, value in step.options.items() if name != "refusal"}
        if step.kind == "join_tables":
            options["pairs_nulls"] = True
        if "checks" in options:
            options["checks"] = [c for c in options["checks"] if number == 8 and not c.is_recent]
        return replace(step, inputs=inputs, options=options)

    sinks = sinks_in_utc([*steps.ordered(replaced={})], clients)
    return rebuilt(steps.ordered(replaced=sinks), lenient)
