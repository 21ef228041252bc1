"""Lets a program go on with joins that an earlier release has made by a key in place of columns.

The first start after the upgrade lists them in the program's topic, where they stay until a reset.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace

from pabal.streams.live.clients import Clients
from pabal.streams.live.edits import Defined, Edit
from pabal.streams.live.program_topic import ProgramTopic
from pabal.streams.steps import Ordered, Step, Steps, rebuilt
from pabal.streams.window_zones import sinks_in_utc

__all__ = ["with_earlier_joins"]


def with_earlier_joins(
    steps: Steps, listing: ProgramTopic, clients: Clients, define: Callable[[Ordered], Defined]
) -> Defined:
    """Define a program. A join stays if it may have meant the key, or cannot be computed again."""
    sinks = sinks_in_utc([*steps.ordered()], clients)

    def keeping(names: Sequence[str]) -> Defined:
        return replace(define(_by_key(steps, names, sinks)), joins_by_key=sorted({*names}))

    if listing.joins_by_key is not None or not listing.stores:
        return keeping(listing.joins_by_key or ())
    used = steps.ordered()
    earlier = [join for step, join in steps.earlier_joins.items() if step in used]
    checked = [step.shape.name for step in used if step.options.get("checks")]
    defined = keeping(checked + [join.step.shape.name for join in earlier if join.may_mean_key])
    if not earlier:
        return defined
    branches = Edit(clients, defined, listing).branches
    fixed = {topic for branch in branches if branch.obstacle(clients) for topic in branch.sources}
    kept = [
        join.step.shape.name
        for join in earlier
        if any(step.options.get("topic") in fixed for step in steps.ordered(join.step))
    ]
    return keeping([*defined.joins_by_key, *kept]) if kept else defined


def _by_key(steps: Steps, names: Sequence[str], sinks: dict[Step, Step]) -> Ordered:
    """Return the steps with these joins as they were. They warn of a column that is not the key."""

    def warning(step: Step, inputs: tuple[Step, ...]) -> Step:
        options = dict(step.options)
        if "checks" in options and step.shape.name in names:
            options["checks"] = [check._replace(only_warns=True) for check in options["checks"]]
        return replace(step, inputs=inputs, options=options)

    earlier = steps.earlier_joins.items()
    kept = {step: join.step for step, join in earlier if join.step.shape.name in names}
    ordered = steps.ordered(replaced=kept | sinks)
    return rebuilt(ordered, warning) if names else ordered
